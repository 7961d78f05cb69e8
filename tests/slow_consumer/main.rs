//! A consumer that does not read its track.
//!
//! Memory grows in neither the daemon nor the client, and the consumer learns how many events it has
//! missed. These tests measure the whole process, so they run one at a time, and the fake is a process
//! of its own.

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

/// Reads a lagging track up to the expected votes `last`. Returns the number of events, missed or not,
/// and the expected votes after the last gap. The daemon may still hold events that did not fit the ring.
async fn read_late(track: &mut Track, last: u32) -> (usize, Vec<u32>) {
    let mut events = 0;
    let mut newest = Vec::new();
    while newest.last() != Some(&last) {
        match track.next().await.unwrap().unwrap() {
            Event::ExpectedVotes(expected) => {
                assert_ne!(events, 0, "the first event reports the gap");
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
