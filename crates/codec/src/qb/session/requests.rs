//! Requests out, replies in, and the calls they belong to.

use std::time::Instant;

use bytes::BytesMut;

use super::Session;
use super::calls::{Outcome, Owner};
use super::error::{CallError, ProtocolError};
use super::keys::Ticket;
use crate::qb::service::{Epoch, Service};

impl<S: Service> Session<S> {
    /// Queues a request. Without a connection it waits for one, up to its deadline: a call that is
    /// made during an outage goes out over the next connection.
    pub fn call(&mut self, request: S::Request, deadline: Option<Instant>) -> Ticket {
        self.calls.call(request, deadline)
    }

    /// As [`call`](Self::call), for what means something on one connection only: an iteration, a
    /// message of a group's member.
    ///
    /// # Errors
    ///
    /// [`CallError::Lost`] if that connection is lost, [`CallError::Closed`] if the client is closed.
    pub fn call_in(
        &mut self,
        epoch: Epoch,
        request: S::Request,
        deadline: Option<Instant>,
    ) -> Result<Ticket, CallError> {
        self.calls.call_in(epoch, request, deadline)
    }

    /// Queues a request behind those of other calls, on a certain connection. Its reply is discarded;
    /// it is forgotten if that connection is lost.
    pub fn call_detached(&mut self, epoch: Epoch, request: S::Request) {
        self.calls.call_detached(epoch, request);
    }

    /// Returns the outcome of a call, if it is complete. The ticket is void after that.
    pub fn take(&mut self, ticket: Ticket) -> Option<Result<Outcome<S>, CallError>> {
        self.calls.take(ticket)
    }

    /// Returns whether [`take`](Self::take) would return an outcome.
    #[inline]
    #[doc(hidden)]
    pub fn is_complete(&self, ticket: Ticket) -> bool {
        self.calls.is_complete(ticket)
    }

    /// The caller went away. A request that was not sent never is; the reply to one that was is
    /// discarded, and [undone](Service::undo).
    pub fn abandon(&mut self, ticket: Ticket) {
        let awaited = self.calls.awaited(ticket);
        self.calls.abandon(ticket);
        if let Some(awaited) = awaited {
            self.subscriptions.give_up(awaited, ticket, &mut self.calls);
        }
    }

    /// Sets whether the daemon asks for flow control. Call it before [`transmit`](Self::transmit).
    pub fn set_stopped(&mut self, stopped: bool) {
        self.calls.set_stopped(stopped);
    }

    /// Returns whether a request waits until the daemon no longer asks for flow control. The daemon
    /// does not announce that, so the flow-control word has to be polled meanwhile.
    pub fn waits_for_flow(&self) -> bool {
        self.calls.waits_for_flow()
    }

