//! Messages that are too long for one request.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;
use corosync_cpg::{ErrorKind, Event, Events, MAX_PAYLOAD, Member, Message};
use qbipc::engine::{Begin, Builder, Item};
use quorate_codec::cpg::{Cpg, Event as Wire, FragmentType, GroupName, JoinFlags, Topic};

use crate::cpg::support::{client, next_configuration, next_message, on_a_node, until_members};

/// How often a message has to start again.
const RESTARTS: u32 = 5;

fn numbered(number: u32, len: usize) -> Bytes {
    let mut bytes = vec![number.to_le_bytes()[0]; len];
    bytes[..4].copy_from_slice(&number.to_ne_bytes());
    bytes.into()
}

/// All messages, until the membership is over.
async fn messages(mut events: Events) -> Vec<Message> {
    let mut seen = Vec::new();
    while let Some(Ok(event)) = events.next().await {
        if let Event::Message(message) = event {
            seen.push(message);
        }
    }
    seen
}

#[test]
fn long_and_short_messages_are_confirmed_where_they_are() {
    on_a_node(async || {
        let client = client(1001, |b| b).await;
        let (member, events) = client.join("g").await.unwrap();
        let reader = tokio::spawn(messages(events));
        let payload = |i: u32| match i % 3 {
            0 => numbered(7, 2 * MAX_PAYLOAD + 1000),
            1 => numbered(i, 10),
            _ => numbered(i, MAX_PAYLOAD + 1),
        };
        // Their order is that in which they are polled first; all at once, and some are given up.
        let sends: Vec<_> = (0..24)
            .map(|i| {
                let member = member.clone();
                let send = async move { (i, member.send_confirmed(payload(i)).await.unwrap()) };
                let task = tokio::spawn(send);
                (i, task)
            })
            .collect();
        for (i, send) in &sends {
            if i % 5 == 4 {
                tokio::task::yield_now().await;
                send.abort();
            }
        }
        let mut confirmed = Vec::new();
        for (_, send) in sends {
            match send.await {
                Ok(done) => confirmed.push(done),
                Err(error) => assert!(error.is_cancelled(), "{error}"),
            }
        }
        let position = |(_, at): &(u32, corosync_cpg::Delivered)| at.position;
        assert!(confirmed.len() >= 24 - 24 / 5);
        assert!(confirmed.is_sorted_by_key(position), "{confirmed:?}");
        member.leave().await.unwrap();
        let seen = reader.await.unwrap();
        for (i, at) in confirmed {
            let message = seen.iter().find(|message| message.at == at).unwrap();
            assert!(message.payload == payload(i), "{i} {at:?}");
        }
    });
}

#[test]
fn a_message_that_is_longer_than_allowed_ends_the_membership() {
    on_a_node(async || {
        let narrow = client(1001, |b| b.max_message(2 * MAX_PAYLOAD)).await;
        let wide = client(1002, |b| b).await;
        let (member, mut events) = narrow.join("g").await.unwrap();
        let (other, mut others) = wide.join("g").await.unwrap();
        until_members(&mut events, 2).await;
        let refusal = member.send(numbered(0, 2 * MAX_PAYLOAD + 1)).await.unwrap_err().to_string();
        assert!(refusal.contains("too long") && refusal.contains("`max_message`"), "{refusal}");
        other.send(numbered(0, 2 * MAX_PAYLOAD)).await.unwrap();
        other.send(numbered(1, 2 * MAX_PAYLOAD + 1)).await.unwrap();
        other.send(numbered(2, 4)).await.unwrap();
        assert_eq!(next_message(&mut events).await.payload.len(), 2 * MAX_PAYLOAD);
        let error = events.next().await.unwrap().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Overflowed);
        let text = error.to_string();
        assert!(text.contains("1:1002") && text.contains("max_message"), "{text}");
        assert!(events.next().await.is_none());
        // It has left the group, and can join anew.
        until_members(&mut others, 1).await;
        assert!(member.send("late").await.unwrap_err().is_closed());
        let (_member, mut events) = narrow.join("g").await.unwrap();
        assert_eq!(next_configuration(&mut events).await.members.len(), 2);
        other.send("again").await.unwrap();
        assert_eq!(next_message(&mut events).await.payload, "again");
    });
}

