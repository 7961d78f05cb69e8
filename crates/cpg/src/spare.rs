//! A copy of a long message, to send again if the daemon drops the original.
//!
//! When corosync has formed a ring, it turns flow control off, however full its send queue is. corosync then
//! reads one more request, and drops the request if the queue has no room for it. Flow control keeps 17 packets
//! of the queue free, which is room for two messages of 8 packets: the message that turns flow control on, and
//! the extra message that corosync reads after forming a ring. A *long* message is an unfragmented message that
//! can take more than 8 packets, so the reserve may be too small for it.

use std::time::Instant;

use bytes::Bytes;
use quorate_codec::cpg::{Call, Mcast};

/// How many times a message is sent again before it is reported as dropped.
const RESENDS: u8 = 3;

/// The copy of the only long message in flight.
///
/// No other message may be sent until the long message's *echo*, its delivery to the sender, has arrived. The
/// copy can thus take the place of a dropped original without reordering the member's messages.
#[derive(Debug)]
pub(crate) struct Spare {
    message: Mcast,
    mark: Option<u64>,
    resends: u8,
    is_needed: bool,
    /// When to send the copy or, if no drop is known yet, a marker. A *marker* is an empty fragment whose echo
    /// reveals whether the daemon has dropped the message.
    pub(crate) due: Instant,
}

impl Spare {
    /// Copies the payload instead of sharing it, because dropping the caller's buffer can run user code, which
    /// must not happen while the client is locked.
    pub(crate) fn new(payload: &[u8], mark: Option<u64>, due: Instant) -> Option<Self> {
        let message = Mcast::new(Bytes::copy_from_slice(payload)).ok()?;
        Some(Self { message, mark, resends: 0, is_needed: false, due })
    }

    /// Returns whether `request` may be sent before the long message's echo has arrived. Only markers may, and
    /// the copy once the original is known to be dropped.
    pub(crate) fn lets_pass(&self, request: &Call) -> bool {
        match request {
            Call::Mcast(message, _) => {
                self.is_needed && message.payload().as_ptr() == self.message.payload().as_ptr()
            }
            Call::Fragments(parts, _) => parts.payload().is_empty(),
            Call::Request(_) => false,
        }
    }

    /// Records that the daemon has dropped the message. Returns `false` if the message has already been sent
    /// again [`RESENDS`] times.
    pub(crate) fn dropped(&mut self, now: Instant) -> bool {
        self.is_needed = true;
        self.due = now;
        self.resends < RESENDS
    }

    /// Returns the copy, if the message was dropped.
    pub(crate) fn replacement(&self) -> Option<Call> {
        self.is_needed.then(|| Call::Mcast(self.message.clone(), self.mark))
    }

    pub(crate) fn resent(&mut self, due: Instant) {
        self.resends += 1;
        self.is_needed = false;
        self.due = due;
    }
}
