//! A reader's bounded queue, and what happens when it is full.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::error::LossReason;
use super::keys::{SubscriptionId, Ticket};
use crate::qb::CsError;
use crate::qb::service::{Overflow, Service, View};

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
    /// Its index in the subscription's list of readers, until it ends.
    pub(super) position: Option<usize>,
    /// Whether it gets events. If not, it waits for a subscription that covers its topic, or for a
    /// silent daemon.
    pub(super) attached: bool,
    /// The call that waits for the initial state.
    pub(super) call: Option<Ticket>,
    /// Whether it got `Lost` and not yet `Restored`.
    pub(super) is_lost: bool,
    /// Whether it got events since `Lost`.
    has_events_since_loss: bool,
    pub(super) end: Option<End>,
    /// Whether it was reported readable since its items were last taken.
    pub(super) notified: bool,
    capacity: Capacity,
    pub(super) overflow: Overflow,
    pub(super) grace: Grace,
    /// The limit that ended it.
    pub(super) exceeded: Option<QueueLimit>,
    /// The number of events in the queue.
    events: usize,
    /// The memory that those events hold.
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

/// A summary of the items that were dropped from a full queue.
#[derive(Debug)]
struct Dropped<S: Service> {
    /// Whether a `Restored` preceded all missed events.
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
            has_events_since_loss: false,
            end: None,
            notified: false,
            capacity,
            overflow: S::OVERFLOW,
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
            self.has_events_since_loss = self.is_lost;
        }
        self.queue.push_back(item);
        // Repeated reconnections must not grow the queue without limit, even if they bring no events.
        if self.queue.len() - self.events > self.capacity.events.saturating_add(2) {
            self.make_room();
        }
    }

    /// Returns whether an event of `held` bytes would exceed the capacity. The byte limit never rejects
    /// the first event that holds any.
    #[inline]
    fn is_full_for(&self, held: usize) -> bool {
        let Capacity { events, bytes } = self.capacity;
        (self.events > 0 && self.events >= events)
            || (self.bytes > 0 && self.bytes.saturating_add(held) > bytes)
    }

    /// Returns whether the next event may not fit.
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
        match self.overflow {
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
                    // If only a `Restored` was dropped so far, the reader has that connection's whole
                    // state, and still gets the item.
                    let only_restored =
                        dropped.restored && dropped.lost.is_none() && dropped.missed == 0;
                    *dropped = Dropped {
                        restored_before: dropped.restored_before || only_restored,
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

    /// Handles the loss of the connection. Returns whether to report it, which is needless if the
    /// reader has had no event since the last `Lost`.
    pub(super) fn lost(&mut self) -> bool {
        let attached = std::mem::take(&mut self.attached);
        let should_report = attached && (!self.is_lost || self.has_events_since_loss);
        self.is_lost |= should_report;
        self.has_events_since_loss &= !should_report;
        should_report
    }

    /// Handles the completion of the initial state. Returns whether it follows a loss.
    pub(super) fn restored(&mut self) -> bool {
        self.has_events_since_loss = false;
        std::mem::take(&mut self.is_lost)
    }

    /// Discards a partial initial state.
    pub(super) fn clear(&mut self) {
        self.queue.clear();
        self.events = 0;
        self.bytes = 0;
        self.dropped = None;
    }

    /// Moves all items to `batch`. Returns the reason if the reader ends after them.
    pub(super) fn take(&mut self, batch: &mut VecDeque<Item<S::Event>>) -> Option<End> {
        self.notified = false;
        self.grace.took(self.events);
        self.events = 0;
        self.bytes = 0;
        if let Some(dropped) = self.dropped.take() {
            dropped.append_to(batch);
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
    /// Appends the items that replace the dropped ones. Replayed events do not count as missed,
    /// but a replay that alters one is always reported as a lag.
    fn append_to(self, batch: &mut VecDeque<Item<S::Event>>) {
        batch.extend(self.restored_before.then_some(Item::Restored));
        let replay = self.view.replay();
        let missed = self.missed.saturating_sub(replay.len() as u64);
        let missed = missed.max(self.view.alters_events().into());
        if missed > 0 {
            batch.push_back(Item::Lagged { missed });
        }
        batch.extend(self.lost.map(|reason| Item::Lost { reason }));
        batch.extend(replay.into_iter().map(Item::Event));
        batch.extend(self.restored.then_some(Item::Restored));
    }
}

/// The pause that each event taken makes up for. No daemon sends faster, so a reader that needs
/// less per event is not the bottleneck, even if it never finds its queue empty.
const CREDIT_PER_EVENT: Duration = Duration::from_micros(1);

/// Bounded backpressure: how long a reader with a full queue may keep events in the connection.
///
/// The daemon buffers without limit what it cannot deliver. So the pauses that a reader causes add
/// up, and once they reach its grace period it causes no more until it has caught up. The default
/// period is zero.
#[derive(Debug, Default)]
pub(super) struct Grace {
    period: Duration,
    /// The remainder of the period, as of the start of the current pause.
    left: Duration,
    paused_until: Option<Instant>,
}

impl Grace {
    pub(super) fn new(period: Duration) -> Self {
        Self { period, left: period, paused_until: None }
    }

    #[inline]
    pub(super) fn is_spent(&self) -> bool {
        self.left.is_zero()
    }

    pub(super) fn paused_until(&self) -> Option<Instant> {
        self.paused_until
    }

    /// Starts a pause, if one is allowed and none is running. Returns when it expires.
    pub(super) fn pause(&mut self, now: Instant) -> Option<Instant> {
        if self.is_spent() || self.paused_until.is_some() {
            return None;
        }
        self.paused_until = now.checked_add(self.left);
        self.paused_until
    }

    /// Ends the current pause, and charges its length.
    pub(super) fn resume(&mut self, now: Instant) {
        if let Some(until) = self.paused_until.take() {
            self.left = self.left.min(until.saturating_duration_since(now));
        }
    }

    /// Forfeits the remainder of the period.
    pub(super) fn spend(&mut self) {
        self.left = Duration::ZERO;
    }

    /// The reader has taken its whole queue. Taking no events means that it has caught up.
    pub(super) fn took(&mut self, events: usize) {
        if events == 0 {
            self.left = self.period;
        } else if !self.is_spent() {
            let credit = CREDIT_PER_EVENT * u32::try_from(events).unwrap_or(u32::MAX);
            self.left = self.left.saturating_add(credit).min(self.period);
        }
    }
}
