//! Daemons, members, and a member that uses libcpg.

use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdout, Stdio};
use std::time::Duration;

use corosync_cpg::{Builder, Client, Configuration, Event, Events, Message};
use quorate_fixtures::live::{Config, Namespace, QbIpcType, available, c_program};
pub(crate) use quorate_tests::live::{Cluster, TOKEN};

/// Turns off real-time scheduling. Daemons under a flood, or waiting for a quorum device, use whole
/// processors. With `SCHED_RR` they starve the other tests, and delay other rings' tokens by seconds.
fn time_shared(config: Config) -> Config {
    config.section("system {\n  sched_rr: no\n}")
}

/// Starts `count` nodes, and waits until cpg has synchronized on all of them.
pub(crate) fn start_cluster(
    count: usize,
    qb_ipc_type: QbIpcType,
    adapt: impl FnOnce(Config) -> Config,
) -> Cluster {
    let cluster = Cluster::start_with(count, qb_ipc_type, |config| time_shared(adapt(config)));
    wait_for_ring(&cluster);
    cluster
}

/// Waits until all nodes are in one ring.
pub(crate) fn wait_for_ring(cluster: &Cluster) {
    for node in &cluster.nodes {
        node.wait_until("all nodes are in the ring", || {
            node.run(async || ring_size().await == Some(cluster.nodes.len()))
        });
    }
}

async fn ring_size() -> Option<usize> {
    let client = Client::connect().await.ok()?;
    let (_member, mut events) = client.join("ring").await.ok()?;
    loop {
        if let Event::Ring(ring) = events.next().await?.ok()? {
            return Some(ring.nodes.len());
        }
    }
}

/// Runs a case on clusters of `count` nodes, over one transport after the other: with twice as many
/// daemons at a time, two processors are too few to keep a ring together.
pub(crate) fn on_clusters(count: usize, case: impl Fn(&Cluster)) {
    if available(&["corosync"]) {
        for qb_ipc_type in [QbIpcType::Shm, QbIpcType::Socket] {
            println!("over {qb_ipc_type:?}");
            let cluster = match count {
                1 => Cluster::single(&time_shared(Config::single(qb_ipc_type))),
                _ => start_cluster(count, qb_ipc_type, |config| config),
            };
            wait_for_ring(&cluster);
            case(&cluster);
        }
    }
}

/// Runs a case on a single node, over both transports.
pub(crate) fn on_a_node(case: impl AsyncFn() + Sync) {
    on_clusters(1, |cluster| cluster.nodes[0].run(async || case().await));
}

/// A client whose members have process ids of their own, since all tests are one process. No deadline passes
/// because the machine is busy.
pub(crate) async fn client(pid: u32, adapt: impl FnOnce(Builder) -> Builder) -> Client {
    let builder = Client::builder().pid(pid).call_timeout(Duration::from_secs(60));
    adapt(builder).connect().await.unwrap()
}

/// The next event. One that does not come fails the test.
async fn next(events: &mut Events) -> Event {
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

/// A process that is a member with libcpg.
pub(crate) struct CMember {
    pub(crate) process: Child,
    stdout: BufReader<ChildStdout>,
}

impl CMember {
    /// Starts it, and waits until it is a member; `None` if it cannot be built here, which it says.
    pub(crate) fn start(node: &Namespace, group: &str, what: &str) -> Option<Self> {
        let program = program("member")?;
        let mut command = node.command(program);
        let mut process =
            command.args([group, what]).stdout(Stdio::piped()).spawn().expect("it can be run");
        let stdout = BufReader::new(process.stdout.take().expect("it is piped"));
        let mut member = Self { process, stdout };
        assert_eq!(member.line(), "joined");
        Some(member)
    }

    /// The next line it writes.
    pub(crate) fn line(&mut self) -> String {
        let mut line = String::new();
        self.stdout.read_line(&mut line).expect("it writes text");
        line.trim_end().to_owned()
    }
}

impl Drop for CMember {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The program `c/NAME.c`; `None` if it cannot be built here, which is printed.
pub(crate) fn program(name: &str) -> Option<String> {
    let source = format!(concat!(env!("CARGO_MANIFEST_DIR"), "/clients/cpg/c/{}.c"), name);
    c_program(&source, "cpg", env!("CARGO_TARGET_TMPDIR"))
}
