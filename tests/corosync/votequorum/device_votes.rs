//! When the votes of a quorum device are expected, and when they can be set.

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::{self, Device};
use quorate_fixtures::live::{Config, QbIpcType};
use quorate_tests::live::{Cluster, has_corosync};
use quorate_tests::testbed::{Setup, THREE, simulate};
use quorate_tests::text::assert_says;
use tokio::time::{Duration, sleep, timeout};
use votequorum::{Client, ErrorKind, NodeInfoFlags};

use super::support::{NEVER_EXPIRES, TIMEOUT, connect};

#[test]
fn votes_for_a_device_that_does_not_exist_are_refused() {
    Setup { nodes: 1, ..THREE }.on_both(async |bed| {
        let client = bed.spawn(1, connect(bed.votequorum(1))).await.unwrap();
        let error = client.set_qdevice_votes(1).await.unwrap_err();
        assert_eq!((error.kind(), error.may_have_executed()), (ErrorKind::InvalidInput, false));
        assert_says(&error, &["no quorum device", "quorum.device", "register"], &[]);
        let info = client.local_info().await.unwrap();
        assert_eq!((info.qdevice_votes, info.highest_expected), (0, 1));
        assert!(info.flags.contains(NodeInfoFlags::QUORATE));

        // A device that is only registered exists, and its votes can be taken back once it is gone.
        client.qdevice_register("Q").await.unwrap();
        client.set_qdevice_votes(1).await.unwrap();
        client.qdevice_unregister("Q").await.unwrap();
        while client.local_info().await.unwrap().qdevice_name.is_some() {
            sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(client.set_qdevice_votes(2).await.unwrap_err().kind(), ErrorKind::InvalidInput);
        let lowered = client.set_qdevice_votes(0).await;
        assert!(!lowered.is_err_and(|error| error.kind() == ErrorKind::InvalidInput));
    });
}

#[test]
fn configured_device_gets_its_votes_back_before_it_registers() {
    Setup { device: true, ..THREE }.on_both(async |bed| {
        let client = bed.spawn(1, connect(bed.votequorum(1))).await.unwrap();
        for votes in [0, 1] {
            client.set_qdevice_votes(votes).await.unwrap();
            assert_eq!(client.local_info().await.unwrap().qdevice_votes, votes);
        }
    });
}

/// Returns the expected votes once the ring has votes of `members` nodes.
async fn expected_votes(client: &Client, members: u32) -> u32 {
    let counted = async {
        loop {
            let info = client.local_info().await.unwrap();
            if info.total_votes == members {
                return info.highest_expected;
            }
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(TIMEOUT, counted).await.unwrap()
}

#[test]
fn node_that_starts_alone_expects_the_default_votes_of_a_device_but_not_configured_ones() {
    for (has_votes, alone) in [(true, 2), (false, 3)] {
        let device = if has_votes { Device::new().votes(1) } else { Device::new() };
        simulate(engine::Config::new([1, 2]).device(device), ConnectionType::Shm, async |bed| {
            let fake = bed.fake();
            assert_eq!(expected_votes(&connect(bed.votequorum(1)).await, 2).await, 3);
            [1, 2].into_iter().for_each(|node| fake.crash(node).unwrap());
            fake.join(1).unwrap();
            assert_eq!(expected_votes(&connect(bed.votequorum(1)).await, 1).await, alone);
        });
        if has_corosync() {
            let config = Config::cluster(QbIpcType::Shm, 2).qdevice(NEVER_EXPIRES, NEVER_EXPIRES);
            let cluster = Cluster::new(2, &config);
            let node = cluster.node(1);
            if !has_votes {
                node.edit_config("net\n    votes: 1", "net");
            }
            node.restart();
            let ask = async |builder| expected_votes(&connect(builder).await, 1).await;
            assert_eq!(node.with_options(ask), alone);
        }
    }
}
