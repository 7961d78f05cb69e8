//! Automatic reconnection.

use std::assert_matches;
use std::pin::pin;
use std::time::Duration;

use confd_ha::{ErrorKind, Event, HaEvent, HaState, Reconnect};
use futures::FutureExt;
use quorate_codec::confd_ha::OrderNumber;
use quorate_fixtures::confd::{FakeConfd, Greeting, Reaction};
use quorate_tests::loopback::confd_at;
use quorate_tests::warnings::Warnings;
use tokio::time::{sleep, timeout};

use crate::common::{Daemon, LONG, next, next_ha};

fn quick() -> Reconnect {
    let pause = Duration::from_millis(5);
    Reconnect::new().first_pause(pause).longest_pause(2 * pause)
}

/// Stops the daemon, and starts another at the same address.
async fn restart(daemon: Daemon) -> Daemon {
    let address = daemon.tcp_addr().unwrap().to_string();
    daemon.fake.stop().await;
    start_at(&address).await
}

async fn start_at(address: &str) -> Daemon {
    Daemon::from(FakeConfd::builder().tcp(address).start().await.unwrap())
}

#[tokio::test]
async fn each_outage_is_one_loss_and_one_restoration() {
    let mut daemon = Daemon::start(FakeConfd::builder()).await;
    let plan = daemon.builder().reconnect(quick()).events().unwrap();
    let mut events = plan.subscribe().await.unwrap();
    for _ in 0..20 {
        daemon.emit(HaEvent::IsPrimary);
        assert_eq!(next_ha(&mut events).await, HaEvent::IsPrimary);
        daemon = restart(daemon).await;
        let Event::Lost { reason } = next(&mut events).await else { panic!("not lost") };
        assert_eq!(reason.kind(), ErrorKind::Lost);
        assert!(!reason.is_closed(), "the stream goes on");
        let restored = timeout(LONG, next(&mut events)).await.unwrap();
        assert_matches!(restored, Event::Restored);
        // The client subscribes before it reports `Restored`, so no later event is missed.
        daemon.wait_for_subscribers(1).await;
    }
}

#[tokio::test]
async fn event_stream_is_restored_after_a_slow_restart() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let address = daemon.tcp_addr().unwrap().to_string();
    let plan = daemon.builder().reconnect(quick()).events().unwrap();
    let mut events = plan.subscribe().await.unwrap();
    daemon.fake.stop().await;
    assert_matches!(next(&mut events).await, Event::Lost { .. });
    let waiting = timeout(Duration::from_millis(50), events.next()).await;
    assert!(waiting.is_err(), "{waiting:?}");
    let _daemon = start_at(&address).await;
    assert_matches!(timeout(LONG, next(&mut events)).await, Ok(Event::Restored));
}

#[tokio::test]
async fn including_first_waits_for_the_daemon_to_start() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let address = daemon.tcp_addr().unwrap().to_string();
    daemon.fake.stop().await;
    let builder = confd_at(&address).token("t");
    // Without `including_first`, the first connection is not retried.
    let error = builder.clone().reconnect(quick()).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    let patient = builder.reconnect(quick().including_first());
    let events = patient.clone().events().unwrap().subscribe();
    let (mut client, mut events) = (pin!(patient.connect()), pin!(events));
    tokio::select! {
        connected = &mut client => panic!("{connected:?}"),
        subscribed = &mut events => panic!("{subscribed:?}"),
        () = sleep(Duration::from_millis(50)) => {}
    }
    let _daemon = start_at(&address).await;
    let client = timeout(LONG, client).await.unwrap().unwrap();
    let mut events = timeout(LONG, events).await.unwrap().unwrap();
    client.be_primary("node1").await.unwrap();
    assert_eq!(next_ha(&mut events).await, HaEvent::IsPrimary);
}

#[tokio::test]
async fn each_outage_is_warned_of_once_with_its_cause() {
    let warnings = Warnings::collect();
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let address = daemon.tcp_addr().unwrap().to_string();
    let patient = daemon.builder().reconnect(quick().including_first());
    // The HA socket and the event socket each warn.
    let outage = async |number: usize| {
        warnings.wait_for(2 * number, &address).await;
        // Time for more attempts.
        sleep(Duration::from_millis(50)).await;
        assert_eq!(warnings.containing("no daemon listens there").len(), 2 * number);
        start_at(&address).await
    };
    daemon.fake.stop().await;
    let events = patient.clone().events().unwrap().subscribe();
    let (client, events, daemon) = tokio::join!(patient.connect(), events, outage(1));
    let (client, mut events) = (client.unwrap(), events.unwrap());
    daemon.wait_for_subscribers(2).await;
    daemon.fake.stop().await;
    assert_matches!(next(&mut events).await, Event::Lost { .. });
    let (restored, _daemon) = tokio::join!(next(&mut events), outage(2));
    assert_matches!(restored, Event::Restored);
    client.restored().await.unwrap();
}

