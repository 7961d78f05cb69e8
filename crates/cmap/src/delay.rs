//! A timer that works wherever a client's calls do.

use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures_util::FutureExt;
use tokio::time::{Instant, Sleep, sleep};

use crate::Client;

/// A delay that can be polled on any executor.
///
/// In the client's runtime, it follows tokio's clock, which tests pause. Any other executor may lack
/// timers, and the client's runtime may be idle or gone, so a timer thread is used there. Each of the
/// two timers starts when it is first needed.
#[derive(Debug)]
pub(crate) struct Delay {
    duration: Duration,
    in_runtime: Option<Pin<Box<Sleep>>>,
    elsewhere: Option<futures_timer::Delay>,
}

impl Delay {
    pub(crate) fn start(client: &Client, duration: Duration) -> Self {
        let mut delay = Self { duration, in_runtime: None, elsewhere: None };
        let _ = delay.poll(client, &mut Context::from_waker(Waker::noop()));
        delay
    }

    pub(crate) fn poll(&mut self, client: &Client, cx: &mut Context<'_>) -> Poll<()> {
        let duration = self.duration;
        if !client.inner.is_in_own_runtime() {
            let timer = self.elsewhere.get_or_insert_with(|| futures_timer::Delay::new(duration));
            return timer.poll_unpin(cx);
        }
        let timer = self.in_runtime.get_or_insert_with(|| Box::pin(sleep(duration)));
        // A runtime that is entered but does not run fires no timers.
        if timer.deadline() <= Instant::now() { Poll::Ready(()) } else { timer.poll_unpin(cx) }
    }
}
