use std::sync::atomic::{AtomicI32, AtomicU32, Ordering};

use super::mapping::Shared;

/// The control file of a connection over sockets, which counts the messages in flight on each
/// channel.
#[derive(Debug)]
#[repr(C)]
pub(crate) struct Control {
    /// Requests.
    pub(crate) request: ChannelCounters,
    /// Responses.
    pub(crate) response: ChannelCounters,
    /// Events.
    pub(crate) event: ChannelCounters,
}

/// One channel of a [`Control`].
#[derive(Debug)]
#[repr(C)]
pub(crate) struct ChannelCounters {
    sent: AtomicI32,
    flow_control: AtomicU32,
}

// SAFETY: only atomics; any bit pattern is valid.
unsafe impl Shared for Control {}

const _: () = assert!(size_of::<Control>() == 24);

impl ChannelCounters {
    /// Counts a sent message.
    pub(crate) fn sent(&self) {
        self.sent.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a received message.
    pub(crate) fn received(&self) {
        self.sent.fetch_sub(1, Ordering::Relaxed);
    }

    /// Whether a message is in flight. This lags, because a sender counts a message after sending
    /// it.
    pub(crate) fn has_messages(&self) -> bool {
        self.sent.load(Ordering::Relaxed) > 0
    }

    /// Returns the flow-control word. Only that of the request channel is used.
    pub(crate) fn flow_control(&self) -> &AtomicU32 {
        &self.flow_control
    }
}
