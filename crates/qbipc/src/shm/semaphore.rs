//! The `sem_t` in the header of a ring, in both of glibc's layouts.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use quorate_codec::qb::abi::Abi;
use quorate_codec::qb::ring::file;
use rustix::thread::futex;

use super::mapping::Shared;
use crate::ring::{DoubleWord, NarrowSemaphore};

/// The value of `private` in a semaphore that glibc shares between processes.
const PROCESS_SHARED: u32 = 0x80;

/// The words of a `sem_t` after `private`.
const UNUSED_WORDS: usize = (file::FLOW_CONTROL - file::SEMAPHORE_SHARED) / 4 - 1;

/// glibc's `sem_t`.
#[derive(Debug)]
#[repr(C)]
pub(super) struct Semaphore {
    pub(super) state: State,
    pub(super) private: AtomicU32,
    /// 32-bit glibc counts its waiters here. Posting and taking tokens needs only `state`.
    unused: [AtomicU32; UNUSED_WORDS],
}

// SAFETY: `state` is `Shared` in either layout, and the rest are atomics. Any bit pattern is valid.
unsafe impl Shared for Semaphore {}

impl Semaphore {
    /// Makes zeroed memory a semaphore without tokens, like `sem_init`.
    pub(super) fn initialise(&self) {
        self.private.store(PROCESS_SHARED, Ordering::Relaxed);
    }

    /// Whether the process that initialised the semaphore counts tokens as this one does.
    ///
    /// musl leaves `private` zero, and keeps a plain count in the first 32 bits. glibc's count is
    /// the same only on 64-bit little-endian hosts.
    pub(super) fn is_compatible(&self) -> bool {
        let is_plain_count = file::TOKENS == file::SEMAPHORE && file::ONE_TOKEN == 1;
        is_plain_count || self.private.load(Ordering::Relaxed) == PROCESS_SHARED
    }

    /// Wakes up to `count` threads that wait for a token.
    pub(super) fn wake(&self, count: u32) {
        // Having no sleeper to wake is not an error.
        let _ = futex::wake(Host::futex(&self.state), futex::Flags::empty(), count);
    }
}

/// The word that holds the tokens, and tells whether any thread waits for one.
pub(super) type State = <Host as Layout>::State;

type Host = PointerLen<{ Abi::HOST.pointer_len() }>;

/// The hosts whose pointers have this many bytes.
pub(crate) struct PointerLen<const BYTES: usize>;

/// One of the layouts. Every build compiles both.
pub(crate) trait Layout {
    type State: DoubleWord + Shared;

    /// Returns the word on which waiters sleep.
    fn futex(state: &Self::State) -> &AtomicU32;
}

impl Layout for PointerLen<8> {
    type State = AtomicU64;

    fn futex(state: &AtomicU64) -> &AtomicU32 {
        let half = if cfg!(target_endian = "big") { 1 } else { 0 };
        let tokens = std::ptr::from_ref(state).cast::<AtomicU32>().wrapping_add(half);
        // SAFETY: this is one half of `state`, so it is aligned and lives as long. It is an address
        // for the kernel, which wakes the threads that sleep on it; nothing is read or written
        // through it.
        unsafe { &*tokens }
    }
}

// SAFETY: an atomic, for which every bit pattern is valid.
unsafe impl Shared for AtomicU64 {}

impl Layout for PointerLen<4> {
    type State = NarrowSemaphore<AtomicU32>;

    fn futex(state: &Self::State) -> &AtomicU32 {
        &state.0
    }
}

// SAFETY: a transparent wrapper of an atomic, for which every bit pattern is valid. glibc accesses
// the word only with 32-bit atomics too.
unsafe impl Shared for NarrowSemaphore<AtomicU32> {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiters_sleep_on_the_word_with_the_tokens() {
        let wide = AtomicU64::new((1 << 32) | 5);
        let offset =
            std::ptr::from_ref(PointerLen::<8>::futex(&wide)).addr() - wide.as_ptr().addr();
        assert_eq!(wide.into_inner().to_ne_bytes()[offset..][..4], 5u32.to_ne_bytes());

        let narrow = NarrowSemaphore(AtomicU32::new(1));
        narrow.fetch_add(5, Ordering::Relaxed);
        assert_eq!(PointerLen::<4>::futex(&narrow).load(Ordering::Relaxed), (5 << 1) | 1);
    }
}
