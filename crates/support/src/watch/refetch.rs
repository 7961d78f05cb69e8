use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::time::Instant;

use crate::timer::Timer;

/// Fetches a value that events invalidate but do not carry.
///
/// The version `V` identifies the events processed so far. If it changes while a request is in
/// flight, the reply may predate the event, so it is discarded and the request is repeated.
pub struct Refetch<V, T, E> {
    phase: Phase<V, Result<T, E>>,
    retry_delay: Duration,
    interval: Option<Duration>,
    timer: Option<Timer>,
    /// The interval has elapsed since the last successful fetch.
    due: bool,
}

enum Phase<V, R> {
    Idle,
    InFlight { version: V, started: Instant, reply: Pin<Box<dyn Future<Output = R> + Send + Sync>> },
    Backoff(Timer),
}

/// A failed request of a [`Refetch`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Failure<E> {
    /// The request's error.
    pub error: E,
    /// When the request was made.
    pub started: Instant,
}

impl<V: Copy + PartialEq, T, E> Refetch<V, T, E> {
    /// Creates an idle fetcher that waits `retry_delay` after each failure.
    pub fn new(retry_delay: Duration) -> Self {
        Self { phase: Phase::Idle, retry_delay, interval: None, timer: None, due: false }
    }

    /// Also fetches periodically, at most once per millisecond.
    pub fn set_interval(&mut self, period: Option<Duration>) {
        self.interval = period.map(|period| period.max(Duration::from_millis(1)));
        self.timer = self.interval.map(Timer::after);
    }

    /// Returns whether a request is awaiting its reply.
    pub fn is_in_flight(&self) -> bool {
        matches!(self.phase, Phase::InFlight { .. })
    }

    /// Cancels the request in flight or the pending retry.
    pub fn cancel(&mut self) {
        self.phase = Phase::Idle;
    }

    /// Calls `request` if the value is `stale` or the interval has elapsed, and polls for the reply.
    ///
    /// Call this until it returns `Pending`, as with a stream.
    ///
    /// # Panics
    ///
    /// Panics if an interval or a retry starts in a tokio runtime that does not have time enabled.
    pub fn poll<F>(
        &mut self,
        cx: &mut Context<'_>,
        version: V,
        stale: bool,
        mut request: impl FnMut() -> F,
    ) -> Poll<Result<T, Failure<E>>>
    where
        F: Future<Output = Result<T, E>> + Send + Sync + 'static,
    {
        if let Some(period) = self.interval {
            let timer = self.timer.get_or_insert_with(|| Timer::after(period));
            while timer.poll_elapsed(cx).is_ready() {
                *timer = Timer::after(period);
                self.due = true;
            }
        }
        if !stale && !self.due {
            self.cancel();
            return Poll::Pending;
        }
        loop {
            match &mut self.phase {
                Phase::Idle => {
                    let reply = Box::pin(request());
                    self.phase = Phase::InFlight { version, started: Instant::now(), reply };
                }
                Phase::InFlight { version: requested, started, reply } => {
                    match ready!(reply.as_mut().poll(cx)) {
                        Ok(value) if *requested == version => {
                            (self.phase, self.due) = (Phase::Idle, false);
                            return Poll::Ready(Ok(value));
                        }
                        Ok(_superseded) => self.phase = Phase::Idle,
                        Err(error) => {
                            let failure = Failure { error, started: *started };
                            self.phase = Phase::Backoff(Timer::after(self.retry_delay));
                            return Poll::Ready(Err(failure));
                        }
                    }
                }
                Phase::Backoff(delay) => {
                    ready!(delay.poll_elapsed(cx));
                    self.phase = Phase::Idle;
                }
            }
        }
    }
}

/// The clone has the same settings and makes its own requests.
impl<V, T, E> Clone for Refetch<V, T, E> {
    fn clone(&self) -> Self {
        Self { phase: Phase::Idle, timer: None, ..*self }
    }
}

impl<V, T, E> fmt::Debug for Refetch<V, T, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.phase {
            Phase::Idle => "Idle",
            Phase::InFlight { .. } => "InFlight",
            Phase::Backoff(_) => "Backoff",
        })
    }
}

#[cfg(test)]
mod tests {
    use std::future::{poll_fn, ready};
    use std::task::Waker;

    use tokio::time::sleep;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_superseded_reply_is_discarded() {
        let slow = |value| async move {
            sleep(SECOND).await;
            Ok::<_, ()>(value)
        };
        let mut fetch = Refetch::new(SECOND);
        let cx = &mut Context::from_waker(Waker::noop());
        assert!(fetch.poll(cx, 1, true, || slow("old")).is_pending());
        assert_eq!(poll_fn(|cx| fetch.poll(cx, 2, true, || slow("new"))).await.ok(), Some("new"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_periodic_fetch_is_retried_after_the_delay() {
        let start = Instant::now();
        let mut fetch = Refetch::new(SECOND);
        fetch.set_interval(Some(10 * SECOND));
        for (reply, at) in [(Err(()), 10), (Ok(1), 11), (Ok(2), 20)] {
            let result = poll_fn(|cx| fetch.poll(cx, (), false, || ready(reply))).await;
            assert_eq!((result.ok(), start.elapsed()), (reply.ok(), at * SECOND));
        }
    }
}
