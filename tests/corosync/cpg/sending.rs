//! Sending messages: their order, fragmentation, and flow control.

use std::pin::pin;
use std::time::{Duration, Instant};

use bytes::Bytes;
use corosync_cpg::{ErrorKind, MAX_PAYLOAD, MAX_UNFRAGMENTED, Member, TrySendError};

use crate::cpg::support::{
    client, next_configuration, next_message, on_a_node, on_clusters, start_c_member,
};

fn number(bytes: &Bytes) -> u32 {
    u32::from_ne_bytes(bytes[..4].try_into().unwrap())
}

fn numbered(number: u32, len: usize) -> Bytes {
    let mut bytes = vec![number.to_le_bytes()[0]; len];
    bytes[..4].copy_from_slice(&number.to_ne_bytes());
    bytes.into()
}

#[test]
fn concurrent_sends_keep_their_order_through_flow_control() {
    on_a_node(async || {
        let client = client(1001, |builder| builder.send_window(usize::MAX)).await;
        let (member, mut events) = client.join("g").await.unwrap();
        let sends: Vec<_> = (0..300)
            .map(|i| {
                let member = member.clone();
                tokio::spawn(async move { member.send(numbered(i, 200_000)).await })
            })
            .collect();
        for i in 0..300 {
            let message = next_message(&mut events).await;
            assert_eq!((number(&message.payload), message.payload.len()), (i, 200_000));
        }
        for send in sends {
            send.await.unwrap().unwrap();
        }
    });
}

#[test]
fn a_cancelled_send_is_delivered_whole_or_not_at_all() {
    on_a_node(async || {
        let client = client(1001, |builder| builder.call_timeout(Duration::from_secs(60))).await;
        let (member, mut events) = client.join("g").await.unwrap();
        let sender = tokio::spawn(async move {
            let mut sent = Vec::new();
            for i in 0..400_u32 {
                let len = if i % 50 == 0 { 2 * MAX_PAYLOAD } else { 100_000 };
                let send = pin!(member.send(numbered(i, len)));
                let polls = i % 4;
                tokio::select! {
                    biased;
                    outcome = send => { outcome.unwrap(); sent.push(i); }
                    () = yields(polls) => {}
                }
            }
            member.send(numbered(1000, 4)).await.unwrap();
            sent
        });
        let mut delivered = Vec::new();
        loop {
            let message = next_message(&mut events).await;
            let i = number(&message.payload);
            if i == 1000 {
                break;
            }
            let whole = if i.is_multiple_of(50) { 2 * MAX_PAYLOAD } else { 100_000 };
            assert_eq!(message.payload.len(), whole);
            assert!(message.payload[4..].iter().all(|byte| *byte == i.to_le_bytes()[0]));
            delivered.push(i);
        }
        assert!(delivered.is_sorted(), "{delivered:?}");
        let sent = sender.await.unwrap();
        assert!(sent.iter().all(|i| delivered.contains(i)), "{sent:?} {delivered:?}");
    });
}

async fn yields(count: u32) {
    for _ in 0..count {
        tokio::task::yield_now().await;
    }
}

#[test]
fn send_confirmed_returns_the_position() {
    on_a_node(async || {
        let client = client(1001, |builder| builder).await;
        let (member, mut events) = client.join("g").await.unwrap();
        let reader = tokio::spawn(async move {
            let mut seen = Vec::new();
            while let Some(Ok(event)) = events.next().await {
                if let corosync_cpg::Event::Message(message) = event {
                    seen.push((message.at, message.payload));
                }
            }
            seen
        });
        let send = async |member: &Member, text: &'static str| {
            (member.send_confirmed(text).await.unwrap(), Bytes::from(text))
        };
        // The same text twice, and one without confirmation between.
        let first = send(&member, "same").await;
        member.send("same").await.unwrap();
        let (second, third) = tokio::join!(send(&member, "same"), send(&member, "other"));
        assert_eq!([first.0, second.0, third.0].map(|at| at.position), [0, 2, 3]);
        assert_eq!(first.0.view, 1);
        member.leave().await.unwrap();
        let seen = reader.await.unwrap();
        assert_eq!(seen[0], first);
        assert_eq!(seen[2..], [second, third]);
    });
}

#[test]
fn try_send_returns_the_payload_when_the_ring_is_full() {
    on_clusters(1, |cluster| {
        let node = &cluster.nodes[0];
        node.run(async || {
            let client =
                client(1001, |builder| builder.call_timeout(Duration::from_secs(60))).await;
            let (member, mut events) = client.join("g").await.unwrap();
            node.signal(quorate_fixtures::live::Signal::STOP);
            // A stopped daemon takes nothing from its ring.
            let mut taken = 0;
            let back = loop {
                match member.try_send(numbered(taken, 100_000)) {
                    Ok(()) => taken += 1,
                    Err(TrySendError::Full(back)) => break back,
                    Err(error) => panic!("{error}"),
                }
                assert!(taken < 10_000, "it is never full");
            };
            assert_eq!(back, numbered(taken, 100_000));
            let hasty = member.with_timeout(Duration::from_millis(300));
            let error = hasty.send(back).await.unwrap_err();
            assert!(error.is_timeout() && error.to_string().contains("not sent"), "{error}");
            node.signal(quorate_fixtures::live::Signal::CONT);
            member.send(numbered(taken, 4)).await.unwrap();
            for i in 0..=taken {
                assert_eq!(number(&next_message(&mut events).await.payload), i);
            }
        });
    });
}

