//! Moves messages between a connection and the session.

use std::collections::VecDeque;
use std::io;
use std::num::NonZeroU8;
use std::task::{Context, Poll, ready};
use std::time::Instant;

use bytes::BytesMut;
use quorate_codec::limits::MAX_MSG_SIZE;
use quorate_codec::qb::auth::ConnectionType;
use quorate_codec::qb::service::{Request, Service};
use quorate_codec::qb::session::{Limits, LossReason, Session, Window};

use super::lifecycle::CloseReason;
use super::linger::{Closing, FLUSH_LIMIT, Flush};
use super::moderation::Moderation;
use crate::runtime::Connection;
use crate::{ChannelError, Rung, TransmitError};

/// The most events received at a time, so that other tasks are not starved.
pub(super) const MAX_EVENTS: usize = 256;

/// The same limit in bytes.
pub(super) const MAX_BYTES: u64 = 1024 * 1024;

/// More bytes than any ring or socket holds. Bounds draining against a daemon that keeps sending.
pub(super) const DRAIN_LIMIT: u64 = 2 * MAX_MSG_SIZE as u64;

/// After this many bytes of one-way requests, the sender receives events and yields: a daemon that
/// finds no room for an event delays it by tens of milliseconds.
const BATCH_BYTES: usize = 256 * 1024;

/// The minimum size that a request counts towards [`BATCH_BYTES`]. It limits the number of requests
/// in a batch.
///
/// Longer batches are faster over sockets, but let a sender outrun a reader on its thread. tokio gives a task a
/// budget of 128 operations per turn, and a reader may spend several of them on each message.
const MIN_REQUEST_COST: usize = BATCH_BYTES / 32;

/// The most requests in flight over sockets. More replies could overflow the daemon's socket.
const SOCKET_WINDOW: u32 = 64;

/// The most requests in flight over sockets before the first reply. The daemon connects to the
/// client's socket to send that reply. If the client is gone by then, the daemon blocks for a
/// second for each reply.
const SOCKET_FIRST_WINDOW: u32 = 1;

/// Returns what the session may have in flight on `connection`.
pub(super) fn limits(connection: &Connection, window: NonZeroU8) -> Limits {
    let (requests, first) = match connection.connection_type() {
        ConnectionType::Socket => {
            (SOCKET_WINDOW.min(window.get().into()), Some(SOCKET_FIRST_WINDOW))
        }
        _ => (window.get().into(), None),
    };
    let window = Window { requests, reply_space: connection.max_msg_size(), first };
    Limits { window, largest_request: connection.largest_request() }
}

/// Returns how many events may be received before the driver has to read their notification bytes.
///
/// Each read costs the daemon a write per event until the socket is full again. But libqb sends the
/// bytes it owes from a buffer of the maximum message size without checking their number, and it
/// spins if the socket takes only a part of them, as it can from 32 KiB.
fn max_unpolled(connection: &Connection) -> u32 {
    connection.max_msg_size().min(64 * 1024) / 4
}

/// The current connection, if any, and the buffers that messages pass through.
#[derive(Debug, Default)]
pub(super) struct Link {
    connection: Option<Connection>,
    /// There may be events even if the session expects none.
    events_announced: bool,
    request: BytesMut,
    /// Separate from `event`, which can grow large: the session keeps the buffers of held replies.
    response: BytesMut,
    event: BytesMut,
    pool: BufferPool,
    received: u64,
    /// Events received since the sockets were last polled.
    unpolled: u32,
    moderation: Moderation,
    batched: usize,
    /// Set if the last connection was closed while the daemon may not have read a one-way request.
    flush: Option<Flush>,
}

/// How many events to receive at most.
#[derive(Clone, Copy, Debug)]
pub(super) enum Limit {
    /// Fewer if a reader's full queue pauses receiving.
    UntilPaused(usize),
    /// For callers that must see everything that the daemon has sent.
    EvenIfPaused(usize),
}

impl Limit {
    pub(super) const BATCH: Self = Self::UntilPaused(MAX_EVENTS);

    /// As many as tokio lets a reader take in one turn. With more, the driver would fill the queue of
    /// any reader on its thread.
    pub(super) const TURN: Self = Self::UntilPaused(128);
}

/// The result of [`Link::stage`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Staged {
    /// The request has to be queued.
    No,
    Sent,
    /// The next [`Link::send`] announces it.
    Batched,
    /// Like `Batched`, but the batch is full and must be sent now.
    BatchFull,
}

impl Link {
    pub(super) fn connection(&self) -> Option<&Connection> {
        self.connection.as_ref()
    }

    /// Returns the bytes of events received over all connections.
    pub(super) fn received(&self) -> u64 {
        self.received
    }

    pub(super) fn open(&mut self, connection: Connection) {
        self.connection = Some(connection);
    }