#[tokio::test]
async fn event_stream_ends_with_an_error_after_the_last_attempt() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let plan = daemon.builder().events().unwrap().reconnect(quick().attempts(3));
    let mut events = plan.subscribe().await.unwrap();
    daemon.fake.stop().await;
    assert_matches!(next(&mut events).await, Event::Lost { .. });
    let end = events.next().await.unwrap().unwrap_err();
    assert_eq!(end.kind(), ErrorKind::Unavailable);
    assert!(end.is_closed() && !end.is_retryable(), "the stream has ended");
    assert!(events.next().await.is_none());
}

#[tokio::test]
async fn once_ends_the_event_stream_of_a_reconnecting_builder() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let plan = daemon.builder().reconnect(quick()).events().unwrap().once();
    let mut events = plan.subscribe().await.unwrap();
    daemon.close_event_sockets();
    assert_eq!(events.next().await.unwrap().unwrap_err().kind(), ErrorKind::Closed);
    assert!(events.next().await.is_none());
}

#[tokio::test]
async fn a_restart_is_noticed_while_the_client_is_idle() {
    let mut daemon = Daemon::start(FakeConfd::builder()).await;
    let client = daemon.builder().reconnect(quick()).connect().await.unwrap();
    client.be_primary("node1").await.unwrap();
    for _ in 0..20 {
        let address = daemon.tcp_addr().unwrap().to_string();
        daemon.fake.stop().await;
        let reason = timeout(LONG, client.lost()).await.unwrap();
        assert_eq!(reason.kind(), ErrorKind::Lost, "{reason}");
        daemon = start_at(&address).await;
        // The client reconnects without being given an order.
        timeout(LONG, client.restored()).await.unwrap().unwrap();
        daemon.wait_for_ha_socket(true).await;
        assert_eq!(client.status().await.unwrap().state, HaState::None);
        assert_eq!(daemon.orders().len(), 1, "nothing is resent");
    }
}

/// The client's only thread is busy during the restart, so the new daemon already listens when the
/// client notices the closed socket.
#[tokio::test]
async fn quick_restart_is_not_mistaken_for_an_eviction() {
    let mut daemon = Daemon::start(FakeConfd::builder()).await;
    let client = daemon.builder().reconnect(quick()).connect().await.unwrap();
    for _ in 0..5 {
        client.be_primary("node1").await.unwrap();
        // The subscriber is the event socket that the client keeps beside its HA socket.
        timeout(LONG, daemon.wait_for_subscribers(1)).await.unwrap();
        daemon = restart(daemon).await;
        timeout(LONG, daemon.wait_for_ha_socket(true)).await.unwrap();
        assert_eq!(client.status().await.unwrap().state, HaState::None);
    }
}

#[tokio::test]
async fn orders_wait_until_their_deadline_during_an_outage() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let address = daemon.tcp_addr().unwrap().to_string();
    let client = daemon.builder().reconnect(quick()).connect().await.unwrap();
    daemon.fake.stop().await;
    assert_eq!(timeout(LONG, client.lost()).await.unwrap().kind(), ErrorKind::Lost);
    let hasty = client.with_timeout(Duration::from_millis(50));
    let error = hasty.status().await.unwrap_err();
    assert!(error.is_timeout() && error.is_retryable(), "{error}");
    let (status, _daemon) = tokio::join!(client.status(), start_at(&address));
    assert_eq!(status.unwrap().state, HaState::None);
}

/// The daemon dies while an order is in flight, with and without a reconnect policy.
#[tokio::test]
async fn order_in_flight_fails_as_lost_or_closed_depending_on_the_policy() {
    for reconnects in [true, false] {
        let daemon = Daemon::start(FakeConfd::builder()).await;
        let address = daemon.tcp_addr().unwrap().to_string();
        daemon.react(OrderNumber::BeNone, Reaction::Silent);
        let builder = daemon.builder();
        let builder = if reconnects { builder.reconnect(quick()) } else { builder };
        let client = builder.connect().await.unwrap();
        let (error, ()) = tokio::join!(client.be_none(), async {
            daemon.wait_for_orders(1).await;
            daemon.fake.stop().await;
        });
        let error = error.unwrap_err();
        let kind = if reconnects { ErrorKind::Lost } else { ErrorKind::Closed };
        assert_eq!((error.kind(), error.is_closed()), (kind, !reconnects), "{error}");
        assert_eq!(error.to_string().contains("connect again"), !reconnects, "{error}");
        // The daemon may have executed the order.
        assert!(!error.is_retryable() && error.to_string().contains("not known"), "{error}");
        let _daemon = start_at(&address).await;
        let next = timeout(LONG, client.status()).await.unwrap();
        assert_eq!(next.is_ok(), reconnects, "{next:?}");
    }
}

