use std::future::poll_fn;
use std::os::fd::{AsFd, BorrowedFd};

use bytes::BytesMut;
use quorate_codec::qb::auth::ConnectionType;
use tokio::net::UnixStream;

use crate::engine::{MAX_POLL_INTERVAL, MIN_POLL_INTERVAL};
use crate::setup::is_at_end;
use crate::transport::Transport;
use crate::{ChannelError, PeerCredentials, Transmit, TransmitError};

/// A connection to a libqb service, as a client: three channels, requests out, responses and events
/// in.
///
/// [`recv_response`](Self::recv_response) and [`recv_event`](Self::recv_event) wait for a message.
/// All other methods return at once.
///
/// When this is dropped, the server sees the end of the connection and removes its files. If the
/// server is gone by then, the client removes them: see [`remove_files`](Self::remove_files).
///
/// ```no_run
/// use bytes::BytesMut;
///
/// # async fn example(request: &[u8]) -> Result<(), Box<dyn std::error::Error>> {
/// let mut connection = qbipc::ConnectOptions::new("votequorum").connect().await?;
/// let mut transmit = connection.transmit();
/// transmit.push(request, &[])?;
/// transmit.finish()?;
/// let mut response = BytesMut::new();
/// connection.recv_response(&mut response).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Connection {
    pub(crate) setup: UnixStream,
    pub(crate) transport: Transport,
    peer: PeerCredentials,
    max_msg_size: u32,
    /// Set by the deprecated `mute`.
    pub(crate) muted: bool,
}

impl Connection {
    pub(crate) fn new(
        setup: UnixStream,
        transport: Transport,
        peer: PeerCredentials,
        max_msg_size: u32,
    ) -> Self {
        Self { setup, transport, peer, max_msg_size, muted: false }
    }

    /// Returns the transport.
    pub fn connection_type(&self) -> ConnectionType {
        self.transport.connection_type()
    }

    /// Returns the largest message the server granted, in bytes: what it may send.
    pub fn max_msg_size(&self) -> u32 {
        self.max_msg_size
    }

    /// Returns the largest request that can ever be pushed, in bytes.
    ///
    /// At most [`max_msg_size`](Self::max_msg_size). Less if a ring holds less, or, over sockets,
    /// if the system's limit on socket buffers (`net.core.wmem_max`) does not allow a datagram of
    /// that size, and never more than 4 MiB there.
    pub fn largest_request(&self) -> usize {
        usize::try_from(self.transport.largest_request()).unwrap_or(usize::MAX)
    }

    /// Returns the server's process, as the kernel reports it.
    pub fn peer(&self) -> PeerCredentials {
        self.peer
    }

    /// Returns whether the server's flow control asks clients to stop, in any way.
    ///
    /// Clients may send ordinary requests in some of these cases: [`Transmit::push`] refuses them
    /// only when the server asks every client to stop. Requests that have to wait for flow control
    /// must not be pushed. The server does not announce the end of it.
    pub fn is_stopped(&self) -> bool {
        self.transport.flow_control() != 0
    }

