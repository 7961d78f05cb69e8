//! Which nodes join, leave, or were out.
//!
//! A busy machine may split a ring at any time. So these tests expect no fixed sequence of rings:
//! they check each one against those before it.

use std::collections::BTreeSet;

use quorate::quorum::{Client, Event, NodeId, NodelistNotification, Track, TrackFlags};
use quorate_fixtures::live::Signal;
use tokio::time::timeout;

use crate::quorum::LONG;
use quorate_tests::live::{Cluster, Node, over_each_transport};

type Ids = BTreeSet<u32>;

fn ids(nodes: &[NodeId]) -> Ids {
    nodes.iter().map(|node| node.get()).collect()
}

/// The nodelists of the next membership change. All but the last are of rings that were superseded.
async fn change(track: &mut Track) -> Vec<NodelistNotification> {
    let mut nodelists = Vec::new();
    loop {
        match timeout(LONG, track.next()).await.expect("in time").expect("not the end").unwrap() {
            Event::Nodelist(nodelist) => nodelists.push(nodelist),
            Event::Quorum(quorum) => {
                let nodelist = nodelists.last().expect("the nodelist comes first");
                assert_eq!(quorum.ring_id, nodelist.ring_id);
                assert_eq!(quorum.members, nodelist.members);
                assert_eq!(quorum.quorate, quorum.members.len() >= 2, "{quorum:?}");
                return nodelists;
            }
            other => panic!("{other:?}"),
        }
    }
}

/// Follows the membership of a node, and checks every change.
struct Follower {
    track: Track,
    local: u32,
    members: Ids,
    /// All nodes that have left so far.
    left: Ids,
}

impl Follower {
    async fn start(local: u32) -> Self {
        let client = Client::connect().await.unwrap();
        let mut track = client.track(TrackFlags::CHANGES).await.unwrap();
        let members = ids(&change(&mut track).await.pop().unwrap().members);
        Self { track, local, members, left: Ids::new() }
    }

    async fn next(&mut self) {
        // The lists are relative to the last ring that the service activated, superseded or not.
        let mut bases = vec![self.members.clone()];
        for nodelist in change(&mut self.track).await {
            let (joined, left) = (ids(&nodelist.joined), ids(&nodelist.left));
            self.members = ids(&nodelist.members);
            let stayed = &self.members - &joined;
            assert!(joined.is_subset(&self.members), "{nodelist:?}");
            assert!(stayed.contains(&self.local) && stayed.is_disjoint(&left), "{nodelist:?}");
            assert!(bases.contains(&(&stayed | &left)), "{nodelist:?} after {bases:?}");
            bases.push(self.members.clone());
            self.left.extend(left);
        }
    }

    async fn until(&mut self, members: &[u32]) {
        while !self.members.iter().eq(members) {
            self.next().await;
        }
    }
}

/// Asserts that a node tells the state that `corosync-quorumtool` prints.
fn is_as_printed(node: &Node, members: usize, quorate: bool) {
    let print = || {
        let mut printed = node.fields("corosync-quorumtool", &["-s"]);
        printed.remove("Date");
        (printed.get("Nodes") == Some(&members.to_string())).then_some(printed)
    };
    let (printed, (told, nodelist)) = node.when_stable(print, async || {
        let client = Client::connect().await.unwrap();
        let mut track = client.track(TrackFlags::CURRENT).await.unwrap();
        (client.quorate().await.unwrap(), change(&mut track).await.pop().unwrap())
    });
    assert_eq!(printed["Quorate"], if quorate { "Yes" } else { "No" });
    assert_eq!((told, nodelist.members.len()), (quorate, members));
    assert_eq!(nodelist.ring_id, printed["Ring ID"].parse().unwrap());
}

#[test]
fn leave_cut_heal_and_join() {
    over_each_transport(|qb_ipc_type| {
        let cluster = Cluster::start(3, qb_ipc_type);
        for id in 1..=3 {
            is_as_printed(cluster.node(id), 3, true);
        }
        cluster.node(1).run(async || {
            let mut ring = Follower::start(1).await;
            ring.until(&[1, 2, 3]).await;
            cluster.node(3).corosync().end(Signal::TERM);
            ring.until(&[1, 2]).await;
            cluster.network().cut(2);
            ring.until(&[1]).await;
            is_as_printed(cluster.node(1), 1, false);
            cluster.network().heal(2);
            ring.until(&[1, 2]).await;
            cluster.node(3).corosync().start();
            ring.until(&[1, 2, 3]).await;
        });
    });
}

/// A node that was frozen is told that all others left and joined, at once or one after the other.
#[test]
fn a_frozen_node_learns_that_it_was_out() {
    over_each_transport(|qb_ipc_type| {
        let cluster = Cluster::start(3, qb_ipc_type);
        cluster.node(3).run(async || {
            let mut ring = Follower::start(3).await;
            ring.until(&[1, 2, 3]).await;
            ring.left.clear();
            cluster.node(3).corosync().signal(Signal::STOP);
            std::thread::scope(|scope| {
                scope.spawn(|| cluster.node(1).wait_for_members(2)).join().unwrap();
            });
            cluster.node(3).corosync().signal(Signal::CONT);
            while ring.left != Ids::from([1, 2]) {
                ring.next().await;
            }
            ring.until(&[1, 2, 3]).await;
        });
    });
}
