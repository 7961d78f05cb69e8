//! Becoming secondary without occupying the socket.

use std::time::Duration;

use confd_ha::{
    CdbInitialized, Client, ErrorCode, ErrorKind, HaEvent, HaState, Node, Reconnect, Status, Wait,
};
use quorate_codec::confd_ha::{OrderNumber, Refusal};
use quorate_fixtures::confd::{FakeConfd, Reaction};
use quorate_tests::warnings::Warnings;
use tokio::time::sleep;

use crate::common::{Daemon, LONG, node0};

const SECOND: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn ha_socket_stays_usable_while_joining() {
    let daemon =
        Daemon::on_stopped_clock(FakeConfd::builder().peer(node0()).sync_delay(600 * SECOND)).await;
    let client = daemon.client().await;
    let (joined, status) = tokio::join!(client.be_secondary_joined("node1", node0()), async {
        daemon.wait_for_orders(1).await;
        client.status().await
    },);
    joined.unwrap();
    assert_eq!(status.unwrap().state, HaState::None);
    assert_eq!(client.status().await.unwrap().state, HaState::Secondary);
    daemon.wait_for_subscribers(0).await;
}

#[tokio::test(start_paused = true)]
async fn unrelated_events_do_not_complete_the_join() {
    let daemon =
        Daemon::on_stopped_clock(FakeConfd::builder().peer(node0()).sync_delay(60 * SECOND)).await;
    let client = daemon.client().await;
    let mut joined = std::pin::pin!(client.be_secondary_joined("node1", node0()));
    let others = async {
        daemon.wait_for_orders(1).await;
        daemon.emit(HaEvent::NoPrimary { reason: ErrorCode::HaClosed });
        daemon.emit(HaEvent::SecondaryInitialized(CdbInitialized::ByCopy));
        daemon.emit(HaEvent::IsNone);
        sleep(30 * SECOND).await;
    };
    tokio::select! {
        joined = &mut joined => panic!("{joined:?}"),
        () = others => {}
    }
    joined.await.unwrap();
    assert_eq!(client.status().await.unwrap().state, HaState::Secondary);
}

