//! Replies that cannot be attributed to a request yet.
//!
//! A reply names its kind, not its request. If the daemon drops one, the next of that kind takes its
//! place. So a reply is held while a later request in flight could have caused it. The first reply
//! that no later request can have caused proves that none before it is missing.

use std::time::{Duration, Instant};

use bytes::BytesMut;

/// How long held replies wait for another before one counts as dropped. Until then, the daemon may
/// only have stalled in the middle of a batch.
const STALL_LIMIT: Duration = Duration::from_secs(30);

/// How long held replies wait for another before a ping probes for a gap.
const PROBE_AFTER: Duration = Duration::from_millis(250);

/// The bytes of held replies, in order. The window bounds their number.
#[derive(Debug, Default)]
pub(super) struct Held {
    /// Those past the held replies are spares.
    pub(super) buffers: Vec<BytesMut>,
    last_at: Option<Instant>,
    /// The value of `last_at` at the last probe.
    probed: Option<Instant>,
}

impl Held {
    /// Stores the next reply, and leaves a spare buffer in `message`.
    #[inline(always)]
    pub(super) fn store(&mut self, index: usize, message: &mut BytesMut, now: Instant) {
        match self.buffers.get_mut(index) {
            Some(spare) => std::mem::swap(spare, message),
            None => self.grow(message),
        }
        self.last_at = Some(now);
    }

    #[cold]
    fn grow(&mut self, message: &BytesMut) {
        self.buffers.push(message.clone());
    }

    /// Returns `true` once per stall.
    pub(super) fn should_probe(&mut self, now: Instant) -> bool {
        self.has_waited(PROBE_AFTER, now)
            && std::mem::replace(&mut self.probed, self.last_at) != self.last_at
    }

    pub(super) fn has_stalled(&self, now: Instant) -> bool {
        self.has_waited(STALL_LIMIT, now)
    }

    fn has_waited(&self, time: Duration, now: Instant) -> bool {
        self.last_at.is_some_and(|at| now.saturating_duration_since(at) >= time)
    }
}
