//! A timer that works wherever a client's calls do.

use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures_util::FutureExt;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::Client;

/// A delay that can be polled on any executor.
///
/// In the client's runtime, it follows tokio's clock, which tests pause. Any other executor may lack
/// timers, and the client's runtime may be idle or gone, so a timer thread is used there. Each of the
/// two timers starts when it is first needed, and either ends the delay.
#[derive(Debug)]
pub(crate) struct Delay {
    duration: Duration,
    in_runtime: Option<RuntimeTimer>,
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
        if client.inner.is_in_own_runtime() {
            self.in_runtime.get_or_insert_with(|| RuntimeTimer::start(duration));
        } else {
            self.elsewhere.get_or_insert_with(|| futures_timer::Delay::new(duration));
        }
        let has_elapsed = self.in_runtime.as_mut().is_some_and(|timer| timer.poll(cx).is_ready())
            || self.elsewhere.as_mut().is_some_and(|timer| timer.poll_unpin(cx).is_ready());
        if has_elapsed { Poll::Ready(()) } else { Poll::Pending }
    }
}

/// Sleeps in a task, because polling a `Sleep` panics once its runtime has shut down.
#[derive(Debug)]
struct RuntimeTimer {
    deadline: Instant,
    task: JoinSet<()>,
}

impl RuntimeTimer {
    fn start(duration: Duration) -> Self {
        let deadline = Instant::now() + duration;
        let mut task = JoinSet::new();
        task.spawn(sleep_until(deadline));
        Self { deadline, task }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        // A runtime that is entered but does not run completes no task.
        if self.deadline <= Instant::now() {
            return Poll::Ready(());
        }
        self.task.poll_join_next(cx).map(drop)
    }
}
