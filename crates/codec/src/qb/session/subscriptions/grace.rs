//! Bounded backpressure: how long a reader with a full queue may keep events in the connection.
//!
//! The daemon buffers without limit what it cannot deliver. So the pauses that a reader causes add
//! up, and once they reach its grace period it causes no more until it has caught up.

use std::time::{Duration, Instant};

/// The pause that each event taken makes up for. No daemon sends faster, so a reader that needs
/// less per event is not the bottleneck, even if it never finds its queue empty.
const CREDIT_PER_EVENT: Duration = Duration::from_micros(1);

/// The default has no grace period.
#[derive(Debug, Default)]
pub(super) struct Grace {
    period: Duration,
    /// What is left of the period, as of the start of the current pause.
    left: Duration,
    paused_until: Option<Instant>,
}

impl Grace {
    pub(super) fn new(period: Duration) -> Self {
        Self { period, left: period, paused_until: None }
    }

    #[inline]
    pub(super) fn is_spent(&self) -> bool {
        self.left.is_zero()
    }

    pub(super) fn paused_until(&self) -> Option<Instant> {
        self.paused_until
    }

    /// Starts a pause, if one is allowed and none is running. Returns when it expires.
    pub(super) fn pause(&mut self, now: Instant) -> Option<Instant> {
        if self.is_spent() || self.paused_until.is_some() {
            return None;
        }
        self.paused_until = now.checked_add(self.left);
        self.paused_until
    }

    /// Ends the current pause, and charges its length.
    pub(super) fn resume(&mut self, now: Instant) {
        if let Some(until) = self.paused_until.take() {
            self.left = self.left.min(until.saturating_duration_since(now));
        }
    }

    /// Gives up what is left.
    pub(super) fn spend(&mut self) {
        self.left = Duration::ZERO;
    }

    /// The reader has taken its whole queue. Taking no events means that it has caught up.
    pub(super) fn took(&mut self, events: usize) {
        if events == 0 {
            self.left = self.period;
        } else if !self.is_spent() {
            let credit = CREDIT_PER_EVENT * u32::try_from(events).unwrap_or(u32::MAX);
            self.left = self.left.saturating_add(credit).min(self.period);
        }
    }
}
