//! The ways in which programs cancel futures.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use tokio::task::{JoinSet, yield_now};
use tokio::time::timeout;

use crate::random::Random;

/// A call of a client, as a user makes it.
pub type Call = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Cancels all calls in one random way. Fails if a call panics.
pub async fn cancel(mut calls: Vec<Call>, random: &mut Random) {
    match random.below(4) {
        // Before they are polled, or after a few polls in their task.
        0 => {
            for _ in 0..random.below(4) {
                poll_once(&mut calls).await;
            }
        }
        // Not in the order in which they were made.
        1 => {
            for _ in 0..random.below(4) {
                poll_once(&mut calls).await;
                yield_now().await;
            }
            while !calls.is_empty() {
                drop(calls.swap_remove(random.index(calls.len())));
            }
        }
        // By aborting their tasks.
        2 => {
            let mut tasks = JoinSet::from_iter(calls);
            for _ in 0..random.below(4) {
                yield_now().await;
            }
            tasks.abort_all();
            while let Some(ended) = tasks.join_next().await {
                assert!(ended.is_ok() || ended.is_err_and(|error| error.is_cancelled()));
            }
        }
        // By a timeout of zero.
        _ => {
            let hurry = |call| async move { drop(timeout(Duration::ZERO, call).await) };
            JoinSet::from_iter(calls.into_iter().map(hurry)).join_all().await;
        }
    }
}

/// Polls each call once, and removes those that are ready.
pub async fn poll_once(calls: &mut Vec<Call>) {
    poll_fn(|cx| {
        calls.retain_mut(|call| call.as_mut().poll(cx).is_pending());
        Poll::Ready(())
    })
    .await;
}