#[tokio::test]
async fn client_is_closed_after_the_last_attempt() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let client = daemon.builder().reconnect(quick().attempts(3)).connect().await.unwrap();
    daemon.fake.stop().await;
    timeout(LONG, client.lost()).await.unwrap();
    let end = timeout(LONG, client.restored()).await.unwrap().unwrap_err();
    assert!(end.is_closed() && !end.is_retryable(), "{end}");
    assert!(client.status().await.unwrap_err().is_closed());
    assert_eq!(client.status().await.unwrap_err().kind(), ErrorKind::Closed);
}

#[tokio::test]
async fn client_without_a_policy_reconnects_only_on_request() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let address = daemon.tcp_addr().unwrap().to_string();
    let client = confd_at(&address).token("t").connect().await.unwrap();
    daemon.fake.stop().await;
    let error = client.status().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Closed);
    assert!(!error.is_retryable(), "the client is closed");
    let _daemon = start_at(&address).await;
    let error = client.status().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Closed);
    assert!(!error.is_retryable());
    assert!(error.to_string().contains("already closed"), "{error}");
    client.reconnect().await.unwrap();
    client.status().await.unwrap();
}

#[tokio::test]
async fn client_is_closed_if_the_restarted_daemon_rejects_it() {
    let daemon = Daemon::start(FakeConfd::builder().access_secret(b"old")).await;
    let address = daemon.tcp_addr().unwrap().to_string();
    let client = daemon.builder().access_secret("old").reconnect(quick()).connect().await.unwrap();
    daemon.fake.stop().await;
    client.lost().await;
    let _daemon = FakeConfd::builder().access_secret(b"new").tcp(address).start().await.unwrap();
    timeout(LONG, client.restored()).await.unwrap().unwrap_err();
    // Only the first command gets the cause as its kind.
    assert_eq!(client.status().await.unwrap_err().kind(), ErrorKind::AccessDenied);
    assert_eq!(client.status().await.unwrap_err().kind(), ErrorKind::Closed);
}

/// A later attempt would evict the other controller, although the call has failed.
#[tokio::test(start_paused = true)]
async fn failed_reconnect_after_an_eviction_is_not_retried() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = daemon.builder().reconnect(quick()).connect().await.unwrap();
    client.status().await.unwrap();
    let other = daemon.client().await;
    client.lost().await;
    daemon.greet(Greeting::Unavailable);
    assert_eq!(client.reconnect().await.unwrap_err().kind(), ErrorKind::Unavailable);
    daemon.greet(Greeting::Accept);
    assert_eq!(client.status().await.unwrap_err().kind(), ErrorKind::Closed);
    other.status().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn client_pauses_before_it_reconnects_unless_it_is_asked_to() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let slow = Reconnect::new().first_pause(100 * LONG).longest_pause(100 * LONG);
    let client = daemon.builder().reconnect(slow).connect().await.unwrap();
    daemon.react(OrderNumber::Status, Reaction::CloseMidFrame);
    assert_eq!(client.status().await.unwrap_err().kind(), ErrorKind::Lost);
    timeout(LONG, client.restored()).await.unwrap_err();
    timeout(LONG, client.reconnect()).await.unwrap().unwrap();
}

#[tokio::test]
async fn pending_lost_reports_an_outage_that_ended_before_it_was_polled_again() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let client = daemon.builder().reconnect(quick()).connect().await.unwrap();
    daemon.wait_for_subscribers(1).await;
    client.status().await.unwrap();
    let mut lost = pin!(client.lost());
    assert!(futures::poll!(&mut lost).is_pending());
    let daemon = restart(daemon).await;
    daemon.wait_for_ha_socket(true).await;
    client.status().await.unwrap();
    assert_eq!(lost.now_or_never().unwrap().kind(), ErrorKind::Lost);
    assert!(client.lost().now_or_never().is_none());
}
