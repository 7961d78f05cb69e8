//! Fragmented messages that span a change of the ring.
//!
//! corosync reports only the rings that a node has finished synchronizing. A node that is stopped during a
//! merge can thus miss messages, and then report a later ring without any change of the group.

use std::assert_matches;

use corosync_cpg::{Event, Events, TotemConfchg};
use qbipc::engine::{Begin, Builder, Client, Reader};
use quorate_codec::cpg::{
    Call, Cpg, FragmentType, GroupName, JoinFlags, PartialMcast, Request, Topic,
};
use quorate_fixtures::corosync::engine::ServiceName;
use quorate_fixtures::live::Signal;
use quorate_tests::testbed::{THREE, Testbed};

use crate::cpg::support::{next, next_message};

/// A member that sends messages of four bytes, one half at a time.
struct Sender {
    client: Client<Cpg>,
    _membership: Reader<Cpg>,
}

impl Sender {
    async fn join(bed: &Testbed, node: u32) -> Self {
        let builder = Builder::<Cpg>::new().connect_options(bed.options(node, ServiceName::Cpg));
        let client = builder.connect().await.unwrap();
        let topic =
            Topic { group: GroupName::new("g").unwrap(), pid: 7, flags: JoinFlags::empty() };
        let membership = client.subscribe(topic, Begin::Snapshot).await.unwrap();
        Self { client, _membership: membership }
    }

    async fn send(&self, kind: FragmentType, half: &'static str) {
        let fragment = PartialMcast::new(4, kind, half.into()).unwrap();
        self.client.send(Call::Request(Request::PartialMcast(fragment))).await.unwrap();
    }
}

/// Joins on `node`, and reads up to the first ring.
async fn receiver(bed: &Testbed, node: u32) -> Events {
    let (_member, mut events) = bed.join(node, "g", |builder| builder).await.unwrap();
    next_ring(&mut events).await;
    events
}

async fn next_ring(events: &mut Events) -> TotemConfchg {
    loop {
        match next(events).await {
            Event::Ring(ring) => return ring,
            Event::Configuration(_) => {}
            other => panic!("{other:?}"),
        }
    }
}

/// Raises the number of node 3's next ring by more than two rings do.
fn restart_twice(bed: &Testbed) {
    for _ in 0..2 {
        bed.signal(3, Signal::KILL);
        bed.start(3);
    }
}

#[test]
fn halves_of_two_messages_are_not_joined_across_unreported_rings() {
    THREE.on_fake(async |bed| {
        let sender = Sender::join(bed, 2).await;
        let mut remote = receiver(bed, 1).await;
        let mut local = receiver(bed, 2).await;
        sender.send(FragmentType::First, "aa").await;

        // Node 1 cannot tell this change from a partition that hides the end of "aaaa" and the start of "bbbb".
        let before = remote.ring().unwrap().clone();
        bed.isolate(3);
        restart_twice(bed);
        bed.merge();
        let after = next_ring(&mut remote).await;
        assert_eq!(after.nodes, before.nodes);
        assert!(after.ring_id.seq >= before.ring_id.seq + 12);

        sender.send(FragmentType::Last, "bb").await;
        assert_matches!(next(&mut remote).await, Event::Missed { len: 4, .. });
        assert_eq!(next_message(&mut local).await.payload, "aabb", "no partition is within a node");
        sender.send(FragmentType::First, "cc").await;
        sender.send(FragmentType::Last, "cc").await;
        assert_eq!(next_message(&mut remote).await.payload, "cccc");
    });
}

#[test]
fn a_message_survives_the_comings_and_goings_of_another_node() {
    let changes: [fn(&Testbed); 5] = [
        |bed| bed.signal(3, Signal::KILL),
        |bed| bed.start(3),
        |bed| {
            bed.isolate(3);
            bed.signal(3, Signal::KILL);
            bed.start(3);
            bed.merge();
        },
        |bed| bed.isolate(3),
        |bed| {
            restart_twice(bed);
            bed.merge();
        },
    ];
    THREE.on_fake(async |bed| {
        let sender = Sender::join(bed, 2).await;
        let mut events = receiver(bed, 1).await;
        for change in changes {
            sender.send(FragmentType::First, "ab").await;
            change(bed);
            next_ring(&mut events).await;
            sender.send(FragmentType::Last, "cd").await;
            assert_matches!(next(&mut events).await, Event::Message(whole) if whole.payload == "abcd");
        }
    });
}