#[tokio::test]
async fn join_fails_with_the_daemons_error_code() {
    let daemon = Daemon::start(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    let absent = Node::new("node9", "10.9.9.9");
    let error = client.be_secondary_joined("node1", absent).await.unwrap_err();
    assert_eq!((error.kind(), error.status()), (ErrorKind::Refused, Some(ErrorCode::HaConnect)));
    daemon.react(OrderNumber::BeSecondary, Reaction::Refuse(Refusal::new(28)));
    let error = client.be_secondary_joined("node1", node0()).await.unwrap_err();
    assert_eq!(error.status(), Some(ErrorCode::HaBadToken));
    client.status().await.unwrap();
}

#[tokio::test]
async fn hint_names_a_primary_address_that_is_not_an_ip_address() {
    let daemon = Daemon::start(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    for (address, expected) in [
        ("10.0.0.1:4569", "no port"),
        ("[::1]:4569", "no port"),
        ("primary.example", "no host name"),
        ("10.9.9.9", "cannot be reached"),
    ] {
        let primary = Node::new("node9", address);
        let waited = client.be_secondary("node1", primary.clone(), Wait::ForSync).await;
        let joined = client.be_secondary_joined("node1", primary).await;
        for error in [waited.unwrap_err(), joined.unwrap_err()] {
            assert_eq!(error.status(), Some(ErrorCode::HaConnect));
            assert!(error.hint().unwrap().text().contains(expected), "{address}: {error}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn join_timeout_leaves_the_socket_open() {
    let daemon =
        Daemon::on_stopped_clock(FakeConfd::builder().peer(node0()).sync_delay(60 * SECOND)).await;
    let client = daemon.client().await;
    let hasty = client.with_timeout(SECOND);
    let error = hasty.be_secondary_joined("node1", node0()).await.unwrap_err();
    assert!(error.is_timeout() && error.to_string().contains("may still be running"), "{error}");
    client.status().await.unwrap();
    daemon.wait_for_status(|status| status.state == HaState::Secondary).await;
}

#[tokio::test]
async fn join_has_an_unknown_outcome_if_the_daemon_dies() {
    for kind in [ErrorKind::Closed, ErrorKind::Lost] {
        let daemon = Daemon::start(FakeConfd::builder().peer(node0()).sync_delay(LONG)).await;
        let builder = match kind {
            ErrorKind::Lost => daemon.builder().reconnect(Reconnect::new()),
            _ => daemon.builder(),
        };
        let client = builder.connect().await.unwrap();
        let joined =
            tokio::spawn(async move { client.be_secondary_joined("node1", node0()).await });
        daemon.wait_for_orders(1).await;
        daemon.fake.stop().await;
        let error = joined.await.unwrap().unwrap_err();
        assert_eq!(error.kind(), kind, "{error}");
        assert!(!error.is_retryable() && error.to_string().contains("not known"), "{error}");
    }
}

/// The result is an event then, which cannot carry the hint that a refusal has.
#[tokio::test]
async fn primary_address_with_a_port_is_warned_of_if_the_result_is_not_awaited() {
    let warnings = Warnings::collect();
    let daemon = Daemon::start(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    client.be_secondary("node1", node0(), Wait::No).await.unwrap();
    assert_eq!(warnings.containing(""), [""; 0]);
    client.be_secondary("node1", Node::new("node0", "127.0.0.1:4569"), Wait::No).await.unwrap();
    let warned = warnings.containing("127.0.0.1:4569");
    assert!(warned.iter().any(|warning| warning.contains("with no port")), "{warned:?}");
}

fn absent() -> Node {
    Node::new("node9", "10.9.9.9")
}

fn node2() -> Node {
    Node::new("node2", "127.0.0.2")
}

/// Returns a daemon whose copies take a while, and a client that has left it copying from node 0.
async fn copying() -> (Daemon, Client) {
    let fake = FakeConfd::builder().peer(node0()).peer(node2()).sync_delay(LONG);
    let daemon = Daemon::on_stopped_clock(fake).await;
    let client = daemon.client().await;
    client.with_timeout(SECOND).be_secondary_joined("node1", node0()).await.unwrap_err();
    (daemon, client)
}

#[tokio::test(start_paused = true)]
async fn success_of_an_earlier_join_is_not_taken_for_this_ones() {
    for is_same_client in [true, false] {
        for primary in [absent(), node2(), node0()] {
            let (daemon, first) = copying().await;
            let client = if is_same_client { first } else { daemon.client().await };
            // The earlier join ends before the daemon gets to this one.
            daemon.react(OrderNumber::BeSecondary, Reaction::Delay(LONG));
            let joined = client.be_secondary_joined("node1", primary.clone()).await;
            if !is_same_client && primary != node0() {
                // A new client cannot tell this from its own success, and a later loss of the role.
                let error = joined.unwrap_err();
                assert_eq!(
                    (error.kind(), error.may_have_executed()),
                    (ErrorKind::Unconfirmed, true)
                );
            } else if primary == absent() {
                assert_eq!(joined.unwrap_err().status(), Some(ErrorCode::HaConnect));
                assert_eq!(daemon.status().state, HaState::None);
            } else {
                joined.unwrap();
                assert_eq!(daemon.status(), Status::new(HaState::Secondary, vec![primary]));
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn abort_of_an_earlier_join_is_not_taken_for_this_ones() {
    for is_same_client in [true, false] {
        for primary in [node2(), absent()] {
            let (daemon, first) = copying().await;
            let client = if is_same_client { first } else { daemon.client().await };
            let joined = client.be_secondary_joined("node1", primary.clone()).await;
            if primary == absent() {
                assert_eq!(joined.unwrap_err().status(), Some(ErrorCode::HaConnect));
            } else {
                joined.unwrap();
                assert_eq!(daemon.status(), Status::new(HaState::Secondary, vec![primary]));
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn refusal_of_an_earlier_join_is_not_taken_for_this_ones() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    daemon.react(OrderNumber::BeSecondary, Reaction::Delay(2 * SECOND));
    client.with_timeout(SECOND).be_secondary_joined("node1", absent()).await.unwrap_err();
    client.be_secondary_joined("node1", node0()).await.unwrap();
    assert_eq!(client.status().await.unwrap().state, HaState::Secondary);

    for _ in 0..3 {
        let error = client.be_secondary_joined("node1", absent()).await.unwrap_err();
        assert!(error.is_retryable() && !error.may_have_executed(), "{error}");
    }
}

/// At some of these times, the join is still finding out whose abort it has received.
#[tokio::test(start_paused = true)]
async fn join_is_not_repeated_after_the_node_has_stepped_down() {
    for half_seconds in [1, 3, 5, 7, 9] {
        let (daemon, client) = copying().await;
        daemon.react(OrderNumber::Status, Reaction::Delay(SECOND));
        daemon.react_to_subscriptions(Some(Reaction::Delay(SECOND)));
        let (joined, ()) = tokio::join!(client.be_secondary_joined("node1", node2()), async {
            daemon.wait_for_orders(2).await;
            sleep(half_seconds * SECOND / 2).await;
            client.be_none().await.unwrap();
        });
        assert_eq!(joined.unwrap_err().status(), Some(ErrorCode::HaAbort));
        sleep(2 * LONG).await;
        assert_eq!(daemon.status().state, HaState::None, "after {half_seconds} half seconds");
    }
}

#[tokio::test(start_paused = true)]
async fn successful_join_is_not_repeated_when_its_role_has_ended() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder().peer(node0())).await;
    // As if the primary had dropped this node right after its copy.
    daemon.report(Some(Status::new(HaState::None, Vec::new())));
    let error = daemon.client().await.be_secondary_joined("node1", node0()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unconfirmed);
    assert_eq!(daemon.orders().len(), 2, "a join and a status");
}

#[tokio::test(start_paused = true)]
async fn retried_join_succeeds_although_the_client_is_evicted_during_the_copy() {
    let (daemon, client) = copying().await;
    let (joined, _successor) = tokio::join!(client.be_secondary_joined("node1", node0()), async {
        daemon.wait_for_orders(2).await;
        daemon.client().await
    });
    joined.unwrap();
    assert_eq!(daemon.status().state, HaState::Secondary);
}

#[tokio::test(start_paused = true)]
async fn success_that_the_status_does_not_show_is_unconfirmed() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder().peer(node0())).await;
    daemon.report(Some(Status::new(HaState::Secondary, vec![node2()])));
    let error = daemon.client().await.be_secondary_joined("node1", node0()).await.unwrap_err();
    assert_eq!((error.kind(), error.may_have_executed()), (ErrorKind::Unconfirmed, true));
}

#[tokio::test(start_paused = true)]
async fn abort_that_the_daemon_keeps_sending_is_returned() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let abort = Reaction::Refuse(Refusal::new(ErrorCode::HaAbort));
    daemon.react_always(OrderNumber::BeSecondary, Some(abort));
    let error = daemon.client().await.be_secondary_joined("node1", node0()).await.unwrap_err();
    assert_eq!(error.status(), Some(ErrorCode::HaAbort));
}

#[tokio::test(start_paused = true)]
async fn join_that_follows_an_acknowledged_command_sends_nothing_else() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    client.be_none().await.unwrap();
    client.be_secondary_joined("node1", absent()).await.unwrap_err();
    client.be_secondary_joined("node1", node0()).await.unwrap();
    assert_eq!(daemon.orders().len(), 3);
}

#[tokio::test(start_paused = true)]
async fn replies_that_set_no_role_leave_a_join_outstanding() {
    let daemon =
        Daemon::on_stopped_clock(FakeConfd::builder().peer(node0()).sync_delay(LONG)).await;
    let client = daemon.client().await;
    client.be_secondary("node1", node0(), Wait::No).await.unwrap();
    assert_eq!(client.status().await.unwrap().state, HaState::None);
    daemon.react(OrderNumber::SecondaryDead, Reaction::Send(b"\0\0\0\x06\x83d\0\x02ok".into()));
    client.secondary_dead("node2").await.unwrap();
    daemon.react(OrderNumber::BeSecondary, Reaction::Refuse(Refusal::new(ErrorCode::HaBadToken)));
    let error = client.be_secondary_joined("node1", node0()).await.unwrap_err();
    assert_eq!((error.status(), error.may_have_executed()), (Some(ErrorCode::HaBadToken), true));
}

/// Each refused call receives the result of the equal join before its own.
#[tokio::test(start_paused = true)]
async fn refusal_after_an_ambiguous_one_may_have_executed() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    daemon.react_always(OrderNumber::BeSecondary, Some(Reaction::Delay(2 * SECOND)));
    client.with_timeout(SECOND).be_secondary_joined("node1", absent()).await.unwrap_err();
    for _ in 0..2 {
        let error = client.be_secondary_joined("node1", absent()).await.unwrap_err();
        assert_eq!((error.status(), error.may_have_executed()), (Some(ErrorCode::HaConnect), true));
    }
    client.be_secondary_joined("node1", node0()).await.unwrap();

    client.be_none().await.unwrap();
    let error = client.be_secondary_joined("node1", absent()).await.unwrap_err();
    assert!(!error.may_have_executed(), "{error}");
}

/// A tunnel that closes every connection looks like a restart, but the earlier join goes on.
#[tokio::test(start_paused = true)]
async fn refusal_after_an_outage_may_have_executed() {
    let daemon =
        Daemon::on_stopped_clock(FakeConfd::builder().peer(node0()).sync_delay(LONG)).await;
    let client = daemon.builder().reconnect(Reconnect::new()).connect().await.unwrap();
    client.with_timeout(SECOND).be_secondary_joined("node1", node0()).await.unwrap_err();
    daemon.close_event_sockets();
    daemon.close_ha_socket();
    assert_eq!(client.lost().await.kind(), ErrorKind::Lost);
    client.restored().await.unwrap();

    daemon.react(OrderNumber::BeSecondary, Reaction::Delay(2 * SECOND));
    let (joined, ()) = tokio::join!(client.be_secondary_joined("node1", node0()), async {
        daemon.wait_for_orders(2).await;
        daemon.lose_primary(ErrorCode::HaClosed);
    });
    let error = joined.unwrap_err();
    assert_eq!((error.status(), error.may_have_executed()), (Some(ErrorCode::HaClosed), true));
    daemon.wait_for_status(|status| status.state == HaState::Secondary).await;
}

#[tokio::test(start_paused = true)]
async fn reconnect_after_a_cancelled_join_spares_one_that_is_awaited() {
    let daemon =
        Daemon::on_stopped_clock(FakeConfd::builder().peer(node0()).sync_delay(LONG)).await;
    let client = daemon.client().await;
    let (joined, ()) = tokio::join!(client.be_secondary_joined("node1", node0()), async {
        daemon.wait_for_orders(1).await;
        client.with_timeout(SECOND).be_secondary_joined("node1", node0()).await.unwrap_err();
        client.reconnect().await.unwrap();
    });
    joined.unwrap();
}