#[test]
fn a_message_that_is_interrupted_is_delivered_once() {
    on_a_node(async || {
        // A first part after other parts says that the message was interrupted.
        let restarts =
            count_parts(|before, part| part == FragmentType::First && before != FragmentType::Last)
                .await;
        let changes = tokio::spawn(change_the_membership(Arc::clone(&restarts)));
        let client = client(1001, |b| b).await;
        let (member, events) = client.join("g").await.unwrap();
        let reader = tokio::spawn(messages(events));
        let mut sent = Vec::new();
        while restarts.load(Ordering::Relaxed) < RESTARTS {
            sent.push(send(&member, sent.len()).await);
        }
        changes.await.unwrap();
        member.leave().await.unwrap();
        let seen = reader.await.unwrap();
        println!("{} messages, {} starts again", sent.len(), restarts.load(Ordering::Relaxed));
        assert_eq!(seen.len(), sent.len());
        for (message, (payload, at)) in seen.iter().zip(sent) {
            assert_eq!(message.at, at);
            assert!(message.payload == payload);
        }
    });
}

async fn send(member: &Member, number: usize) -> (Bytes, corosync_cpg::Delivered) {
    let payload = numbered(u32::try_from(number).unwrap(), 6 * MAX_PAYLOAD);
    let at = member.send_confirmed(payload.clone()).await.unwrap();
    (payload, at)
}

/// A process that joins and leaves, until it has caused enough restarts.
async fn change_the_membership(restarts: Arc<AtomicU32>) {
    let client = client(1002, |b| b).await;
    while restarts.load(Ordering::Relaxed) < RESTARTS {
        let (member, _events) = client.join("g").await.unwrap();
        member.leave().await.unwrap();
    }
}

/// Reads what goes over the wire, and counts the parts that are as wanted; the part before is known too.
async fn count_parts(
    wanted: impl Fn(FragmentType, FragmentType) -> bool + Send + 'static,
) -> Arc<AtomicU32> {
    let client = Builder::<Cpg>::new().connect().await.unwrap();
    let group = GroupName::new("g").unwrap();
    let topic = Topic { group, pid: 1003, flags: JoinFlags::empty() };
    let mut reader = client.subscribe(topic, Begin::Snapshot).await.unwrap();
    let count = Arc::<AtomicU32>::default();
    let counting = Arc::clone(&count);
    tokio::spawn(async move {
        let mut before = FragmentType::Last;
        while let Some(Ok(item)) = reader.next().await {
            if let Item::Event(Wire::PartialDeliver(part)) = item {
                if wanted(before, part.kind) {
                    counting.fetch_add(1, Ordering::Relaxed);
                }
                before = part.kind;
            }
        }
    });
    count
}

/// How much is under way is bounded, and nothing tells that a message was given up.
#[test]
fn messages_that_are_given_up_make_room() {
    const LONG: usize = 16 << 20;
    on_a_node(async || {
        // Nothing is read until all have begun.
        let patient = |b: corosync_cpg::Builder| b.event_bytes(1 << 30);
        let reader = client(1, patient).await;
        let (member, mut events) = reader.join("g").await.unwrap();
        let begun = count_parts(|_, part| part == FragmentType::First).await;
        let mut others = Vec::new();
        let mut pids = 10..;
        loop {
            for pid in pids.by_ref().take(6) {
                let client = client(pid, |b| b).await;
                let (other, its_events) = client.join("g").await.unwrap();
                let before = begun.load(Ordering::Relaxed);
                let sending = tokio::spawn({
                    let other = other.clone();
                    async move { other.send(numbered(pid, LONG)).await }
                });
                while begun.load(Ordering::Relaxed) == before {
                    tokio::task::yield_now().await;
                }
                sending.abort();
                match sending.await {
                    Ok(sent) => sent.unwrap(),
                    Err(error) => assert!(error.is_cancelled(), "{error}"),
                }
                others.push((other, its_events));
            }
            member.send(numbered(1, LONG)).await.unwrap();
            let mut message = next_message(&mut events).await;
            let all_given_up = message.from == member.address();
            while message.from != member.address() {
                message = next_message(&mut events).await;
            }
            assert!(message.payload == numbered(1, LONG));
            // A sender that is faster than the count of what has begun is not given up in time.
            if all_given_up {
                break;
            }
        }
    });
}
