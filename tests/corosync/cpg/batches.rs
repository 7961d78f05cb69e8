//! Members that end in the middle of a batch.
//!
//! On a multi-threaded runtime, a member leaves it to its driver to announce a message to a daemon that
//! has unread messages. Here the driver cannot run, and the daemon has read all that was announced.

use std::collections::BTreeMap;
use std::future::pending;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc;

use corosync_cpg::{Event, Events, Member};
use futures::FutureExt;
use quorate_fixtures::live::Signal;
use quorate_tests::live::Node;
use quorate_tests::runtime::{current_thread, multi_thread, run_on};
use quorate_tests::victim::{Victim, is_victim, next_instruction, report_step};
use tokio::runtime::{Runtime, RuntimeFlavor};

use crate::cpg::support::{client, next, on_clusters};

/// The number of messages that each member sends, which is also its pid. A batch has 32 messages. The
/// last number is more than the notification socket has room for.
const COUNTS: [u32; 8] = [1, 2, 31, 32, 33, 64, 65, 350];

const WITNESS: u32 = 1001;

const RUNTIMES: [&str; 2] = ["multi_thread", "current_thread"];

const ENDINGS: [&str; 7] = [
    "dropped in the runtime",
    "dropped outside the runtime",
    "dropped by a panic",
    "left in a task",
    "outliving the runtime",
    "leave",
    "cancelled leave",
];

#[test]
#[ignore = "slow"]
fn every_sent_message_arrives_however_its_member_ends() {
    on_clusters(1, |cluster| {
        let node = cluster.node(1);
        node.run(async || {
            let client = client(WITNESS, |builder| builder).await;
            let (member, events) = client.join("g").await.unwrap();
            let mut witness = Witness { member, events, received: BTreeMap::new(), gone: 0 };
            let sent = BTreeMap::from(COUNTS.map(|count| (count, count)));
            for runtime in RUNTIMES {
                for ending in ENDINGS {
                    let received = witness.observe(node, runtime, ending).await;
                    assert_eq!(received, sent, "{runtime}, {ending}");
                }
            }
        });
    });
}

struct Witness {
    member: Member,
    events: Events,
    /// The number of messages from each pid.
    received: BTreeMap<u32, u32>,
    /// The number of members that have left.
    gone: usize,
}

impl Witness {
    /// Runs a process of senders, and returns the number of messages that arrive from each.
    async fn observe(&mut self, node: &Node, runtime: &str, ending: &str) -> BTreeMap<u32, u32> {
        let mut senders =
            Victim::start(node.namespace(), "cpg::batches::child_body_sends_and_ends");
        senders.instruct(runtime);
        senders.wait_for_steps(1);

        node.signal(Signal::STOP);
        senders.instruct("send");
        senders.wait_for_steps(1);
        node.signal(Signal::CONT);
        self.read_until(|witness| witness.received.len() == COUNTS.len()).await;
        self.member.send("caught up").await.unwrap();
        self.read_until(|witness| witness.received.contains_key(&WITNESS)).await;
        self.received.remove(&WITNESS);

        // The daemon discards the unread messages of a connection that it finds closed.
        node.signal(Signal::STOP);
        senders.instruct(ending);
        senders.wait_for_steps(1);
        node.signal(Signal::CONT);
        self.read_until(|witness| witness.gone == COUNTS.len()).await;
        assert_eq!(senders.wait(), Some(0));
        self.gone = 0;
        std::mem::take(&mut self.received)
    }

    async fn read_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        while !is_done(self) {
            match next(&mut self.events).await {
                Event::Message(message) => *self.received.entry(message.from.pid).or_default() += 1,
                Event::Configuration(now) => self.gone += now.left.len(),
                _ => {}
            }
        }
    }
}

#[test]
#[ignore = "the body of a child process"]
fn child_body_sends_and_ends() {
    if !is_victim() {
        return;
    }
    let runtime =
        if next_instruction() == "multi_thread" { multi_thread(1) } else { current_thread() };
    let mut memberships = Vec::new();
    for pid in COUNTS {
        let join = async { client(pid, |builder| builder).await.join("g").await.unwrap() };
        memberships.push(run_on(&runtime, join));
    }
    let busy_worker = occupy_worker(&runtime);
    report_step();

    assert_eq!(next_instruction(), "send");
    run_on(&runtime, async {
        for (member, _) in &memberships {
            for _ in 0..member.address().pid {
                member.send("short").await.unwrap();
            }
        }
    });
    report_step();

    let mut kept = Vec::new();
    let mut leaving = Vec::new();
    match next_instruction().as_str() {
        "dropped in the runtime" => run_on(&runtime, async { drop(memberships) }),
        "dropped outside the runtime" => drop(memberships),
        "dropped by a panic" => {
            let main = async move {
                let _memberships = memberships;
                resume_unwind(Box::new("unlike `panic!`, this prints nothing"))
            };
            catch_unwind(AssertUnwindSafe(|| run_on::<()>(&runtime, main))).unwrap_err();
        }
        "left in a task" => {
            runtime.spawn(async move {
                let _memberships = memberships;
                pending::<()>().await;
            });
        }
        "outliving the runtime" => kept = memberships,
        "leave" => leaving = memberships,
        "cancelled leave" => run_on(&runtime, async {
            for (member, _events) in memberships {
                assert!(member.leave().now_or_never().is_none());
            }
        }),
        other => panic!("unknown ending {other:?}"),
    }
    report_step();
    drop(busy_worker);
    for (member, _events) in leaving {
        run_on(&runtime, member.leave()).unwrap();
    }
    drop(runtime);
    drop(kept);
}

/// Keeps the only worker of a multi-threaded runtime from running other tasks, until the result is dropped.
fn occupy_worker(runtime: &Runtime) -> mpsc::Sender<()> {
    let (release, released) = mpsc::channel();
    if runtime.handle().runtime_flavor() == RuntimeFlavor::MultiThread {
        let (start, started) = mpsc::channel();
        runtime.spawn(async move {
            start.send(()).unwrap();
            released.recv().unwrap_err();
        });
        started.recv().unwrap();
    }
    release
}
