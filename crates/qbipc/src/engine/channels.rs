use std::fmt::Debug;
use std::num::NonZeroU8;
use std::os::fd::BorrowedFd;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::BytesMut;
use quorate_codec::qb::auth::ConnectionType;
use quorate_codec::qb::session::{Limits, Window};

use crate::{ChannelError, Rung, TransmitError};

/// Most requests in flight over sockets: the replies to more could overflow the daemon's socket.
const SOCKET_WINDOW: u32 = 64;

/// Most requests in flight over sockets until the daemon has connected back, which it does to
/// reply. For each reply to a client that is gone meanwhile, it blocks for a second.
const SOCKET_FIRST_WINDOW: u32 = 1;

/// The first delay before polling for what a server does not announce: a late reply, or the end of
/// flow control. It doubles up to [`MAX_POLL_INTERVAL`].
pub(crate) const MIN_POLL_INTERVAL: Duration = Duration::from_millis(1);

pub(crate) const MAX_POLL_INTERVAL: Duration = Duration::from_millis(64);

/// What the engine needs of a connection. Moving a message never waits.
///
/// The connection is a parameter so that tests can put a script, and the loom model a daemon of its
/// own, in its place.
pub(crate) trait Channels: Debug + Send + 'static {
    /// Requests on their way out.
    type Transmit<'a>: Transmit
    where
        Self: 'a;

    /// What the session is allowed to have in flight.
    fn limits(&self, window: NonZeroU8) -> Limits {
        let requests = u32::from(window.get());
        let window = Window { requests, reply_space: self.max_msg_size(), first: None };
        let window = match self.connection_type() {
            ConnectionType::Socket => Window {
                requests: requests.min(SOCKET_WINDOW),
                first: Some(SOCKET_FIRST_WINDOW),
                ..window
            },
            _ => window,
        };
        Limits { window, largest_request: self.largest_request() }
    }

    fn connection_type(&self) -> ConnectionType;

    fn max_msg_size(&self) -> u32;

    fn largest_request(&self) -> usize;

    /// Whether to look for a response though nothing rang: that is free, or the daemon has counted one.
    /// Only a hint, which takes no system call.
    fn may_have_response(&self) -> bool;

    /// Whether an event seems to be waiting. Only a hint, which takes no system call.
    fn has_event(&self) -> bool;

    /// Requests pushed into it become visible, and are announced by one write, when it ends, however
    /// it ends.
    fn transmit(&mut self) -> Self::Transmit<'_>;

    /// Adds one message in two parts. The daemon may see it when a [`transmit`](Self::transmit) ends,
    /// not before.
    fn stage(&mut self, head: &[u8], body: &[u8]) -> Result<(), TransmitError>;

    /// Whether there are requests the daemon has not read yet, as far as that can be seen.
    fn has_unread(&self) -> bool;

    fn pop_response(&mut self, out: &mut BytesMut) -> Result<bool, ChannelError>;

    fn pop_event(&mut self, out: &mut BytesMut) -> Result<bool, ChannelError>;

    /// Whether the daemon asks for flow control.
    fn is_stopped(&self) -> bool;

    /// Waits until something may have come.
    fn poll_rung(&self, cx: &mut Context<'_>) -> Poll<Result<Rung, ChannelError>>;

    /// Takes in the bytes that announce events, for callers that do not wait.
    fn drain_wakeups(&mut self) -> Result<(), ChannelError>;

    /// The sockets that become readable when an event may have arrived.
    fn poll_fds(&self) -> impl Iterator<Item = BorrowedFd<'_>>;

    /// Whether the daemon suffers if the sockets are closed before it has answered.
    fn has_to_linger(&self, owed: usize) -> bool;

    /// Removes what a daemon that is gone has left. Never waits.
    fn remove_files(&mut self);
}

pub(crate) trait Transmit {
    /// Adds one message in two parts, each of which is copied once.
    fn push(&mut self, head: &[u8], body: &[u8]) -> Result<(), TransmitError>;

    fn finish(self) -> Result<(), ChannelError>;
}
