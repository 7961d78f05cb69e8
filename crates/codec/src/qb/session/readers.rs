//! Readers come and go, events in.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bytes::BytesMut;

use super::Session;
use super::keys::{ReaderId, Ticket};
use super::subscriptions::{Begin, Capacity, End, Item, QueueLimit};
use crate::DecodeError;
use crate::qb::service::Service;

impl<S: Service> Session<S> {
    /// Adds a reader. The call completes once its initial state is available.
    ///
    /// If the call fails or is abandoned earlier, the reader ends. It must be
    /// [removed](Self::unsubscribe) in either case. The call waits while disconnected, and does not
    /// report a connection that is lost before it completes.
    ///
    /// `capacity` limits the reader's queue; see [`Overflow`](crate::qb::service::Overflow).
    pub fn subscribe(
        &mut self,
        topic: S::Topic,
        begin: Begin,
        capacity: impl Into<Capacity>,
        deadline: Option<Instant>,
    ) -> (ReaderId, Ticket) {
        self.subscriptions.subscribe(topic, begin, capacity.into(), deadline, &mut self.calls)
    }

    /// Removes a reader. Removing the last one closes the subscription.
    pub fn unsubscribe(&mut self, reader: ReaderId) {
        self.subscriptions.unsubscribe(reader, &mut self.calls);
    }

    /// Like [`unsubscribe`](Self::unsubscribe), but returns a call that completes when the daemon
    /// confirms or the connection is lost. It completes immediately if other readers remain or
    /// there is nothing to close.
    pub fn unsubscribe_call(&mut self, reader: ReaderId, deadline: Option<Instant>) -> Ticket {
        self.subscriptions.unsubscribe_call(reader, deadline, &mut self.calls)
    }

    /// Appends a reader's queued items to `batch`, without copying if `batch` is empty. Returns the
    /// reason if the reader ends after them.
    ///
    /// Call this only once the initial state is available, because a partial state is discarded if
    /// the connection is lost.
    pub fn take_items(
        &mut self,
        reader: ReaderId,
        batch: &mut VecDeque<Item<S::Event>>,
    ) -> Option<End> {
        self.subscriptions.take_items(reader, batch)
    }

    /// Returns whether anything has happened to a reader since it last took its items.
    #[doc(hidden)]
    pub fn is_readable(&self, reader: ReaderId) -> bool {
        self.subscriptions.is_readable(reader)
    }

    /// Lets a new reader [pause](Self::is_paused) receiving when its queue is full, for `period` in
    /// all until it next finds the queue empty. Until then the queue holds up to twice its capacity.
    #[doc(hidden)]
    pub fn set_grace(&mut self, reader: ReaderId, period: Duration) {
        self.subscriptions.set_grace(reader, period);
    }

    /// Returns whether events should stay in the connection, because a reader's queue is full. This
    /// lasts until [`end_pause`](Self::end_pause), the reader's end, or a
    /// [timeout](Self::poll_timeout).
    #[inline]
    #[doc(hidden)]
    pub fn is_paused(&self) -> bool {
        self.subscriptions.is_paused()
    }

    /// Ends the pause that a reader has caused, if any. Call it before taking the reader's items.
    #[doc(hidden)]
    pub fn end_pause(&mut self, reader: ReaderId, now: Instant) {
        self.subscriptions.end_pause(reader, now);
    }

    /// Returns the limit that a reader exceeded, if it ended with [`End::Overflowed`].
    pub fn exceeded(&self, reader: ReaderId) -> Option<QueueLimit> {
        self.subscriptions.exceeded(reader)
    }

    /// As [`exceeded`](Self::exceeded), for any reader that has not been removed. Takes linear time.
    #[doc(hidden)]
    pub fn any_exceeded(&self) -> Option<QueueLimit> {
        self.subscriptions.any_exceeded()
    }

    /// Returns the state after all received events, including those that the reader has not taken.
    /// Returns `None` while disconnected, before the initial state is complete, or while the daemon
    /// [is silent](Self::is_silent).
    pub fn view(&self, reader: ReaderId) -> Option<&S::View> {
        self.subscriptions.view(reader).filter(|_| !self.is_silent())
    }

    /// Returns the daemon's handle for a reader's subscription, while it is established.
    pub fn handle(&self, reader: ReaderId) -> Option<&S::Handle> {
        self.subscriptions.handle(reader)
    }

    /// Handles a message from the event channel, received at `now`.
    ///
    /// # Errors
    ///
    /// Fails if the message is malformed, which makes the connection unusable.
    pub fn handle_event(
        &mut self,
        message: &mut BytesMut,
        now: Instant,
    ) -> Result<(), DecodeError> {
        self.heard(now);
        self.subscriptions.handle_event(message, now, &mut self.calls)
    }

    /// Reports that the event channel was found empty after all received responses were handled.
    pub fn events_drained(&mut self) {
        self.subscriptions.events_drained(&mut self.calls);
    }

    /// Returns whether the daemon may send events: anything of a subscription stands, or is on its
    /// way.
    #[doc(hidden)]
    pub fn expects_events(&self) -> bool {
        self.subscriptions.expects_events()
    }

    /// Returns whether something waits for [`events_drained`](Self::events_drained): the end of a
    /// subscription, and the start of the next, or the first state of one.
    #[doc(hidden)]
    pub fn is_settling(&self) -> bool {
        self.subscriptions.is_settling()
    }
}
