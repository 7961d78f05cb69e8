//! A user who does not read what a track tells.
//!
//! Nothing piles up, neither with the daemon nor with us; and when the user reads, it is told how
//! much it has missed. Memory is measured, which is the process's: these tests run one at a time, and
//! the fake daemon is a process of its own.

#[expect(dead_code, unused_imports, unused_macros, reason = "other tests use the rest")]
#[path = "../../clients/votequorum/support/mod.rs"]
mod support;

mod fake;
mod live;
mod memory;

use std::sync::{Mutex, MutexGuard, PoisonError};

use votequorum::{Event, Track};

/// Waits until no other test of this process runs.
fn alone() -> MutexGuard<'static, ()> {
    static ONE: Mutex<()> = Mutex::new(());
    ONE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What a reader finds that comes late: how many events there were, missed or not, and the expected
/// votes it is told after those it has missed, up to the `last` that the daemon sends. The daemon may
/// still have some that found no room in the ring.
async fn read_late(track: &mut Track, last: u32) -> (usize, Vec<u32>) {
    let (mut events, mut newest) = (0, Vec::new());
    while newest.last() != Some(&last) {
        match track.next().await.unwrap().unwrap() {
            Event::ExpectedVotes(expected) => {
                assert_ne!(events, 0, "it says first that some are missing");
                events += 1;
                newest.push(expected.expected_votes);
            }
            Event::Lagged { missed } => {
                events += usize::try_from(missed).unwrap();
                newest.clear();
            }
            other => panic!("{other:?}"),
        }
    }
    (events, newest)
}
