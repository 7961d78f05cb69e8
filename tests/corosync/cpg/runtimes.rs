//! Members whose runtime stops, and members that several threads use.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use corosync_cpg::{MAX_PAYLOAD, Member, TrySendError};
use quorate_tests::runtime::current_thread;
use quorate_tests::thorough::repetitions;
use tokio::task::{JoinSet, yield_now};
use tokio::time::timeout;

use crate::cpg::support::{client, next_message, on_clusters};

const TASKS: u32 = 4;
/// How many messages each task sends in a thorough test.
const EACH: u32 = 300;
const TIMEOUT: Duration = Duration::from_secs(60);

/// The sender's thread does something else after its last send.
#[test]
fn sent_messages_are_delivered_while_the_senders_runtime_is_idle() {
    on_clusters(1, |cluster| {
        cluster.nodes[0].namespace().run(|| {
            let sending = current_thread();
            let receiving = current_thread();
            let (member, _events) = sending
                .block_on(async { client(1, |builder| builder).await.join("g").await.unwrap() });
            let (_other, mut events) = receiving
                .block_on(async { client(2, |builder| builder).await.join("g").await.unwrap() });
            for round in 0..20_u32 {
                sending.block_on(async {
                    for number in 0..20_u32 {
                        member.send((round * 20 + number).to_ne_bytes().to_vec()).await.unwrap();
                    }
                });
                receiving.block_on(async {
                    for number in 0..20_u32 {
                        let message = timeout(TIMEOUT, next_message(&mut events)).await.unwrap();
                        assert_eq!(*message.payload, (round * 20 + number).to_ne_bytes());
                    }
                });
            }
        });
    });
}

fn message(task: u32, number: u32, len: usize) -> Bytes {
    let mut bytes = [task.to_ne_bytes(), number.to_ne_bytes()].concat();
    bytes.resize(len.max(8), 7);
    bytes.into()
}

fn decoded(bytes: &Bytes) -> (u32, u32) {
    let word = |at: usize| u32::from_ne_bytes(bytes[at..at + 4].try_into().unwrap());
    (word(0), word(4))
}

/// Uses every send method. Returns the messages that were certainly sent, with their positions if known.
async fn send_by_every_method(member: Member, task: u32) -> BTreeMap<u32, Option<u64>> {
    let mut sent = BTreeMap::new();
    for number in 0..repetitions(EACH) {
        match (number * 7 + task) % 11 {
            0 => {
                member.send(message(task, number, MAX_PAYLOAD + 1)).await.unwrap();
                sent.insert(number, None);
            }
            1 | 2 => {
                let mut payload = message(task, number, 500);
                while let Err(error) = member.try_send(payload) {
                    let TrySendError::Full(back) = error else { panic!("{error}") };
                    payload = back;
                    yield_now().await;
                }
                sent.insert(number, None);
            }
            3 => {
                let len = if number % 2 == 0 { MAX_PAYLOAD + 1 } else { 10 };
                let at = member.send_confirmed(message(task, number, len)).await.unwrap();
                sent.insert(number, Some(at.position));
            }
            4 | 5 => {
                // Cancelled unless it completes at once.
                let len = if number % 2 == 0 { MAX_PAYLOAD + 1 } else { 60_000 };
                tokio::select! {
                    biased;
                    outcome = pin!(member.send(message(task, number, len))) => {
                        outcome.unwrap();
                        sent.insert(number, None);
                    }
                    () = yield_now() => {}
                }
            }
            _ => {
                member.send(message(task, number, 3000)).await.unwrap();
                sent.insert(number, None);
            }
        }
    }
    sent
}

#[test]
fn every_send_method_keeps_the_order_of_each_task() {
    on_clusters(1, |cluster| {
        cluster.node(1).run(send_from_many_tasks);
        cluster.node(1).run_multi_thread(send_from_many_tasks);
    });
}

async fn send_from_many_tasks() {
    let client = client(1, |builder| builder.call_timeout(TIMEOUT)).await;
    let (member, mut events) = client.join("g").await.unwrap();
    let mut tasks = JoinSet::new();
    for task in 0..TASKS {
        let member = member.clone();
        tasks.spawn(async move { (task, send_by_every_method(member, task).await) });
    }
    let senders = async {
        let mut sent = BTreeMap::new();
        while let Some(joined) = tasks.join_next().await {
            let (task, numbers) = joined.unwrap();
            sent.insert(task, numbers);
        }
        member.send(message(TASKS, 0, 8)).await.unwrap();
        sent
    };
    let receiver = async {
        let mut delivered = BTreeMap::<u32, Vec<(u32, u64)>>::new();
        loop {
            let message = next_message(&mut events).await;
            let (task, number) = decoded(&message.payload);
            if task == TASKS {
                break delivered;
            }
            delivered.entry(task).or_default().push((number, message.at.position));
        }
    };
    let (sent, delivered) = timeout(2 * TIMEOUT, async { tokio::join!(senders, receiver) })
        .await
        .expect("all are delivered");
    for (task, numbers) in sent {
        let delivered = &delivered[&task];
        assert!(delivered.is_sorted_by(|a, b| a.0 < b.0), "task {task}: {delivered:?}");
        let at: BTreeMap<_, _> = delivered.iter().copied().collect();
        for (number, position) in numbers {
            let found = at.get(&number).copied();
            assert!(found.is_some(), "message {number} of task {task} is missing");
            assert!(position.is_none() || position == found, "{position:?} {found:?}");
        }
    }
}
