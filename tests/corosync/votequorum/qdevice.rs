//! A quorum device, as the daemon sees it.

use std::time::Duration;

use quorate_fixtures::live::QbIpcType;
use quorate_tests::live::{Cluster, has_corosync, skip_unless};
use tokio::time::timeout;
use votequorum::{
    Client, CsError, Event, MasterWins, NodeId, NodeInfoFlags, NodeState, RingId, Track,
    TrackFlags, Vote,
};

use crate::votequorum::support::{NEVER_EXPIRES, TIMEOUT, connect, on_daemons_with_device};

/// A quorum device's timeout, in milliseconds, that a test can wait for.
const EXPIRES_SOON: u32 = 500;

async fn next(track: &mut Track) -> Event {
    let next = timeout(TIMEOUT, track.next()).await;
    next.expect("an event in time").expect("an event").expect("no error")
}

async fn current_ring(client: &Client) -> RingId {
    let mut track = client.track(TrackFlags::CURRENT, 0).await.unwrap();
    let Event::Nodelist(nodelist) = next(&mut track).await else { panic!("no nodelist") };
    nodelist.ring_id
}

async fn flags(client: &Client) -> NodeInfoFlags {
    client.local_info().await.unwrap().flags
}

#[test]
fn a_device_that_does_not_poll_expires() {
    on_daemons_with_device(EXPIRES_SOON, async |bed| {
        let client = connect(bed.votequorum(1)).await;
        let ring = current_ring(&client).await;
        client.qdevice_register("Q").await.unwrap();
        for _ in 0..2 {
            // The second poll revives it.
            client.qdevice_poll("Q", Vote::Yes, ring).await.unwrap();
            wait_for_flags(&client, |flags| !flags.contains(NodeInfoFlags::QDEVICE_ALIVE)).await;
            let dead = flags(&client).await;
            assert!(dead.contains(NodeInfoFlags::QDEVICE_REGISTERED));
            assert!(!dead.contains(NodeInfoFlags::QDEVICE_CAST_VOTE));
        }
    });
}

#[test]
fn a_device_registers_votes_is_renamed_and_unregisters() {
    on_daemons_with_device(NEVER_EXPIRES, async |bed| {
        let client = connect(bed.votequorum(1)).await;
        let ring = current_ring(&client).await;
        check_refusals_without_a_device(&client, ring).await;

        client.qdevice_register("Q").await.unwrap();
        client.qdevice_register("Q").await.unwrap();
        let error = client.qdevice_register("Other").await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::Exist));
        assert!(flags(&client).await.contains(NodeInfoFlags::QDEVICE_REGISTERED));
        let info = client.get_info(1).await.unwrap();
        assert_eq!(info.qdevice_name.unwrap().to_string(), "Q");
        assert_eq!(info.qdevice_votes, 1);

        check_refusals_with_a_device(&client, ring).await;
        check_votes(&client, ring).await;
        check_listing(&client).await;

        client.qdevice_master_wins("Q", MasterWins::Allow).await.unwrap();
        wait_for_flags(&client, |flags| flags.contains(NodeInfoFlags::QDEVICE_MASTER_WINS)).await;
        client.qdevice_master_wins("Q", MasterWins::Deny).await.unwrap();
        wait_for_flags(&client, |flags| !flags.contains(NodeInfoFlags::QDEVICE_MASTER_WINS)).await;

        client.qdevice_update("Q", "Renamed").await.unwrap();
        wait_for_name(&client, "Renamed").await;
        let error = client.qdevice_poll("Q", Vote::Yes, ring).await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::InvalidParam));

        // The registration outlives the connection.
        client.close().await.unwrap();
        let client = connect(bed.votequorum(1)).await;
        client.qdevice_poll("Renamed", Vote::Yes, ring).await.unwrap();
        client.qdevice_unregister("Renamed").await.unwrap();
        assert!(!flags(&client).await.contains(NodeInfoFlags::QDEVICE_REGISTERED));
        let error = client.qdevice_unregister("Renamed").await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::NotExist));
    });
}

async fn check_refusals_without_a_device(client: &Client, ring: RingId) {
    for refused in [
        client.qdevice_poll("Q", Vote::Yes, ring).await,
        client.qdevice_unregister("Q").await,
        client.qdevice_update("Q", "R").await,
        client.qdevice_master_wins("Q", MasterWins::Allow).await,
    ] {
        assert_eq!(refused.unwrap_err().status(), Some(CsError::NotExist));
    }
}

