//! Calls that are cancelled at any point, by any means.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use quorate_tests::cancel::{Call, cancel, poll_once};
use quorate_tests::live::on_live_nodes;
use quorate_tests::random::Random;
use quorate_tests::thorough::repetitions;
use quorate_tests::watched::{Seconds, while_watched};
use tokio::task::yield_now;
use votequorum::{Builder, Client, NodeId, TrackFlags};

use crate::votequorum::support::connect;

const SEED: u64 = 20_261_122;

/// How many calls thorough tests cancel.
const CALLS: u32 = 100_000;

#[test]
fn cancelled_calls_never_block_the_daemon() {
    on_live_nodes(|node| {
        let seconds = Seconds::of(node.corosync());
        while_watched(node.corosync(), || {
            let mut random = Random::shifted(SEED);
            let total = repetitions(CALLS);
            let mut cancelled = 0;
            // Every runtime ends with calls in flight.
            while cancelled < total {
                let calls = total.min(cancelled + 500);
                cancelled = node.run_multi_thread(async || {
                    let options = node.options();
                    let mut cancelled = cancelled;
                    let mut client = connect(options.clone()).await;
                    while cancelled < calls {
                        if random.below(8) == 0 {
                            // The last handle is dropped while calls are in flight.
                            client = connect(options.clone()).await;
                        }
                        cancelled += cancel_calls(&client, &mut random).await;
                    }
                    leave_running(&client, &options, &mut random).await;
                    cancelled
                });
            }
            println!("{cancelled} calls cancelled");
        });
        node.with_options(async |options| {
            let client = connect(options).await;
            assert_eq!(client.get_info(1).await.unwrap().node_id, NodeId::new(1));
            drop(client);
        });
        seconds.assert_none_lost();
    });
}

/// Makes some calls at once and cancels them. Returns how many they were.
async fn cancel_calls(client: &Client, random: &mut Random) -> u32 {
    let count = 1 + random.below(16);
    let mut calls: Vec<Call> = (0..count).map(|_| random_call(client, random)).collect();
    match random.below(6) {
        // In a task that panics with them half done.
        0 => {
            let polls = random.below(4);
            let task = tokio::spawn(async move {
                for _ in 0..polls {
                    poll_once(&mut calls).await;
                }
                resume_unwind(Box::new("a user's bug"));
            });
            assert!(task.await.unwrap_err().is_panic());
        }
        // By a waker that panics, which must not affect others on the connection.
        1 if random.below(16) == 0 => {
            let waker = Waker::from(Arc::new(PanickingWaker));
            for call in &mut calls {
                // A call that yields wakes its own waker, so the panic can surface here.
                let polled = || call.as_mut().poll(&mut Context::from_waker(&waker));
                let _ = catch_unwind(AssertUnwindSafe(polled));
            }
            client.ping().await.expect("the connection goes on");
        }
        _ => cancel(calls, random).await,
    }
    count
}

/// Spawns calls that are still in flight when the runtime shuts down.
async fn leave_running(client: &Client, options: &Builder, random: &mut Random) {
    let other = connect(options.clone()).await;
    for client in [client, &other] {
        for _ in 0..16 {
            let call = random_call(client, random);
            tokio::spawn(call);
        }
    }
    for _ in 0..random.below(3) {
        yield_now().await;
    }
}

/// Returns a random call, whose result is ignored.
fn random_call(client: &Client, random: &mut Random) -> Call {
    let client = match random.below(8) {
        0 => client.with_timeout(Duration::ZERO),
        1 => client.with_timeout(Duration::from_micros(random.below(200).into())),
        _ => client.clone(),
    };
    match random.below(16) {
        0 => Box::pin(async move { drop(client.set_expected(1).await) }),
        1 => Box::pin(async move {
            let Ok(mut track) = client.track(TrackFlags::CHANGES, 1).await else { return };
            let _ = track.next().await;
            let _ = track.stop().await;
        }),
        2 => Box::pin(async move { drop(client.track(TrackFlags::CURRENT, 1).await) }),
        3 => Box::pin(async move { drop(client.ping().await) }),
        4 => Box::pin(async move { drop(client.set_votes(99, 1).await) }),
        number => Box::pin(async move { drop(client.get_info(number / 5).await) }),
    }
}

struct PanickingWaker;

impl Wake for PanickingWaker {
    fn wake(self: Arc<Self>) {
        resume_unwind(Box::new("a user's bug"));
    }
}
