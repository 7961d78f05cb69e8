//! A single-producer, single-consumer ring buffer in shared memory.
//!
//! Users of a connection need only [`Buffer`] and [`RingError`]. The reader and the writer are safe
//! code, generic over the memory so that they can be fuzzed and model-checked.
//!
//! # The protocol
//!
//! | writer | reader |
//! |---|---|
//! | length 0, magic *allocated* | |
//! | payload, length | |
//! | write pointer | |
//! | magic *committed* (release) | |
//! | semaphore += 1 (release) | semaphore -= 1 (acquire) |
//! | | magic (acquire) has to be *committed* |
//! | | length, payload: copied out |
//! | | length 0, magic *reclaimed* (release) |
//! | read pointer (acquire) | read pointer (release) |
//!
//! Only a semaphore token shows that a chunk is ready. Differing pointers do not, because the write
//! pointer is published before the magic. Consuming a chunk must also consume its token: a ring
//! with equal pointers and leftover tokens looks permanently full to the writer.
//!
//! # Trust
//!
//! The peer can overwrite any part of the ring at any time. So each side keeps its own pointer in
//! private memory and only publishes it, validates the peer's pointer on every read, reads each
//! length once and validates it, and copies a payload out before parsing it.

mod chunk;
mod memory;

#[cfg(test)]
mod tests;

use std::sync::atomic::Ordering;

use bytes::{BufMut, BytesMut};
use quorate_codec::qb::ring::{CHUNK_HEADER_WORDS, Index, Magic, RingSize, WORD, chunk_words};

use chunk::Chunk;

#[doc(hidden)]
pub use memory::{DoubleWord, HeapRing, NarrowSemaphore, RingMemory, Word};

/// The reading side of a ring.
#[derive(Debug)]
#[doc(hidden)]
pub struct RingReader<M> {
    memory: M,
    size: RingSize,
    /// The authoritative read pointer. The writer could overwrite the copy in shared memory.
    read: Index,
    /// Tokens taken from the semaphore for chunks that were not read yet.
    tokens: u32,
    max_len: u32,
}

impl<M: RingMemory> RingReader<M> {
    /// Creates the reader of an empty ring, for messages of up to `max_len` bytes.
    pub fn new(memory: M, size: RingSize, max_len: u32) -> Self {
        let max_len = max_len.min(size.max_payload());
        Self { memory, size, read: Index::ZERO, tokens: 0, max_len }
    }

    /// Returns the ring's memory.
    pub fn memory(&self) -> &M {
        &self.memory
    }

    /// Returns `true` if a message is available.
    pub fn is_ready(&self) -> bool {
        self.tokens > 0 || token_count(&self.memory) > 0
    }

    /// Receives the next message, which replaces the contents of `out`.
    ///
    /// Returns `false` and leaves `out` unchanged if there is none.
    ///
    /// # Errors
    ///
    /// Fails if the ring is corrupt. The contents of `out` are then unspecified.
    #[inline(always)]
    pub fn pop(&mut self, out: &mut impl Buffer) -> Result<bool, RingError> {
        if self.tokens == 0 {
            self.tokens = take_tokens(&self.memory);
            if self.tokens == 0 {
                return Ok(false);
            }
        }
        let Some(chunk) = Chunk::at(self.memory.data(), self.read) else { return Ok(false) };
        // Acquire: pairs with the writer's release of the magic.
        let magic = chunk.magic.load(Ordering::Acquire);
        if magic != Magic::Committed.code() {
            return Err(RingError::Magic { word: self.read.get(), found: magic });
        }
        let len = self.checked_len(chunk.length.load(Ordering::Relaxed))?;
        let Ok(bytes) = usize::try_from(len) else { return Ok(false) };
        out.make_room(bytes);
        chunk.payload.read(bytes, out);
        chunk.length.store(0, Ordering::Relaxed);
        chunk.magic.store(Magic::Dead.code(), Ordering::Release);
        self.read = self.size.advance(self.read, chunk_words(len));
        // Release: pairs with the writer's acquire, so the copy completes before the space is
        // reused.
        self.memory.read_pt().store(self.read.get(), Ordering::Release);
        self.tokens -= 1;
        Ok(true)
    }

