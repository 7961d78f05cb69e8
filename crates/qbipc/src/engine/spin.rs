use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// The most credit that successful spins can accumulate.
const MAX_CREDIT: u32 = 8;

/// The credit that an unsuccessful spin costs. A successful one earns 1, so spinning continues
/// while two of three spins find their reply. On a busy machine the daemon rarely answers in time,
/// and spinning takes the processor from it.
const MISS_COST: u32 = 2;

/// Without credit, one call in this many spins, to detect that spinning pays again.
const PROBE_INTERVAL: u32 = 64;

/// After this many polls without yielding, one call parks so that other tasks can run.
const MAX_CONSECUTIVE_POLLS: u32 = 32;

/// After a call has joined a batch, this many lone calls do not poll right after sending.
/// That spans the single calls between the batches of a cmap listing.
const SKIPPED_POLLS: u32 = 4;

/// Decides whether, and for how long, a call busy-polls for its reply before it parks.
#[derive(Debug)]
pub(super) struct Spin {
    limit: Duration,
    credit: u32,
    /// Calls that parked for lack of credit since the last probe.
    parked: u32,
    /// Consecutive polls since the last forced yield.
    polls: u32,
    /// What is left of [`SKIPPED_POLLS`].
    skips: u32,
}

impl Spin {
    pub(super) fn new(limit: Duration) -> Self {
        // With one processor the daemon cannot answer while a call spins. The result is cached
        // because `available_parallelism` reads several files.
        static IS_SINGLE_CPU: LazyLock<bool> = LazyLock::new(|| {
            std::thread::available_parallelism().is_ok_and(|cpus| cpus.get() == 1)
        });
        Self::with_limit(if *IS_SINGLE_CPU { Duration::ZERO } else { limit })
    }

    fn with_limit(limit: Duration) -> Self {
        Self { limit, credit: MAX_CREDIT, parked: 0, polls: 0, skips: 0 }
    }

    /// Whether the next call should spin for its reply.
    pub(super) fn should_spin(&mut self) -> bool {
        if self.limit.is_zero() {
            return false;
        }
        if self.credit > 0 {
            return true;
        }
        self.parked += 1;
        if self.parked >= PROBE_INTERVAL {
            self.parked = 0;
        }
        self.parked == 0
    }

    /// Returns the deadline of a spin that starts now.
    pub(super) fn until(&self) -> Option<Instant> {
        Instant::now().checked_add(self.limit)
    }

    /// Spinning is measured in real time: under a paused clock it would never end.
    pub(super) fn has_expired(until: Instant) -> bool {
        Instant::now() >= until
    }

    /// Whether a call may poll once right after sending. A daemon on the same processor has already
    /// answered by then.
    pub(super) fn may_poll(&mut self) -> bool {
        if self.skips > 0 {
            self.skips -= 1;
            return false;
        }
        self.polls += 1;
        if self.polls > MAX_CONSECUTIVE_POLLS {
            self.polls = 0;
        }
        self.polls > 0
    }

    /// Records that a call has joined a batch.
    ///
    /// The next lone call is then likely to be the first of a batch. If it took its reply at once,
    /// the connection would be idle again, and each call of the batch would go alone.
    pub(super) fn record_pipelining(&mut self) {
        self.skips = SKIPPED_POLLS;
    }

    /// Records whether a spin found its reply.
    pub(super) fn record(&mut self, found: bool) {
        self.credit = if found {
            MAX_CREDIT.min(self.credit + 1)
        } else {
            self.credit.saturating_sub(MISS_COST)
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_micros(20);

    /// Returns how many of 1000 calls spin, if `percent` of the spins succeed.
    fn spins(percent: u32) -> u32 {
        let mut spin = Spin::with_limit(LIMIT);
        let mut spins = 0;
        for _ in 0..1000 {
            if spin.should_spin() {
                // Spread the hits evenly.
                spin.record((spins + 1) * percent / 100 > spins * percent / 100);
                spins += 1;
            }
        }
        spins
    }

    #[test]
    fn spinning_backs_off_after_misses() {
        assert_eq!(spins(100), 1000);
        assert_eq!(spins(75), 1000);
        assert!(spins(50) < 100, "{}", spins(50));
        assert!((15..25).contains(&spins(0)), "{}", spins(0));
    }

    #[test]
    fn one_hit_resumes_spinning() {
        let mut spin = Spin::with_limit(LIMIT);
        (0..100).for_each(|_| spin.record(false));
        spin.record(true);
        assert!(spin.should_spin());
    }

    #[test]
    fn may_poll_periodically_forces_a_yield() {
        let mut spin = Spin::new(Duration::ZERO);
        let allowed: Vec<_> = (0..100).map(|_| spin.may_poll()).collect();
        assert_eq!(allowed.iter().filter(|&&may_poll| !may_poll).count(), 3);
    }

    #[test]
    fn lone_calls_poll_again_soon_after_pipelining() {
        let mut spin = Spin::new(Duration::ZERO);
        spin.record_pipelining();
        assert_eq!([(); 6].map(|()| spin.may_poll()), [false, false, false, false, true, true]);
    }

    #[test]
    fn zero_limit_disables_spinning() {
        let mut spin = Spin::with_limit(Duration::ZERO);
        assert!(!spin.should_spin());
    }
}