    /// Flushes and detaches the connection.
    pub(super) fn close<S: Service>(
        &mut self,
        session: &mut Session<S>,
        reason: &CloseReason,
    ) -> Option<Closing> {
        let mut connection = self.connection.take()?;
        self.moderation = Moderation::default();
        // A server in this process ends with it, and may even need the runtime that would wait.
        let needs_flush = !connection.is_in_process();
        // A staged request counts as unread only once it is published. An error no longer matters.
        let _ = connection.transmit().finish();
        // Only shared memory shows what the daemon has read.
        let has_unread = session.has_unread()
            && (connection.connection_type() == ConnectionType::Socket || connection.has_unread());
        let mut closing =
            Closing::new(connection, session.owed() - session.held(), reason.is_server());
        // After a protocol error, the count of outstanding replies may never reach zero.
        let is_usable = reason.as_loss() != LossReason::Protocol;
        if session.awaits_late() && is_usable {
            closing = closing.with_late_reply();
        }
        if let Some(mut gate) = session.take_undecided_gate().filter(|_| needs_flush && is_usable) {
            self.flush = Some(closing.flush(gate.linger()));
            closing = closing.with_unread().with_gate(Box::new(gate));
        } else if has_unread {
            self.flush = needs_flush.then(|| closing.flush(FLUSH_LIMIT));
            closing = closing.with_unread();
        }
        let ping = || session.ends_one_way().then(S::ping).flatten();
        let farewell = session.expects_events().then(S::farewell).flatten();
        if let Some(request) = farewell.or_else(ping) {
            let mut message = BytesMut::new();
            request.encode(&mut message);
            message.extend_from_slice(request.body());
            // Sent under the lock, so a task that sees the close can rely on it.
            closing = closing.with_last_request::<S>(message);
        }
        Some(closing)
    }

    pub(super) fn take_flush(&mut self) -> Option<Flush> {
        self.flush.take()
    }

    /// Waits until a message may have arrived. If events `may_wait`, that includes the rest of a
    /// flood's tick.
    pub(super) fn poll_ready(
        &mut self,
        cx: &mut Context<'_>,
        may_wait: bool,
        now: Instant,
    ) -> Poll<Result<(), ChannelError>> {
        let Some(connection) = &mut self.connection else { return Poll::Pending };
        if self.moderation.is_active() && self.unpolled >= max_unpolled(connection) {
            self.unpolled = 0;
            connection.drain_wakeups()?;
        }
        if ready!(self.moderation.poll_tick(cx, connection, may_wait, now))? {
            self.events_announced = true;
            return Poll::Ready(Ok(()));
        }
        self.unpolled = 0;
        connection.poll_rung(cx).map_ok(|rung| self.events_announced |= rung == Rung::Any)
    }

    /// Returns whether the driver waits for the tick of a flood, and not for the daemon.
    pub(super) fn is_moderated(&self) -> bool {
        self.moderation.is_active()
    }

    /// Replaces [`poll_ready`](Self::poll_ready) for callers that do not wait.
    pub(super) fn drain_wakeups(&mut self) -> Result<(), ChannelError> {
        self.events_announced = true;
        self.connection.as_mut().map_or(Ok(()), Connection::drain_wakeups)
    }

    /// Receives all responses, then events. Returns whether more may be received at once.
    ///
    /// The daemon queues the events that a request causes before its reply, so this order separates
    /// the events of one subscription from those of the next.
    pub(super) fn receive<S: Service>(
        &mut self,
        session: &mut Session<S>,
        events: Limit,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        // An outstanding reply must be received before the events, even if nothing has announced it
        // yet. Without one there is no order to keep, and an event need not cost an empty receive.
        let force = session.owed() > 0;
        self.receive_responses(session, force, now)?;
        Ok(self.may_have_events(session) && self.receive_events(session, events, now)?)
    }

    /// As [`receive`](Self::receive) if a response has arrived. Otherwise makes no system call.
    #[inline(always)]
    pub(super) fn receive_if_answered<S: Service>(
        &mut self,
        session: &mut Session<S>,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        Ok(self.receive_responses(session, false, now)?
            && self.may_have_events(session)
            && self.receive_events(session, Limit::BATCH, now)?)
    }

    /// Returns whether an event seems to be waiting that a reader may receive. Makes no system call.
    #[inline]
    pub(super) fn has_event(&self) -> bool {
        self.connection.as_ref().is_some_and(|connection| {
            self.unpolled < max_unpolled(connection) && connection.has_event()
        })
    }

    /// Receives all responses, and returns whether there were any. Without `force`, it receives
    /// only while [`Connection::may_have_response`] is true.
    fn receive_responses<S: Service>(
        &mut self,
        session: &mut Session<S>,
        force: bool,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        let Self { connection: Some(connection), response, .. } = self else { return Ok(false) };
        let mut any = false;
        while (force || connection.may_have_response()) && connection.pop_response(response)? {
            any = true;
            session.receive_response(response, now)?;
        }
        Ok(any)
    }

    fn may_have_events<S: Service>(&self, session: &Session<S>) -> bool {
        self.events_announced || session.expects_events()
    }

