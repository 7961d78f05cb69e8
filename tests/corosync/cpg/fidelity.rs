//! The same faults on the fake and on three real nodes give the same trace.

use std::panic::{catch_unwind, resume_unwind};
use std::time::Duration;

use corosync_cpg::{Address, Event, Events, Member, Reason, TrySendError};
use quorate_fixtures::live::Signal;
use quorate_tests::testbed::{Setup, THREE, Testbed};
use tokio::time::{sleep, timeout};
use votequorum::Vote;

use crate::cpg::support::{next_message, until_members};
use crate::cpg::voter::Voter;

const TOKEN: Duration = Duration::from_millis(1500);

/// Much shorter than the token timeout.
const MOMENT: Duration = Duration::from_millis(150);

/// Several times as long as the scenarios take on a real cluster.
const ATTEMPT: Duration = Duration::from_secs(90);

/// The lines of corosync 3.1.7's trace that are still to come.
struct Trace(std::str::Lines<'static>);

/// Unwinds an attempt in which a busy machine made the cluster form a ring of its own.
struct UnplannedRing;

impl Trace {
    fn note(&mut self, line: impl Into<String>) {
        let line = line.into();
        let expected = self.0.next();
        println!("{line}");
        let is_ring = ["ring of", "NodeDown", "NodeUp"].iter().any(|sign| line.contains(sign));
        if is_ring && expected != Some(&line) {
            println!("unplanned; expected {expected:?}");
            resume_unwind(Box::new(UnplannedRing));
        }
        assert_eq!(Some(&*line), expected);
    }

    /// Records the events of a member up to the one described as `last`.
    async fn until(&mut self, (member, events): &mut (Member, Events), last: &str) {
        loop {
            let line = describe(events.next().await.unwrap().unwrap());
            self.note(format!("  node {}: {line}", member.address().node));
            if line == last {
                return;
            }
        }
    }

    /// Records the events of a member up to the ring of all three nodes, except smaller rings: knet's
    /// links come up one by one, so a real partition often forms again before it merges.
    async fn until_merged(&mut self, (member, events): &mut (Member, Events)) {
        loop {
            let event = events.next().await.unwrap().unwrap();
            let size = if let Event::Ring(ring) = &event { Some(ring.nodes.len()) } else { None };
            if size.is_none_or(|size| size == 3) {
                self.note(format!("  node {}: {}", member.address().node, describe(event)));
            }
            if size == Some(3) {
                return;
            }
        }
    }

    /// Sends a message, and records whether anything is delivered right away.
    async fn send(&mut self, (member, events): &mut (Member, Events), text: &'static str) {
        sleep(MOMENT).await;
        member.send(text).await.unwrap();
        let event = timeout(MOMENT, events.next()).await.ok();
        let event = event.map(|event| describe(event.unwrap().unwrap()));
        self.note(format!("  right after sending: {event:?}"));
    }
}

fn describe(event: Event) -> String {
    let list = |members: &[(Address, Reason)]| {
        let mut list: Vec<_> =
            members.iter().map(|(at, why)| format!("{} {why:?}", at.node)).collect();
        list.sort();
        list.join(", ")
    };
    match event {
        Event::Message(message) => String::from_utf8_lossy(&message.payload).into_owned(),
        Event::Configuration(now) => {
            format!("joined [{}] left [{}]", list(&now.joined), list(&now.left))
        }
        Event::Ring(ring) => format!("ring of {}", ring.nodes.len()),
        other => format!("{other:?}"),
    }
}

async fn scenarios(bed: &Testbed) {
    let mut trace = Trace(include_str!("fidelity.txt").lines());
    let mut one = bed.join(1, "g", |builder| builder).await.unwrap();
    let _two = bed.join(2, "g", |builder| builder).await.unwrap();
    let mut three = bed.join(3, "g", |builder| builder).await.unwrap();
    until_members(&mut one.1, 3).await;
    one.0.send("ready").await.unwrap();
    next_message(&mut one.1).await;
    next_message(&mut three.1).await;

    for (name, pause) in [("below", Duration::ZERO), ("above", TOKEN * 7 / 5)] {
        trace.note(format!("a pause {name} the token timeout"));
        bed.signal(3, Signal::STOP);
        trace.send(&mut one, "held").await;
        sleep(pause).await;
        bed.signal(3, Signal::CONT);
        trace.until(&mut one, "held").await;
        trace.until(&mut three, "held").await;
    }

    trace.note("a long pause");
    bed.signal(3, Signal::STOP);
    trace.send(&mut one, "held").await;
    trace.until(&mut one, "held").await;
    bed.signal(3, Signal::CONT);
    trace.until_merged(&mut one).await;
    trace.until_merged(&mut three).await;

    trace.note("a partition");
    one.0.send("ready").await.unwrap();
    trace.until(&mut one, "ready").await;
    trace.until(&mut three, "ready").await;
    bed.isolate(3);
    trace.send(&mut one, "majority").await;
    trace.send(&mut three, "minority").await;
    trace.until(&mut one, "majority").await;
    trace.until(&mut three, "minority").await;
    bed.merge();
    trace.until_merged(&mut one).await;
    trace.until_merged(&mut three).await;
    one.0.send("ready").await.unwrap();
    trace.until(&mut one, "ready").await;

    trace.note("a crash");
    bed.signal(3, Signal::KILL);
    sleep(MOMENT).await;
    for node in [3, 1] {
        let error = bed.join(node, "retried", |builder| builder.call_timeout(MOMENT)).await.err();
        let error = error.map(|error| (error.kind(), error.is_retryable()));
        trace.note(format!("  joining on node {node}: {error:?}"));
    }
    let mut retried = bed.join(1, "retried", |builder| builder).await.unwrap();
    retried.0.send("member").await.unwrap();
    trace.until(&mut retried, "member").await;
    trace.until(&mut one, "ring of 2").await;

    trace.note("a ring that waits for the quorum device");
    let device = Voter::connect(bed, 1).await;
    device.register(2).await;
    bed.start(3);
    trace.until_merged(&mut one).await;
    let full = matches!(one.0.try_send("early"), Err(TrySendError::Full(_)));
    trace.note(format!("  flow control: {full}"));
    let error = one.0.with_timeout(MOMENT).send("early").await.err();
    trace.note(format!(
        "  sending: {:?}",
        error.map(|error| (error.kind(), error.may_have_executed()))
    ));
    let decided = async {
        one.0.send("decided").await.unwrap();
        trace.until(&mut one, "decided").await;
    };
    device.voting(Vote::Yes, decided).await;
    assert_eq!(trace.0.next(), None);
}

#[test]
fn the_fake_and_a_real_cluster_give_the_same_trace() {
    let setup = Setup { device: true, token: TOKEN, ..THREE };
    setup.on_fake(scenarios);
    let bounded = async |bed: &Testbed| timeout(ATTEMPT, scenarios(bed)).await.expect("it ends");
    for _ in 0..5 {
        println!("live");
        match catch_unwind(|| setup.on_live(bounded)) {
            Ok(_) => return,
            Err(panic) if panic.is::<UnplannedRing>() => {}
            Err(panic) => resume_unwind(panic),
        }
    }
    panic!("every live attempt had a ring that the scenario did not plan");
}
