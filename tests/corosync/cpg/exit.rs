//! Processes that send a message, and return from `main` before the daemon has read it.

use std::future::pending;
use std::time::Duration;

use corosync_cpg::{Event, Events, Member};
use quorate_fixtures::live::{Config, QbIpcType, Signal};
use quorate_tests::live::{Cluster, Node, has_corosync, skip_unless, time_shared};
use quorate_tests::runtime::{block_on, current_thread, multi_thread, run_on};
use quorate_tests::victim::{Victim, is_victim, report_step, wait_for_release};
use tokio::time::sleep;

use crate::cpg::support::{client, on_clusters};

/// The bodies of the processes. They differ in when the member is dropped.
const BODIES: [&str; 3] = [
    "cpg::exit::child_body_drops_its_member_in_the_runtime",
    "cpg::exit::child_body_drops_its_member_outside_the_runtime",
    "cpg::exit::child_body_leaves_its_member_in_a_task",
];

/// Starts the processes, stops the daemon, and lets each send its message.
fn send_to_a_stopped_daemon(node: &Node) -> [Victim; 3] {
    let mut senders = BODIES.map(|body| Victim::start(node.namespace(), body));
    senders.iter_mut().for_each(|sender| sender.wait_for_steps(1));
    node.signal(Signal::STOP);
    senders.iter_mut().for_each(Victim::release);
    senders.iter_mut().for_each(|sender| sender.wait_for_steps(1));
    senders
}

#[test]
#[ignore = "slow"]
fn a_message_arrives_although_its_sender_returns_from_main() {
    on_clusters(1, |cluster| {
        let node = cluster.node(1);
        node.run(async || {
            let client = client(1001, |builder| builder).await;
            let (_witness, mut events) = client.join("g").await.unwrap();
            let senders = send_to_a_stopped_daemon(node);
            sleep(Duration::from_millis(1200)).await;
            node.signal(Signal::CONT);
            let mut messages = 0;
            let mut gone = 0;
            while gone < senders.len() {
                match events.next().await.unwrap().unwrap() {
                    Event::Message(_) => messages += 1,
                    Event::Configuration(now) => gone += now.left.len(),
                    _ => {}
                }
            }
            assert_eq!(messages, senders.len());
            assert_eq!(senders.map(Victim::wait), [Some(0); 3]);
        });
    });
}

#[test]
#[ignore = "slow"]
fn a_sender_exits_although_its_daemon_hangs() {
    skip_unless!(has_corosync());
    let cluster = Cluster::single(&time_shared(Config::single(QbIpcType::Shm)));
    cluster.wait_for_cpg();
    let node = cluster.node(1);
    assert_eq!(send_to_a_stopped_daemon(node).map(Victim::wait), [Some(0); 3]);
    node.signal(Signal::CONT);
}

async fn join_and_send() -> (Member, Events) {
    let client = client(std::process::id(), |builder| builder).await;
    let (member, events) = client.join("g").await.unwrap();
    report_step();
    wait_for_release();
    member.send("last").await.unwrap();
    report_step();
    (member, events)
}

#[test]
#[ignore = "the body of a child process"]
fn child_body_drops_its_member_in_the_runtime() {
    if is_victim() {
        run_on(&multi_thread(2), async { drop(join_and_send().await) });
    }
}

#[test]
#[ignore = "the body of a child process"]
fn child_body_drops_its_member_outside_the_runtime() {
    if is_victim() {
        let runtime = current_thread();
        drop(run_on(&runtime, join_and_send()));
    }
}

#[test]
#[ignore = "the body of a child process"]
fn child_body_leaves_its_member_in_a_task() {
    if is_victim() {
        block_on(async {
            let membership = join_and_send().await;
            tokio::spawn(async move {
                let _membership = membership;
                pending::<()>().await;
            });
        });
    }
}
