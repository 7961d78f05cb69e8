use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// How far looking is trusted at most.
const FULL_TRUST: u32 = 8;

/// How much trust a useless wait costs. One that found its reply adds 1: looking goes on as long as
/// two of three waits find theirs. On a busy machine a daemon seldom answers in time, and looking
/// takes the processor from it.
const MISS: u32 = 2;

/// Without trust, one call in this many tries again.
const TRY_EVERY: u32 = 64;

/// After this many looks without yielding, one call parks, so that other tasks get their turn.
const LOOKS_IN_A_ROW: u32 = 32;

/// How long a reader spins: about what parking and waking cost. Slower streams gain nothing.
const EVENT_SPIN: Duration = Duration::from_micros(4);

/// Whether and how long a call looks for its reply before it parks.
#[derive(Debug)]
pub(super) struct Spin {
    at_most: Duration,
    trust: u32,
    /// Calls that did not look because there was no trust.
    parked: u32,
    /// Looks since a call parked without.
    looks: u32,
}

impl Spin {
    pub(super) fn new(at_most: Duration) -> Self {
        // With one processor the daemon cannot answer while a call looks. Asking reads several files.
        static SINGLE: LazyLock<bool> = LazyLock::new(|| {
            std::thread::available_parallelism().is_ok_and(|cpus| cpus.get() == 1)
        });
        Self::for_at_most(if *SINGLE { Duration::ZERO } else { at_most })
    }

    /// The same for readers, whose next event is usually far off.
    pub(super) fn for_events(&self) -> Self {
        Self { trust: 0, ..Self::for_at_most(self.at_most.min(EVENT_SPIN)) }
    }

    fn for_at_most(at_most: Duration) -> Self {
        Self { at_most, trust: FULL_TRUST, parked: 0, looks: 0 }
    }

    /// Whether the next call is to wait for its reply by looking for it.
    pub(super) fn is_worth_it(&mut self) -> bool {
        if self.at_most.is_zero() {
            return false;
        }
        if self.trust > 0 {
            return true;
        }
        self.parked += 1;
        if self.parked >= TRY_EVERY {
            self.parked = 0;
        }
        self.parked == 0
    }

    /// Until when a call may look that begins to do so now.
    pub(super) fn until(&self) -> Option<Instant> {
        Instant::now().checked_add(self.at_most)
    }

    /// Spinning is measured in real time: under a paused clock it would never end.
    pub(super) fn has_expired(until: Instant) -> bool {
        Instant::now() >= until
    }

    /// Whether a call whose request was just sent may look once. That is no waiting: a daemon that
    /// runs on the same processor has answered when the request is sent.
    pub(super) fn may_look_once(&mut self) -> bool {
        self.looks += 1;
        if self.looks > LOOKS_IN_A_ROW {
            self.looks = 0;
        }
        self.looks > 0
    }

    /// How a wait went.
    pub(super) fn learn(&mut self, found: bool) {
        self.trust =
            if found { FULL_TRUST.min(self.trust + 1) } else { self.trust.saturating_sub(MISS) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT_MOST: Duration = Duration::from_micros(20);

    /// How many of 1000 calls look for their reply, if `percent` of 100 looks find it.
    fn looks(percent: u32) -> u32 {
        let mut spin = Spin::for_at_most(AT_MOST);
        let mut looks = 0;
        for _ in 0..1000 {
            if spin.is_worth_it() {
                // Found and missed in turn, as evenly as can be.
                spin.learn((looks + 1) * percent / 100 > looks * percent / 100);
                looks += 1;
            }
        }
        looks
    }

    #[test]
    fn waits_in_vain_become_rare() {
        assert_eq!(looks(100), 1000);
        assert_eq!(looks(75), 1000);
        assert!(looks(50) < 100, "{}", looks(50));
        assert!((15..25).contains(&looks(0)), "{}", looks(0));
    }

    #[test]
    fn trust_comes_back() {
        let mut spin = Spin::for_at_most(AT_MOST);
        (0..100).for_each(|_| spin.learn(false));
        spin.learn(true);
        assert!(spin.is_worth_it());
    }

    #[test]
    fn other_tasks_get_their_turn() {
        let mut spin = Spin::new(Duration::ZERO);
        let looks: Vec<_> = (0..100).map(|_| spin.may_look_once()).collect();
        assert_eq!(looks.iter().filter(|&&look| !look).count(), 3);
    }

    #[test]
    fn zero_is_never() {
        let mut spin = Spin::for_at_most(Duration::ZERO);
        assert!(!spin.is_worth_it());
    }
}
