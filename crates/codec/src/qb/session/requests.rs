//! Requests out, replies in, and the calls they belong to.

use std::time::Instant;

use bytes::BytesMut;

use super::Session;
use super::calls::{Outcome, Owner};
use super::error::{CallError, ProtocolError};
use super::keys::Ticket;
use crate::qb::service::{Epoch, Service};

impl<S: Service> Session<S> {
    /// Queues a request. While disconnected, it waits for the next connection until its deadline.
    pub fn call(&mut self, request: S::Request, deadline: Option<Instant>) -> Ticket {
        self.calls.call(request, deadline)
    }

    /// Like [`call`](Self::call), but bound to the connection of `epoch`, as an iteration or a
    /// group message is.
    ///
    /// # Errors
    ///
    /// Returns [`CallError::Lost`] if that connection is lost, and [`CallError::Closed`] if the
    /// session is closed.
    pub fn call_in(
        &mut self,
        epoch: Epoch,
        request: S::Request,
        deadline: Option<Instant>,
    ) -> Result<Ticket, CallError> {
        self.calls.call_in(epoch, request, deadline)
    }

    /// Queues a request on the connection of `epoch`, behind other calls, and discards its reply.
    /// The request is dropped if that connection is lost.
    pub fn call_detached(&mut self, epoch: Epoch, request: S::Request) {
        self.calls.call_detached(epoch, request);
    }

    /// Takes the outcome of a call if it has completed, which invalidates the ticket.
    pub fn take(&mut self, ticket: Ticket) -> Option<Result<Outcome<S>, CallError>> {
        self.calls.take(ticket)
    }

    /// Returns whether [`take`](Self::take) would return an outcome.
    #[inline]
    #[doc(hidden)]
    pub fn is_complete(&self, ticket: Ticket) -> bool {
        self.calls.is_complete(ticket)
    }

    /// Cancels a call. An unsent request is dropped. The reply to a sent one is discarded, and its
    /// effect [undone](Service::undo).
    pub fn abandon(&mut self, ticket: Ticket) {
        let awaited = self.calls.awaited(ticket);
        self.calls.abandon(ticket);
        if let Some(awaited) = awaited {
            self.subscriptions.give_up(awaited, ticket, &mut self.calls);
        }
    }

    /// Sets whether the daemon applies flow control. Call this before [`transmit`](Self::transmit).
    pub fn set_stopped(&mut self, stopped: bool) {
        self.calls.set_stopped(stopped);
    }

    /// Returns `true` if a request is held back by flow control. The daemon does not announce when
    /// that ends, so poll the flow-control word meanwhile.
    pub fn waits_for_flow(&self) -> bool {
        self.calls.waits_for_flow()
    }

    /// Passes the head and body of the next ready request to `send`, and returns whether there was
    /// one. The head is encoded into `head`, replacing its contents.
    ///
    /// A call whose request or reply can never fit fails here with [`CallError::TooLarge`].
    ///
    /// # Errors
    ///
    /// Returns the error of `send`. The request then stays at the front of the queue.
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

    /// Handles a message from the response channel, and leaves unspecified bytes in `message`.
    ///
    /// The reply is held while it could also belong to a later request in flight, so a dropped reply
    /// never gives a call the outcome of another. While any are [`held`](Self::held), call
    /// [`check_held`](Self::check_held) periodically.
    ///
    /// # Errors
    ///
    /// Fails if a reply is malformed or out of order, which makes the connection unusable.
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

    /// Checks the held replies. After 250 ms without a further reply, queues a
    /// [ping](Service::ping), whose reply would reveal a gap.
    ///
    /// # Errors
    ///
    /// Fails after 30 s, which makes the connection unusable.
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

    /// Matches a response to the oldest request in flight, assuming that the daemon has dropped
    /// none. Prefer [`receive_response`](Self::receive_response), and do not mix the two.
    ///
    /// # Errors
    ///
    /// Fails if the response is malformed or unexpected, which makes the connection unusable.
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

    /// Returns the number of pending requests, sent or not.
    pub fn under_way(&self) -> usize {
        self.owed() + self.queued()
    }

    /// Returns the number of outstanding replies.
    pub fn owed(&self) -> usize {
        self.calls.owed()
    }

    /// Returns the number of requests waiting to be sent.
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

    /// Returns `true` if a late reply is outstanding. Keep the connection open until it arrives,
    /// because the daemon holds a pointer to it.
    pub fn owes_late(&self) -> bool {
        self.calls.owes_late()
    }
}
