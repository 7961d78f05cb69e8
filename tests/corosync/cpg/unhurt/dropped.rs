//! Sends that are given up at any point, by any means.

use std::collections::HashSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use corosync_cpg::{Events, Member};

use super::message::{message, number, patient};
use crate::cpg::support::{client, next_message, on_clusters};
use quorate_tests::cancel::{Call, cancel};
use quorate_tests::random::Random;
use quorate_tests::thorough::repetitions;
use quorate_tests::watched::{Seconds, while_watched};

const SEED: u64 = 20_261_125;

/// How many sends thorough tests give up, or have done before that.
const SENDS: u32 = 100_000;

#[test]
fn sends_dropped_and_aborted() {
    on_clusters(1, |cluster| {
        let node = &cluster.nodes[0];
        let seconds = Seconds::of(node);
        while_watched(node, || node.run(async || give_all_up().await));
        seconds.assert_none_lost();
    });
}

async fn give_all_up() {
    let client = client(1001, patient).await;
    let (member, events) = client.join("g").await.unwrap();
    let reader = tokio::spawn(read(events));
    let mut sender = Sender { member, next: Arc::default(), sent: Arc::default() };
    let mut random = Random::shifted(SEED);
    let (sends, mut made) = (repetitions(SENDS), 0);
    while made < sends {
        made += sender.give_up(&mut random).await;
    }
    let last = sender.next.load(Ordering::Relaxed);
    sender.member.send(message(u32::MAX, &mut random)).await.unwrap();
    let delivered = reader.await.unwrap();
    let sent = std::mem::take(&mut *sender.sent.lock().unwrap());
    println!("{made} sends: {last} were begun, {} done, {} delivered", sent.len(), delivered.len());
    assert!(delivered.is_sorted_by(|one, next| one < next), "each once, in order");
    let delivered: HashSet<_> = delivered.into_iter().collect();
    assert!(sent.iter().all(|number| delivered.contains(number)), "what was done is delivered");
    assert!(delivered.len() < last as usize, "some were given up in time");
}

/// The numbers of all messages up to the last, each of which has to be whole.
async fn read(mut events: Events) -> Vec<u32> {
    let mut seen = Vec::new();
    loop {
        match number(&next_message(&mut events).await) {
            u32::MAX => return seen,
            number => seen.push(number),
        }
    }
}

struct Sender {
    member: Member,
    /// The number of the next message. It is taken when a send is first polled, which decides where it
    /// is in the order.
    next: Arc<AtomicU32>,
    /// Those whose send was done.
    sent: Arc<Mutex<Vec<u32>>>,
}

impl Sender {
    fn a_send(&self, random: &mut Random) -> Call {
        let member = match random.below(8) {
            0 => self.member.with_timeout(Duration::ZERO),
            1 => self.member.with_timeout(Duration::from_micros(random.below(200).into())),
            _ => self.member.clone(),
        };
        let (next, sent) = (Arc::clone(&self.next), Arc::clone(&self.sent));
        let mut random = Random::new(random.below(u32::MAX).into());
        let confirmed = random.below(16) == 0;
        Box::pin(async move {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let payload = message(number, &mut random);
            let outcome = match confirmed {
                true => member.send_confirmed(payload).await.map(drop),
                false => member.send(payload).await,
            };
            match outcome {
                Ok(()) => sent.lock().unwrap().push(number),
                Err(error) => assert!(error.is_timeout(), "{error}"),
            }
        })
    }

    /// Makes some sends at once and cancels them. Returns how many they were.
    async fn give_up(&mut self, random: &mut Random) -> u32 {
        let count = 1 + random.below(16);
        let sends = (0..count).map(|_| self.a_send(random)).collect();
        cancel(sends, random).await;
        count
    }
}
