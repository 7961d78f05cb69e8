//! Decides when the changes of observers make the event descriptor readable.
//!
//! A change is pending until its observer takes it, or is dropped. A loop may never do either, and would
//! then spin if it is level-triggered. The descriptor cannot tell such a loop from a program that reads
//! the state many times in one turn, or on other threads. Other reads therefore only *snooze* a change:
//! the descriptor stops being readable for it, until a timer expires.
//!
//! - While the loop cannot have seen a change, each snooze is short, and any read ends it.
//! - After that, each snooze that expires doubles the next. Reads end a snooze only in a grace period,
//!   or else a busy reader on another thread would keep the loop spinning.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::task::Waker;
use std::time::{Duration, Instant};

use slab::Slab;

/// The fewest reads from a change to a snooze, and from the start of one snooze to the next.
const MIN_READS: u64 = 16;

const FIRST_SNOOZE: Duration = Duration::from_millis(100);

/// For how long reads end a snooze, after a change is first seen and after each expiry. A read suggests
/// that the loop is still in its turn.
const GRACE_PERIOD: Duration = Duration::from_secs(1);

/// A call that may belong to a turn of the loop. The numbers are observers' keys.
#[derive(Clone, Copy, Debug)]
pub(super) enum Read {
    /// Reads an observer's state, and leaves its change pending.
    Peek(usize),
    /// Takes an observer's change.
    Take(usize),
    /// Finds a reader empty without waiting, as only an event loop does.
    EmptyReader,
}

/// The pending changes of a client's observers, by key.
#[derive(Debug, Default)]
pub(super) struct Changes {
    observers: Slab<Entry>,
    /// All changes share it, so that they snooze together.
    countdown: Countdown,
}

#[derive(Debug, Default)]
struct Entry {
    pending: Option<Change>,
    /// It has been read, so the loop may rely on it.
    is_in_use: bool,
    task: Option<Waker>,
}

impl Changes {
    pub(super) fn keys(&self) -> Vec<usize> {
        self.observers.iter().map(|(key, _)| key).collect()
    }

    /// Whether a change is pending and not snoozed.
    pub(super) fn is_any_awake(&self) -> bool {
        self.pending().any(|change| change.snoozed_until.is_none())
    }

    /// When the first snooze expires. This stays in the past until the next read.
    pub(super) fn next_expiry(&self) -> Option<Instant> {
        self.pending().filter_map(|change| change.snoozed_until).min()
    }

    fn pending(&self) -> impl Iterator<Item = &Change> {
        self.observers.iter().filter_map(|(_, entry)| entry.pending.as_ref())
    }

    /// Adds an observer, which inherits the pending change of `original`.
    pub(super) fn insert(&mut self, original: Option<usize>) -> usize {
        let inherited = original.and_then(|key| self.observers.get(key)?.pending);
        let pending = inherited.map(|change| Change { may_be_seen: true, ..change });
        self.observers.insert(Entry { pending, ..Entry::default() })
    }

    /// Removes an observer, and returns the waker of its task.
    pub(super) fn remove(&mut self, key: usize) -> Option<Waker> {
        self.observers.try_remove(key)?.task
    }

    /// Replaces the waker of an observer's task, and returns the waker to drop or to wake.
    pub(super) fn swap_task(&mut self, key: usize, task: Option<Waker>) -> Option<Waker> {
        let Some(entry) = self.observers.get_mut(key) else { return task };
        std::mem::replace(&mut entry.task, task)
    }

    /// Records a change. It restarts the backoff of this observer, and of no other.
    pub(super) fn notify(&mut self, key: usize, now: Instant) {
        let Some(entry) = self.observers.get_mut(key) else { return };
        entry.pending = Some(Change {
            may_be_seen: !entry.is_in_use,
            snooze: FIRST_SNOOZE,
            snoozed_until: None,
            grace_until: now + GRACE_PERIOD,
        });
        self.countdown.reads_left = MIN_READS;
    }

    /// Counts a read for every pending change.
    pub(super) fn count_read(&mut self, read: Read, now: Instant) {
        let starts_snooze = self.countdown.count_read();
        for (key, entry) in &mut self.observers {
            if let Some(change) = &mut entry.pending {
                change.count_read(starts_snooze, now);
            }
            match read {
                Read::Peek(reader) if reader == key => {
                    entry.is_in_use = true;
                    entry.mark_seen();
                }
                Read::Take(reader) if reader == key => {
                    entry.is_in_use = true;
                    entry.pending = None;
                }
                Read::EmptyReader => entry.mark_seen(),
                Read::Peek(_) | Read::Take(_) => {}
            }
        }
    }
}

impl Entry {
    fn mark_seen(&mut self) {
        if let Some(change) = &mut self.pending {
            change.may_be_seen = true;
        }
    }
}

