//! tokio's clock, extended by the time that the machine was suspended.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tokio::time::Instant;

/// A reading of a [`Clock`].
pub(super) type Time = Duration;

/// The first reading. It leaves room for the age of a token, a 32-bit number of milliseconds.
const START: Time = Duration::from_millis(1 << 33);

#[derive(Debug)]
pub(super) struct Clock {
    origin: Instant,
    /// Rounded and never lowered, so that noise cannot turn the clock back and revive a verdict.
    suspended_ms: AtomicU64,
}

impl Clock {
    pub(super) fn new() -> Self {
        Self { origin: Instant::now(), suspended_ms: AtomicU64::new(0) }
    }

    pub(super) fn now(&self) -> Time {
        // In this order, a stop between two reads cannot put the result in the future.
        let elapsed = self.origin.elapsed();
        let read = |id| Duration::try_from(clock_gettime(id)).unwrap_or_default();
        let ms = u64::try_from(suspended(read).as_millis()).unwrap_or(u64::MAX);
        let ms = self.suspended_ms.fetch_max(ms, Ordering::Relaxed).max(ms);
        START + elapsed + Duration::from_millis(ms)
    }
}

/// Preemption between two reads looks like a suspend, which would move a paused clock. So it retries.
fn suspended(mut read: impl FnMut(ClockId) -> Duration) -> Duration {
    let mut least = Duration::MAX;
    for _ in 0..3 {
        let [awake, total, after] =
            [ClockId::Monotonic, ClockId::Boottime, ClockId::Monotonic].map(&mut read);
        least = least.min(total.saturating_sub(awake));
        if after.saturating_sub(awake) < Duration::from_micros(100) {
            break;
        }
    }
    least
}

/// A test cannot suspend the machine.
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suspended_time_counts_and_is_never_lowered() {
        let suspended_ms = 1 << 40;
        let clock = Clock { suspended_ms: suspended_ms.into(), ..Clock::new() };
        for _ in 0..2 {
            assert!(clock.now() >= START + Duration::from_millis(suspended_ms));
        }
    }

    #[test]
    fn preempted_reading_of_the_suspended_time_is_repeated() {
        let mut awake_us = [0, 100, 100, 200, 200, 200].into_iter();
        let read = |id| {
            let asleep_us = if id == ClockId::Boottime { 7000 } else { 0 };
            Duration::from_micros(awake_us.next().unwrap() + asleep_us)
        };
        assert_eq!(suspended(read), Duration::from_millis(7));
    }
}
