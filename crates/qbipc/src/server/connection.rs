use std::collections::VecDeque;
use std::future::poll_fn;
use std::os::fd::AsFd;
use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use quorate_codec::qb::auth::ConnectionType;
use rustix::net::{Shutdown, shutdown};
use tokio::time::{Instant, Sleep, sleep};

use super::files::ConnectionDir;
use super::shm::ServerShm;
use super::socket::ServerSocket;
use crate::sockets::{
    UnixDatagram, UnixStream, datagram_readable, datagram_writable, poll_bytes, stream_writable,
    take_bytes,
};
use crate::transport::datagram::Received;
use crate::{ChannelError, PeerCredentials, TransmitError};

/// How often to try again to put events into a full channel.
///
/// Usually the client shows that it has made room; one that takes several events out at a time may
/// not.
const RETRY_EVENTS: Duration = Duration::from_millis(2);

/// How often a client is looked at again before other tasks get their turn, however much it sends.
const ROUNDS: usize = 32;

/// The server's side of an accepted connection.
///
/// Dropping it closes the connection and removes its files.
#[derive(Debug)]
pub struct ServerConnection {
    setup: Setup,
    transport: ServerTransport,
    peer: PeerCredentials,
    max_msg_size: u32,
    flow_control: FlowControl,
    queued: EventQueue,
    retry: Pin<Box<Sleep>>,
}

/// The setup socket. Dropping it ends the connection at once, even if a child that another thread
/// is spawning has the descriptor.
#[derive(Debug)]
struct Setup(UnixStream);

impl Drop for Setup {
    fn drop(&mut self) {
        // The socket is closed next, so an error does not matter.
        let _ = shutdown(&self.0, Shutdown::Both);
    }
}

#[derive(Debug)]
pub(super) enum ServerTransport {
    Shm(Box<ServerShm>),
    Socket(Box<ServerSocket>),
}

/// The resource limits of one connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) max_msg_size: u32,
    /// Memory for queued events, in bytes.
    pub(super) max_queued: usize,
}

/// The level of flow control that a server applies.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub enum FlowControl {
    /// Requests are accepted.
    #[default]
    Open,
    /// No requests are accepted, and every client is asked to stop sending.
    Stop,
    /// No requests are accepted. Only clients that opted in stop sending; the others queue their
    /// requests.
    SoftStop,
}

impl ServerConnection {
    pub(super) fn new(
        setup: UnixStream,
        transport: ServerTransport,
        peer: PeerCredentials,
        limits: Limits,
    ) -> Self {
        Self {
            setup: Setup(setup),
            transport,
            peer,
            max_msg_size: limits.max_msg_size,
            flow_control: FlowControl::Open,
            queued: EventQueue::new(limits.max_queued),
            retry: Box::pin(sleep(RETRY_EVENTS)),
        }
    }

    /// Returns the client's credentials, as reported by the kernel.
    pub fn peer(&self) -> PeerCredentials {
        self.peer
    }

    /// Returns the transport.
    pub fn connection_type(&self) -> ConnectionType {
        match self.transport {
            ServerTransport::Shm(_) => ConnectionType::Shm,
            ServerTransport::Socket(_) => ConnectionType::Socket,
        }
    }

    /// Returns the maximum message size in bytes.
    pub fn max_msg_size(&self) -> u32 {
        self.max_msg_size
    }

    /// Returns the directory that holds the connection's files.
    pub fn dir(&mut self) -> &Path {
        match &mut self.transport {
            ServerTransport::Shm(shm) => shm.dir().path(),
            ServerTransport::Socket(socket) => socket.dir().path(),
        }
    }

