//! Waiting for a connection.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::task::{Context, Poll};

use tokio::io::Interest;
use tokio::net::{UnixDatagram, UnixStream};

use crate::setup::{poll_bytes, would_block};
use crate::transport::Transport;
use crate::{ChannelError, Connection};

/// The channels that may be ready.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[expect(clippy::exhaustive_enums, reason = "there is one thing to tell apart")]
pub enum Rung {
    /// A response or room for a request may be available, but no event.
    Response,
    /// Any channel may be ready.
    Any,
}

impl Connection {
    /// Polls the connection for readiness.
    ///
    /// Readiness is edge-triggered: drain every channel before waiting again. Wake-ups may be
    /// spurious. Only one task can wait at a time.
    ///
    /// Over shared memory a server announces events but not responses. This wakes when the server's
    /// request handler has returned, and **not for a response that is sent after that**. Use
    /// [`recv_response`](Self::recv_response), or poll with a timer while a response is outstanding.
    ///
    /// # Errors
    ///
    /// Returns [`ChannelError::Closed`] if the server has closed the connection. Earlier messages
    /// may still be pending.
    pub fn poll_rung(&self, cx: &mut Context<'_>) -> Poll<Result<Rung, ChannelError>> {
        let announced = poll_bytes(&self.setup, cx)?;
        let (any, response) = match &self.transport {
            Transport::Shm(_) => (announced | stream_writable(&self.setup, cx)?, false),
            Transport::Socket(sockets) => {
                let event = datagram_readable(sockets.event_socket(), cx)?;
                let response = datagram_readable(sockets.response_socket(), cx)?;
                if response {
                    sockets.announce_response();
                }
                let room = datagram_writable(sockets.response_socket(), cx)?;
                (announced | event, response | room)
            }
        };
        match (any, response) {
            (true, _) => Poll::Ready(Ok(Rung::Any)),
            (false, true) => Poll::Ready(Ok(Rung::Response)),
            (false, false) => Poll::Pending,
        }
    }
}

/// Returns the socket that is readable while events are pending and, over shared memory, once the
/// connection closes.
impl AsFd for Connection {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match &self.transport {
            Transport::Shm(_) => self.setup.as_fd(),
            Transport::Socket(sockets) => sockets.event_socket().as_fd(),
        }
    }
}

/// Whether there has been room since this was last asked.
pub(crate) fn stream_writable(
    socket: &UnixStream,
    cx: &mut Context<'_>,
) -> Result<bool, ChannelError> {
    let clear = || socket.try_io(Interest::WRITABLE, would_block);
    edge(socket.poll_write_ready(cx), clear)
}

/// Whether a message has come since this was last asked.
pub(crate) fn datagram_readable(
    socket: &UnixDatagram,
    cx: &mut Context<'_>,
) -> Result<bool, ChannelError> {
    let clear = || socket.try_io(Interest::READABLE, would_block);
    edge(socket.poll_recv_ready(cx), clear)
}

/// Whether there has been room since this was last asked.
pub(crate) fn datagram_writable(
    socket: &UnixDatagram,
    cx: &mut Context<'_>,
) -> Result<bool, ChannelError> {
    let clear = || socket.try_io(Interest::WRITABLE, would_block);
    edge(socket.poll_send_ready(cx), clear)
}

/// Whether a socket has become ready since this was last asked; `clear` makes tokio forget it.
fn edge(
    ready: Poll<io::Result<()>>,
    clear: impl FnOnce() -> io::Result<()>,
) -> Result<bool, ChannelError> {
    match ready {
        Poll::Pending => Ok(false),
        Poll::Ready(ready) => {
            ready?;
            // It returns the `WouldBlock` that it was given.
            let _ = clear();
            Ok(true)
        }
    }
}