async fn check_refusals_with_a_device(client: &Client, ring: RingId) {
    for refused in [
        client.qdevice_poll("Nope", Vote::Yes, ring).await,
        client.qdevice_unregister("Nope").await,
        client.qdevice_update("Nope", "R").await,
        client.qdevice_master_wins("Nope", MasterWins::Allow).await,
    ] {
        assert_eq!(refused.unwrap_err().status(), Some(CsError::InvalidParam));
    }
    for wrong in [RingId::new(ring.node, ring.seq + 1), RingId::new(NodeId::new(9), ring.seq)] {
        let error = client.qdevice_poll("Q", Vote::Yes, wrong).await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::MessageError));
        assert!(error.to_string().contains("ring id"), "{error}");
    }
}

async fn check_votes(client: &Client, ring: RingId) {
    client.qdevice_poll("Q", Vote::No, ring).await.unwrap();
    let alive = flags(client).await;
    assert!(alive.contains(NodeInfoFlags::QDEVICE_ALIVE));
    assert!(!alive.contains(NodeInfoFlags::QDEVICE_CAST_VOTE));
    client.qdevice_poll("Q", Vote::Yes, ring).await.unwrap();
    assert!(flags(client).await.contains(NodeInfoFlags::QDEVICE_CAST_VOTE));
    assert_eq!(client.get_info(1).await.unwrap().total_votes, 2);
}

/// The quorum notification lists the device as node 0.
async fn check_listing(client: &Client) {
    let mut track = client.track(TrackFlags::CURRENT, 0).await.unwrap();
    let _nodelist = next(&mut track).await;
    let Event::Quorum(quorum) = next(&mut track).await else { panic!("no quorum") };
    assert_eq!(quorum.device(), Some(NodeState::Unknown(0)));
    assert!(quorum.nodes().all(|node| node.id != NodeId::QDEVICE));
    assert_eq!(quorum.node_list.last().map(|device| device.id), Some(NodeId::QDEVICE));
}

/// Polls the flags, which change only once the request has been multicast.
async fn wait_for_flags(client: &Client, holds: impl Fn(NodeInfoFlags) -> bool) {
    let wait = async {
        while !holds(flags(client).await) {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    timeout(TIMEOUT, wait).await.expect("in time");
}

async fn wait_for_name(client: &Client, name: &str) {
    let wait = async {
        loop {
            let info = client.get_info(1).await.unwrap();
            if info.qdevice_name.is_some_and(|found| found == *name) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    timeout(TIMEOUT, wait).await.expect("in time");
}

/// After a membership change the daemon waits for the device's vote in the new ring.
#[test]
fn quorum_waits_for_the_device() {
    skip_unless!(has_corosync());
    let cluster = Cluster::start_with(3, QbIpcType::Shm, |config| {
        config.qdevice(NEVER_EXPIRES, NEVER_EXPIRES)
    });
    cluster.node(1).with_options(async |options| {
        let client = connect(options.clone()).await;
        let old = current_ring(&client).await;
        client.qdevice_register("Q").await.unwrap();
        client.qdevice_poll("Q", Vote::Yes, old).await.unwrap();
        let mut track = client.track(TrackFlags::CHANGES_ONLY, 0).await.unwrap();
        cluster.network().cut(3);
        let new = loop {
            match next(&mut track).await {
                Event::Nodelist(nodelist) if nodelist.nodes.len() == 2 => break nodelist.ring_id,
                other => println!("{other:?}"),
            }
        };
        // The daemon replies while it waits, and any notification would precede those replies.
        let error = client.qdevice_poll("Q", Vote::Yes, old).await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::MessageError));
        for _ in 0..100 {
            client.local_info().await.unwrap();
            let early = track.try_take_all().unwrap();
            assert!(!early.iter().any(|event| matches!(event, Event::Quorum(_))), "{early:?}");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        assert_eq!(current_ring(&connect(options).await).await, new);
        client.qdevice_poll("Q", Vote::Yes, new).await.unwrap();
        let quorum = loop {
            match next(&mut track).await {
                Event::Quorum(quorum) => break quorum,
                other => println!("{other:?}"),
            }
        };
        assert!(quorum.quorate);
    });
}