    /// Starts sending requests. They are sent, all at once, when the guard is dropped or
    /// [finished](Transmit::finish).
    pub fn transmit(&mut self) -> Transmit<'_> {
        Transmit::new(self)
    }

    /// Waits for the next response, which replaces the contents of `out`.
    ///
    /// Over shared memory nothing announces a response that the server sends after its request
    /// handler has returned, so this also polls, with a backoff from 1 ms to 64 ms.
    ///
    /// # Errors
    ///
    /// If the connection is unusable, or closed with no response left.
    ///
    /// # Cancel safety
    ///
    /// No message is lost if the future is dropped.
    ///
    /// # Panics
    ///
    /// In a runtime without the time driver.
    pub async fn recv_response(&mut self, out: &mut BytesMut) -> Result<(), ChannelError> {
        let mut interval = MIN_POLL_INTERVAL;
        while !self.pop_response(out)? {
            match tokio::time::timeout(interval, self.ready()).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => return self.pop_response(out)?.then_some(()).ok_or(error),
                Err(_elapsed) => interval = (interval * 2).min(MAX_POLL_INTERVAL),
            }
        }
        Ok(())
    }

    /// Waits for the next event, which replaces the contents of `out`.
    ///
    /// # Errors
    ///
    /// If the connection is unusable, or closed with no event left.
    ///
    /// # Cancel safety
    ///
    /// No message is lost if the future is dropped.
    pub async fn recv_event(&mut self, out: &mut BytesMut) -> Result<(), ChannelError> {
        while !self.pop_event(out)? {
            if let Err(error) = self.ready().await {
                return self.pop_event(out)?.then_some(()).ok_or(error);
            }
        }
        Ok(())
    }

    async fn ready(&mut self) -> Result<(), ChannelError> {
        // Sends the notification bytes that a full socket has left over.
        self.commit()?;
        poll_fn(|cx| self.poll_rung(cx)).await.map(drop)
    }

    /// Receives the next response, which replaces the contents of `out`.
    ///
    /// Returns `false`, and leaves `out` alone, if there is none. `out` needs no capacity: it may
    /// have been [split off](BytesMut::split).
    ///
    /// # Errors
    ///
    /// If the connection is unusable.
    #[inline(always)]
    pub fn pop_response(&mut self, out: &mut BytesMut) -> Result<bool, ChannelError> {
        self.transport.pop_response(out)
    }

    /// Receives the next event, as [`pop_response`](Self::pop_response) does a response.
    ///
    /// # Errors
    ///
    /// If the connection is unusable.
    #[inline(always)]
    pub fn pop_event(&mut self, out: &mut BytesMut) -> Result<bool, ChannelError> {
        self.transport.pop_event(out)
    }

    /// Returns the sockets that are readable when a message may have arrived, for a foreign event
    /// loop.
    ///
    /// They stay readable until [`drain_wakeups`](Self::drain_wakeups) has read all bytes and the events were
    /// received.
    pub fn poll_fds(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        let event = match &self.transport {
            Transport::Shm(_) => None,
            Transport::Socket(sockets) => Some(sockets.event_socket().as_fd()),
        };
        std::iter::once(self.setup.as_fd()).chain(event)
    }

    /// Reads bytes that announced events, for callers that do not wait with
    /// [`poll_rung`](Self::poll_rung).
    ///
    /// Reads at most 1 MiB, so a server that sends continuously cannot keep the caller here.
    ///
    /// # Errors
    ///
    /// [`ChannelError::Closed`] if the server has closed the connection. What it sent before that
    /// may still be in the channels.
    pub fn drain_wakeups(&mut self) -> Result<(), ChannelError> {
        if is_at_end(self.setup.as_fd()) { Err(ChannelError::Closed) } else { Ok(()) }
    }

    /// Removes what the server left of this connection in shared memory, files and directory.
    ///
    /// For use once the server has closed the connection. A server that was killed leaves about
    /// three times the largest message, in memory; one that lives removes its files itself, and that
    /// they are removed twice is harmless. Whether the server lives is not asked: a process id of
    /// another pid namespace, or of a process that was not waited for, would prove nothing.
    ///
    /// The files are removed by the names under which they were opened. They are never truncated:
    /// what is mapped stays usable, and what the server sent can still be received. Files that
    /// cannot be removed are left.
    pub fn remove_files(&mut self) {
        self.transport.remove_files();
    }

    /// Returns whether the connection should stay open for a while though the client is done with
    /// it, given that the server owes `owed` responses.
    ///
    /// Over sockets the server connects to the client's sockets when it first answers and when it
    /// first sends an event. If they are gone, it tries for a second to reach them and serves no
    /// client meanwhile. Once it has answered everything, that is over.
    pub fn has_to_linger(&self, owed: usize) -> bool {
        owed > 0 && self.connection_type() == ConnectionType::Socket
    }

    pub(crate) fn stage(&mut self, head: &[u8], body: &[u8]) -> Result<(), TransmitError> {
        match &mut self.transport {
            Transport::Shm(shm) => shm.stage(head, body),
            Transport::Socket(sockets) => sockets.send(head, body),
        }
    }

    pub(crate) fn commit(&mut self) -> Result<(), ChannelError> {
        match &mut self.transport {
            Transport::Shm(shm) => shm.commit(self.setup.as_fd()),
            Transport::Socket(_) => Ok(()),
        }
    }
}

/// Hints for the engine, which take no system call.
#[cfg_attr(test, expect(dead_code, reason = "the engine runs on a script"))]
impl Connection {
    /// Whether [`pop_response`](Self::pop_response) is worth its cost.
    #[inline(always)]
    pub(crate) fn may_have_response(&self) -> bool {
        match &self.transport {
            Transport::Shm(_) => true,
            Transport::Socket(sockets) => sockets.has_counted_response(),
        }
    }

    /// Whether the server has requests in the ring that it has not read yet.
    pub(crate) fn has_unread(&self) -> bool {
        match &self.transport {
            Transport::Shm(shm) => shm.has_unread(),
            Transport::Socket(_) => false,
        }
    }

    /// Whether an event seems to be waiting.
    #[inline]
    pub(crate) fn has_event(&self) -> bool {
        self.transport.has_event()
    }
}

/// A client that leaves may not have noticed that the server is gone.
impl Drop for Connection {
    fn drop(&mut self) {
        if is_at_end(self.setup.as_fd()) {
            self.remove_files();
        }
    }
}
