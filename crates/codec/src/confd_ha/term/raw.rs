use std::fmt;

use bytes::Bytes;

use super::{Term, TermReader};
use crate::DecodeError;

/// An encoded term, without the version byte.
///
/// The bytes are validated as exactly one term, and survive a round trip. [`term`](Self::term)
/// decodes them, and `Display` prints Erlang notation.
#[derive(Clone, Eq, Hash, PartialEq)]
pub struct RawTerm(Bytes);

impl RawTerm {
    /// Creates a term from its encoding, without a version byte.
    ///
    /// # Errors
    ///
    /// Fails unless the bytes are exactly one supported term.
    pub fn from_bytes(bytes: Bytes) -> Result<Self, DecodeError> {
        let mut reader = TermReader::bare("term", &bytes);
        let raw = Self::read(&mut reader, "term", 0)?;
        if reader.left() > 0 {
            return Err(reader.form("end of term", reader.offset(), "no more bytes"));
        }
        Ok(raw)
    }

    /// Returns the bytes, which share their frame's memory.
    pub fn as_bytes(&self) -> &Bytes {
        &self.0
    }

    /// Returns the term as a tree.
    ///
    /// # Panics
    ///
    /// Does not panic, because the bytes were validated on construction.
    pub fn term(&self) -> Term {
        Term::read(&mut TermReader::bare("term", &self.0), "term", 0)
            .expect("the bytes were read as a term when this was made")
    }

    /// Reads the next term at nesting level `depth`, naming it `field` in errors. Use
    /// [`Term::read`] to decode it instead.
    ///
    /// # Errors
    ///
    /// Fails if it is not a supported term, or is nested too deep.
    pub fn read(
        reader: &mut TermReader<'_>,
        field: &'static str,
        depth: usize,
    ) -> Result<Self, DecodeError> {
        reader.skip(field, depth).map(Self)
    }
}

impl fmt::Debug for RawTerm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RawTerm({self})")
    }
}

impl fmt::Display for RawTerm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.term().fmt(f)
    }
}
