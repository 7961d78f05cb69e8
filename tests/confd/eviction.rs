//! Eviction by another controller, and how it differs from a daemon that has stopped.

use std::time::Duration;

use confd_ha::{ErrorCode, ErrorKind, HaState, Reconnect, Wait};
use quorate_codec::confd_ha::{OrderNumber, Refusal};
use quorate_fixtures::confd::{FakeConfd, Reaction};
use tokio::time::{sleep, timeout};

use crate::common::{Daemon, LONG, node0};

#[tokio::test]
async fn a_second_controller_evicts_the_first() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let first = daemon.builder().reconnect(Reconnect::new()).connect().await.unwrap();
    first.be_primary("node1").await.unwrap();
    // A client that reconnects also has an event socket.
    daemon.wait_for_subscribers(1).await;
    let second = daemon.client().await;
    // The client notices the eviction without sending an order.
    let reason = timeout(LONG, first.lost()).await.unwrap();
    assert_eq!(reason.kind(), ErrorKind::Evicted, "{reason}");
    assert!(!reason.to_string().contains("HA is not enabled"), "{reason}");
    assert_eq!(first.restored().await.unwrap_err().kind(), ErrorKind::Evicted);
    // The daemon keeps its role.
    assert_eq!(second.status().await.unwrap().state, HaState::Primary);
    for _ in 0..2 {
        let error = first.status().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Evicted, "{error}");
        assert!(error.is_closed() && !error.is_retryable());
        assert!(error.to_string().contains("another controller"), "{error}");
    }
    // The first client does not evict the second in return, despite its reconnect policy.
    second.status().await.unwrap();
    assert_eq!(daemon.connections(), 3);
    // Only a call of `reconnect` takes the socket back.
    first.reconnect().await.unwrap();
    first.status().await.unwrap();
    assert_eq!(second.status().await.unwrap_err().kind(), ErrorKind::Evicted);
}

#[tokio::test]
async fn eviction_fails_the_order_in_flight() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let first = daemon.client().await;
    first.status().await.unwrap();
    daemon.react(OrderNumber::BeNone, Reaction::Silent);
    let (evicted, second) = tokio::join!(first.be_none(), async {
        daemon.wait_for_orders(2).await;
        daemon.client().await
    });
    assert_eq!(evicted.unwrap_err().kind(), ErrorKind::Evicted);
    second.status().await.unwrap();
}

#[tokio::test]
async fn close_before_the_first_reply_hints_that_ha_may_be_disabled() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    daemon.react(OrderNumber::Status, Reaction::Close);
    let client = daemon.client().await;
    let error = client.status().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Evicted);
    assert!(error.to_string().contains("HA is not enabled"), "{error}");
}

#[tokio::test]
async fn stopped_daemon_is_reported_as_closed_not_evicted() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let client = daemon.client().await;
    client.status().await.unwrap();
    daemon.fake.stop().await;
    let error = client.status().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Closed, "{error}");
    assert!(error.is_closed());
}

#[tokio::test]
async fn order_in_flight_has_an_unknown_outcome_if_the_daemon_dies() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    daemon.react(OrderNumber::BeNone, Reaction::Silent);
    let client = daemon.client().await;
    let waiting = tokio::spawn(async move { client.be_none().await });
    daemon.wait_for_orders(1).await;
    daemon.fake.stop().await;
    let error = waiting.await.unwrap().unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Closed);
    assert!(!error.is_retryable() && error.to_string().contains("not known"), "{error}");
}

#[tokio::test]
async fn only_the_order_in_flight_at_an_eviction_may_have_executed() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    daemon.react(OrderNumber::BeNone, Reaction::Silent);
    let client = daemon.client().await.with_timeout(None);
    let (in_flight, _rival) = tokio::join!(client.be_none(), async {
        daemon.wait_for_orders(1).await;
        daemon.client().await
    });
    for (result, executed) in [(in_flight, true), (client.be_none().await, false)] {
        let error = result.unwrap_err();
        assert_eq!((error.kind(), error.may_have_executed()), (ErrorKind::Evicted, executed));
    }
}

/// Closing a Unix socket with an unread order resets it, but no host has forgotten anything.
#[tokio::test(start_paused = true)]
async fn reset_of_a_unix_socket_is_an_eviction_unless_both_connections_end_at_once() {
    const APART: Duration = Duration::from_secs(2);
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = daemon.builder().reconnect(Reconnect::new()).connect().await.unwrap();
    daemon.react(OrderNumber::BeSecondary, Reaction::Delay(LONG));
    for _ in 0..2 {
        client.be_secondary("node1", node0(), Wait::No).await.unwrap();
        sleep(APART).await;
    }
    daemon.close_event_sockets();
    sleep(APART).await;
    daemon.close_ha_socket();
    sleep(APART).await;
    daemon.close_event_sockets();
    assert_eq!(timeout(LONG, client.lost()).await.unwrap().kind(), ErrorKind::Evicted);
}

#[tokio::test(start_paused = true)]
async fn liveness_connection_is_retried_after_a_pause_unless_it_is_refused() {
    let refuse = Reaction::Refuse(Refusal::new(ErrorCode::NoExists));
    for (reaction, attempts) in [(Reaction::Silent, 4..=6), (refuse, 1..=1)] {
        let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
        daemon.react_to_subscriptions(Some(reaction));
        let builder = daemon.builder().connect_timeout(Duration::from_secs(1));
        let client = builder.reconnect(Reconnect::new()).connect().await.unwrap();
        sleep(Duration::from_secs(10)).await;
        let made = daemon.connections() - 1;
        assert!(attempts.contains(&made), "{made} attempts");
        let _rival = daemon.client().await;
        assert_eq!(client.lost().await.kind(), ErrorKind::Evicted);
    }
}
