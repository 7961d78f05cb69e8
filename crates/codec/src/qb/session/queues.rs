//! The queues that calls wait in: lanes until they are sent, and deadlines until they complete.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use super::keys::Ticket;
use crate::qb::service::{Request, Service};

/// Selects the queue that a request waits in. Each lane is first in, first out.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Lane {
    /// The session's own requests, before all others.
    Own,
    /// Requests of users.
    Main,
    /// The stream of messages that causes flow control, after all others.
    Gated,
}

#[derive(Debug, Default)]
pub(super) struct Lanes {
    queues: [Queue; 3],
}

#[derive(Debug, Default)]
pub(super) struct Queue {
    pub(super) calls: Fifo<Ticket>,
    /// The lane sends nothing before this time, because its first request awaits a retry.
    pub(super) paused_until: Option<Instant>,
    /// The gated call in progress. It has the lane to itself, so that the fragments of one message are
    /// not interleaved with other messages.
    pub(super) held_by: Option<Ticket>,
}

impl Lane {
    pub(super) const ALL: [Self; 3] = [Self::Own, Self::Main, Self::Gated];

    /// Returns the lane for a user's request.
    pub(super) fn of<S: Service>(request: &S::Request) -> Self {
        if request.is_gated() { Self::Gated } else { Self::Main }
    }
}

impl Lanes {
    /// Returns the lanes with their queues, by priority.
    pub(super) fn in_order(&self) -> impl Iterator<Item = (Lane, &Queue)> {
        Lane::ALL.iter().copied().zip(&self.queues)
    }

    pub(super) fn of(&self, lane: Lane) -> &Queue {
        let [own, main, gated] = &self.queues;
        match lane {
            Lane::Own => own,
            Lane::Main => main,
            Lane::Gated => gated,
        }
    }

    pub(super) fn of_mut(&mut self, lane: Lane) -> &mut Queue {
        let [own, main, gated] = &mut self.queues;
        match lane {
            Lane::Own => own,
            Lane::Main => main,
            Lane::Gated => gated,
        }
    }

    /// Returns the number of queued calls.
    pub(super) fn len(&self) -> usize {
        self.queues.iter().map(|queue| queue.calls.len()).sum()
    }

    /// Returns when the next retry is due.
    pub(super) fn resumes_at(&self) -> Option<Instant> {
        self.queues.iter().filter_map(|queue| queue.paused_until).min()
    }

    /// Resumes the lanes whose retry is due.
    pub(super) fn resume(&mut self, now: Instant) {
        for queue in &mut self.queues {
            queue.paused_until.take_if(|until| *until <= now);
        }
    }
}

impl Queue {
    /// Returns the first call, unless the lane is paused or held by another.
    #[inline]
    pub(super) fn head(&self) -> Option<Ticket> {
        let call = *self.calls.front()?;
        let free = self.paused_until.is_none() && self.held_by.is_none_or(|held| held == call);
        free.then_some(call)
    }

    /// Releases the lane if the finished `call` held it.
    #[inline]
    pub(super) fn release(&mut self, call: Ticket) {
        if self.held_by.take_if(|held| *held == call).is_some() {
            self.paused_until = None;
        }
    }
}

/// The deadlines of calls.
///
/// Nearly all calls have the same timeout, so their deadlines arrive in order and fit a cheap queue.
/// The others go into an ordered map.
#[derive(Debug, Default)]
pub(super) struct Deadlines {
    in_order: Fifo<(Instant, Ticket)>,
    /// Keyed by time and slot, which is unique because a slot holds one call at a time.
    out_of_order: BTreeMap<(Instant, usize), Ticket>,
}

impl Deadlines {
    #[inline(always)]
    pub(super) fn insert(&mut self, at: Instant, call: Ticket) {
        if self.in_order.back().is_none_or(|(last, _)| *last <= at) {
            self.in_order.push_back((at, call));
        } else {
            self.out_of_order.insert((at, call.slot()), call);
        }
    }

    /// Removes a deadline. `is_stale` returns whether an entry's call no longer has that deadline.
    #[inline(always)]
    pub(super) fn remove(
        &mut self,
        at: Instant,
        call: Ticket,
        is_stale: impl Fn(Instant, Ticket) -> bool,
    ) {
        let was_out_of_order =
            !self.out_of_order.is_empty() && self.out_of_order.remove(&(at, call.slot())).is_some();
        if !was_out_of_order {
            self.in_order.remove(&(at, call), |&(at, call)| is_stale(at, call));
        }
    }

    pub(super) fn next(&self) -> Option<Instant> {
        let in_order = self.in_order.front().map(|&(at, _)| at);
        let out_of_order = self.out_of_order.first_key_value().map(|(&(at, _), _)| at);
        in_order.into_iter().chain(out_of_order).min()
    }

    /// Returns a call whose deadline has passed. It stays until it is [removed](Self::remove).
    pub(super) fn passed(&self, now: Instant) -> Option<Ticket> {
        let in_order = self.in_order.front().copied();
        let out_of_order = self.out_of_order.first_key_value().map(|(&(at, _), &call)| (at, call));
        let is_past = |&(at, _): &(Instant, Ticket)| at <= now;
        in_order.into_iter().chain(out_of_order).find(is_past).map(|(_, call)| call)
    }

