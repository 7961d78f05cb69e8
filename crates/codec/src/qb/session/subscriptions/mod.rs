//! Subscriptions and their readers.
//!
//! What readers want and what the daemon was asked for can differ. Whatever happens changes one of the
//! two, and then [`reconcile`](Subscriptions::reconcile) makes the [calls](super::calls) that follow.

mod events;
mod grace;
mod pauses;
mod reader;
mod reconcile;
mod subscribe;
mod subscription;
mod tell;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Instant;

use self::reader::Reader;
use self::subscription::{Subscription, Wire};
use super::calls::{Awaited, Calls};
use super::error::{CallError, LossReason};
use super::keys::{ReaderId, ReaderKey, SubscriptionId};
use super::output::Output;
use super::slots::Slots;
use crate::qb::service::Service;

pub use self::reader::{Begin, Capacity, End, Item, QueueLimit};

/// All subscriptions of a client, and their readers.
#[derive(Debug)]
pub(super) struct Subscriptions<S: Service> {
    /// Boxed, because a node of the map has room for eleven, and most clients have one.
    by_id: BTreeMap<SubscriptionId, Box<Subscription<S>>>,
    /// Those that wait until the event channel was found empty.
    settling: BTreeSet<SubscriptionId>,
    /// When a request is sent again to which the daemon answered "try again".
    again: BTreeSet<(Instant, SubscriptionId)>,
    readers: Slots<Reader<S>, ReaderKey>,
    /// The readers that pause receiving, by when that expires and their slot.
    pauses: BTreeMap<(Instant, usize), ReaderId>,
    last_instance: u64,
    output: VecDeque<Output>,
}

impl<S: Service> Default for Subscriptions<S> {
    fn default() -> Self {
        Self {
            by_id: BTreeMap::new(),
            settling: BTreeSet::new(),
            again: BTreeSet::new(),
            readers: Slots::default(),
            pauses: BTreeMap::new(),
            last_instance: 0,
            output: VecDeque::new(),
        }
    }
}

impl<S: Service> Subscriptions<S> {
    /// There is a connection: subscriptions start.
    pub(super) fn connected(&mut self, calls: &mut Calls<S>) {
        self.reconcile_all(calls);
    }

    /// The connection is lost, and with it the daemon's subscriptions. They start again with the next.
    pub(super) fn connection_lost(&mut self, reason: LossReason, calls: &mut Calls<S>) {
        let mut told = Vec::new();
        for id in self.forget_wires(calls) {
            let Some(subscription) = self.by_id.get(&id) else { continue };
            for &key in &subscription.readers {
                let Some(reader) = self.readers.get_mut(key) else { continue };
                // One that waits for its first state goes on waiting, and knows of no loss.
                if reader.call.is_some() {
                    reader.attached = false;
                    reader.clear();
                } else if reader.lost() {
                    told.push(key);
                }
            }
        }
        told.into_iter().for_each(|key| self.tell(key, Item::Lost { reason }, calls));
        self.reconcile_all(calls);
    }

    /// The client is closed: every reader ends.
    pub(super) fn close(&mut self, calls: &mut Calls<S>) {
        for id in self.forget_wires(calls) {
            let Some(subscription) = self.by_id.get(&id) else { continue };
            for key in subscription.readers.clone() {
                self.end_reader(key, End::Closed, Err(CallError::Closed), calls);
            }
        }
        self.reconcile_all(calls);
    }

    /// The daemon has no subscription any more. Returns the ids of all.
    fn forget_wires(&mut self, calls: &mut Calls<S>) -> Vec<SubscriptionId> {
        self.settling.clear();
        let ids: Vec<_> = self.by_id.keys().copied().collect();
        for &id in &ids {
            self.set_wire(id, Wire::Idle);
            self.ended_for_daemon(id, Ok(()), calls);
        }
        ids
    }

    /// Moves what waits for a reader to the end of `batch`. Returns the end that follows.
    pub(super) fn take_items(
        &mut self,
        reader: ReaderId,
        batch: &mut VecDeque<Item<S::Event>>,
    ) -> Option<End> {
        match self.readers.get_mut(reader) {
            Some(reader) => reader.take(batch),
            None => Some(End::Closed),
        }
    }

    pub(super) fn is_readable(&self, reader: ReaderId) -> bool {
        self.readers.get(reader).is_none_or(|reader| reader.notified)
    }

    pub(super) fn exceeded(&self, reader: ReaderId) -> Option<QueueLimit> {
        self.readers.get(reader)?.exceeded
    }

    pub(super) fn any_exceeded(&self) -> Option<QueueLimit> {
        self.readers.keys().find_map(|reader| self.exceeded(reader))
    }

    /// The current state, once all of it has come.
    pub(super) fn view(&self, reader: ReaderId) -> Option<&S::View> {
        let subscription = self.subscription_of(reader)?;
        subscription.wire.is_complete().then_some(&subscription.view)
    }

    /// What the daemon calls the subscription of a reader.
    pub(super) fn handle(&self, reader: ReaderId) -> Option<&S::Handle> {
        match &self.subscription_of(reader)?.wire {
            Wire::Stands { handle, .. } => Some(handle),
            _ => None,
        }
    }

    /// Whether the daemon was asked for what a call waits for, and may act on it.
    pub(super) fn is_asked_for(&self, awaited: Awaited, calls: &Calls<S>) -> bool {
        let wire = match awaited {
            Awaited::FirstState(reader) => self.subscription_of(reader),
            Awaited::End(id) => self.by_id.get(&id).map(Box::as_ref),
        }
        .map(|subscription| &subscription.wire);
        match (awaited, wire) {
            (Awaited::FirstState(_), Some(Wire::Opening { call }))
            | (Awaited::End(_), Some(Wire::Closing { call, .. })) => calls.is_sent(*call),
            (Awaited::FirstState(_), Some(Wire::Stands { .. } | Wire::Paused)) => true,
            _ => false,
        }
    }

    fn subscription_of(&self, reader: ReaderId) -> Option<&Subscription<S>> {
        let reader = self.readers.get(reader).filter(|reader| reader.attached)?;
        self.by_id.get(&reader.subscription).map(Box::as_ref)
    }

    /// Whether the daemon may send events.
    pub(super) fn expects_events(&self) -> bool {
        !self.by_id.is_empty()
    }

    /// Whether any waits until the event channel was found empty.
    pub(super) fn is_settling(&self) -> bool {
        !self.settling.is_empty()
    }

    /// How many subscriptions and readers are stored, and how many of them pause.
    pub(super) fn stored(&self) -> [usize; 3] {
        [self.by_id.len(), self.readers.len(), self.again.len() + self.pauses.len()]
    }

    pub(super) fn has_output(&self) -> bool {
        !self.output.is_empty()
    }

    pub(super) fn poll_output(&mut self) -> Option<Output> {
        self.output.pop_front()
    }

    /// When a pause is over.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        let again = self.again.first().map(|&(at, _)| at);
        again.into_iter().chain(self.pauses.keys().next().map(|&(at, _)| at)).min()
    }
}
