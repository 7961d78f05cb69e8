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
