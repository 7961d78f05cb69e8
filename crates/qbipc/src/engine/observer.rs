//! Wakes an event loop for state that it reads instead of taking events, such as a quorum watch's.
//!
//! The descriptor cannot tell when its loop waits, so it counts the loop's reads. A change keeps it
//! readable for more reads than one turn makes: the loop is woken wherever in a turn the change
//! arrives, and does not spin if it never reads the state.
//!
//! A program can read a state any number of times in one turn, or on other threads. Such reads
//! therefore do not count against a change that another handle or method is expected to read. Only
//! what an event loop alone does counts then: emptying a reader, or polling a clone without a waker.
//!
//! Polls of a clone with a waker may come from a task or from a loop that spins. They never use up a
//! change, but snooze it after as many turns, until the next such poll or the end of a backoff.

use std::fmt;
use std::task::{Wake, Waker};

use quorate_codec::qb::service::Service;
use slab::Slab;

use super::shared::Shared;
use crate::runtime::Arc;

/// For about how many turns of the loop a change keeps the descriptor readable.
const TURNS: usize = 16;

/// Makes the event descriptor readable when the view of an internal reader changes.
///
/// Each clone counts separately, so that a task that follows one hides no change from the loop.
#[doc(hidden)]
pub struct Observer<S: Service> {
    slot: Arc<Slot<S>>,
}

/// An observer's place in the client's state. As a waker it can outlive the observer, and then
/// causes a spurious wake-up at worst.
struct Slot<S: Service> {
    shared: Arc<Shared<S>>,
    key: usize,
}

impl<S: Service> Observer<S> {
    /// Returns an observer whose initial state counts as a change.
    pub(super) fn new(shared: &Arc<Shared<S>>) -> Self {
        let mut state = shared.lock();
        let key = state.signal().add_observer(None);
        state.notify_observer(key);
        Self { slot: Arc::new(Slot { shared: Arc::clone(shared), key }) }
    }

    /// Counts a read that leaves the change pending, like `Watch::now`. Call it before reading.
    pub fn peek(&self) {
        self.slot.shared.lock().signal().peek(self.slot.key);
    }

    /// Counts a read that takes the change, like a poll of `Watch::changed`. Call it before reading.
    ///
    /// `task` is woken for the next change too, since the descriptor stays readable until that is
    /// taken.
    pub fn take(&self, task: &Waker) {
        // Cloning or dropping a waker can run user code, so both happen outside the lock.
        let task = task.clone();
        let previous = self.slot.shared.lock().signal().take(self.slot.key, task);
        drop(previous);
    }

    /// Returns the waker for a reply or a timer that the state waits for. It wakes both the event
    /// loop and the task of the last [`take`](Self::take).
    pub fn waker(&self) -> Waker {
        Waker::from(Arc::clone(&self.slot))
    }
}

impl<S: Service> Clone for Observer<S> {
    fn clone(&self) -> Self {
        let shared = Arc::clone(&self.slot.shared);
        let key = shared.lock().signal().add_observer(Some(self.slot.key));
        Self { slot: Arc::new(Slot { shared, key }) }
    }
}

impl<S: Service> Drop for Observer<S> {
    fn drop(&mut self) {
        let task = self.slot.shared.lock().signal().remove_observer(self.slot.key);
        // Dropped after the lock is released.
        drop(task);
    }
}

impl<S: Service> fmt::Debug for Observer<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Observer").finish_non_exhaustive()
    }
}

impl<S: Service> Wake for Slot<S> {
    fn wake(self: Arc<Self>) {
        self.shared.lock().notify_observer(self.key);
    }
}

/// The state of a client's observers, by key.
#[derive(Debug, Default)]
pub(super) struct Observers {
    entries: Slab<Entry>,
    /// The polls with a waker that have passed over every pending change, since a change or a snooze.
    idle_polls: usize,
}

#[derive(Debug, Default)]
struct Entry {
    /// For how many more reads it keeps the descriptor readable.
    reads_left: usize,
    /// How the next change is expected to be read. `None` until the first read.
    expected: Option<Read>,
    /// It has changed since it was last read.
    is_unread: bool,
    /// The loop has only emptied its readers since a change, so later ones wake it just once.
    is_ignored: bool,
    /// A clone has been polled with a waker since the change.
    is_passed_over: bool,
    /// Identifies an observer and its clones.
    family: Arc<()>,
    task: Option<Waker>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Read {
    Peek,
    Take,
}

impl Observers {
    pub(super) fn keys(&self) -> Vec<usize> {
        self.entries.iter().map(|(key, _)| key).collect()
    }

