//! Members on three nodes, one of them a program in C: all see the same.

use corosync_cpg::{Address, Event, Events, Member, NodeId, Reason};
use quorate_fixtures::live::Signal;

use quorate_tests::live::Cluster;

use crate::cpg::support::{client, on_clusters, start_c_member, until_members};

const MESSAGES: u32 = 1000;

/// The same hash as in the C program.
fn hash(hash: u64, bytes: &[u8]) -> u64 {
    bytes.iter().fold(hash, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3))
}

#[test]
fn all_members_see_all_messages_in_the_same_order() {
    on_clusters(3, |cluster| {
        let c_member = start_c_member(cluster.nodes[0].namespace(), "order", "hash");
        let count = 3 + usize::from(c_member.is_some());
        let seen: Vec<Vec<(NodeId, Vec<u8>)>> = std::thread::scope(|scope| {
            let members: Vec<_> = cluster
                .nodes
                .iter()
                .map(|node| scope.spawn(move || node.run(async || member(count).await)))
                .collect();
            members.into_iter().map(|member| member.join().unwrap()).collect()
        });
        assert_eq!(seen[0].len(), 3 * MESSAGES as usize);
        assert!(seen[0] == seen[1] && seen[1] == seen[2], "the same messages in the same order");
        for node in 1..=3 {
            let of_node = seen[0].iter().filter(|(from, _)| from.get() == node);
            assert!(of_node.zip(0..).all(|((_, bytes), i)| bytes[..4] == u32::to_ne_bytes(i)));
        }
        if let Some(mut c_member) = c_member {
            cluster.nodes[0].run(async || {
                let client = client(2001, |builder| builder).await;
                let (member, mut events) = client.join("order").await.unwrap();
                member.send("bye").await.unwrap();
                until_members(&mut events, 1).await;
            });
            let hash = seen[0].iter().fold(0xcbf2_9ce4_8422_2325, |sum, (from, bytes)| {
                hash(hash(sum, &from.get().to_ne_bytes()), bytes)
            });
            assert_eq!(c_member.line().unwrap(), format!("{} {hash:x}", 3 * MESSAGES));
        }
    });
}

/// Sends, and returns what it has seen.
async fn member(count: usize) -> Vec<(NodeId, Vec<u8>)> {
    let client = client(1001, |builder| builder.event_capacity(10_000)).await;
    let (member, mut events) = client.join("order").await.unwrap();
    until_members(&mut events, count).await;
    let sender = tokio::spawn(async move {
        for i in 0..MESSAGES {
            let mut bytes = i.to_ne_bytes().to_vec();
            bytes.resize(4 + (i as usize * 7) % 3000, 0);
            member.send(bytes).await.unwrap();
        }
        member
    });
    let mut seen = Vec::new();
    while seen.len() < 3 * MESSAGES as usize {
        if let Event::Message(message) = events.next().await.unwrap().unwrap() {
            seen.push((message.from.node, message.payload.to_vec()));
        }
    }
    sender.await.unwrap().leave().await.unwrap();
    seen
}

#[test]
fn the_members_of_a_crashed_node_leave_with_node_down() {
    on_clusters(3, |cluster| {
        let Some(other) = start_c_member(cluster.nodes[2].namespace(), "g", "hash") else { return };
        cluster.nodes[0].run(async || {
            let client = client(1001, |builder| builder).await;
            let (member, mut events) = client.join("g").await.unwrap();
            let first = until_members(&mut events, 2).await;
            assert!(first.members.contains(&member.address()));
            cluster.nodes[2].end(Signal::KILL);
            let now = until_members(&mut events, 1).await;
            let (left, reason) = now.left[0];
            assert_eq!((left.node.get(), left.pid, reason), (3, other.id(), Reason::NodeDown));
            let ring = loop {
                match events.next().await.unwrap().unwrap() {
                    Event::Ring(ring) if ring.nodes.len() == 2 => break ring,
                    _ => {}
                }
            };
            assert_eq!((now.ghosts(&ring).count(), first.ghosts(&ring).count()), (0, 1));
        });
    });
}

/// A node is partitioned and returns, its member disconnects, and the node shuts down.
#[test]
fn configurations_give_the_reason_for_each_join_and_leave() {
    on_clusters(3, |cluster| {
        cluster.nodes[2].run(async || {
            // Nothing has to read their events.
            let closing = client(1003, |builder| builder).await.join("g").await.unwrap();
            let (staying, _events) = client(1004, |builder| builder).await.join("g").await.unwrap();
            let staying = staying.address();
            cluster.nodes[0].run(async || watch_go_and_come(cluster, closing, staying).await);
        });
    });
}

async fn watch_go_and_come(cluster: &Cluster, closing: (Member, Events), staying: Address) {
    let others = [closing.0.address(), staying];
    let sorted = |changes: &[(Address, Reason)]| {
        let mut changes = changes.to_vec();
        changes.sort_by_key(|(member, _)| *member);
        changes
    };
    let client = client(1001, |builder| builder).await;
    let (_member, mut events) = client.join("g").await.unwrap();
    until_members(&mut events, 3).await;
    cluster.network().cut(3);
    let now = until_members(&mut events, 1).await;
    assert_eq!(sorted(&now.left), others.map(|member| (member, Reason::NodeDown)));
    cluster.network().heal(3);
    let now = until_members(&mut events, 3).await;
    assert_eq!(sorted(&now.joined), others.map(|member| (member, Reason::NodeUp)));
    drop(closing);
    let now = until_members(&mut events, 2).await;
    assert_eq!(*now.left, [(others[0], Reason::ProcDown)]);
    // A daemon that shuts down queues a `ProcDown` for each member, and exits without waiting for the
    // token. The message goes out only if the token arrives first.
    cluster.nodes[2].end(Signal::TERM);
    let now = until_members(&mut events, 1).await;
    assert!(
        matches!(*now.left, [(member, Reason::ProcDown | Reason::NodeDown)] if member == staying),
        "{now:?}"
    );
}
