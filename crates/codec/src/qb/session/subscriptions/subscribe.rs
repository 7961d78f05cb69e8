//! How readers come and go.

use std::time::Instant;

use super::Subscriptions;
use super::reader::{Begin, Capacity, End, Item, Reader};
use super::subscription::{Closer, Subscription};
use crate::qb::service::{Multiplicity, Service, View};
use crate::qb::session::calls::{Awaited, Calls, Outcome};
use crate::qb::session::error::CallError;
use crate::qb::session::keys::{ReaderId, SubscriptionId, Ticket};

impl<S: Service> Subscriptions<S> {
    /// Adds a reader. The call is complete when the reader's first state can be taken.
    pub(in crate::qb::session) fn subscribe(
        &mut self,
        topic: S::Topic,
        begin: Begin,
        capacity: Capacity,
        deadline: Option<Instant>,
        calls: &mut Calls<S>,
    ) -> (ReaderId, Ticket) {
        let id = match S::SUBSCRIPTIONS {
            Multiplicity::One => 0,
            Multiplicity::Many => self.next_instance(),
        };
        let reader = self.readers.insert(Reader::new(id, topic.clone(), begin, capacity));
        let call = calls.wait(Awaited::FirstState(reader), deadline);
        if let Some(reader) = self.readers.get_mut(reader) {
            reader.call = Some(call);
        }
        if calls.is_closed() {
            self.end_reader(reader, End::Closed, Err(CallError::Closed), calls);
            return (reader, call);
        }
        let subscription =
            self.by_id.entry(id).or_insert_with(|| Box::new(Subscription::new(topic)));
        let revived = subscription.wire.is_live();
        self.add(id, reader);
        if revived {
            // It is not about to end any more.
            self.ended_for_daemon(id, Ok(()), calls);
            self.attach_late(id, reader, calls);
        }
        self.reconcile(id, calls);
        (reader, call)
    }

    /// A reader of what is already started gets the current state first.
    fn attach_late(&mut self, id: SubscriptionId, key: ReaderId, calls: &mut Calls<S>) {
        let Some(subscription) = self.by_id.get(&id) else { return };
        let Some(reader) = self.readers.get_mut(key) else { return };
        if S::is_once(&subscription.topic) && !S::is_once(&reader.topic) {
            // It wants more than was asked for.
            return;
        }
        reader.attached = true;
        let is_complete = subscription.wire.is_complete();
        if reader.begin == Begin::Snapshot {
            for event in subscription.view.replay() {
                self.tell(key, Item::Event(event), calls);
            }
        }
        if is_complete {
            self.first_state_told(key, calls);
        }
    }

    /// Removes a reader. The last one ends the subscription.
    pub(in crate::qb::session) fn unsubscribe(&mut self, key: ReaderId, calls: &mut Calls<S>) {
        self.leave(key);
        let Some(reader) = self.readers.remove(key) else { return };
        if let Some(call) = reader.call {
            calls.remove(call);
        }
        self.reconcile(reader.subscription, calls);
    }

    /// As [`unsubscribe`](Self::unsubscribe). The call is complete when the subscription has ended.
    pub(in crate::qb::session) fn unsubscribe_call(
        &mut self,
        reader: ReaderId,
        deadline: Option<Instant>,
        calls: &mut Calls<S>,
    ) -> Ticket {
        let id = self.readers.get(reader).map(|reader| reader.subscription);
        self.unsubscribe(reader, calls);
        let call = calls.wait(Awaited::End(id.unwrap_or_default()), deadline);
        match id.and_then(|id| self.by_id.get_mut(&id)) {
            Some(subscription) if subscription.is_ending() => {
                subscription.closers.insert(Closer(call));
            }
            _ => calls.complete(call, Ok(Outcome::Unsubscribed)),
        }
        call
    }

    /// A call has ended before what it waits for has happened.
    pub(in crate::qb::session) fn give_up(
        &mut self,
        awaited: Awaited,
        call: Ticket,
        calls: &mut Calls<S>,
    ) {
        match awaited {
            Awaited::FirstState(key) => {
                let Some(reader) = self.readers.get_mut(key) else { return };
                if reader.call.take_if(|waiting| *waiting == call).is_some() {
                    reader.end = Some(End::Closed);
                    let id = reader.subscription;
                    self.leave(key);
                    self.reconcile(id, calls);
                }
            }
            Awaited::End(id) => {
                if let Some(subscription) = self.by_id.get_mut(&id) {
                    subscription.closers.remove(&Closer(call));
                }
            }
        }
    }

    /// Adds a reader to its subscription.
    pub(super) fn add(&mut self, id: SubscriptionId, key: ReaderId) {
        let Some(subscription) = self.by_id.get_mut(&id) else { return };
        if let Some(reader) = self.readers.get_mut(key) {
            reader.position = Some(subscription.readers.len());
            subscription.readers.push(key);
        }
    }

    /// Takes a reader out of the list of its subscription, in O(1).
    pub(super) fn leave(&mut self, key: ReaderId) {
        let Some(reader) = self.readers.get_mut(key) else { return };
        if let Some(until) = reader.grace.paused_until() {
            self.pauses.remove(&(until, key.slot()));
        }
        let (id, Some(position)) = (reader.subscription, reader.position.take()) else { return };
        let Some(subscription) = self.by_id.get_mut(&id) else { return };
        subscription.readers.swap_remove(position);
        if let Some(&moved) = subscription.readers.get(position) {
            if let Some(reader) = self.readers.get_mut(moved) {
                reader.position = Some(position);
            }
        }
    }
}