#[test]
fn sent_messages_are_delivered_after_the_member_is_dropped() {
    on_clusters(1, |cluster| {
        let node = &cluster.nodes[0];
        node.run(async || {
            let one = client(1001, |builder| builder).await;
            let two = client(1002, |builder| builder).await;
            let (_watcher, mut events) = one.join("g").await.unwrap();
            for _ in 0..10 {
                let (member, its_events) = two.join("g").await.unwrap();
                // The daemon must not have read the messages when the member is dropped.
                node.signal(quorate_fixtures::live::Signal::STOP);
                for i in 0..20 {
                    member.try_send(numbered(i, 4 + 200 * i as usize)).unwrap();
                }
                drop((member, its_events));
                node.signal(quorate_fixtures::live::Signal::CONT);
                for i in 0..20 {
                    assert_eq!(number(&next_message(&mut events).await.payload), i);
                }
                while next_configuration(&mut events).await.left.is_empty() {}
            }
        });
    });
}

/// tokio's budget lets this reader take 42 messages in one turn, so the sender has to yield before it has sent more.
#[test]
#[ignore = "slow"]
fn a_sender_does_not_outrun_a_reader_on_its_thread_that_awaits_locks() {
    const COUNT: u32 = 40_000;
    on_a_node(async || {
        let client = client(1001, |builder| builder.event_capacity(4096)).await;
        let (member, mut events) = client.join("g").await.unwrap();
        let sender = tokio::spawn(async move {
            for i in 0..COUNT {
                member.send(numbered(i, 1024)).await.unwrap();
            }
        });
        let reader = tokio::spawn(async move {
            let lock = tokio::sync::Mutex::new(());
            for i in 0..COUNT {
                assert_eq!(number(&next_message(&mut events).await.payload), i);
                drop(lock.lock().await);
                drop(lock.lock().await);
                let busy_since = Instant::now();
                while busy_since.elapsed() < Duration::from_micros(20) {}
            }
        });
        reader.await.unwrap();
        sender.await.unwrap();
    });
}

#[test]
fn a_lagging_reader_gets_one_error() {
    on_a_node(async || {
        let slow = client(1001, |builder| builder.event_capacity(8)).await;
        let fast = client(1002, |builder| builder).await;
        let (member, mut events) = slow.join("g").await.unwrap();
        let (other, mut others) = fast.join("g").await.unwrap();
        for i in 0..100 {
            other.send(numbered(i, 4)).await.unwrap();
        }
        // The client has still drained its ring, and the daemon has seen the slow member leave.
        while next_configuration(&mut others).await.left.is_empty() {}
        member.closed().await;
        let mut last = None;
        let error = loop {
            match events.next().await.unwrap() {
                Ok(corosync_cpg::Event::Message(message)) => {
                    let number = number(&message.payload);
                    assert_eq!(number, last.map_or(0, |last: u32| last + 1), "no gap");
                    last = Some(number);
                }
                Ok(_) => {}
                Err(error) => break error,
            }
        };
        assert_eq!(error.kind(), ErrorKind::Overflowed);
        assert!(events.next().await.is_none());
        assert!(member.send("late").await.unwrap_err().is_closed());
        let _anew = slow.join("g").await.unwrap();
    });
}

#[test]
fn fragmented_messages_are_exchanged_with_libcpg() {
    on_clusters(1, |cluster| {
        let node = &cluster.nodes[0];
        let Some(mut other) = start_c_member(node.namespace(), "long", "echo") else { return };
        let pid = other.id();
        node.run(async || {
            let client = client(1001, |builder| builder).await;
            let (member, mut events) = client.join("long").await.unwrap();
            let lens = [
                0,
                1,
                MAX_UNFRAGMENTED,
                MAX_UNFRAGMENTED + 1,
                MAX_PAYLOAD,
                MAX_PAYLOAD + 1,
                2 * MAX_PAYLOAD,
                5_000_001,
            ];
            for len in lens {
                let payload = Bytes::from(vec![7; len]);
                member.send(payload.clone()).await.unwrap();
                let own = next_message(&mut events).await;
                assert_eq!((own.from, own.payload == payload), (member.address(), true));
                let answer = next_message(&mut events).await;
                assert_eq!((answer.from.pid, answer.payload.len()), (pid, len));
                assert!(answer.payload.iter().all(|byte| *byte == 8));
            }
            let error = member.send(vec![0; (16 << 20) + 1]).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::InvalidInput);
            member.send("bye").await.unwrap();
        });
        assert_eq!(other.line().as_deref(), Some("16"));
        assert_eq!(other.wait(), Some(0));
    });
}
