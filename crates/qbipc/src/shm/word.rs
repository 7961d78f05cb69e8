use std::sync::atomic::{AtomicU32, Ordering};

use super::mapping::Shared;
use crate::ring::Word;

/// A word of mapped memory.
#[derive(Debug)]
#[repr(transparent)]
pub(crate) struct SharedWord(AtomicU32);

// SAFETY: an atomic, for which every bit pattern is valid.
unsafe impl Shared for SharedWord {}

impl Word for SharedWord {
    #[inline]
    fn load(&self, ordering: Ordering) -> u32 {
        self.0.load(ordering)
    }

    #[inline]
    fn store(&self, value: u32, ordering: Ordering) {
        self.0.store(value, ordering);
    }

    #[inline]
    fn fetch_add(&self, value: u32, ordering: Ordering) -> u32 {
        self.0.fetch_add(value, ordering)
    }

    #[cfg(all(target_arch = "x86_64", not(miri)))]
    #[inline]
    fn copy_out(words: &[Self], len: usize, out: &mut impl bytes::BufMut) {
        let room = out.chunk_mut();
        let len = len.min(size_of_val(words));
        if room.len() < len {
            return copy_out_chunked(words, len, out);
        }
        // SAFETY: the words and the room have at least `len` bytes each, and the room is ours alone.
        unsafe { copy(words.as_ptr().cast(), room.as_mut_ptr(), len) };
        // SAFETY: the first `len` bytes of the room were written.
        unsafe { out.advance_mut(len) };
    }

    #[cfg(all(target_arch = "x86_64", not(miri)))]
    #[inline]
    fn copy_in(words: &[Self], bytes: &[u8]) {
        let len = bytes.len().min(size_of_val(words));
        // SAFETY: the words and `bytes` have at least `len` bytes each; the words are atomics, which may
        // be written through a shared reference.
        unsafe { copy(bytes.as_ptr(), words.as_ptr().cast_mut().cast(), len) };
    }
}

/// Copies into a buffer whose spare capacity is not contiguous.
#[cfg(all(target_arch = "x86_64", not(miri)))]
#[cold]
fn copy_out_chunked(words: &[SharedWord], len: usize, out: &mut impl bytes::BufMut) {
    let bytes = words.iter().flat_map(|word| word.load(Ordering::Relaxed).to_ne_bytes());
    bytes.take(len).for_each(|byte| out.put_u8(byte));
}

/// Copies bytes from or to shared memory, where another process may read and write them meanwhile.
///
/// The compiler must not see a copy: it would assume that nothing else changes the bytes. So it sees a
/// piece of assembly, which may do with memory what relaxed atomic accesses may. That calls the C
/// library's `memcpy`, which is faster than a loop over atomics for the shortest messages too.
///
/// # Safety
///
/// `len` bytes can be read at `from` and written at `to`, and they do not overlap. No other thread of
/// this process accesses them meanwhile. That holds for payloads: one ring of this process is used by
/// one `RingReader` or one `RingWriter`, which accesses them through `&mut self`.
#[cfg(all(target_arch = "x86_64", not(miri)))]
#[inline]
unsafe fn copy(from: *const u8, to: *mut u8, len: usize) {
    use std::ffi::c_void;

    unsafe extern "C" {
        fn memcpy(to: *mut c_void, from: *const c_void, len: usize) -> *mut c_void;
    }

    // SAFETY: the arguments are where the ABI wants them, the stack is aligned, and everything that a C
    // function may change is declared. The caller answers for the memory.
    unsafe {
        std::arch::asm!(
            "call {memcpy}",
            memcpy = sym memcpy,
            inout("rdi") to => _,
            inout("rsi") from => _,
            inout("rdx") len => _,
            clobber_abi("C"),
        );
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;

    /// Words whose bytes all are the number of the word.
    fn words(count: usize) -> Vec<SharedWord> {
        let word = |number: usize| AtomicU32::new(u32::from_ne_bytes([number.to_le_bytes()[0]; 4]));
        (0..count).map(|number| SharedWord(word(number))).collect()
    }

    fn bytes_of(words: &[SharedWord]) -> Vec<u8> {
        words.iter().flat_map(|word| word.load(Ordering::Relaxed).to_ne_bytes()).collect()
    }

    #[test]
    fn a_message_is_copied_as_it_is_and_nothing_else_changes() {
        for len in (0_usize..300).chain([4096, 4099]) {
            let message: Vec<u8> = (0..len).map(|i| (i * 7 + 1).to_le_bytes()[0]).collect();
            let ring = words(1 + len.div_ceil(4) + 1);
            let (before, last) = (bytes_of(&ring), 4 * (ring.len() - 1));
            SharedWord::copy_in(&ring[1..], &message);
            let after = bytes_of(&ring);
            assert_eq!(after[4..][..len], message);
            assert_eq!((&after[..4], &after[last..]), (&before[..4], &before[last..]));
            let mut out = BytesMut::from("before");
            out.reserve(len);
            SharedWord::copy_out(&ring[1..], len, &mut out);
            assert_eq!(out, [b"before", &*message].concat());
        }
    }

    #[test]
    fn a_buffer_of_several_chunks_gets_everything() {
        let (ring, mut head, mut tail) = (words(3), [9; 5], Vec::new());
        SharedWord::copy_out(&ring, 11, &mut bytes::BufMut::chain_mut(&mut head[..], &mut tail));
        assert_eq!([&head[..], &tail].concat(), bytes_of(&ring)[..11]);
    }

    #[test]
    fn the_shorter_side_ends_a_copy() {
        let ring = words(3);
        let mut out = Vec::with_capacity(40);
        SharedWord::copy_out(&ring[1..], 40, &mut out);
        assert_eq!(out, [1, 1, 1, 1, 2, 2, 2, 2]);
        SharedWord::copy_in(&ring[..1], &[9; 8]);
        assert_eq!(bytes_of(&ring), [9, 9, 9, 9, 1, 1, 1, 1, 2, 2, 2, 2]);
    }
}
