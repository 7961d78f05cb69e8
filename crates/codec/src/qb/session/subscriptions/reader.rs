use std::collections::VecDeque;

use super::grace::Grace;
use crate::qb::CsError;
use crate::qb::service::{Overflow, Service, View};
use crate::qb::session::error::LossReason;
use crate::qb::session::keys::{SubscriptionId, Ticket};

/// An item of a reader's stream.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Item<E> {
    /// An event.
    Event(E),
    /// `missed` events were dropped because the reader fell behind. Events that describe the
    /// resulting state follow.
    Lagged {
        /// The number of dropped events.
        missed: u64,
    },
    /// The connection was lost, so the previous state is stale. The full state follows after
    /// reconnecting. This item repeats if the next connection is lost partway through that state.
    Lost {
        /// The cause.
        reason: LossReason,
    },
    /// The client has reconnected, and the current state has been delivered.
    Restored,
}

/// The reason why a reader's stream has ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum End {
    /// Everything requested has been delivered.
    Complete,
    /// The daemon refused the subscription.
    Refused(CsError),
    /// The reader was too slow for a service that allows no gaps.
    Overflowed,
    /// The client is closed.
    Closed,
}

/// The starting point of a reader. After a reconnection, every reader gets the current state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Begin {
    /// Start with the current state.
    Snapshot,
    /// Start with the next event.
    Now,
}

/// One reader of a subscription: a bounded queue.
#[derive(Debug)]
pub(super) struct Reader<S: Service> {
    pub(super) subscription: SubscriptionId,
    pub(super) topic: S::Topic,
    pub(super) begin: Begin,
    /// Its place in the subscription's list of readers, while it is in it.
    pub(super) position: Option<usize>,
    /// Whether the events of what was started are for it.
    pub(super) attached: bool,
    /// The call that waits for the first state.
    pub(super) call: Option<Ticket>,
    /// Whether it got `Lost` and not yet `Restored`.
    pub(super) is_lost: bool,
    /// Whether it got events since `Lost`.
    told_since: bool,
    pub(super) end: Option<End>,
    /// Whether its owner was notified that there is something to take.
    pub(super) notified: bool,
    capacity: Capacity,
    pub(super) grace: Grace,
    /// The limit that ended it.
    pub(super) exceeded: Option<QueueLimit>,
    /// How many items of the queue are events.
    events: usize,
    /// How much memory those hold.
    bytes: usize,
    queue: VecDeque<Item<S::Event>>,
    dropped: Option<Dropped<S>>,
}

/// The limits of a reader's queue. One event always fits.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Capacity {
    /// The maximum number of events.
    pub events: usize,
    /// The maximum total [payload size](Service::held_by) in bytes.
    pub bytes: usize,
}

/// One of the two limits of a [`Capacity`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum QueueLimit {
    /// [`Capacity::events`].
    Events,
    /// [`Capacity::bytes`].
    Bytes,
}

/// Limits the number of events, but not their size.
impl From<usize> for Capacity {
    fn from(events: usize) -> Self {
        Self { events, bytes: usize::MAX }
    }
}

/// What was dropped, folded.
#[derive(Debug)]
struct Dropped<S: Service> {
    /// Whether `Restored` comes before anything that was missed.
    restored_before: bool,
    missed: u64,
    lost: Option<LossReason>,
    restored: bool,
    view: S::View,
}

impl<S: Service> Reader<S> {
    pub(super) fn new(
        subscription: SubscriptionId,
        topic: S::Topic,
        begin: Begin,
        capacity: Capacity,
    ) -> Self {
        Self {
            subscription,
            topic,
            begin,
            position: None,
            attached: false,
            call: None,
            is_lost: false,
            told_since: false,
            end: None,
            notified: false,
            capacity,
            grace: Grace::default(),
            exceeded: None,
            events: 0,
            bytes: 0,
            queue: VecDeque::new(),
            dropped: None,
        }
    }

    #[inline(always)]
    pub(super) fn push(&mut self, item: Item<S::Event>) {
        if self.end.is_some() {
            return;
        }
        if let Item::Event(event) = &item {
            let held = S::held_by(event);
            while self.is_full_for(held) && !self.may_exceed(held) {
                self.grace.spend();
                if !self.make_room() {
                    return;
                }
            }
            self.events += 1;
            self.bytes = self.bytes.saturating_add(held);
            self.told_since = self.is_lost;
        }
        self.queue.push_back(item);
        // Connections can come and go without an event in between.
        if self.queue.len() - self.events > self.capacity.events.saturating_add(2) {
            self.make_room();
        }
    }

