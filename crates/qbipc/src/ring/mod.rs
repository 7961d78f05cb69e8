//! The shared-memory ring: one writer, one reader, in different processes.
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
//! A chunk is there when there is a semaphore token for it, never because the pointers differ: the
//! write pointer is published before the magic. And no chunk is consumed without its token: a ring
//! whose pointers meet while tokens are left looks full to the writer, forever.
//!
//! # Trust
//!
//! The other side can write anything anywhere at any time. A side's own pointer is kept in private
//! memory and only published; the other's is checked each time it is read; a length is read once
//! and checked; the payload is copied out before it is looked at.

mod buffer;
mod chunk;
mod error;
mod heap;
mod memory;
mod reader;
mod semaphore;
mod writer;

#[cfg(test)]
mod tests;

pub use buffer::Buffer;
#[doc(hidden)]
pub use error::PushError;
pub use error::RingError;
#[doc(hidden)]
pub use heap::HeapRing;
#[doc(hidden)]
pub use memory::{DoubleWord, RingMemory, Word};
#[doc(hidden)]
pub use reader::RingReader;
#[doc(hidden)]
pub use writer::RingWriter;