    /// Validates a chunk's length against the maximum and the write pointer.
    fn checked_len(&self, found: u32) -> Result<u32, RingError> {
        let write = self.memory.write_pt().load(Ordering::Acquire);
        let words = self.size.words();
        let write = self.size.index(write).ok_or(RingError::Pointer {
            pointer: "write_pt",
            found: write,
            words,
        })?;
        let written = self.size.distance(self.read, write);
        let payload = written.saturating_sub(CHUNK_HEADER_WORDS).saturating_mul(WORD);
        let most = self.max_len.min(payload);
        if found > most {
            return Err(RingError::Length { word: self.read.get(), found, most });
        }
        Ok(found)
    }
}

/// The writing side of a ring.
///
/// Messages are [staged](Self::stage), then made visible all at once with
/// [`commit`](Self::commit).
#[derive(Debug)]
#[doc(hidden)]
pub struct RingWriter<M> {
    memory: M,
    size: RingSize,
    /// The authoritative write pointer. The reader could overwrite the copy in shared memory.
    write: Index,
    staged: u32,
    max_len: u32,
}

impl<M: RingMemory> RingWriter<M> {
    /// Creates the writer of an empty ring, for messages of up to `max_len` bytes.
    pub fn new(memory: M, size: RingSize, max_len: u32) -> Self {
        let max_len = max_len.min(size.max_payload());
        Self { memory, size, write: Index::ZERO, staged: 0, max_len }
    }

    /// Returns the ring's memory.
    pub fn memory(&self) -> &M {
        &self.memory
    }

    /// Returns the maximum message size in bytes.
    pub fn max_len(&self) -> u32 {
        self.max_len
    }

    /// Writes a message to the ring without making it visible to the reader.
    ///
    /// # Errors
    ///
    /// Returns [`PushError::Full`] if there is currently no room, [`PushError::TooLong`] if the
    /// message can never fit, and [`PushError::Ring`] if the read pointer is out of bounds. On
    /// error the ring is unchanged.
    pub fn stage(&mut self, message: &[u8]) -> Result<(), PushError> {
        self.stage_parts(message, &[])
    }

    /// Like [`stage`](Self::stage), for a message that consists of `head` followed by `body`.
    ///
    /// # Errors
    ///
    /// See [`stage`](Self::stage).
    pub fn stage_parts(&mut self, head: &[u8], body: &[u8]) -> Result<(), PushError> {
        let bytes = head.len().saturating_add(body.len());
        let len = match u32::try_from(bytes) {
            Ok(len) if len <= self.max_len => len,
            _ => return Err(PushError::TooLong { len: bytes, most: self.max_len }),
        };
        if !self.size.fits(self.free_words()?, len) {
            return Err(PushError::Full);
        }
        let Some(chunk) = Chunk::at(self.memory.data(), self.write) else {
            return Err(PushError::Full);
        };
        chunk.length.store(0, Ordering::Relaxed);
        chunk.magic.store(Magic::Alloc.code(), Ordering::Release);
        chunk.payload.write(head, body);
        chunk.length.store(len, Ordering::Relaxed);
        self.write = self.size.advance(self.write, chunk_words(len));
        // libqb publishes the pointer before the magic, and its readers look at neither until they
        // have a token.
        self.memory.write_pt().store(self.write.get(), Ordering::Release);
        // Release: pairs with the reader's acquire of the magic.
        chunk.magic.store(Magic::Committed.code(), Ordering::Release);
        self.staged += 1;
        Ok(())
    }

    /// Returns the number of staged messages.
    pub fn staged(&self) -> u32 {
        self.staged
    }

    /// Returns `true` if the reader has not consumed all committed messages.
    pub fn has_unread(&self) -> bool {
        self.unread() > 0
    }

    /// Returns the number of committed messages that the reader has not taken.
    pub(crate) fn unread(&self) -> u32 {
        token_count(&self.memory)
    }

    /// Makes the staged messages visible to the reader, and returns their number.
    pub fn commit(&mut self) -> u32 {
        let count = self.take_staged();
        if count > 0 {
            self.publish(count);
        }
        count
    }

    /// Returns the number of staged messages, which the caller then has to [publish](Self::publish).
    pub(crate) fn take_staged(&mut self) -> u32 {
        std::mem::take(&mut self.staged)
    }

