//! Members whose runtime stops, and members that several threads use.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use corosync_cpg::{MAX_PAYLOAD, Member, TrySendError};
use tokio::runtime::{Builder, Runtime};
use tokio::task::{JoinSet, yield_now};
use tokio::time::timeout;

use crate::cpg::support::{client, next_message, on_clusters};
use quorate_tests::thorough::repetitions;

const TASKS: u32 = 4;
/// How many messages each task sends in a thorough test.
const EACH: u32 = 300;
const WITHIN: Duration = Duration::from_secs(60);

fn single() -> Runtime {
    Builder::new_current_thread().enable_all().build().unwrap()
}

/// The sender's thread does something else after its last send.
#[test]
fn what_was_sent_is_delivered_though_its_runtime_stops() {
    on_clusters(1, |cluster| {
        cluster.nodes[0].namespace().run(|| {
            let (sending, receiving) = (single(), single());
            let (member, _events) =
                sending.block_on(async { client(1, |b| b).await.join("g").await.unwrap() });
            let (_other, mut events) =
                receiving.block_on(async { client(2, |b| b).await.join("g").await.unwrap() });
            for round in 0..20_u32 {
                sending.block_on(async {
                    for number in 0..20_u32 {
                        member.send((round * 20 + number).to_ne_bytes().to_vec()).await.unwrap();
                    }
                });
                receiving.block_on(async {
                    for number in 0..20_u32 {
                        let message = timeout(WITHIN, next_message(&mut events)).await.unwrap();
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

/// Sends in every way there is. Returns which messages were sent for sure, and where if that is known.
async fn send_in_all_ways(member: Member, task: u32) -> BTreeMap<u32, Option<u64>> {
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
                // Given up after a while.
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

/// Whatever way the messages of a task are sent, they are delivered in its order, and none is missing.
#[test]
fn all_ways_to_send_keep_the_order_of_every_task() {
    on_clusters(1, |cluster| {
        for workers in [None, Some(2)] {
            cluster.nodes[0].namespace().run(|| {
                let mut builder = match workers {
                    None => Builder::new_current_thread(),
                    Some(_) => Builder::new_multi_thread(),
                };
                let runtime = builder.worker_threads(workers.unwrap_or(1)).enable_all().build();
                runtime.unwrap().block_on(all_ways());
            });
        }
    });
}

async fn all_ways() {
    let client = client(1, |b| b.call_timeout(WITHIN)).await;
    let (member, mut events) = client.join("g").await.unwrap();
    let mut tasks = JoinSet::new();
    for task in 0..TASKS {
        let member = member.clone();
        tasks.spawn(async move { (task, send_in_all_ways(member, task).await) });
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
    let (sent, delivered) = timeout(2 * WITHIN, async { tokio::join!(senders, receiver) })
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
