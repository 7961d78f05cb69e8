//! Nodes that leave, are cut off and come back, as seen by two of three.

use quorate_fixtures::live::wait_until;
use quorate_tests::live::{Cluster, Node, over_each_transport};
use rustix::process::Signal;
use tokio::time::{Instant, timeout};
use votequorum::{
    Client, Event, NodeId, NodeInfo, NodeState, NodelistNotification, QuorumNotification, Track,
    TrackFlags,
};

use crate::votequorum::support::{TIMEOUT, connect, quorumtool_number};

/// Reads one membership change: a nodelist, any number of expected votes, and then the quorum.
async fn membership_change(track: &mut Track) -> (NodelistNotification, QuorumNotification) {
    let mut nodelist = None;
    loop {
        let next = timeout(TIMEOUT, track.next()).await;
        match next.expect("an event in time").expect("an event").expect("no error") {
            // A merge may go through rings in between, whose changes are not completed.
            Event::Nodelist(newer) => nodelist = Some(newer),
            Event::ExpectedVotes(_) => {
                assert!(nodelist.is_some(), "expected votes before the nodelist");
            }
            Event::Quorum(quorum) => {
                return (nodelist.expect("the nodelist comes first"), quorum);
            }
            other => panic!("{other:?}"),
        }
    }
}

/// Skips changes until the ring has these members: a busy machine may form others in between.
async fn until_members(
    track: &mut Track,
    members: &[u32],
) -> (NodelistNotification, QuorumNotification) {
    loop {
        let (nodelist, quorum) = membership_change(track).await;
        if ids(&nodelist) == members {
            return (nodelist, quorum);
        }
    }
}

/// Asks about node `id`. Repeats only if corosync's tool does not show one ring of `members` nodes
/// both before and after.
async fn info_in_ring(node: &Node, members: &str, client: &Client, id: u32) -> NodeInfo {
    let ring = || {
        let mut status = node.fields("corosync-quorumtool", &["-s"]);
        status.remove("Ring ID").filter(|_| status["Nodes"] == members)
    };
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let before = ring();
        let info = client.get_info(id).await.unwrap();
        if before.is_some() && before == ring() {
            return info;
        }
        assert!(Instant::now() < deadline, "no stable ring of {members}");
    }
}

fn ids(nodelist: &NodelistNotification) -> Vec<u32> {
    nodelist.nodes.iter().map(|node| node.get()).collect()
}

fn states(quorum: &QuorumNotification) -> Vec<(u32, NodeState)> {
    let mut states: Vec<_> = quorum.nodes().map(|node| (node.id.get(), node.state)).collect();
    states.sort_by_key(|(id, _)| *id);
    states
}

async fn track(client: &Client) -> Track {
    let mut track = client.track(TrackFlags::CHANGES, 0xa1).await.unwrap();
    let (nodelist, quorum) = until_members(&mut track, &[1, 2, 3]).await;
    assert!(quorum.quorate);
    assert_eq!((nodelist.context, quorum.context), (0xa1, 0xa1));
    track
}

#[test]
fn a_track_reports_a_leave_a_partition_and_the_returns() {
    const MEMBER: NodeState = NodeState::Member;
    const DEAD: NodeState = NodeState::Dead;
    over_each_transport(|transport| {
        let cluster = Cluster::start(3, transport);
        cluster.node(1).with_options(async |options| {
            let client = connect(options).await;
            let mut track = track(&client).await;
            let info = info_in_ring(cluster.node(1), "3", &client, 1).await;
            assert_eq!((info.expected_votes, info.total_votes, info.quorum), (3, 3, 2));

            println!("node 3 leaves");
            cluster.node(3).end(Signal::TERM);
            let (nodelist, quorum) = until_members(&mut track, &[1, 2]).await;
            assert!(quorum.quorate);
            assert_eq!(states(&quorum), [(1, MEMBER), (2, MEMBER), (3, DEAD)]);
            assert_eq!(info_in_ring(cluster.node(1), "2", &client, 3).await.state, DEAD);

            println!("node 2 is cut off");
            cluster.network().cut(2);
            let (alone, quorum) = until_members(&mut track, &[1]).await;
            assert!(!quorum.quorate);
            assert_eq!(states(&quorum), [(1, MEMBER), (2, DEAD), (3, DEAD)]);
            assert!(alone.ring_id.seq > nodelist.ring_id.seq);

            println!("node 2 is back");
            cluster.network().heal(2);
            let (_, quorum) = until_members(&mut track, &[1, 2]).await;
            assert!(quorum.quorate);

            println!("node 3 is back");
            cluster.node(3).restart();
            let (nodelist, quorum) = until_members(&mut track, &[1, 2, 3]).await;
            assert!(quorum.quorate);
            assert_eq!(states(&quorum), [(1, MEMBER), (2, MEMBER), (3, MEMBER)]);
            assert_eq!(nodelist.ring_id.node, NodeId::new(1));
        });
        wait_until("quorumtool agrees", || quorumtool_number(cluster.node(1), "Nodes") == 3);
    });
}
