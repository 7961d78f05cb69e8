//! tokio's clock, extended by the time that the machine was suspended.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tokio::time::Instant;

/// A reading of a [`Clock`].
pub(super) type Time = Duration;

/// The first reading. It leaves room for the age of a token, a 32-bit number of milliseconds.
const START: Time = Duration::from_millis(1 << 33);

#[derive(Clone, Copy, Debug)]
pub(super) struct Clock(Instant);

impl Clock {
    pub(super) fn new() -> Self {
        Self(Instant::now())
    }

    pub(super) fn now(self) -> Time {
        let read = |id| Duration::try_from(clock_gettime(id)).unwrap_or_default();
        // In this order, a stop between two reads cannot put the result in the future.
        let (elapsed, awake) = (self.0.elapsed(), read(ClockId::Monotonic));
        START + elapsed + read(ClockId::Boottime).saturating_sub(awake)
    }
}
