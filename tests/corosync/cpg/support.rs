//! Daemons, members, and a member that uses libcpg.

use std::time::Duration;

use corosync_cpg::{Builder, Client, Configuration, Event, Events, Message};
use quorate_fixtures::corosync::Fault;
use quorate_fixtures::live::{Config, Namespace, QbIpcType, available, c_program};
use quorate_tests::live::{Cluster, time_shared};
use quorate_tests::process::Running;
use quorate_tests::testbed::Testbed;

/// Runs a case on clusters of `count` nodes, over one transport after the other: with twice as many
/// daemons at a time, two processors are too few to keep a ring together.
pub(crate) fn on_clusters(count: usize, case: impl Fn(&Cluster)) {
    if available(&["corosync"]) {
        for qb_ipc_type in [QbIpcType::Shm, QbIpcType::Socket] {
            println!("over {qb_ipc_type:?}");
            let cluster = match count {
                1 => Cluster::single(&time_shared(Config::single(qb_ipc_type))),
                _ => Cluster::start_with(count, qb_ipc_type, time_shared),
            };
            cluster.wait_for_cpg();
            case(&cluster);
        }
    }
}

/// Runs a case on a single node, over both transports.
pub(crate) fn on_a_node(case: impl AsyncFn() + Sync) {
    on_clusters(1, |cluster| cluster.nodes[0].run(async || case().await));
}

/// Connects with a made-up pid, since all tests share one process, and with a timeout for a busy machine.
pub(crate) async fn client(pid: u32, adapt: impl FnOnce(Builder) -> Builder) -> Client {
    let builder = Client::builder().pid(pid).call_timeout(Duration::from_secs(60));
    adapt(builder).connect().await.unwrap()
}

/// Returns the next event, or fails after a timeout.
pub(crate) async fn next(events: &mut Events) -> Event {
    let event = tokio::time::timeout(Duration::from_secs(120), events.next()).await;
    event.expect("an event comes").unwrap().unwrap()
}

pub(crate) async fn next_message(events: &mut Events) -> Message {
    loop {
        if let Event::Message(message) = next(events).await {
            return message;
        }
    }
}

pub(crate) async fn next_configuration(events: &mut Events) -> Configuration {
    loop {
        if let Event::Configuration(now) = next(events).await {
            return now;
        }
    }
}

/// Reads configurations until the group has `count` members.
pub(crate) async fn until_members(events: &mut Events, count: usize) -> Configuration {
    loop {
        let now = next_configuration(events).await;
        if now.members.len() == count {
            return now;
        }
    }
}

/// Injects a fault into the fake's newest connection, and lets it take effect.
pub(crate) async fn inject(bed: &Testbed, fault: Fault) {
    bed.fake().inject_newest(fault);
    tokio::time::sleep(Duration::from_millis(10)).await;
}

/// Joins a group as soon as the last membership has ended, however that was.
pub(crate) async fn join_again_and_again(client: &Client) {
    for round in 0..100 {
        let (member, events) = client.join("g").await.unwrap();
        member.send("unanswered").await.unwrap();
        match round % 3 {
            0 => member.leave().await.unwrap(),
            1 => drop(events),
            _ => drop((events, member)),
        }
    }
}

/// Starts a member that uses libcpg, and waits until it has joined. Returns `None` if that is skipped.
pub(crate) fn start_c_member(node: &Namespace, group: &str, mode: &str) -> Option<Running> {
    let mut member = Running::start(node.command(program("member")?).args([group, mode]));
    assert_eq!(member.line().as_deref(), Some("joined"));
    Some(member)
}

/// Builds `c/NAME.c`, and returns its path. Returns `None` if that is skipped.
pub(crate) fn program(name: &str) -> Option<String> {
    let source = format!(concat!(env!("CARGO_MANIFEST_DIR"), "/corosync/cpg/c/{}.c"), name);
    c_program(&source, "cpg", env!("CARGO_TARGET_TMPDIR"))
}
