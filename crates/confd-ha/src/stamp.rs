//! A logical clock, which orders what happens on different sockets of this process.

use std::sync::atomic::{AtomicU64, Ordering};

/// A point in time. Unlike instants, no two are equal, even if a test has paused the clock.
///
/// The default precedes all others.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct Stamp(u64);

impl Stamp {
    pub(crate) fn now() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        Self(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}
