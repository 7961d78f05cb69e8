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
    /// It ignores the clock of the reader's runtime, which a test may have paused or advanced.
    is_real: bool,
    /// Rounded and never lowered, so that noise cannot turn the clock back and revive a verdict.
    suspended_ms: AtomicU64,
}

impl Clock {
    pub(super) fn new() -> Self {
        Self { origin: Instant::now(), is_real: false, suspended_ms: AtomicU64::new(0) }
    }

    /// Returns a clock that reads the same in every runtime.
    pub(super) fn real() -> Self {
        Self { origin: std::time::Instant::now().into(), is_real: true, ..Self::new() }
    }

    pub(super) fn now(&self) -> Time {
        // In this order, a stop between two reads cannot put the result in the future.
        let elapsed =
            if self.is_real { self.origin.into_std().elapsed() } else { self.origin.elapsed() };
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

#[cfg(test)]
mod tests {
    use std::env;
    use std::process::Command;

    use quorate_fixtures::live::skip;

    use super::*;

    const SUSPENDED_SECONDS: &str = "QUORATE_SUSPENDED_SECONDS";

    /// A time namespace advances the boot time alone, as a suspend does.
    #[test]
    fn first_reading_after_a_suspend_includes_it() {
        let in_namespace = || {
            let mut command = Command::new("unshare");
            command.args(["--time", "--boottime=3600"]).env(SUSPENDED_SECONDS, "3600");
            command
        };
        if !in_namespace().arg("true").output().is_ok_and(|output| output.status.success()) {
            return skip("a time namespace needs root, unshare and Linux 5.6");
        }
        let test = ["--ignored", "child_body_reads_the_clock"];
        let output = in_namespace().arg(env::current_exe().unwrap()).args(test).output().unwrap();
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(report.contains("ok. 1 passed"), "{report}");
    }

    #[test]
    #[ignore = "the body of a child process"]
    fn child_body_reads_the_clock() {
        let Ok(seconds) = env::var(SUSPENDED_SECONDS) else { return };
        let suspended = Duration::from_secs(seconds.parse().unwrap());
        assert!(Clock::new().now() > START + suspended / 2);
    }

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

    #[test]
    fn least_reading_counts_if_all_are_preempted() {
        let mut readings_ms = [0, 3, 3, 3, 4, 4, 4, 6, 6].into_iter();
        let read = |_| Duration::from_millis(readings_ms.next().unwrap());
        assert_eq!(suspended(read), Duration::from_millis(1));
    }
}