    /// Hands the next request that may go out to `send`: its head, which replaces the contents of
    /// `head`, and its body, which follows the head on the wire. Returns whether there was one.
    ///
    /// A request that can never be sent, or never be answered, fails with [`CallError::TooLarge`] here.
    ///
    /// # Errors
    ///
    /// That of `send`. The same request is the next one then.
    pub fn transmit<E>(
        &mut self,
        head: &mut BytesMut,
        send: impl FnOnce(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<bool, E> {
        let Self { calls, subscriptions, keep_alive, .. } = self;
        calls.transmit(head, send, |calls, owner| match owner {
            Owner::Subscription(id) => subscriptions.too_large(id, calls),
            Owner::KeepAlive => keep_alive.ping_over(),
            Owner::User | Owner::Detached => {}
        })
    }

    /// Returns whether a request that was not [queued](Self::call) may go out now, before anything
    /// that is: it has no reply, and nothing waits in its lane. Its head is appended to `head`
    /// then, and if it goes out, [`passed`](Self::passed) is to be called.
    ///
    /// The session keeps nothing of it.
    #[doc(hidden)]
    pub fn lets_pass(&self, request: &S::Request, head: &mut BytesMut) -> bool {
        self.calls.lets_pass(request, head)
    }

    /// A request that [`lets_pass`](Self::lets_pass) let out is in the daemon's hands.
    #[doc(hidden)]
    pub fn passed(&mut self) {
        self.calls.passed();
    }

    /// Receives a message of the response channel, and leaves unspecified bytes in `message`.
    ///
    /// The reply is held while it could also belong to a later request in flight, so a dropped reply
    /// never gives a call the outcome of another. While any are [`held`](Self::held), call
    /// [`check_held`](Self::check_held) periodically.
    ///
    /// # Errors
    ///
    /// If a reply is malformed or out of order. The connection is unusable then.
    #[inline(always)]
    pub fn receive_response(
        &mut self,
        message: &mut BytesMut,
        now: Instant,
    ) -> Result<(), ProtocolError> {
        self.heard(now);
        if self.calls.owed() > 1 {
            let held = self.calls.held();
            if self.calls.hold(message)? {
                self.held.store(held, message, now);
                return Ok(());
            }
            self.release(held, now)?;
        }
        self.dispatch(message, now)
    }

    #[inline(never)]
    fn release(&mut self, held: usize, now: Instant) -> Result<(), ProtocolError> {
        let mut buffers = std::mem::take(&mut self.held.buffers);
        for message in buffers.iter_mut().take(held) {
            self.dispatch(message, now)?;
        }
        self.held.buffers = buffers;
        Ok(())
    }

    /// Returns how many of the [`owed`](Self::owed) replies have arrived and are held.
    pub fn held(&self) -> usize {
        self.calls.held()
    }

    /// Checks on held replies. If they have waited 250 ms for the next, queues a
    /// [ping](Service::ping), whose reply would reveal a gap.
    ///
    /// # Errors
    ///
    /// If they have waited 30 s. The connection is unusable then.
    pub fn check_held(&mut self, now: Instant) -> Result<(), ProtocolError> {
        // A late reply may take any time.
        if self.held() == 0 || self.owes_late() {
            return Ok(());
        }
        if self.held.has_stalled(now) {
            return Err(ProtocolError::Missing { sent: self.owed(), received: self.held() });
        }
        if self.held.should_probe(now) {
            self.calls.probe();
        }
        Ok(())
    }

    /// Gives a response to the oldest request in flight, trusting that the daemon has dropped none.
    /// Prefer [`receive_response`](Self::receive_response), and do not mix the two.
    ///
    /// # Errors
    ///
    /// If it is malformed or not the reply that is owed. The connection is unusable then.
    pub fn handle_response(
        &mut self,
        message: &mut BytesMut,
        now: Instant,
    ) -> Result<(), ProtocolError> {
        self.heard(now);
        self.dispatch(message, now)
    }

    #[inline(always)]
    fn dispatch(&mut self, message: &mut BytesMut, now: Instant) -> Result<(), ProtocolError> {
        match self.calls.handle_response(message, now)? {
            Some((Owner::Subscription(id), answer)) => {
                self.subscriptions.answered(id, answer, now, &mut self.calls);
            }
            Some((Owner::KeepAlive, _)) => self.keep_alive.ping_over(),
            _ => {}
        }
        Ok(())
    }

    /// Returns how many requests are in progress, sent or not.
    pub fn under_way(&self) -> usize {
        self.owed() + self.queued()
    }

    /// Returns how many replies the daemon owes.
    pub fn owed(&self) -> usize {
        self.calls.owed()
    }

    /// Returns how many requests wait to go out.
    pub fn queued(&self) -> usize {
        self.calls.queued()
    }

    /// Returns whether the daemon may not have read every request without a reply that went out:
    /// none that followed them was answered. A daemon may drop what it has not read when a
    /// connection ends.
    #[doc(hidden)]
    pub fn has_unread(&self) -> bool {
        self.calls.has_unread()
    }

    /// Returns whether the last request that went out has no reply, so that no reply will show that
    /// the daemon has read it.
    #[doc(hidden)]
    pub fn ends_one_way(&self) -> bool {
        self.calls.ends_one_way()
    }

    /// Returns whether the daemon owes a late reply. Until it has answered it holds a pointer to
    /// the connection, so that should not be closed.
    pub fn owes_late(&self) -> bool {
        self.calls.owes_late()
    }
}
