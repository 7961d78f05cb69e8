//! Events in.

use std::time::Instant;

use bytes::BytesMut;

use super::Subscriptions;
use super::reader::{Begin, End, Item};
use super::subscription::Wire;
use crate::DecodeError;
use crate::qb::service::{Multiplicity, Overflow, Route, Service, Snapshot, View};
use crate::qb::session::calls::{Calls, Outcome};
use crate::qb::session::keys::SubscriptionId;
use crate::qb::session::output::Output;

impl<S: Service> Subscriptions<S> {
    /// Handles a message of the event channel, which was received at this time.
    pub(in crate::qb::session) fn handle_event(
        &mut self,
        message: &mut BytesMut,
        now: Instant,
        calls: &mut Calls<S>,
    ) -> Result<(), DecodeError> {
        let mut event = S::decode_event(message)?;
        if let Some(epoch) = calls.epoch() {
            S::received(&mut event, epoch, now);
        }
        let route = S::route(&event);
        let id = match (S::SUBSCRIPTIONS, route) {
            (Multiplicity::Many, Route::Instance(instance)) => instance,
            _ => 0,
        };
        let Some(subscription) = self.by_id.get_mut(&id) else { return Ok(()) };
        let is_ours = match route {
            Route::Instance(instance) => instance == subscription.instance,
            Route::Any => true,
        };
        if !is_ours || !subscription.wire.is_live() {
            return Ok(());
        }
        subscription.view.fold(&event);
        let complete = subscription.wire.is_complete() || S::SNAPSHOT == Snapshot::None;
        let mut overflowed = false;
        let mut tell = |key, event| {
            let Some(reader) = self.readers.get_mut(key) else { return };
            // After a loss, the state of the new connection is for all.
            let wanted = complete || reader.begin == Begin::Snapshot || reader.is_lost;
            if reader.attached && wanted {
                reader.push(Item::Event(event));
                overflowed |= reader.end.is_some();
                // Before its first state a reader cannot take anything.
                if reader.is_full() && reader.call.is_none() {
                    if let Some(until) = reader.grace.pause(now) {
                        self.pauses.insert((until, key.slot()), key);
                    }
                }
                if !std::mem::replace(&mut reader.notified, true) {
                    self.output.push_back(Output::Readable(key));
                }
            }
        };
        if let Some((&last, others)) = subscription.readers.split_last() {
            others.iter().for_each(|&key| tell(key, event.clone()));
            tell(last, event);
        }
        if overflowed && S::OVERFLOW == Overflow::End {
            self.end_overflowed(id, calls);
        }
        if S::SNAPSHOT == Snapshot::AfterReply && !complete {
            self.check_complete(id, calls);
            self.reconcile(id, calls);
        }
        Ok(())
    }

    /// The event channel was found empty, after every response at hand had been handled.
    pub(in crate::qb::session) fn events_drained(&mut self, calls: &mut Calls<S>) {
        if self.settling.is_empty() {
            return;
        }
        for id in std::mem::take(&mut self.settling) {
            match self.by_id.get_mut(&id) {
                Some(subscription) if matches!(subscription.wire, Wire::Draining) => {
                    subscription.wire = Wire::Idle;
                }
                _ => self.check_complete(id, calls),
            }
            self.reconcile(id, calls);
        }
    }

    /// Readers that were too slow count no more.
    fn end_overflowed(&mut self, id: SubscriptionId, calls: &mut Calls<S>) {
        let Some(subscription) = self.by_id.get(&id) else { return };
        let over = |key: &_| self.readers.get(*key).is_some_and(|reader| reader.end.is_some());
        let ended: Vec<_> = subscription.readers.iter().copied().filter(over).collect();
        for key in ended {
            self.end_reader(key, End::Overflowed, Ok(Outcome::Subscribed), calls);
        }
        self.reconcile(id, calls);
    }
}