    /// Waits for the next request, which replaces the contents of `out`. Sends queued events
    /// meanwhile.
    ///
    /// # Errors
    ///
    /// Returns [`ChannelError::Closed`] if the client has disconnected, or another error if it has
    /// corrupted the transport.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn recv(&mut self, out: &mut Vec<u8>) -> Result<(), ChannelError> {
        poll_fn(|cx| self.poll_recv(cx, out)).await
    }

    /// Receives a request without waiting, replacing the contents of `out`. Returns `false` if there is none.
    ///
    /// Over shared memory, a client wakes once for its requests: when [`respond`](Self::respond) has
    /// answered the last, or when [`recv`](Self::recv) has to wait. It finds a later response only by
    /// polling. This method does not spend that wake-up.
    ///
    /// # Errors
    ///
    /// Fails if the client has corrupted the transport. It may also fail if the client has disconnected.
    pub fn try_recv(&mut self, out: &mut Vec<u8>) -> Result<bool, ChannelError> {
        Ok(self.flow_control == FlowControl::Open
            && matches!(self.pop_request(out)?, Received::Message))
    }

    /// Polls for the next request, like [`recv`](Self::recv).
    ///
    /// # Errors
    ///
    /// See [`recv`](Self::recv).
    pub fn poll_recv(
        &mut self,
        cx: &mut Context<'_>,
        out: &mut Vec<u8>,
    ) -> Poll<Result<(), ChannelError>> {
        for _ in 0..ROUNDS {
            match self.flush_events() {
                // The requests that the client sent before it left come first.
                Ok(()) | Err(ChannelError::Closed) => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
            if self.flow_control == FlowControl::Open {
                match self.pop_request(out)? {
                    Received::Message => return Poll::Ready(Ok(())),
                    // The socket is not known to be empty: nothing would wake this task.
                    Received::Strangers => break,
                    Received::Nothing => {}
                }
            }
            // Only now are the bytes read that announced the requests: see `respond`.
            if !self.poll_woken(cx)? {
                return Poll::Pending;
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Waits until the connection closes, and returns the reason. Sends queued events meanwhile,
    /// but receives no requests.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn closed(&mut self) -> ChannelError {
        poll_fn(|cx| self.poll_closed(cx)).await
    }

    /// Polls for the connection to close, like [`closed`](Self::closed).
    pub fn poll_closed(&mut self, cx: &mut Context<'_>) -> Poll<ChannelError> {
        for _ in 0..ROUNDS {
            match self.flush_events().and_then(|()| self.poll_woken(cx)) {
                Ok(true) => {}
                Ok(false) => return Poll::Pending,
                Err(error) => return Poll::Ready(error),
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Sends a response.
    ///
    /// # Errors
    ///
    /// Returns [`TransmitError::Busy`] if the response channel is full; libqb's servers drop the
    /// response in that case. Returns [`TransmitError::TooLong`] if it can never fit, and
    /// [`TransmitError::Channel`] if the connection is unusable.
    pub fn respond(&mut self, message: &[u8]) -> Result<(), TransmitError> {
        self.respond_quietly(message)?;
        if let ServerTransport::Shm(shm) = &self.transport
            && !shm.has_requests()
        {
            // That the bytes of its requests are read is how a client may learn that they
            // are answered. Whether the client has left is for the next `recv` to find.
            let _ = take_bytes(self.setup.0.as_fd());
        }
        Ok(())
    }

    /// Sends a response that others follow, and leaves the client's [wake-up](Self::try_recv) to them.
    ///
    /// # Errors
    ///
    /// See [`respond`](Self::respond).
    pub fn respond_quietly(&mut self, message: &[u8]) -> Result<(), TransmitError> {
        match &mut self.transport {
            ServerTransport::Shm(shm) => shm.respond(message)?,
            ServerTransport::Socket(socket) => socket.respond(message)??,
        }
        Ok(())
    }

    /// Sends an event, or queues it until there is room.
    ///
    /// # Errors
    ///
    /// Returns [`TransmitError::Busy`] if the queue is full; see
    /// [`max_queued_bytes`](super::ListenOptions::max_queued_bytes). Returns
    /// [`TransmitError::TooLong`] if the event can never fit, and [`TransmitError::Channel`] if the
    /// connection is unusable.
    pub fn send_event(&mut self, message: &[u8]) -> Result<(), TransmitError> {
        self.send_events([message])
    }

    /// Sends several events at once, which takes fewer system calls.
    ///
    /// # Errors
    ///
    /// See [`send_event`](Self::send_event). Events before the failed one are sent or queued; later
    /// ones are not.
    pub fn send_events<'a>(
        &mut self,
        messages: impl IntoIterator<Item = &'a [u8]>,
    ) -> Result<(), TransmitError> {
        let sent = messages.into_iter().try_for_each(|message| self.send_or_queue(message));
        let announced = self.announce();
        sent?;
        Ok(announced?)
    }

    fn send_or_queue(&mut self, message: &[u8]) -> Result<(), TransmitError> {
        if self.queued.is_empty() {
            match try_send_event(&mut self.transport, message) {
                Err(TransmitError::Busy) => {}
                outcome => return outcome,
            }
        }
        // One that can never be sent would hold up all others in the queue.
        let len = message.len();
        let most = self.largest_event();
        if u32::try_from(len).map_or(true, |len| len > most) {
            return Err(TransmitError::TooLong { len, most });
        }
        if self.queued.push(message) { Ok(()) } else { Err(TransmitError::Busy) }
    }

    fn largest_event(&self) -> u32 {
        match &self.transport {
            ServerTransport::Shm(shm) => shm.largest_event(),
            ServerTransport::Socket(socket) => socket.largest_event(),
        }
    }

    /// Returns the number of events waiting for room in the event channel.
    pub fn queued_events(&self) -> usize {
        self.queued.len()
    }

    /// Sets the level of flow control. Unless it is [`Open`](FlowControl::Open),
    /// [`recv`](Self::recv) leaves requests in the channel.
    pub fn set_flow_control(&mut self, flow_control: FlowControl) {
        self.flow_control = flow_control;
        let value = match flow_control {
            FlowControl::Open => 0,
            FlowControl::Stop => 1,
            FlowControl::SoftStop => 2,
        };
        match &self.transport {
            ServerTransport::Shm(shm) => shm.set_flow_control(value),
            ServerTransport::Socket(socket) => socket.set_flow_control(value),
        }
    }

    /// Closes the connection as a crashed server would, leaving its files in place until the
    /// returned value is dropped.
    pub fn leave_behind(self) -> LeftBehind {
        self.take_apart().2
    }

    /// Unmaps the connection's files, leaving them in place and the connection open.
    ///
    /// Tests can then truncate the files without crashing the server.
    pub fn unmap(self) -> Unmapped {
        let (setup, datagrams, files) = self.take_apart();
        Unmapped { setup, _datagrams: datagrams, _files: files }
    }

    fn take_apart(self) -> (Setup, Vec<UnixDatagram>, LeftBehind) {
        let (datagrams, dir) = match self.transport {
            ServerTransport::Shm(mut shm) => (Vec::new(), shm.dir().take()),
            ServerTransport::Socket(mut socket) => {
                let dir = socket.dir().take();
                (socket.into_datagrams().into(), dir)
            }
        };
        (self.setup, datagrams, LeftBehind { dir })
    }

    fn pop_request(&mut self, out: &mut Vec<u8>) -> Result<Received, ChannelError> {
        match &mut self.transport {
            ServerTransport::Shm(shm) => shm.pop_request(out),
            ServerTransport::Socket(socket) => socket.pop_request(out),
        }
    }

    /// Sends queued events, as many as there is room for.
    fn flush_events(&mut self) -> Result<(), ChannelError> {
        while let Some(message) = self.queued.front() {
            match try_send_event(&mut self.transport, message) {
                Ok(()) => self.queued.pop(),
                Err(TransmitError::Channel(error)) => return Err(error),
                Err(_) => break,
            }
        }
        self.announce()
    }

    fn announce(&mut self) -> Result<(), ChannelError> {
        match &mut self.transport {
            ServerTransport::Shm(shm) => shm.announce(self.setup.0.as_fd()),
            ServerTransport::Socket(_) => Ok(()),
        }
    }

    /// Whether something has happened that makes it worth to look again.
    fn poll_woken(&mut self, cx: &mut Context<'_>) -> Result<bool, ChannelError> {
        let setup = &self.setup.0;
        let mut woken = poll_bytes(setup, cx)?;
        let waits_for_room = match &self.transport {
            ServerTransport::Shm(shm) => {
                let waits = shm.owes_bytes() || !self.queued.is_empty();
                if waits {
                    woken |= stream_writable(setup, cx)?;
                }
                waits
            }
            ServerTransport::Socket(socket) => {
                woken |= datagram_readable(socket.request_socket(), cx)?;
                woken |= datagram_writable(socket.event_socket(), cx)?;
                !self.queued.is_empty()
            }
        };
        if waits_for_room && !woken {
            if self.retry.deadline() <= Instant::now() {
                self.retry.as_mut().reset(Instant::now() + RETRY_EVENTS);
            }
            woken |= self.retry.as_mut().poll(cx).is_ready();
        }
        Ok(woken)
    }
}

fn try_send_event(transport: &mut ServerTransport, message: &[u8]) -> Result<(), TransmitError> {
    match transport {
        ServerTransport::Shm(shm) => shm.stage_event(message)?,
        ServerTransport::Socket(socket) => socket.send_event(message)??,
    }
    Ok(())
}

/// An open connection whose files the server has unmapped.
///
/// Created by [`ServerConnection::unmap`](super::ServerConnection::unmap). Dropping it closes the
/// connection and removes the files.
#[derive(Debug)]
pub struct Unmapped {
    setup: Setup,
    /// The sockets of the socket transport, which stay open but are not read.
    _datagrams: Vec<UnixDatagram>,
    _files: LeftBehind,
}

impl Unmapped {
    /// Waits until the client disconnects.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn closed(&mut self) {
        poll_fn(|cx| {
            while let Ok(woken) = poll_bytes(&self.setup.0, cx) {
                if !woken {
                    return Poll::Pending;
                }
            }
            Poll::Ready(())
        })
        .await;
    }
}

/// The files of a connection that was closed as if its server had crashed.
///
/// Created by [`ServerConnection::leave_behind`](super::ServerConnection::leave_behind). Dropping
/// it removes any files that the client has not removed.
#[derive(Debug)]
#[must_use = "the files are removed when this is dropped"]
pub struct LeftBehind {
    dir: ConnectionDir,
}

impl LeftBehind {
    /// Returns the directory of the files.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }
}

/// The memory that a queued event takes in addition to its bytes.
const EVENT_OVERHEAD: usize = size_of::<Vec<u8>>();

/// Events that did not fit into the channel, oldest first.
#[derive(Debug)]
struct EventQueue {
    events: VecDeque<Vec<u8>>,
    bytes: usize,
    max_bytes: usize,
}

impl EventQueue {
    fn new(max_bytes: usize) -> Self {
        Self { events: VecDeque::new(), bytes: 0, max_bytes }
    }

    fn len(&self) -> usize {
        self.events.len()
    }

    fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Queues an event. Returns `false` if it would exceed the limit.
    fn push(&mut self, message: &[u8]) -> bool {
        let bytes = self.bytes.saturating_add(message.len()).saturating_add(EVENT_OVERHEAD);
        if bytes > self.max_bytes {
            return false;
        }
        self.events.push_back(message.to_vec());
        self.bytes = bytes;
        true
    }

    fn front(&self) -> Option<&[u8]> {
        self.events.front().map(Vec::as_slice)
    }

    fn pop(&mut self) {
        if let Some(event) = self.events.pop_front() {
            self.bytes -= event.len() + EVENT_OVERHEAD;
        }
        if self.events.is_empty() {
            // Free the memory of the backlog once the client has caught up.
            self.events = VecDeque::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::os::unix::net as unix;

    use super::*;

    #[tokio::test]
    async fn connection_ends_although_a_copy_of_its_descriptor_is_open() {
        let (socket, mut client) = unix::UnixStream::pair().unwrap();
        socket.set_nonblocking(true).unwrap();
        client.set_nonblocking(true).unwrap();
        let _copy = socket.try_clone().unwrap();
        drop(Setup(UnixStream::from_std(socket).unwrap()));
        assert_eq!(client.read(&mut [0]).unwrap(), 0);
    }
}
