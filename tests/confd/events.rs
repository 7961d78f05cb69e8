//! Every event, over every transport.

use std::assert_matches;
use std::net::Ipv6Addr;
use std::time::Duration;

use bytes::BytesMut;
use confd_ha::events::SubscriptionForm;
use confd_ha::{CdbInitialized, ErrorCode, ErrorKind, Event, EventMask, HaEvent, Node};
use futures::StreamExt;
use quorate_codec::confd_ha::term::{Dialect, Term};
use quorate_codec::confd_ha::{Notification, Subscription};
use quorate_fixtures::confd::{Delivery, FakeConfd};
use quorate_tests::loopback::confd_at;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::common::script::Script;
use crate::common::{Daemon, next, next_ha, node0, on_both_runtimes, on_every_transport};

fn all_events() -> Vec<HaEvent> {
    let node = || Node::new("node2", Ipv6Addr::LOCALHOST);
    vec![
        HaEvent::NoPrimary { reason: ErrorCode::HaNoTick },
        HaEvent::NoPrimary { reason: ErrorCode::Unknown(1000) },
        HaEvent::SecondaryDied(node()),
        HaEvent::SecondaryArrived(node()),
        HaEvent::SecondaryInitialized(CdbInitialized::ByCopy),
        HaEvent::SecondaryInitialized(CdbInitialized::WithoutCopy),
        HaEvent::IsPrimary,
        HaEvent::IsNone,
        HaEvent::BeSecondaryResult(Ok(())),
        HaEvent::BeSecondaryResult(Err(ErrorCode::HaBadName)),
        unknown_event(),
    ]
}

fn unknown_event() -> HaEvent {
    let info = Term::Tuple(vec![Term::Integer(8), Term::Atom("data".into())]);
    HaEvent::Unknown { kind: 8, info: info.to_raw(Dialect::Erlang).unwrap() }
}

fn other(flag: i128) -> Notification {
    let mut frame = BytesMut::new();
    Term::Tuple(vec![Term::Integer(flag), Term::Integer(1)]).encode(Dialect::Erlang, &mut frame);
    Notification::decode(&frame.freeze()).unwrap()
}

#[test]
fn all_events_arrive_on_every_transport() {
    on_both_runtimes(|| async {
        for delivery in [Delivery::Whole, Delivery::ByteByByte] {
            for daemon in on_every_transport(|| FakeConfd::builder().delivery(delivery)).await {
                let mut events = daemon.events().await;
                for event in all_events() {
                    daemon.emit(event);
                }
                for event in all_events() {
                    assert_eq!(next_ha(&mut events).await, event);
                }
            }
        }
    });
}

#[tokio::test]
async fn events_written_together_with_the_subscription_reply_are_delivered() {
    let notifications = all_events().into_iter().map(Notification::HaInfo);
    let notifications: Vec<_> = notifications.chain([Notification::Heartbeat]).collect();
    let describe = || {
        notifications.iter().fold(FakeConfd::builder(), |builder, notification| {
            builder.notify_on_subscribe(notification)
        })
    };
    for daemon in on_every_transport(describe).await {
        let mut events = daemon.events().await;
        for event in all_events() {
            assert_eq!(next_ha(&mut events).await, event);
        }
        assert_matches!(next(&mut events).await, Event::Heartbeat);
    }
}

#[tokio::test]
async fn events_implement_stream() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let events = daemon.events().await;
    for event in all_events() {
        daemon.emit(event);
    }
    let events: Vec<HaEvent> = events
        .take(all_events().len())
        .map(|item| match item.unwrap() {
            Event::Ha { event, ack: None } => event,
            other => panic!("{other:?}"),
        })
        .collect()
        .await;
    assert_eq!(events, all_events());
}

#[tokio::test]
async fn unknown_notifications_are_delivered() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let builder = daemon.builder().events().unwrap();
    let mut events = builder.also(EventMask::AUDIT).subscribe().await.unwrap();
    for flag in [1, 1 << 22, 3, 1 << 40] {
        daemon.notify(&other(flag));
        let Event::Other(other) = next(&mut events).await else { panic!("{flag}") };
        assert_eq!(i128::from(other.flag), flag);
        assert_eq!(other.term.to_string(), format!("{{{flag},1}}"));
    }
    daemon.notify(&Notification::HealthCheck);
    assert_matches!(next(&mut events).await, Event::HealthCheck);
}

#[tokio::test]
async fn shutdown_and_compaction_notifications_are_delivered() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let builder = daemon.builder().events().unwrap();
    let mut events = builder.system_going_down().compaction().subscribe().await.unwrap();
    let asked = EventMask::HA_INFO | EventMask::SYSTEM_GOING_DOWN | EventMask::COMPACTION;
    assert_eq!(daemon.subscriptions()[0].mask, asked);
    for flag in [1 << 31, -(1 << 31)] {
        daemon.notify(&other(flag));
        assert_matches!(next(&mut events).await, Event::SystemGoingDown(_));
    }
    daemon.notify(&other(1 << 30));
    assert_matches!(next(&mut events).await, Event::Compaction(_));
}

