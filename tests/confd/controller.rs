//! A long-running controller: cancelled orders, replies that arrive while the process is busy, and
//! daemon restarts.

use std::assert_matches;
use std::time::Duration;

use confd_ha::{Builder, ErrorKind, Event, HaState, Reconnect};
use quorate_tests::loopback::confd_at;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{advance, timeout};

use crate::common::script::{OK, STATUS_NONE, Script};
use crate::common::{LONG, next};

fn builder(script: &Script) -> Builder {
    confd_at(script.address()).token("t")
}

/// An event arrives before each reply, and the loop sends a new order in each iteration.
#[tokio::test]
async fn orders_cancelled_in_a_select_loop_keep_the_socket_in_sync() {
    const ROUNDS: usize = 50;
    let script = Script::start().await;
    let connecting = builder(&script).connect();
    let (client, mut peer) = tokio::join!(connecting, script.accept());
    let client = client.unwrap();
    assert_eq!(peer.frame().await, b"t");
    let (event, mut events) = tokio::sync::mpsc::channel(1);
    let daemon = tokio::spawn(async move {
        let mut orders = Vec::new();
        for round in 0..ROUNDS {
            orders.push(peer.frame().await);
            if round + 1 < ROUNDS {
                event.send(round).await.unwrap();
            }
            peer.send(OK).await;
        }
        let status = peer.frame().await;
        peer.send(STATUS_NONE).await;
        (orders, status)
    });
    let mut dropped = 0;
    loop {
        tokio::select! {
            ordered = client.be_primary("n1") => {
                ordered.unwrap();
                // In some iterations the reply wins the race.
                if dropped + 1 >= ROUNDS { break }
                dropped += 1;
            }
            Some(_) = events.recv() => dropped += 1,
        }
    }
    // Each reply was consumed before the next order, so `status` gets its own reply.
    assert_eq!(client.status().await.unwrap().state, HaState::None);
    let (orders, status) = timeout(LONG, daemon).await.unwrap().unwrap();
    assert_eq!((orders.len(), &status[..]), (ROUNDS, &b"\x83h\x01a\x04"[..]));
}

/// This is the loop from the documentation, which polls the same future in each iteration.
#[tokio::test]
async fn pinned_order_completes_across_iterations_of_a_select_loop() {
    let script = Script::start().await;
    let (client, mut peer) = tokio::join!(builder(&script).connect(), script.accept());
    let client = client.unwrap();
    peer.frame().await;
    let (event, mut events) = tokio::sync::mpsc::channel(1);
    let daemon = async {
        peer.frame().await;
        for round in 0..3 {
            event.send(round).await.unwrap();
        }
        peer.send(OK).await;
        LONG
    };
    let controller = async {
        let mut order = std::pin::pin!(client.be_primary("n1"));
        let mut seen = 0;
        loop {
            tokio::select! {
                biased;
                Some(_) = events.recv() => seen += 1,
                ordered = &mut order => break (ordered, seen),
            }
        }
    };
    let ((ordered, seen), _) = tokio::join!(controller, daemon);
    ordered.unwrap();
    assert_eq!(seen, 3);
}

/// The runtime learns of the answer and of the deadline at the same time.
#[tokio::test]
async fn received_reply_wins_over_an_expired_deadline() {
    let script = Script::start().await;
    let (client, mut peer) = tokio::join!(builder(&script).connect(), script.accept());
    let client = client.unwrap().with_timeout(LONG / 2);
    peer.frame().await;
    let daemon = async {
        peer.frame().await;
        peer.send(OK).await;
        tokio::time::pause();
        advance(LONG).await;
    };
    let (ordered, ()) = tokio::join!(client.be_none(), daemon);
    ordered.unwrap();
}

/// The daemon has exited, but the runtime has not reported the closed socket yet.
#[tokio::test]
async fn order_is_not_sent_to_a_daemon_that_has_exited() {
    let script = Script::start().await;
    let (client, peer) = tokio::join!(builder(&script).connect(), script.accept());
    let client = client.unwrap();
    let lost = timeout(Duration::from_millis(1), client.lost()).await;
    assert!(lost.is_err(), "{lost:?}");
    drop((peer, script));
    let error = client.be_none().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Closed);
    assert!(!error.may_have_executed(), "{error}");
}

/// The reader is busy for longer than the heartbeat timeout, while heartbeats arrive.
#[tokio::test]
async fn buffered_heartbeats_are_not_reported_as_missed() {
    const SECOND: Duration = Duration::from_secs(1);
    let script = Script::start().await;
    let plan = builder(&script).events().unwrap().heartbeat(SECOND).heartbeat_grace(SECOND / 10);
    let daemon = async {
        let mut peer = script.accept().await;
        peer.frame().await;
        peer.send(OK).await;
        peer
    };
    let (events, mut peer) = tokio::join!(plan.subscribe(), daemon);
    let mut events = events.unwrap();
    // Poll once, so that the runtime records the socket as not readable.
    assert!(futures::poll!(std::pin::pin!(events.next())).is_pending());
    for _ in 0..3 {
        peer.send(b"\x83h\x01b\0\0\x20\0").await;
    }
    std::thread::sleep(2 * SECOND);
    for _ in 0..3 {
        let event = timeout(LONG, next(&mut events)).await.unwrap();
        assert_matches!(event, Event::Heartbeat);
    }
}