    /// Makes the oldest `count` messages that were [taken](Self::take_staged) visible to the reader.
    pub(crate) fn publish(&self, count: u32) {
        post_tokens(&self.memory, count);
    }

    fn free_words(&self) -> Result<u32, RingError> {
        // Acquire: pairs with the reader's release, after which the space may be reused.
        let found = self.memory.read_pt().load(Ordering::Acquire);
        let read = self.size.index(found).ok_or_else(|| RingError::Pointer {
            pointer: "read_pt",
            found,
            words: self.size.words(),
        })?;
        let tokens = token_count(&self.memory).saturating_add(self.staged);
        Ok(self.size.free_words(self.write, read, tokens))
    }
}

/// A buffer that can receive a message: a [`Vec`] or a [`BytesMut`].
///
/// A [`BytesMut`] needs no capacity, so its contents may have been [split off](BytesMut::split).
pub trait Buffer: BufMut {
    /// Clears the buffer, and reserves `len` contiguous bytes.
    fn make_room(&mut self, len: usize);
}

impl Buffer for Vec<u8> {
    fn make_room(&mut self, len: usize) {
        self.clear();
        self.reserve(len);
    }
}

impl Buffer for BytesMut {
    fn make_room(&mut self, len: usize) {
        self.clear();
        self.reserve(len);
    }
}

/// The peer violated the ring protocol. The ring is unusable.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum RingError {
    /// The peer's pointer is out of bounds.
    #[error("{pointer} is {found}, beyond the ring's {words} words")]
    Pointer {
        /// `read_pt` or `write_pt`.
        pointer: &'static str,
        /// The pointer's value.
        found: u32,
        /// The length of the ring in words.
        words: u32,
    },
    /// An announced chunk is not committed.
    #[error("the chunk at word {word} is not committed: magic {found:#010x}")]
    Magic {
        /// The index of the chunk's first word.
        word: u32,
        /// The chunk's magic.
        found: u32,
    },
    /// A chunk's length exceeds the data written, or the maximum message size.
    #[error("the chunk at word {word} is too long: {found} bytes, the limit is {most}")]
    Length {
        /// The index of the chunk's first word.
        word: u32,
        /// The announced length in bytes.
        found: u32,
        /// The maximum length in bytes.
        most: u32,
    },
}

/// The error returned when a message cannot be staged.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
#[doc(hidden)]
pub enum PushError {
    /// The ring is currently full.
    #[error("the ring is full")]
    Full,
    /// The message exceeds the ring's maximum message size.
    #[error("message too long: {len} bytes, the limit is {most}")]
    TooLong {
        /// The message's length in bytes.
        len: usize,
        /// The maximum length in bytes.
        most: u32,
    },
    /// The ring is corrupt.
    #[error(transparent)]
    Ring(#[from] RingError),
}

/// Adds `count` tokens to the semaphore, like `sem_post`.
///
/// This implements glibc's semaphore directly, so it works whichever libc is linked: tokens are in
/// the low 32 bits, and waiters in the high ones. A [`NarrowSemaphore`] presents the 32-bit layout
/// in that form. This library never blocks on the semaphore, so it never counts itself as a waiter.
fn post_tokens<M: RingMemory>(memory: &M, count: u32) {
    // Release: pairs with the acquire in `take_tokens` or the peer's `sem_wait`, so whoever takes a
    // token sees the chunk.
    let before = memory.semaphore().fetch_add(u64::from(count), Ordering::Release);
    if before >> 32 != 0 {
        memory.wake(count);
    }
}

/// Takes all tokens from the semaphore, and returns their number.
///
/// There is no compare-and-swap loop, in which a peer could keep the caller spinning. Only this
/// side takes tokens, so the count cannot drop after the load unless the peer corrupts it.
fn take_tokens<M: RingMemory>(memory: &M) -> u32 {
    let tokens = token_count(memory);
    if tokens > 0 {
        // Acquire: pairs with the release of `post_tokens` and of the other side's sem_post.
        memory.semaphore().fetch_add(u64::from(tokens).wrapping_neg(), Ordering::Acquire);
    }
    tokens
}

/// Returns the number of tokens in the semaphore.
#[expect(clippy::cast_possible_truncation, reason = "the tokens are the low half")]
fn token_count<M: RingMemory>(memory: &M) -> u32 {
    memory.semaphore().load(Ordering::Relaxed) as u32
}
