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
    /// Adds a reader. The call is complete when the reader's first state is there to be taken; the
    /// reader ends if the call fails or is abandoned before. In any case it is kept until it is
    /// [removed](Self::unsubscribe).
    ///
    /// Without a connection it waits for one. A loss before the call is complete is not reported:
    /// the call waits for the next connection.
    ///
    /// At most `capacity` waits for the reader; see
    /// [`Overflow`](crate::qb::service::Overflow).
    pub fn subscribe(
        &mut self,
        topic: S::Topic,
        begin: Begin,
        capacity: impl Into<Capacity>,
        deadline: Option<Instant>,
    ) -> (ReaderId, Ticket) {
        self.subscriptions.subscribe(topic, begin, capacity.into(), deadline, &mut self.calls)
    }

    /// Removes a reader. The last one ends the subscription.
    pub fn unsubscribe(&mut self, reader: ReaderId) {
        self.subscriptions.unsubscribe(reader, &mut self.calls);
    }

    /// As [`unsubscribe`](Self::unsubscribe). The call is complete when the subscription has ended:
    /// the daemon has ended it or the connection is lost; or at once if other readers keep it or
    /// there is nothing to end.
    pub fn unsubscribe_call(&mut self, reader: ReaderId, deadline: Option<Instant>) -> Ticket {
        self.subscriptions.unsubscribe_call(reader, deadline, &mut self.calls)
    }

    /// Moves what waits for a reader to the end of `batch`, and nothing is copied if that is empty.
    /// Returns the end that follows, if there is one.
    ///
    /// Call it once the reader's first state is there: what came before is forgotten if the
    /// connection is lost.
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

    /// Returns the current state, as far as events show it; `None` if it is not known: there is no
    /// connection, it has not come in full yet, or the daemon [is silent](Self::is_silent). It may
    /// be ahead of what the reader has taken.
    pub fn view(&self, reader: ReaderId) -> Option<&S::View> {
        self.subscriptions.view(reader).filter(|_| !self.is_silent())
    }

    /// Returns what the daemon calls the subscription of a reader, while it is established.
    pub fn handle(&self, reader: ReaderId) -> Option<&S::Handle> {
        self.subscriptions.handle(reader)
    }

    /// Handles a message of the event channel, which was received at this time.
    ///
    /// # Errors
    ///
    /// If it is malformed. The connection is unusable then.
    pub fn handle_event(
        &mut self,
        message: &mut BytesMut,
        now: Instant,
    ) -> Result<(), DecodeError> {
        self.heard(now);
        self.subscriptions.handle_event(message, now, &mut self.calls)
    }

    /// The event channel was found empty, after every response at hand had been handled.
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