    fn receive_events<S: Service>(
        &mut self,
        session: &mut Session<S>,
        events: Limit,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        let Self {
            connection: Some(connection),
            event,
            pool,
            events_announced,
            received,
            unpolled,
            moderation,
            ..
        } = self
        else {
            return Ok(false);
        };
        let limit = *received + MAX_BYTES;
        let (events, pauses) = match events {
            Limit::UntilPaused(events) => (events, true),
            Limit::EvenIfPaused(events) => (events, false),
        };
        for _ in 0..events {
            if pauses && session.is_paused() {
                return Ok(false);
            }
            if !connection.pop_event(event)? {
                *events_announced = false;
                session.events_drained();
                return Ok(false);
            }
            let len = event.len();
            session.handle_event(event, now)?;
            // An event with a long payload takes the buffer's memory.
            if event.capacity() < len {
                pool.exchange(event, len);
            }
            *received += len as u64;
            *unpolled = unpolled.saturating_add(1);
            moderation.record_event(len);
            if *received >= limit {
                break;
            }
        }
        Ok(true)
    }

    /// Sends as many queued requests as possible. One write announces them all, even after an error.
    pub(super) fn send<S: Service>(&mut self, session: &mut Session<S>) -> Result<(), CloseReason> {
        let Self { connection: Some(connection), request, .. } = self else { return Ok(()) };
        session.set_stopped(connection.is_stopped());
        let mut transmit = connection.transmit();
        while session.queued() > 0 {
            match session.transmit(request, |head, body| transmit.push(head, body)) {
                Ok(true) => self.moderation.record_request(),
                Ok(false) | Err(TransmitError::Busy) => break,
                Err(TransmitError::Channel(error)) => return Err(error.into()),
                Err(error) => return Err(ChannelError::from(io::Error::other(error)).into()),
            }
        }
        Ok(transmit.finish()?)
    }

    /// Writes a one-way request without queueing it. With `batch`, it is not announced while the
    /// daemon has unread requests.
    #[inline(always)]
    pub(super) fn stage<S: Service>(
        &mut self,
        session: &mut Session<S>,
        request: &S::Request,
        batch: bool,
    ) -> Result<Staged, ChannelError> {
        let Self { connection: Some(connection), request: head, batched, .. } = self else {
            return Ok(Staged::No);
        };
        session.set_stopped(connection.is_stopped());
        head.clear();
        if !session.lets_pass(request, head) {
            return Ok(Staged::No);
        }
        let batch = batch && connection.has_unread();
        let body = request.body();
        if connection.stage(head, body).is_err() {
            // Queueing the request reports a broken connection.
            return Ok(Staged::No);
        }
        session.passed(request);
        self.moderation.record_request();
        *batched += (head.len() + body.len()).max(MIN_REQUEST_COST);
        if *batched >= BATCH_BYTES {
            *batched = 0;
            Ok(Staged::BatchFull)
        } else if batch {
            Ok(Staged::Batched)
        } else {
            connection.transmit().finish().map(|()| Staged::Sent)
        }
    }
}

/// Buffers whose memory is held by events, to be reused once those are dropped.
///
/// Fresh memory can cost several times as much as the copy out of the ring, because the allocator
/// may return freed pages to the kernel.
#[derive(Debug, Default)]
struct BufferPool(VecDeque<BytesMut>);

impl BufferPool {
    /// The number of 64 KiB messages that fit into a ring of 1 MiB.
    const MAX_BUFFERS: usize = 16;

    /// Larger buffers are not kept.
    const MAX_LEN: usize = 128 * 1024;

    /// Replaces a buffer that an event of `len` bytes has taken with a reclaimed or a new one.
    fn exchange(&mut self, buffer: &mut BytesMut, len: usize) {
        // The newest is the most likely to be cached.
        let free = self.0.iter_mut().rposition(|buffer| buffer.try_reclaim(len));
        let next = free.and_then(|index| self.0.remove(index)).unwrap_or_default();
        let taken = std::mem::replace(buffer, next);
        if len <= Self::MAX_LEN {
            self.0.push_back(taken);
        }
        if self.0.len() > Self::MAX_BUFFERS {
            // The oldest may never be released.
            self.0.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pool_reuses_buffers_while_older_events_are_held() {
        let (mut buffer, mut pool) = (BytesMut::new(), BufferPool::default());
        let mut receive = || {
            buffer.extend_from_slice(&[7; 5000]);
            let event = buffer.split().freeze();
            pool.exchange(&mut buffer, event.len());
            event
        };
        let _kept: Vec<_> = (0..2 * BufferPool::MAX_BUFFERS).map(|_| receive()).collect();
        let [first, second, third, fourth] = [(); 4].map(|()| receive().as_ptr());
        assert_ne!(first, second);
        assert_eq!([first, second], [third, fourth]);
    }

    #[test]
    fn pool_keeps_16_buffers_of_up_to_128_kibibytes() {
        for (len, kept) in [(128 * 1024, 16), (128 * 1024 + 1, 0)] {
            let mut pool = BufferPool::default();
            let receive = |_| {
                let mut buffer = BytesMut::zeroed(len);
                let event = buffer.split();
                pool.exchange(&mut buffer, len);
                event
            };
            let _held: Vec<_> = (0..20).map(receive).collect();
            assert_eq!(pool.0.len(), kept);
        }
    }
}
