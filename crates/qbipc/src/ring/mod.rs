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
