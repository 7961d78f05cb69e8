//! TESTSHUTDOWN: asks whether the daemon may shut down.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use super::{Cfg, Event, EventId, ShutdownKind};
use crate::qb::CsError;
use crate::qb::layout::layout;
use crate::qb::service::{Epoch, View};

/// A shutdown request, to be answered with [REPLYTOSHUTDOWN](super::reply_to_shutdown).
///
/// TESTSHUTDOWN, event id 10: `flags` u32 at offset 24.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct TestShutdown {
    /// The kind of shutdown.
    pub kind: ShutdownKind,
    /// [`Ok`](CsError::Ok) for a request. [`Timeout`](CsError::Timeout) reports that the time to
    /// reply has expired, and needs no reply; only a connection that has itself requested a
    /// shutdown receives it.
    pub status: CsError,
    /// Details of the request's receipt, or `None` if it was not received from a connection.
    pub received: Option<Received>,
}

/// Records when and on which connection a shutdown request was received, and whether it is still
/// unanswered.
///
/// The daemon counts replies without checking their sender or request, so an extra reply counts for
/// another listener, and a late one for the next shutdown. A request is therefore answered at most
/// once, and never after a newer one has arrived. Clones share this state.
#[derive(Clone, Debug)]
pub struct Received {
    /// The connection that received the request.
    pub epoch: Epoch,
    /// The time of receipt.
    pub at: Instant,
    is_over: Arc<AtomicBool>,
}

/// The most recent shutdown request.
#[derive(Clone, Debug, Default)]
pub struct PendingQuestion(Option<Received>);

impl Received {
    pub(super) fn new(epoch: Epoch, at: Instant) -> Self {
        Self { epoch, at, is_over: Arc::default() }
    }

    /// Claims the right to reply. Returns `true` only to the first caller, and only if no newer
    /// request has arrived.
    pub fn take(&self) -> bool {
        !self.is_over.swap(true, Ordering::Relaxed)
    }
}

impl PartialEq for Received {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.is_over, &other.is_over)
    }
}

impl Eq for Received {}

impl View<Cfg> for PendingQuestion {
    fn fold(&mut self, event: &Event) {
        if let Event::TestShutdown(question) = event {
            if let Some(before) = std::mem::replace(&mut self.0, question.received.clone()) {
                before.take();
            }
        }
    }

    fn replay(&self) -> Vec<Event> {
        Vec::new()
    }

    fn is_complete(&self, (): &()) -> bool {
        true
    }
}

impl TestShutdown {
    /// Creates a shutdown request.
    pub fn new(kind: ShutdownKind) -> Self {
        Self { kind, status: CsError::Ok, received: None }
    }
}

layout!(TestShutdown, EventId::TestShutdown, "TESTSHUTDOWN" {
    kind: "flags" + 4;
    status = CsError::Ok, received = None
});

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cfg::Event;
    use crate::qb::header::ResponseHeader;

    #[test]
    fn the_end_of_the_time_to_answer_is_kept_apart_from_a_question() {
        for status in [CsError::Ok, CsError::Timeout] {
            let mut bytes = ResponseHeader { id: 10, error: status }.to_bytes(32).to_vec();
            bytes.extend_from_slice(&[0; 8]);
            let Ok(Event::TestShutdown(told)) = Event::decode(&bytes) else { panic!("it is one") };
            assert_eq!((told.kind, told.status), (ShutdownKind::Request, status));
            let mut again = bytes::BytesMut::from(&b"before"[..]);
            Event::TestShutdown(told).encode(&mut again);
            assert_eq!(again[6..], bytes);
        }
    }
}
