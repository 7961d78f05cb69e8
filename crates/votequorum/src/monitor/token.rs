//! Infers from corosync's statistics when the token was last received.
//!
//! corosync recomputes `time_since_token_last_received` only every 1.5 s, so that key gives a coarse
//! bound. The token counter is live: if it differs between two samples, a token arrived after the first.

use std::time::Duration;

use super::clock::Time;
use crate::RingId;

/// How often corosync recomputes the age that it reports.
const REFRESH: Duration = Duration::from_millis(1500);

/// How long a resumed daemon may take to read the tokens that were queued in its socket.
const BACKLOG: Duration = Duration::from_millis(250);

/// The values below `stats.srp.`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Counters {
    /// `orf_token_rx`.
    pub(super) received: u64,
    /// `gather_entered`.
    pub(super) gathers: u64,
    /// `time_since_token_last_received`.
    pub(super) age_ms: u64,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    /// When the counters were requested.
    pub(super) asked: Time,
    /// The latest ring announced by then.
    pub(super) ring: RingId,
    pub(super) counters: Counters,
}

#[derive(Debug, Default)]
pub(super) struct Token {
    /// A token was received at this time or later.
    pub(super) seen: Option<Time>,
    /// corosync abandoned its ring at this time or later, and has announced no new one. Tokens do not
    /// count meanwhile: they are retransmissions, or belong to rings that fail to form.
    pub(super) gathering: Option<Time>,
    /// When the daemon answered after a long silence. Its queued tokens look new, and do not count.
    resumed: Option<Time>,
    last: Option<Sample>,
}

impl Token {
    pub(super) fn is_sampled(&self) -> bool {
        self.last.is_some()
    }

    pub(super) fn daemon_resumed(&mut self, at: Time) {
        self.resumed = Some(at);
    }

    /// A new ring was announced after `time`, which takes a token.
    pub(super) fn ring_formed(&mut self, time: Time) {
        (self.gathering, self.resumed) = (None, None);
        self.saw(time);
    }

    /// `timeout` is the token timeout.
    pub(super) fn record(&mut self, sample: Sample, timeout: Duration) {
        let Counters { received, gathers, age_ms } = sample.counters;
        if let Some(last) = self.last.replace(sample) {
            if sample.ring != last.ring {
                self.gathering = None;
            } else if gathers > last.counters.gathers {
                self.gathering.get_or_insert(last.asked);
            }
            // A user can reset the counters to zero.
            let has_moved = received != last.counters.received && received > 0;
            let is_new = self.resumed.is_none_or(|resumed| last.asked >= resumed + BACKLOG);
            if has_moved && is_new && self.gathering.is_none() {
                self.resumed = None;
                self.saw(last.asked);
            }
        }
        // corosync 3.1.7 subtracts a 32-bit time from a 64-bit one, so the upper half is wrong
        // after 49 days of uptime.
        let age = Duration::from_millis(age_ms & u64::from(u32::MAX));
        // Clearing the statistics also zeroes the time of the last token. Until the first refresh
        // after the next token, the age is the host's uptime. A daemon that had really been without
        // a token for that long would have counted a gather.
        let is_from_cleared_time = gathers == 0 && age > timeout;
        let is_evidence = received > 0 && !is_from_cleared_time;
        if is_evidence && self.gathering.is_none() && self.resumed.is_none() {
            self.saw(sample.asked.saturating_sub(age + REFRESH));
        }
    }

    fn saw(&mut self, time: Time) {
        self.seen = self.seen.max(Some(time));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records `[time, ring, received, gathers, age]`, and returns when the token was seen.
    fn record(token: &mut Token, [ms, seq, received, gathers, age_ms]: [u64; 5]) -> Option<u128> {
        let (asked, ring) = (Duration::from_millis(ms), RingId { seq, ..RingId::default() });
        let counters = Counters { received, gathers, age_ms };
        token.record(Sample { asked, ring, counters }, Duration::from_secs(3));
        token.seen.map(|seen| seen.as_millis())
    }

    #[test]
    fn the_reported_age_may_be_a_refresh_old_and_the_counter_is_live() {
        let token = &mut Token::default();
        assert_eq!(record(token, [10_000, 4, 7, 1, 200]), Some(8300));
        assert_eq!(record(token, [10_500, 4, 8, 1, 200]), Some(10_000));
        assert_eq!(record(token, [11_000, 4, 8, 1, 200]), Some(10_000));
    }

    #[test]
    fn fifty_days_of_uptime_do_not_age_the_token() {
        assert_eq!(record(&mut Token::default(), [10_000, 4, 7, 1, (1 << 32) + 200]), Some(8300));
    }

    #[test]
    fn cleared_statistics_are_no_evidence() {
        assert_eq!(record(&mut Token::default(), [10_000, 4, 0, 0, 0]), None);
        let token = &mut Token::default();
        assert_eq!(record(token, [90_000, 4, 7, 1, 70_000]), Some(18_500));
        assert_eq!(record(token, [90_500, 4, 0, 0, 0]), Some(18_500));
    }

    #[test]
    fn age_computed_from_a_cleared_time_is_ignored() {
        let token = &mut Token::default();
        assert_eq!(record(token, [3_528_000, 4, 2, 0, 3_527_000]), None);
        assert_eq!(record(token, [3_528_500, 4, 2, 0, 400]), Some(3_526_600));
        assert_eq!(record(&mut Token::default(), [10_000, 4, 2, 0, 3000]), Some(5500));
        // The token was lost after the statistics were cleared.
        assert_eq!(record(&mut Token::default(), [90_000, 4, 2, 1, 70_000]), Some(18_500));
    }

    #[test]
    fn tokens_do_not_count_between_rings() {
        let token = &mut Token::default();
        record(token, [10_000, 4, 7, 1, 0]);
        assert_eq!(record(token, [10_500, 4, 8, 2, 0]), Some(8500));
        assert_eq!(record(token, [20_000, 4, 99, 2, 0]), Some(8500));
        record(token, [20_100, 4, 99, 3, 0]);
        assert_eq!(token.gathering, Some(Duration::from_secs(10)));
        assert_eq!(record(token, [20_500, 8, 120, 3, 0]), Some(20_100));
    }

    #[test]
    fn tokens_queued_for_a_stopped_daemon_do_not_count() {
        let token = &mut Token::default();
        record(token, [10_000, 4, 7, 1, 0]);
        token.daemon_resumed(Duration::from_secs(60));
        for sample in [[60_000, 4, 8, 1, 0], [60_300, 4, 11, 1, 0], [60_600, 4, 11, 1, 0]] {
            assert_eq!(record(token, sample), Some(8500));
        }
        assert_eq!(record(token, [60_900, 4, 12, 1, 0]), Some(60_600));
        assert_eq!(record(token, [63_000, 4, 12, 1, 0]), Some(61_500));
    }

    #[test]
    fn new_ring_proves_a_token_and_makes_later_ones_count() {
        let token = &mut Token::default();
        record(token, [10_000, 4, 7, 1, 0]);
        record(token, [10_500, 4, 7, 2, 0]);
        token.daemon_resumed(Duration::from_secs(60));
        token.ring_formed(Duration::from_secs(60));
        assert_eq!((token.seen, token.gathering), (Some(Duration::from_secs(60)), None));
        assert_eq!(record(token, [62_000, 8, 7, 2, 0]), Some(60_500));
    }
}