/// A change that has not been taken, and its backoff.
#[derive(Clone, Copy, Debug)]
struct Change {
    /// The loop may be done with it: its observer has been read since or is not in use, or a reader has
    /// been emptied.
    may_be_seen: bool,
    /// The length of the next snooze.
    snooze: Duration,
    snoozed_until: Option<Instant>,
    /// Until then, any read ends a snooze.
    grace_until: Instant,
}

impl Change {
    fn count_read(&mut self, starts_snooze: bool, now: Instant) {
        let has_expired = self.snoozed_until.is_some_and(|expiry| expiry <= now);
        if has_expired && self.may_be_seen {
            self.snooze *= 2;
        }
        if has_expired || !self.may_be_seen {
            self.grace_until = now + GRACE_PERIOD;
        }
        let stays_snoozed = self.snoozed_until.is_some() && self.grace_until <= now;
        if !stays_snoozed {
            self.snoozed_until = starts_snooze.then(|| now + self.snooze);
        }
    }
}

/// Counts the reads until the next snooze.
///
/// Their number has jitter. Otherwise a loop with regular turns could end all of them on a snooze, and
/// miss a change, or none of them, and spin.
#[derive(Debug, Default)]
struct Countdown {
    reads_left: u64,
    /// How often it has reached zero. The jitter is a hash of this, so a run can be repeated.
    rounds: u64,
}