#[tokio::test]
async fn going_down_is_requested_with_a_positive_mask() {
    let script = Script::start().await;
    let builder = confd_at(script.address()).events().unwrap();
    let subscribe = builder.heartbeat(Duration::from_secs(10)).system_going_down().subscribe();
    let daemon = async { script.accept().await.frame().await };
    let (_, frame) = tokio::join!(subscribe, daemon);
    // 2147491904, which is 0x80002040.
    assert_eq!(&frame[3..10], b"n\x04\0\x40\x20\0\x80");
}

#[tokio::test]
async fn fake_sends_a_high_notification_only_to_those_who_request_it() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let mut narrow =
        daemon.builder().events().unwrap().system_going_down().subscribe().await.unwrap();
    let mut wide = TcpStream::connect(daemon.tcp_addr().unwrap()).await.unwrap();
    let mut subscription = Subscription::new(EventMask::HA_INFO);
    subscription.high_mask = 1;
    // The handshake of an event socket of NSO 6.8.
    let mut request = BytesMut::from(&[11, 0, 88, 8, 8, 0, 0, 0, 0][..]);
    subscription.encode(Dialect::Erlang, &mut request);
    wide.write_all(&request).await.unwrap();
    // Skip the handshake reply and `ok`.
    wide.read_exact(&mut [0; 9 + 10]).await.unwrap();
    assert_eq!(daemon.subscriptions()[1], subscription);

    let restconf = other(1 << 32);
    daemon.notify_subscribed(&restconf);
    daemon.emit(HaEvent::IsNone);
    let mut frame = vec![0; wide.read_u32().await.unwrap().try_into().unwrap()];
    wide.read_exact(&mut frame).await.unwrap();
    assert_eq!(Notification::decode(&frame.into()), Ok(restconf));
    assert_matches!(next(&mut narrow).await, Event::Ha { event: HaEvent::IsNone, .. });
}

#[tokio::test]
async fn stream_survives_a_malformed_notification_but_not_an_oversized_frame() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let mut events = daemon.events().await;
    daemon.send_to_subscribers(b"\0\0\0\x02\x83j");
    daemon.emit(HaEvent::IsNone);
    let error = events.next().await.unwrap().unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Protocol);
    assert_eq!(next_ha(&mut events).await, HaEvent::IsNone);
    daemon.send_to_subscribers(b"\xff\xff\xff\xff");
    assert_eq!(events.next().await.unwrap().unwrap_err().kind(), ErrorKind::Protocol);
    assert!(events.next().await.is_none());
}

#[tokio::test]
async fn closed_socket_yields_an_error_and_then_ends_the_stream() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let mut events = daemon.events().await;
    daemon.emit(HaEvent::IsNone);
    daemon.close_event_sockets();
    assert_eq!(next_ha(&mut events).await, HaEvent::IsNone);
    let end = events.next().await.unwrap().unwrap_err();
    assert_eq!(end.kind(), ErrorKind::Closed);
    assert!(!end.is_retryable(), "the stream has ended");
    assert!(events.next().await.is_none());
    assert!(events.next().await.is_none());
}

#[tokio::test]
async fn subscription_request_matches_the_builder_settings() {
    use std::time::Duration;

    let daemon = Daemon::start(FakeConfd::builder()).await;
    let plan = || daemon.builder().events().unwrap();
    let millisecond = Duration::from_millis(1);
    let plans = [
        plan(),
        daemon.builder().subscription_form(SubscriptionForm::Four).events().unwrap(),
        plan().heartbeat(millisecond).health_check(12_000 * millisecond),
        plan().sync().also(EventMask::all()),
    ];
    for plan in plans {
        drop(plan.subscribe().await.unwrap());
    }
    let subscriptions = daemon.subscriptions();
    let [plain, four, alive, all] = &subscriptions[..] else { panic!("{subscriptions:?}") };
    assert_eq!((plain.mask, plain.verbosity), (EventMask::HA_INFO, Some(0)));
    assert_eq!((four.mask, four.verbosity), (EventMask::HA_INFO, None));
    assert_eq!((alive.heartbeat_ms, alive.health_check_ms), (1000, 12_000));
    let signs = EventMask::HEARTBEAT | EventMask::HEALTH_CHECK;
    assert_eq!(alive.mask, EventMask::HA_INFO | signs);
    // `also` omits the notifications that need an acknowledgement or an interval.
    let unanswered = EventMask::COMMIT_DIFF | EventMask::AUDIT_SYNC | EventMask::AUDIT_NETWORK_SYNC;
    assert_eq!(all.mask, EventMask::all() - unanswered - signs);
}

#[tokio::test]
async fn event_stream_of_a_client_reports_its_role_changes() {
    let daemon = Daemon::start(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    let mut events = client.events().subscribe().await.unwrap();
    client.be_primary("node1").await.unwrap();
    assert_eq!(next_ha(&mut events).await, HaEvent::IsPrimary);
    client.be_none().await.unwrap();
    assert_eq!(next_ha(&mut events).await, HaEvent::IsNone);
}
