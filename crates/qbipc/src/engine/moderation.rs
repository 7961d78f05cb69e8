//! Moderates the driver's wake-ups in a flood of events, as a network driver does its interrupts.
//!
//! A client that is faster than its daemon sleeps after nearly every event, and waking it costs both
//! sides more than the event does. So in a flood, the driver takes the socket that announces events
//! out of epoll, and receives on a timer until the flood ends. Merely not polling the socket would not
//! do, because the kernel would still wake tokio's thread.

use std::io;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use crate::runtime::{Connection, Timer};

/// How long events accumulate in a flood.
const TICK: Duration = Duration::from_micros(100);

/// A tick lasts one [`TICK`] for this many events of the previous one, up to [`MAX_TICK`]. Only a very
/// dense flood thus gets longer ticks, and a sender that waits for its events does not slow down further.
const EVENTS_PER_TICK: i32 = 64;
const MAX_TICK: Duration = Duration::from_micros(400);

/// A flood begins with this many events in [`ENTRY_TIME`].
const ENTRY_EVENTS: i32 = 32;
const ENTRY_TIME: Duration = Duration::from_micros(500);

/// A flood ends when two ticks in a row find fewer events than this. One is no sign: on a shared
/// processor, receiving can outlast a tick, and the daemon has not run meanwhile.
const MIN_PER_TICK: i32 = 8;

/// This many events are no sign of a flood after a request, or after a flood that has ended at once.
/// Their sender may be waiting for each to be read.
const BACKOFF: i32 = 1024;

#[derive(Debug, Default)]
pub(super) struct Moderation {
    /// The events since `since`, or in a flood since the last tick. Negative during a backoff.
    events: i32,
    /// Their size, in a flood.
    bytes: usize,
    since: Option<Instant>,
    /// Set in a flood, while no event wakes the driver.
    timer: Option<Timer>,
    /// The ticks of this flood so far.
    ticks: u32,
    /// Whether the previous tick has found too few events.
    was_sparse: bool,
}

impl Moderation {
    /// Returns whether the driver waits for a tick, and not for the daemon.
    pub(super) fn is_active(&self) -> bool {
        self.timer.is_some()
    }

    #[inline]
    pub(super) fn record_event(&mut self, len: usize) {
        self.events = self.events.saturating_add(1);
        self.bytes = self.bytes.saturating_add(len);
    }

    #[inline]
    pub(super) fn record_request(&mut self) {
        self.events = -BACKOFF;
    }

    /// Waits for the next tick of a flood. Returns `false` at once if there is no flood, or unless
    /// events `may_wait`. The caller then has to wait on the connection.
    pub(super) fn poll_tick(
        &mut self,
        cx: &mut Context<'_>,
        connection: &mut Connection,
        may_wait: bool,
        now: Instant,
    ) -> Poll<io::Result<bool>> {
        if !self.is_active() && may_wait && self.is_flood_beginning(now) {
            self.begin(connection);
        }
        let Some(timer) = &self.timer else { return Poll::Ready(Ok(false)) };
        if may_wait {
            ready!(timer.poll_expired(cx))?;
            // The events are those that were received after the previous tick.
            let is_sparse = self.ticks > 0 && self.events < MIN_PER_TICK;
            let has_ended = is_sparse && self.was_sparse;
            if !has_ended && timer.start(self.next_tick(connection)).is_ok() {
                self.events = self.events.min(0);
                self.bytes = 0;
                self.was_sparse = is_sparse;
                self.ticks = self.ticks.saturating_add(1);
                return Poll::Ready(Ok(true));
            }
        }
        if self.ticks <= 2 {
            self.events = -BACKOFF;
        }
        self.timer = None;
        // epoll then reports whatever has arrived meanwhile, including the end of the connection.
        connection.register_events()?;
        Poll::Ready(Ok(false))
    }

    /// A tick stays short if a longer one could fill the channel, which stalls corosync for 50 ms.
    fn next_tick(&self, connection: &Connection) -> Duration {
        if self.bytes > connection.max_msg_size() as usize / 4 {
            return TICK;
        }
        let ticks = (self.events / EVENTS_PER_TICK).max(1).unsigned_abs();
        TICK.saturating_mul(ticks).min(MAX_TICK)
    }

    fn is_flood_beginning(&mut self, now: Instant) -> bool {
        if self.events < ENTRY_EVENTS {
            return false;
        }
        let limit = ENTRY_TIME * (self.events / ENTRY_EVENTS).unsigned_abs();
        self.events = 0;
        self.since.replace(now).is_some_and(|since| now.duration_since(since) < limit)
    }

    /// Without a timer, as when descriptors have run out, each event goes on waking the driver.
    fn begin(&mut self, connection: &mut Connection) {
        self.timer = Timer::new().ok().filter(|timer| timer.start(TICK).is_ok());
        if self.is_active() {
            connection.deregister_events();
            self.ticks = 0;
        }
    }
}
