//! A daemon whose send queue is full applies a change of votes, and cannot tell the other nodes.

use quorate_fixtures::corosync::engine::Sending;
use quorate_tests::live::{has_corosync, skip_unless};
use quorate_tests::overload::{drain_send_queue, fill_send_queue, start_cluster};
use quorate_tests::testbed::{Setup, THREE};
use votequorum::{Client, CsError, Error};

use crate::votequorum::support::{NEVER_EXPIRES, connect};

async fn change_all(client: &Client) -> [Result<(), Error>; 3] {
    [client.set_votes(2, 2).await, client.set_qdevice_votes(0).await, client.set_expected(5).await]
}

/// Returns whether the daemon shows each of the changes.
async fn shows_changes(client: &Client) -> [bool; 3] {
    let info = client.get_info(2).await.unwrap();
    [info.votes == 2, info.qdevice_votes == 0, info.highest_expected == 5]
}

async fn assert_changes_stay_local(client: &Client) {
    for result in change_all(client).await {
        let error = result.unwrap_err();
        assert_eq!(error.status(), Some(CsError::NoResources), "{error}");
        assert!(error.may_have_executed() && error.is_retryable(), "{error}");
    }
    assert_eq!(shows_changes(client).await, [true; 3]);

    for (result, status) in [
        (client.set_expected(100).await, CsError::InvalidParam),
        (client.set_votes(9, 1).await, CsError::NameNotFound),
        (client.qdevice_register("Q").await, CsError::TryAgain),
    ] {
        let error = result.unwrap_err();
        assert_eq!((error.status(), error.may_have_executed()), (Some(status), false), "{error}");
    }
    assert_eq!(shows_changes(client).await, [true; 3]);
    assert_eq!(client.local_info().await.unwrap().qdevice_name, None);
}

#[test]
fn a_change_that_the_fake_cannot_send_may_have_executed() {
    Setup { nodes: 2, device: true, ..THREE }.on_fake(async |bed| {
        bed.fake().with_cluster(|cluster| cluster.set_sending(1, Sending::Fails));
        assert_changes_stay_local(&connect(bed.votequorum(1)).await).await;
        assert_eq!(shows_changes(&connect(bed.votequorum(2)).await).await, [false; 3]);
    });
}

#[test]
#[ignore = "slow"]
fn a_change_that_corosync_cannot_send_may_have_executed() {
    skip_unless!(has_corosync());
    let cluster = start_cluster(2, |config| config.qdevice(NEVER_EXPIRES, NEVER_EXPIRES));
    let node = cluster.node(1);
    let peer = cluster.node(2);
    let on_peer =
        || peer.with_options(async |options| shows_changes(&connect(options).await).await);
    skip_unless!(fill_send_queue(node, peer));
    node.with_options(async |options| assert_changes_stay_local(&connect(options).await).await);
    drain_send_queue(node, peer);
    assert_eq!(on_peer(), [false; 3]);

    let repeated = node.with_options(async |options| change_all(&connect(options).await).await);
    repeated.into_iter().for_each(Result::unwrap);
    peer.wait_until("the changes arrive", || on_peer() == [true; 3]);
}
