use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

/// The shortest pause, except before the first attempt: a daemon that is away is not to be asked all
/// the time.
const SHORTEST: Duration = Duration::from_millis(10);

/// A reconnection policy: exponential backoff with jitter.
///
/// This type is only the schedule. The client reconnects, and never resends a request.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[must_use = "a schedule does nothing until it is given to a client's options"]
pub struct Reconnect {
    first: Duration,
    longest: Duration,
    attempts: Option<u32>,
    first_too: bool,
}

impl Reconnect {
    /// Creates a policy that backs off from 50 ms to 5 s, with unlimited attempts.
    pub const fn new() -> Self {
        let (first, longest) = (Duration::from_millis(50), Duration::from_secs(5));
        Self { first, longest, attempts: None, first_too: false }
    }

    /// Sets the delay before the first attempt, which may be zero. Each later delay doubles, and is
    /// at least 10 ms.
    pub const fn first_pause(mut self, pause: Duration) -> Self {
        self.first = pause;
        self
    }

    /// Sets the maximum delay, which is at least 10 ms.
    pub const fn longest_pause(mut self, pause: Duration) -> Self {
        self.longest = pause;
        self
    }

    /// Sets the number of attempts before giving up.
    pub const fn attempts(mut self, attempts: u32) -> Self {
        self.attempts = Some(attempts);
        self
    }

    /// Applies the policy to the initial connection too, so that the client waits for the daemon to
    /// start.
    pub const fn including_first(mut self) -> Self {
        self.first_too = true;
        self
    }

    /// Returns `true` if the policy applies to the initial connection.
    pub const fn covers_first(self) -> bool {
        self.first_too
    }

    /// Creates the backoff state for one client, to be kept across its connections.
    pub fn backoff(self) -> Backoff {
        let schedule = Self { longest: self.longest.max(SHORTEST), ..self };
        Backoff { schedule, next: schedule.first.min(schedule.longest), made: 0 }
    }
}

/// A client's position in its [`Reconnect`] schedule.
#[derive(Clone, Debug)]
pub struct Backoff {
    schedule: Reconnect,
    next: Duration,
    /// Attempts since there was a connection.
    made: u32,
}

impl Backoff {
    /// Returns the delay before the next attempt, or `None` if no attempts remain. Half of the
    /// delay is random.
    pub fn pause(&mut self) -> Option<Duration> {
        if self.schedule.attempts.is_some_and(|attempts| self.made >= attempts) {
            return None;
        }
        self.made = self.made.saturating_add(1);
        let pause = self.next;
        self.next = pause.saturating_mul(2).clamp(SHORTEST, self.schedule.longest);
        Some(pause / 2 + (pause / 2).mul_f64(random_share()))
    }

    /// Records the loss of a connection that was open for `lasted`.
    ///
    /// This resets the attempt count. The delay is reset only if the connection lasted at least the
    /// maximum delay, so that a daemon that accepts and immediately closes is not flooded.
    pub fn lost_after(&mut self, lasted: Duration) {
        self.made = 0;
        if lasted >= self.schedule.longest {
            self.next = self.schedule.first.min(self.schedule.longest);
        }
    }
}

/// Between 0 and 1. A new hasher's keys are random, which is enough for this purpose.
fn random_share() -> f64 {
    let random = RandomState::new().hash_one(0) >> 32;
    f64::from(u32::try_from(random).unwrap_or_default()) / f64::from(u32::MAX)
}

impl Default for Reconnect {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn pauses(schedule: Reconnect) -> impl Iterator<Item = Duration> {
        let mut backoff = schedule.backoff();
        std::iter::from_fn(move || backoff.pause())
    }

    #[test]
    fn pauses_grow_to_the_longest_and_are_a_little_random() {
        let schedule = Reconnect::new().first_pause(SECOND).longest_pause(10 * SECOND);
        let pauses: Vec<_> = pauses(schedule).take(40).collect();
        for (pause, full) in pauses.iter().zip([1, 2, 4, 8].into_iter().chain([10; 36])) {
            assert!(*pause >= full * SECOND / 2 && *pause <= full * SECOND, "{pauses:?}");
        }
        let (longest, others) = pauses[4..].split_first().unwrap();
        assert!(others.iter().any(|pause| pause != longest), "{pauses:?}");
    }

    #[test]
    fn a_first_pause_beyond_the_longest_is_the_longest() {
        let schedule = Reconnect::new().first_pause(10 * SECOND).longest_pause(SECOND);
        assert!(pauses(schedule).take(3).all(|pause| pause <= SECOND));
    }

    #[test]
    fn only_the_first_attempt_is_made_without_a_pause() {
        let at_once = Reconnect::new().first_pause(Duration::ZERO);
        for (schedule, full) in [
            (at_once, [0, 10, 20, 40, 80]),
            (at_once.longest_pause(Duration::ZERO), [0, 10, 10, 10, 10]),
        ] {
            for (pause, full) in pauses(schedule).zip(full.map(Duration::from_millis)) {
                assert!(pause >= full / 2 && pause <= full, "{pause:?} for {full:?}");
            }
        }
    }

    #[test]
    fn attempts_end_and_are_counted_anew_after_a_connection() {
        assert_eq!(pauses(Reconnect::new().attempts(2)).count(), 2);
        assert_eq!(pauses(Reconnect::new().attempts(0)).count(), 0);
        let mut backoff = Reconnect::new().attempts(1).backoff();
        for _ in 0..3 {
            assert!(backoff.pause().is_some());
            assert_eq!(backoff.pause(), None);
            backoff.lost_after(Duration::ZERO);
        }
    }

    #[test]
    fn only_a_connection_that_lasted_makes_the_pauses_short_again() {
        let schedule = Reconnect::new().first_pause(SECOND).longest_pause(10 * SECOND);
        let mut backoff = schedule.backoff();
        for full in [1, 2, 4, 8, 10] {
            let pause = backoff.pause().unwrap();
            assert!(pause >= full * SECOND / 2 && pause <= full * SECOND, "{full}: {pause:?}");
            backoff.lost_after(9 * SECOND);
        }
        backoff.lost_after(10 * SECOND);
        assert!(backoff.pause().unwrap() <= SECOND);
    }
}