    pub(super) fn len(&self) -> usize {
        self.in_order.len() + self.out_of_order.len()
    }
}

/// The number of stale entries that never triggers a compaction.
const SLACK: usize = 64;

/// A queue with lazy removal from any position, in amortised O(1) and without allocating.
///
/// A removed entry is *stale*. It stays until it reaches the front, or until more than half of the
/// queue is stale, so the front entry never is. Only the owner knows which entries are stale, so the
/// methods take a predicate.
#[derive(Debug)]
pub(super) struct Fifo<T> {
    entries: VecDeque<T>,
    /// The number of stale entries.
    stale: usize,
}

impl<T> Default for Fifo<T> {
    fn default() -> Self {
        Self { entries: VecDeque::new(), stale: 0 }
    }
}

impl<T: PartialEq> Fifo<T> {
    pub(super) fn push_back(&mut self, entry: T) {
        self.entries.push_back(entry);
    }

    pub(super) fn push_front(&mut self, entry: T) {
        self.entries.push_front(entry);
    }

    pub(super) fn front(&self) -> Option<&T> {
        self.entries.front()
    }

    pub(super) fn back(&self) -> Option<&T> {
        self.entries.back()
    }

    /// Removes the front entry, and the stale ones behind it.
    #[inline(always)]
    pub(super) fn pop_front(&mut self, is_stale: impl Fn(&T) -> bool) -> Option<T> {
        let entry = self.entries.pop_front();
        if self.stale > 0 {
            self.clear_front(is_stale);
        }
        entry
    }

    /// Removes an entry, for which `is_stale` must now return `true`.
    #[inline(always)]
    pub(super) fn remove(&mut self, entry: &T, is_stale: impl Fn(&T) -> bool) {
        // Most calls finish in order.
        if self.entries.front() == Some(entry) {
            self.pop_front(is_stale);
        } else {
            self.remove_lazily(is_stale);
        }
    }

    #[cold]
    #[inline(never)]
    fn remove_lazily(&mut self, is_stale: impl Fn(&T) -> bool) {
        self.stale += 1;
        if self.stale > SLACK + self.entries.len() / 2 {
            self.entries.retain(|entry| !is_stale(entry));
            self.stale = 0;
        }
    }

    #[cold]
    #[inline(never)]
    fn clear_front(&mut self, is_stale: impl Fn(&T) -> bool) {
        while self.stale > 0 && self.entries.front().is_some_and(&is_stale) {
            self.entries.pop_front();
            self.stale -= 1;
        }
    }

    /// Returns the number of live entries.
    pub(super) fn len(&self) -> usize {
        self.entries.len() - self.stale
    }

    /// Returns the number of entries, including stale ones.
    #[cfg(test)]
    pub(super) fn stored(&self) -> usize {
        self.entries.len()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn stale_entries_are_compacted_and_never_at_the_front() {
        let stale = RefCell::new(BTreeSet::new());
        let is_stale = |entry: &u32| stale.borrow().contains(entry);
        let mut fifo = Fifo::default();
        (0..10_000).for_each(|entry| fifo.push_back(entry));
        for entry in (1..10_000).rev() {
            stale.borrow_mut().insert(entry);
            fifo.remove(&entry, is_stale);
            assert!(
                fifo.stored() <= 2 * fifo.len() + 2 * SLACK,
                "{} of {}",
                fifo.stored(),
                fifo.len()
            );
        }
        assert_eq!((fifo.front(), fifo.len()), (Some(&0), 1));
        stale.borrow_mut().insert(0);
        fifo.remove(&0, is_stale);
        assert_eq!((fifo.front(), fifo.len(), fifo.stored()), (None, 0, 0));
    }

    #[test]
    fn compaction_starts_once_more_than_the_slack_and_half_of_the_entries_are_stale() {
        for popped in [0, 10] {
            let mut fifo = Fifo::default();
            (0..200).for_each(|entry| fifo.push_back(entry));
            (36..200).rev().for_each(|first| fifo.remove(&first, |&entry| entry >= first));
            assert_eq!(fifo.stored(), 200);
            (0..popped).for_each(|_| _ = fifo.pop_front(|&entry| entry >= 36));
            fifo.remove(&35, |&entry| entry >= 35);
            assert_eq!(fifo.stored(), 35 - popped);
        }
    }

    #[test]
    fn pop_front_skips_stale_entries() {
        let stale = RefCell::new(BTreeSet::new());
        let is_stale = |entry: &u32| stale.borrow().contains(entry);
        let mut fifo = Fifo::default();
        (0..4).for_each(|entry| fifo.push_back(entry));
        stale.borrow_mut().insert(1);
        fifo.remove(&1, is_stale);
        assert_eq!(fifo.pop_front(is_stale), Some(0));
        fifo.push_front(9);
        assert_eq!((fifo.front(), fifo.back()), (Some(&9), Some(&3)));
        assert_eq!(fifo.pop_front(is_stale), Some(9));
        assert_eq!((fifo.pop_front(is_stale), fifo.len()), (Some(2), 1));
    }
}
