//! The opcodes. The first byte of an operation is taken modulo their count.

/// The writer stages a message: its length, and what it is filled with.
pub const STAGE: u8 = 0;
/// The writer makes what it has staged visible.
pub const COMMIT: u8 = 1;
/// The reader takes a message out.
pub const POP: u8 = 2;
/// The hostile process writes a word of the ring. Arguments: the index and the value.
pub const WORD: u8 = 3;
/// The hostile process writes the write pointer.
pub const WRITE_PT: u8 = 4;
/// The hostile process writes the read pointer.
pub const READ_PT: u8 = 5;
/// The hostile process writes the semaphore. Arguments: the tokens and the waiters.
pub const SEMAPHORE: u8 = 6;
/// The hostile process writes the reference count and the flow control.
pub const OTHERS: u8 = 7;
/// The hostile process forges a message. Arguments: its length, the write pointer and the tokens.
pub const FORGE: u8 = 8;
/// The number of opcodes.
pub const COUNT: u8 = 9;