#[tokio::test]
async fn client_reconnects_after_a_restart_but_not_after_an_eviction() {
    let quick = Reconnect::new().longest_pause(Duration::from_millis(10));
    let script = Script::start().await;
    let connecting = builder(&script).reconnect(quick).connect();
    let (client, peer) = tokio::join!(connecting, script.accept());
    let client = client.unwrap();
    // The daemon exits, which closes its listener too.
    let address = script.address();
    drop((peer, script));
    let reason = timeout(LONG, client.lost()).await.unwrap();
    assert_eq!(reason.kind(), ErrorKind::Lost, "{reason}");
    let listener = tokio::net::TcpListener::bind(&address).await.unwrap();
    let script = Script { listener };
    let mut peer = timeout(LONG, script.accept()).await.unwrap();
    timeout(LONG, client.restored()).await.unwrap().unwrap();
    assert_eq!(peer.frame().await, b"t");
    // The daemon keeps listening, and closes the HA socket as it does for another controller.
    drop(peer);
    let reason = timeout(LONG, client.lost()).await.unwrap();
    assert_eq!(reason.kind(), ErrorKind::Evicted, "{reason}");
    assert_eq!(client.status().await.unwrap_err().kind(), ErrorKind::Evicted);
}

/// The kernel accepts connections for a daemon that is about to exit.
#[tokio::test]
async fn exiting_daemon_is_not_mistaken_for_an_eviction() {
    let script = Script::start().await;
    let (client, peer) = tokio::join!(builder(&script).connect(), script.accept());
    let client = client.unwrap();
    drop(peer);
    let exiting = async {
        let (mut probe, _) = script.listener.accept().await.unwrap();
        drop(script);
        let closed = timeout(Duration::from_millis(1), probe.read_u8()).await;
        assert!(closed.is_err(), "{closed:?}");
    };
    let (reason, ()) = tokio::join!(client.lost(), exiting);
    assert_eq!(reason.kind(), ErrorKind::Closed, "{reason}");
}

/// A listener may outlive its daemon, as with socket activation. The client's own event socket then
/// distinguishes a restart from an eviction, because only a restart closes it.
#[tokio::test]
async fn event_socket_distinguishes_a_quick_restart_from_an_eviction() {
    let quick = Reconnect::new().longest_pause(Duration::from_millis(10));
    let script = Script::start().await;
    for stops in [true, false] {
        let connecting = builder(&script).reconnect(quick).connect();
        let (client, peer) = tokio::join!(connecting, script.accept());
        let client = client.unwrap();
        let mut subscriber = script.accept().await;
        assert_eq!(subscriber.request[0], 11, "an event socket");
        subscriber.frame().await;
        subscriber.send(OK).await;
        let subscriber = (!stops).then_some(subscriber);
        drop(peer);
        let reason = timeout(LONG, client.lost()).await.unwrap();
        let expected = if stops { ErrorKind::Lost } else { ErrorKind::Evicted };
        assert_eq!(reason.kind(), expected, "{reason}");
        if stops {
            let _peer = timeout(LONG, script.accept()).await.unwrap();
            timeout(LONG, client.restored()).await.unwrap().unwrap();
        }
        drop(subscriber);
    }
}

/// `max_frame` allows frames longer than the default of 1 MiB.
#[tokio::test]
async fn the_limit_of_a_frame_can_be_raised() {
    let nodes = 20_000;
    let mut status = b"\x83h\x02a\x03l".to_vec();
    status.extend(u32::try_from(nodes).unwrap().to_be_bytes());
    for _ in 0..nodes {
        status.extend(b"h\x02m\0\0\0\x5a");
        status.extend([b'n'; 90]);
        status.extend(b"h\x04a\x0aa\0a\0a\x01");
    }
    status.push(b'j');
    for (limit, kind) in [(None, Some(ErrorKind::Protocol)), (Some(4 << 20), None)] {
        let script = Script::start().await;
        let builder = builder(&script);
        let builder = match limit {
            Some(limit) => builder.max_frame(limit),
            None => builder,
        };
        let (client, mut peer) = tokio::join!(builder.connect(), script.accept());
        peer.frame().await;
        let client = client.unwrap();
        let asked = client.status();
        let daemon = async {
            peer.frame().await;
            let len = u32::try_from(status.len()).unwrap().to_be_bytes();
            // The client may close the socket in the middle of the frame.
            let _closed = peer.stream.write_all(&[&len[..], &status].concat()).await;
        };
        let (answer, ()) = tokio::join!(asked, daemon);
        match kind {
            None => assert_eq!(answer.unwrap().nodes.len(), nodes),
            Some(kind) => assert_eq!(answer.unwrap_err().kind(), kind),
        }
    }
}

/// Closing a socket that has an unread order resets the connection.
#[tokio::test]
async fn reset_is_an_eviction_unless_it_interrupts_a_reply() {
    for (sent, kind) in [(&b""[..], ErrorKind::Evicted), (b"\0\0\0\x06\x83", ErrorKind::Closed)] {
        let script = Script::start().await;
        let (client, mut peer) = tokio::join!(builder(&script).connect(), script.accept());
        let client = client.unwrap();
        let (result, ()) = tokio::join!(client.be_none(), async move {
            peer.frame().await;
            peer.stream.read_u8().await.unwrap();
            peer.stream.write_all(sent).await.unwrap();
        });
        assert_eq!(result.unwrap_err().kind(), kind);
    }
}