    pub(super) fn is_pending(&self) -> bool {
        self.entries.iter().any(|(_, entry)| entry.reads_left > 0)
    }

    pub(super) fn is_snoozed(&self) -> bool {
        self.idle_polls == TURNS && self.is_pending()
    }

    /// Adds an observer, which inherits the pending change of `original`.
    pub(super) fn insert(&mut self, original: Option<usize>) -> usize {
        let original = original.and_then(|key| self.entries.get(key));
        let reads_left = original.map_or(0, |entry| entry.reads_left);
        let family = original.map(|entry| Arc::clone(&entry.family)).unwrap_or_default();
        self.entries.insert(Entry { reads_left, family, ..Entry::default() })
    }

    /// Removes an observer, and returns the waker of its task.
    pub(super) fn remove(&mut self, key: usize) -> Option<Waker> {
        self.entries.try_remove(key)?.task
    }

    /// Replaces the waker of an observer's task, and returns the waker to drop or to wake.
    pub(super) fn swap_task(&mut self, key: usize, task: Option<Waker>) -> Option<Waker> {
        let Some(entry) = self.entries.get_mut(key) else { return task };
        std::mem::replace(&mut entry.task, task)
    }

    /// Records a change. `readers` is the number that the loop may empty in a turn.
    pub(super) fn notify(&mut self, key: usize, readers: usize) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        entry.reads_left = if entry.is_ignored { 1 } else { TURNS * readers.max(1) };
        entry.is_unread = true;
        entry.is_passed_over = false;
        self.idle_polls = 0;
    }

    /// Records a read of one observer, and counts it for all that do not wait for a read of their own.
    pub(super) fn count_read(&mut self, key: usize, read: Read) {
        if let Some(entry) = self.entries.get_mut(key) {
            entry.mark_read(read);
        }
        let entries = self.entries.iter_mut().map(|(_, entry)| entry);
        entries.filter(|entry| !entry.awaits_own_read()).for_each(Entry::count);
    }

    /// Counts that the loop has polled an observer, for its clones that wait for a read of their own.
    pub(super) fn count_for_clones(&mut self, key: usize) {
        self.waiting_clones(key).for_each(Entry::count);
    }

    /// Counts that a task or the loop has polled an observer, towards a snooze.
    pub(super) fn pass_over_clones(&mut self, key: usize) {
        self.waiting_clones(key).for_each(|entry| entry.is_passed_over = true);
        let is_idle =
            self.entries.iter().all(|(_, entry)| entry.reads_left == 0 || entry.is_passed_over);
        self.idle_polls = if is_idle && self.idle_polls < TURNS { self.idle_polls + 1 } else { 0 };
    }

    fn waiting_clones(&mut self, key: usize) -> impl Iterator<Item = &mut Entry> {
        let family = self.entries.get(key).map(|entry| Arc::as_ptr(&entry.family));
        let entries = self.entries.iter_mut().map(|(_, entry)| entry);
        entries.filter(move |entry| {
            Some(Arc::as_ptr(&entry.family)) == family && entry.awaits_own_read()
        })
    }

    /// Counts that a reader was found empty without waiting, as only an event loop does.
    pub(super) fn count_emptied(&mut self) {
        for (_, entry) in &mut self.entries {
            entry.is_ignored |= entry.is_unread && entry.reads_left == 1;
            entry.count();
        }
    }
}

impl Entry {
    fn mark_read(&mut self, read: Read) {
        self.is_unread = false;
        self.is_ignored = false;
        match read {
            Read::Peek => _ = self.expected.get_or_insert(Read::Peek),
            Read::Take => {
                self.expected = Some(Read::Take);
                self.reads_left = 0;
            }
        }
    }

    fn awaits_own_read(&self) -> bool {
        match self.expected {
            None => false,
            Some(Read::Peek) => self.is_unread,
            Some(Read::Take) => true,
        }
    }

    fn count(&mut self) {
        self.reads_left = self.reads_left.saturating_sub(1);
    }
}