    /// Whether there is no room for an event that holds `held` bytes. One has room, however much it
    /// holds, if those that wait hold none.
    #[inline]
    fn is_full_for(&self, held: usize) -> bool {
        let Capacity { events, bytes } = self.capacity;
        (self.events > 0 && self.events >= events)
            || (self.bytes > 0 && self.bytes.saturating_add(held) > bytes)
    }

    /// Whether the next event may not fit.
    #[inline]
    pub(super) fn is_full(&self) -> bool {
        self.events >= self.capacity.events || self.bytes >= self.capacity.bytes.max(1)
    }

    /// Not every receive can wait for a pause. So while the reader has grace, its queue may grow to
    /// twice its capacity.
    fn may_exceed(&self, held: usize) -> bool {
        !self.grace.is_spent()
            && self.events / 2 < self.capacity.events
            && self.bytes.saturating_add(held) / 2 <= self.capacity.bytes
    }

    /// Returns `false` if the reader has ended instead.
    fn make_room(&mut self) -> bool {
        match S::OVERFLOW {
            Overflow::Lag => self.drop_oldest(),
            Overflow::End => {
                let by_count = self.events >= self.capacity.events || self.bytes == 0;
                self.exceeded = Some(if by_count { QueueLimit::Events } else { QueueLimit::Bytes });
                self.end = Some(End::Overflowed);
            }
        }
        self.end.is_none()
    }

    /// Folds everything up to and including the oldest event.
    fn drop_oldest(&mut self) {
        let dropped = self.dropped.get_or_insert_with(Dropped::default);
        while let Some(item) = self.queue.pop_front() {
            match item {
                Item::Event(event) => {
                    dropped.view.fold(&event);
                    dropped.missed += 1;
                    self.events -= 1;
                    self.bytes = self.bytes.saturating_sub(S::held_by(&event));
                    return;
                }
                Item::Lost { reason } => {
                    // What was delivered and taken before this connection was lost is known to be
                    // complete.
                    let was_all = dropped.restored && dropped.lost.is_none() && dropped.missed == 0;
                    *dropped = Dropped {
                        restored_before: dropped.restored_before || was_all,
                        missed: dropped.missed,
                        lost: Some(reason),
                        ..Dropped::default()
                    };
                }
                Item::Restored => dropped.restored = true,
                Item::Lagged { missed } => dropped.missed += missed,
            }
        }
    }

    /// The connection is lost. Returns whether to report that: not if the reader knows nothing of
    /// the lost connection.
    pub(super) fn lost(&mut self) -> bool {
        let attached = std::mem::take(&mut self.attached);
        let told = attached && (!self.is_lost || self.told_since);
        self.is_lost |= told;
        self.told_since &= !told;
        told
    }

    /// All of the current state was delivered. Returns whether that is after a loss.
    pub(super) fn restored(&mut self) -> bool {
        self.told_since = false;
        std::mem::take(&mut self.is_lost)
    }

    /// Forgets a first state that will not be completed.
    pub(super) fn clear(&mut self) {
        self.queue.clear();
        (self.events, self.bytes, self.dropped) = (0, 0, None);
    }

    /// Moves everything there is to `batch`. Returns the end that follows it, if there is one.
    pub(super) fn take(&mut self, batch: &mut VecDeque<Item<S::Event>>) -> Option<End> {
        self.notified = false;
        self.grace.took(self.events);
        (self.events, self.bytes) = (0, 0);
        if let Some(dropped) = self.dropped.take() {
            dropped.tell(batch);
        }
        if batch.is_empty() {
            std::mem::swap(batch, &mut self.queue);
        } else {
            batch.append(&mut self.queue);
        }
        self.end
    }
}

impl<S: Service> Default for Dropped<S> {
    fn default() -> Self {
        Self {
            restored_before: false,
            missed: 0,
            lost: None,
            restored: false,
            view: S::View::default(),
        }
    }
}

impl<S: Service> Dropped<S> {
    /// What is delivered again was not missed.
    fn tell(self, batch: &mut VecDeque<Item<S::Event>>) {
        batch.extend(self.restored_before.then_some(Item::Restored));
        let replay = self.view.replay();
        let missed = self.missed.saturating_sub(replay.len() as u64);
        if missed > 0 {
            batch.push_back(Item::Lagged { missed });
        }
        batch.extend(self.lost.map(|reason| Item::Lost { reason }));
        batch.extend(replay.into_iter().map(Item::Event));
        batch.extend(self.restored.then_some(Item::Restored));
    }
}
