//! How a client passes from one phase to the next, and how calls and readers learn of it.

use std::time::Instant;

use bytes::BytesMut;
use quorate_codec::qb::service::{Request, Service};

use super::Error;
use super::after::Note;
use super::channels::{Channels, Transmit};
use super::lifecycle::{CloseReason, Phase, WaitFor};
use super::linger::Closing;
use super::state::State;
use super::transfer::{MAX_EVENTS, MORE_THAN_A_RING, receive};

impl<S: Service, C: Channels> State<S, C> {
    /// There is a connection.
    pub(super) fn connected(&mut self, connection: C, now: Instant) {
        if !self.lifecycle.connected() {
            return self.after.close(Closing::new(connection, 0, false));
        }
        if let Some(Err(error)) = self.signal.fd().map(|fd| connection.watched_by(fd)) {
            self.after.note(Note::NotWatched(error));
        }
        self.session.connected(connection.limits(self.window), now);
        self.link.connection = Some(connection);
        self.phase_changed();
    }

    /// The daemon has closed the connection. Takes in what it sent before that, as far as it is usable:
    /// a daemon that was killed may have left half a message.
    pub(super) fn finish(&mut self, reason: CloseReason, now: Instant) {
        let enough = self.link.received + MORE_THAN_A_RING;
        while self.link.received < enough {
            if !receive(&mut self.link, &mut self.session, now, MAX_EVENTS).unwrap_or(false) {
                break;
            }
        }
        self.lose(reason);
    }

    /// The connection is over. There may be another one; otherwise the client is closed too.
    pub(super) fn lose(&mut self, reason: CloseReason) {
        if !self.lifecycle.lost(&reason) {
            return self.terminate(reason);
        }
        self.close_connection(reason.is_server());
        self.session.connection_lost(reason.as_loss());
        self.after.note(Note::Lost(reason));
        self.phase_changed();
        self.wake_driver();
    }

    /// The one way to the end, from any thread.
    pub(super) fn terminate(&mut self, reason: CloseReason) {
        let daemon_is_gone = reason.is_server();
        if self.lifecycle.close(reason) {
            self.after.note(Note::Closed(self.lifecycle.last_reason()));
            self.close_connection(daemon_is_gone);
            self.session.abort();
            self.signal.over();
            self.phase_changed();
            self.wake_driver();
        }
    }

    fn close_connection(&mut self, daemon_is_gone: bool) {
        let Some(mut connection) = self.link.connection.take() else { return };
        // What was held back. An error has no meaning any more.
        let _ = connection.transmit().finish();
        let session = &self.session;
        let mut closing = Closing::new(connection, session.owed(), daemon_is_gone);
        if session.has_unread() {
            closing = closing.with_unread();
        }
        let asks = || session.ends_one_way().then(S::ping).flatten();
        let farewell = session.expects_events().then(S::farewell).flatten();
        if let Some(request) = farewell.or_else(asks) {
            let mut message = BytesMut::new();
            request.encode(&mut message);
            message.extend_from_slice(request.body());
            // While the lock is held: who learns that the connection is over may rely on it.
            closing = closing.with_last_request(message);
        }
        self.after.close(closing);
    }

    /// Accepts no more calls.
    pub(super) fn drain(&mut self, wait_for: WaitFor) {
        self.lifecycle.drain(wait_for);
        self.wake_driver();
    }

    /// Ends a client that is to be closed and has nothing to wait for: every thread that unlocks looks,
    /// so no driver is needed. Without a connection nothing was sent that could be waited for.
    pub(super) fn end_if_drained(&mut self) {
        let Phase::Draining(wait_for) = self.lifecycle.phase() else { return };
        let waits = match wait_for {
            WaitFor::AllCalls => self.session.under_way() > 0,
            WaitFor::LateReply => self.session.owes_late(),
        };
        if !waits || self.link.connection.is_none() {
            self.terminate(CloseReason::Local);
        }
    }

    /// Only the end of the connection ends a subscription. A client that waits for its calls goes on
    /// waiting.
    pub(super) fn leave(&mut self) {
        if self.lifecycle.admit().is_ok() {
            if let Some(limit) = self.session.any_exceeded() {
                self.lifecycle.set_cause(&Error::overflowed(limit));
            }
            self.drain(WaitFor::LateReply);
            self.end_if_drained();
        }
    }

    fn phase_changed(&mut self) {
        self.waiters.take_all().for_each(|waker| self.after.wake(waker));
    }
}