impl Countdown {
    /// Returns whether this read starts a snooze.
    fn count_read(&mut self) -> bool {
        self.reads_left = self.reads_left.saturating_sub(1);
        if self.reads_left > 0 {
            return false;
        }
        self.rounds += 1;
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(self.rounds);
        self.reads_left = MIN_READS + hash % MIN_READS;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MILLISECOND: Duration = Duration::from_millis(1);
    const SECOND: Duration = Duration::from_secs(1);
    const HOUR: Duration = Duration::from_secs(3600);

    /// The keys of the loop's observer, and of a worker's.
    const OWN: usize = 0;
    const WORKER: usize = 1;

    /// Changes with a clock, and with the timer of a descriptor.
    struct Descriptor {
        changes: Changes,
        now: Instant,
    }

    impl Descriptor {
        /// Both observers are in use, and the loop's has changed.
        fn after_a_change() -> Self {
            let mut fd = Self { changes: Changes::default(), now: Instant::now() };
            for key in [OWN, WORKER] {
                assert_eq!(fd.changes.insert(None), key);
                fd.read(Read::Peek(key));
            }
            fd.changes.notify(OWN, fd.now);
            fd
        }

        fn read(&mut self, read: Read) {
            self.changes.count_read(read, self.now);
        }

        /// How long a loop would wait, or `None` for ever.
        fn delay(&self) -> Option<Duration> {
            if self.changes.is_any_awake() {
                return Some(Duration::ZERO);
            }
            self.changes.next_expiry().map(|expiry| expiry.saturating_duration_since(self.now))
        }

        fn is_readable(&self) -> bool {
            self.delay() == Some(Duration::ZERO)
        }

        /// Repeats a read until a snooze starts, and returns the length of that.
        fn snooze_with(&mut self, read: Read) -> Duration {
            for _ in 0..2 * MIN_READS {
                self.read(read);
                if !self.is_readable() {
                    return self.delay().expect("the change is pending");
                }
            }
            panic!("the loop spins");
        }

        /// Returns the milliseconds of the next snoozes, each of which expires.
        fn snoozes<const N: usize>(&mut self, read: Read) -> [u128; N] {
            std::array::from_fn(|_| {
                let snooze = self.snooze_with(read);
                self.now += snooze;
                snooze.as_millis()
            })
        }

        /// Reads the worker's observer every millisecond. Returns for how long the descriptor was readable.
        fn run_worker(&mut self, time: Duration) -> Duration {
            let mut readable = Duration::ZERO;
            for _ in 0..time.as_millis() {
                self.now += MILLISECOND;
                self.read(Read::Peek(WORKER));
                if self.is_readable() {
                    readable += MILLISECOND;
                }
            }
            readable
        }
    }

    #[test]
    fn only_its_own_observer_ends_a_change() {
        for is_dropped in [false, true] {
            let mut fd = Descriptor::after_a_change();
            for read in [Read::Peek(WORKER), Read::Take(WORKER), Read::Peek(OWN), Read::EmptyReader]
            {
                for _ in 0..1000 {
                    fd.now += SECOND;
                    fd.read(read);
                    assert!(fd.delay().is_some(), "{read:?} has ended the change");
                }
            }
            if is_dropped {
                fd.changes.remove(OWN);
            } else {
                fd.read(Read::Take(OWN));
            }
            assert_eq!(fd.delay(), None);
        }
    }

    #[test]
    fn fifteen_reads_never_snooze_a_new_change() {
        for earlier_reads in 0..100 {
            let mut fd = Descriptor::after_a_change();
            (0..earlier_reads).for_each(|_| fd.read(Read::Peek(OWN)));
            fd.changes.notify(OWN, fd.now);
            for _ in 0..15 {
                fd.read(Read::Peek(OWN));
                assert!(fd.is_readable());
            }
        }
    }

    #[test]
    fn snoozes_of_an_unseen_change_do_not_grow() {
        for read in [Read::Peek(WORKER), Read::Take(WORKER)] {
            assert_eq!(Descriptor::after_a_change().snoozes(read), [100; 50]);
        }
    }

    #[test]
    fn snoozes_double_once_the_loop_may_have_seen_the_change() {
        for read in [Read::Peek(OWN), Read::EmptyReader] {
            let mut fd = Descriptor::after_a_change();
            fd.read(read);
            assert_eq!(fd.snoozes(Read::Peek(WORKER)), [100, 200, 400, 800, 1600, 3200]);

            fd.changes.notify(OWN, fd.now);
            assert_eq!(fd.snoozes(read), [100, 200], "a new change restarts the backoff");
        }
    }

    #[test]
    fn snoozes_double_for_an_observer_that_is_not_in_use() {
        let mut fd = Descriptor::after_a_change();
        let clone = fd.changes.insert(Some(OWN));
        assert_eq!(fd.snoozes(Read::Take(OWN)), [100, 200, 400], "the inherited change");
        fd.changes.notify(clone, fd.now);
        assert_eq!(fd.snoozes(Read::Take(OWN)), [100, 200, 400]);

        fd.read(Read::Take(clone));
        fd.changes.notify(clone, fd.now);
        assert_eq!(fd.snoozes(Read::Take(OWN)), [100, 100, 100], "it is in use now");
    }

    #[test]
    fn reads_end_a_snooze_only_within_a_second_of_the_last_expiry() {
        for (elapsed, is_ended) in [(SECOND - MILLISECOND, true), (SECOND, false)] {
            let mut fd = Descriptor::after_a_change();
            let _: [_; 4] = fd.snoozes(Read::Peek(OWN));
            // The grace period starts with the first read after the expiry.
            fd.now += HOUR;
            let snooze = fd.snooze_with(Read::Peek(OWN));
            fd.now += elapsed;
            fd.read(Read::Peek(WORKER));
            let expected = if is_ended { Duration::ZERO } else { snooze - elapsed };
            assert_eq!(fd.delay(), Some(expected));
        }
    }

    #[test]
    fn reads_end_a_snooze_within_a_second_of_seeing_an_old_change() {
        let mut fd = Descriptor::after_a_change();
        fd.now += HOUR;
        fd.snooze_with(Read::Peek(OWN));
        fd.read(Read::Peek(OWN));
        assert!(fd.is_readable());
    }

    /// One backoff for all observers would restart for ever, and the loop would spin beside the worker.
    #[test]
    fn changes_of_other_observers_do_not_restart_a_backoff() {
        for is_short_lived in [false, true] {
            let mut fd = Descriptor::after_a_change();
            fd.read(Read::Peek(OWN));
            let mut readable = Duration::ZERO;
            for _ in 0..60 {
                if is_short_lived {
                    let key = fd.changes.insert(None);
                    fd.changes.notify(key, fd.now);
                    fd.changes.remove(key);
                } else {
                    fd.changes.notify(WORKER, fd.now);
                    fd.read(Read::Take(WORKER));
                }
                readable += fd.run_worker(SECOND);
            }
            // Ten grace periods begin within a minute.
            assert!(readable < 11 * SECOND, "{readable:?}");
        }
    }

    /// A snooze that is as long as the change is old would delay this loop by as much as it has stalled.
    #[test]
    fn loop_that_has_stalled_beside_a_worker_waits_for_one_short_snooze_at_most() {
        let mut fd = Descriptor::after_a_change();
        assert!(fd.run_worker(15 * SECOND) > 14 * SECOND);
        assert_eq!(fd.snooze_with(Read::Peek(WORKER)), FIRST_SNOOZE);
        fd.read(Read::Peek(WORKER));
        assert!(fd.is_readable(), "the worker's next read ends the snooze");
    }

    /// With a fixed number of reads between snoozes, each turn of some loops would end on one, and no
    /// turn of others.
    #[test]
    fn some_regular_turns_end_on_a_snooze_and_some_do_not() {
        for batch in 1..=200 {
            for offset in 0..2 * MIN_READS {
                let mut fd = Descriptor::after_a_change();
                (0..offset).for_each(|_| fd.read(Read::Peek(OWN)));
                for is_readable in [false, true] {
                    let is_reached = (0..2000).any(|_| {
                        (0..batch).for_each(|_| fd.read(Read::Peek(OWN)));
                        fd.is_readable() == is_readable
                    });
                    assert!(is_reached, "{batch} reads per turn after {offset}: {is_readable}");
                }
            }
        }
    }

    #[test]
    fn changes_from_different_times_snooze_together() {
        let mut fd = Descriptor::after_a_change();
        for _ in 0..40 {
            let key = fd.changes.insert(None);
            fd.changes.notify(key, fd.now);
            fd.read(Read::Peek(key));
        }
        assert_eq!(fd.snooze_with(Read::Peek(OWN)), FIRST_SNOOZE);
    }
}
