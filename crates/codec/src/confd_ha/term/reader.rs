use std::borrow::Cow;
use std::ops::Range;

use bytes::{Buf, Bytes};

use super::{number, tag};
use crate::limits::{MAX_ATOM_CHARS, MAX_TERM_DEPTH};
use crate::{DecodeError, Fields, Problem};

/// A streaming decoder for one term.
///
/// A tuple or list is read as its [`Head`], then its elements, then, for a list, its tail. Nothing
/// is allocated from an announced length, and retained bytes share the frame's memory.
#[derive(Clone, Debug)]
pub struct TermReader<'a> {
    frame: &'a Bytes,
    fields: Fields<'a>,
}

/// Whether a term must start with the version byte 131.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum VersionByte {
    /// The byte is required.
    Required,
    /// The byte may be omitted, as libconfd allows on an HA socket.
    Optional,
}

/// A scalar term, or the header of a compound one.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Head<'a> {
    /// An integer.
    Integer(i128),
    /// A float, always finite.
    Float(f64),
    /// An atom.
    Atom(Cow<'a, str>),
    /// A binary.
    Binary(&'a [u8]),
    /// A tuple header, followed by this many elements.
    Tuple(u32),
    /// The empty list.
    Nil,
    /// A list of integers from 0 to 255.
    Bytes(&'a [u8]),
    /// A list header, followed by this many elements and the tail, which is nil for a proper list.
    List(u32),
    /// A pid, a port or a reference: all its bytes.
    Identifier(&'a [u8]),
}

impl<'a> TermReader<'a> {
    /// Starts reading `frame` as the message called `message` in errors.
    ///
    /// # Errors
    ///
    /// Fails if the version byte is missing and required.
    pub fn new(
        message: &'static str,
        frame: &'a Bytes,
        version: VersionByte,
    ) -> Result<Self, DecodeError> {
        let mut reader = Self::bare(message, frame);
        if frame.first() == Some(&tag::VERSION) || version == VersionByte::Required {
            let found = reader.fields.get("version", Buf::try_get_u8)?;
            if found != tag::VERSION {
                return Err(reader.number("version", 0, found.into(), "131, the version byte"));
            }
        }
        Ok(reader)
    }

    /// Starts reading a term without a version byte.
    pub fn bare(message: &'static str, term: &'a Bytes) -> Self {
        Self { frame: term, fields: Fields::new(message, term) }
    }

    /// Returns how many bytes were read so far.
    pub fn offset(&self) -> usize {
        self.fields.offset()
    }

    /// Returns the number of remaining bytes, an upper bound on a term's element count.
    pub fn left(&self) -> usize {
        self.fields.rest().len()
    }

    /// Changes the message name used in later errors.
    pub fn rename(&mut self, message: &'static str) {
        self.fields.rename(message);
    }

    /// Reads the start of the next term.
    ///
    /// # Errors
    ///
    /// Fails if the bytes end, or are not a term of this protocol.
    pub fn head(&mut self, field: &'static str) -> Result<Head<'a>, DecodeError> {
        let offset = self.offset();
        let fields = &mut self.fields;
        Ok(match fields.get(field, Buf::try_get_u8)? {
            tag::SMALL_INTEGER => Head::Integer(fields.get(field, Buf::try_get_u8)?.into()),
            tag::INTEGER => Head::Integer(fields.get(field, Buf::try_get_i32)?.into()),
            tag::SMALL_BIG => {
                let digits = fields.get(field, Buf::try_get_u8)?.into();
                Head::Integer(number::big(fields, field, digits)?)
            }
            tag::LARGE_BIG => {
                let digits = length(fields.get(field, Buf::try_get_u32)?);
                Head::Integer(number::big(fields, field, digits)?)
            }
            tag::FLOAT => Head::Float(number::float_text(fields, field)?),
            tag::NEW_FLOAT => {
                let number = fields.get(field, Buf::try_get_f64)?;
                if !number.is_finite() {
                    return Err(self.form(field, offset, "a finite float"));
                }
                Head::Float(number)
            }
            tag::ATOM => {
                let len = fields.get(field, Buf::try_get_u16)?.into();
                self.atom_latin1(field, len)?
            }
            tag::SMALL_ATOM => {
                let len = fields.get(field, Buf::try_get_u8)?.into();
                self.atom_latin1(field, len)?
            }
            tag::ATOM_UTF8 => {
                let len = fields.get(field, Buf::try_get_u16)?.into();
                self.atom_utf8(field, len)?
            }
            tag::SMALL_ATOM_UTF8 => {
                let len = fields.get(field, Buf::try_get_u8)?.into();
                self.atom_utf8(field, len)?
            }
            tag::BINARY => {
                let len = length(fields.get(field, Buf::try_get_u32)?);
                Head::Binary(fields.bytes(field, len)?)
            }
            tag::SMALL_TUPLE => Head::Tuple(fields.get(field, Buf::try_get_u8)?.into()),
            tag::LARGE_TUPLE => Head::Tuple(fields.get(field, Buf::try_get_u32)?),
            tag::NIL => Head::Nil,
            tag::STRING => {
                let len = fields.get(field, Buf::try_get_u16)?.into();
                Head::Bytes(fields.bytes(field, len)?)
            }
            tag::LIST => Head::List(fields.get(field, Buf::try_get_u32)?),
            tag @ (tag::PID
            | tag::NEW_PID
            | tag::PORT
            | tag::NEW_PORT
            | tag::V4_PORT
            | tag::REFERENCE
            | tag::NEW_REFERENCE
            | tag::NEWER_REFERENCE) => self.identifier(field, offset, tag)?,
            other => {
                let problem = match tag::refused(other) {
                    Some(expected) => Problem::Form { expected },
                    None => Problem::Number { found: other.into(), expected: "the tag of a term" },
                };
                return Err(fields.error_at(field, offset, problem));
            }
        })
    }

    /// Returns the head of the next term without consuming it.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`head`](Self::head).
    pub fn peek(&self, field: &'static str) -> Result<Head<'a>, DecodeError> {
        self.clone().head(field)
    }

    /// Reads a tuple header, and returns the number of elements.
    ///
    /// # Errors
    ///
    /// Fails if the next term is not a tuple.
    #[inline]
    pub fn tuple(&mut self, field: &'static str) -> Result<u32, DecodeError> {
        if let &[tag::SMALL_TUPLE, arity, ..] = self.fields.rest() {
            self.fields.skip(2)?;
            return Ok(arity.into());
        }
        let offset = self.offset();
        match self.head(field)? {
            Head::Tuple(arity) => Ok(arity),
            _ => Err(self.form(field, offset, "a tuple")),
        }
    }

    /// Reads the header of a tuple with at least `least` elements, and returns the number of extra
    /// elements.
    ///
    /// # Errors
    ///
    /// Fails if the next term is not such a tuple.
    #[inline]
    pub fn tuple_of(&mut self, field: &'static str, least: u32) -> Result<u32, DecodeError> {
        let offset = self.offset();
        let arity = self.tuple(field)?;
        match arity.checked_sub(least) {
            Some(more) => Ok(more),
            None => Err(self.number(field, offset, arity.into(), "a tuple with more elements")),
        }
    }

    /// Reads an integer, and converts it to the requested type.
    ///
    /// # Errors
    ///
    /// Fails if the next term is not an integer, or does not fit; `expected` names those that do.
    #[inline]
    pub fn integer<T: TryFrom<i128>>(
        &mut self,
        field: &'static str,
        expected: &'static str,
    ) -> Result<T, DecodeError> {
        let offset = self.offset();
        let Head::Integer(found) = self.head(field)? else {
            return Err(self.form(field, offset, expected));
        };
        T::try_from(found)
            .map_err(|_| self.fields.error_at(field, offset, Problem::Number { found, expected }))
    }

    /// Reads an integer from 0 to 255, with any tag.
    ///
    /// # Errors
    ///
    /// Fails if the next term is anything else.
    #[inline]
    pub fn octet(&mut self, field: &'static str) -> Result<u8, DecodeError> {
        if let &[tag::SMALL_INTEGER, value, ..] = self.fields.rest() {
            self.fields.skip(2)?;
            return Ok(value);
        }
        self.integer(field, "an integer from 0 to 255")
    }

    /// Reads a binary, which shares the frame's memory.
    ///
    /// # Errors
    ///
    /// Fails if the next term is anything else.
    pub fn binary(&mut self, field: &'static str) -> Result<Bytes, DecodeError> {
        let offset = self.offset();
        match self.head(field)? {
            Head::Binary(bytes) => Ok(self.share(bytes)),
            _ => Err(self.form(field, offset, "a binary")),
        }
    }

    /// Reads an atom.
    ///
    /// # Errors
    ///
    /// Fails if the next term is anything else.
    pub fn atom(&mut self, field: &'static str) -> Result<Cow<'a, str>, DecodeError> {
        let offset = self.offset();
        match self.head(field)? {
            Head::Atom(name) => Ok(name),
            _ => Err(self.form(field, offset, "an atom")),
        }
    }

    /// Reads the end of a list.
    ///
    /// # Errors
    ///
    /// Fails if the list is improper.
    #[inline]
    pub fn nil(&mut self, field: &'static str) -> Result<(), DecodeError> {
        let offset = self.offset();
        match self.head(field)? {
            Head::Nil => Ok(()),
            _ => Err(self.form(field, offset, "the end of a proper list")),
        }
    }

    /// Skips the next term, at nesting level `depth`, and returns its bytes.
    ///
    /// # Errors
    ///
    /// Fails if it is not a term of this protocol, or nested too deep.
    pub fn skip(&mut self, field: &'static str, depth: usize) -> Result<Bytes, DecodeError> {
        let start = self.offset();
        self.skip_nested(field, depth)?;
        Ok(self.frame.slice(start..self.offset()))
    }

    /// Converts a subslice of the frame to `Bytes` without copying.
    pub(in super::super) fn share(&self, bytes: &'a [u8]) -> Bytes {
        self.frame.slice_ref(bytes)
    }

    /// Skips the remaining `count` elements of a tuple.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`skip`](Self::skip).
    pub fn skip_elements(
        &mut self,
        field: &'static str,
        count: u32,
        depth: usize,
    ) -> Result<(), DecodeError> {
        for _ in 0..count {
            self.skip_nested(field, depth)?;
        }
        Ok(())
    }

    fn skip_nested(&mut self, field: &'static str, depth: usize) -> Result<(), DecodeError> {
        let offset = self.offset();
        let elements = match self.head(field)? {
            Head::Tuple(arity) => u64::from(arity),
            // The tail comes after the elements.
            Head::List(count) => u64::from(count) + 1,
            _ => return Ok(()),
        };
        self.check_depth(field, offset, depth)?;
        for _ in 0..elements {
            self.skip_nested(field, depth + 1)?;
        }
        Ok(())
    }

    /// Fails if a tuple or list at `depth` would exceed the nesting limit.
    pub(in super::super) fn check_depth(
        &self,
        field: &'static str,
        offset: usize,
        depth: usize,
    ) -> Result<(), DecodeError> {
        if depth < MAX_TERM_DEPTH {
            return Ok(());
        }
        Err(self.form(field, offset, "at most 16 levels of nesting"))
    }

    /// Returns an error for a malformed field at `offset`.
    #[cold]
    pub(in super::super) fn form(
        &self,
        field: &'static str,
        offset: usize,
        expected: &'static str,
    ) -> DecodeError {
        self.fields.error_at(field, offset, Problem::Form { expected })
    }

    /// Returns an error for an unexpected number at `offset`.
    #[cold]
    pub(in super::super) fn number(
        &self,
        field: &'static str,
        offset: usize,
        found: i128,
        expected: &'static str,
    ) -> DecodeError {
        self.fields.error_at(field, offset, Problem::Number { found, expected })
    }

    fn atom_latin1(&mut self, field: &'static str, len: usize) -> Result<Head<'a>, DecodeError> {
        let offset = self.offset();
        let bytes = self.fields.bytes(field, len)?;
        if len > MAX_ATOM_CHARS {
            return Err(self.form(field, offset, "an atom of at most 255 characters"));
        }
        let name = match std::str::from_utf8(bytes) {
            Ok(name) if name.is_ascii() => Cow::Borrowed(name),
            _ => Cow::Owned(bytes.iter().copied().map(char::from).collect()),
        };
        Ok(Head::Atom(name))
    }

    fn atom_utf8(&mut self, field: &'static str, len: usize) -> Result<Head<'a>, DecodeError> {
        let offset = self.offset();
        let bytes = self.fields.bytes(field, len)?;
        match std::str::from_utf8(bytes) {
            Ok(name) if name.chars().count() <= MAX_ATOM_CHARS => Ok(Head::Atom(name.into())),
            Ok(_) => Err(self.form(field, offset, "an atom of at most 255 characters")),
            Err(_) => Err(self.form(field, offset, "an atom in UTF-8")),
        }
    }

    /// Reads the node name and the numbers of a pid, port or reference whose tag is at `offset`.
    ///
    /// Only Erlang can interpret them, so the bytes are returned undecoded.
    fn identifier(
        &mut self,
        field: &'static str,
        offset: usize,
        tag: u8,
    ) -> Result<Head<'a>, DecodeError> {
        let numbers_len = match tag {
            tag::NEW_REFERENCE => 1 + self.reference_len(field)?,
            tag::NEWER_REFERENCE => 4 + self.reference_len(field)?,
            tag::REFERENCE | tag::PORT => 5,
            tag::NEW_PORT => 8,
            tag::PID => 9,
            _ => 12,
        };
        // Check the tag before recursing, or pids nested as node names could overflow the stack.
        if !matches!(
            self.fields.rest().first(),
            None | Some(&(tag::ATOM | tag::SMALL_ATOM | tag::ATOM_UTF8 | tag::SMALL_ATOM_UTF8))
        ) {
            return Err(self.form(field, self.offset(), "the name of a node"));
        }
        self.head(field)?;
        self.fields.bytes(field, numbers_len)?;
        Ok(Head::Identifier(self.frame.get(offset..self.offset()).unwrap_or_default()))
    }

    /// Reads a reference's word count, which precedes its node name, and returns it in bytes.
    fn reference_len(&mut self, field: &'static str) -> Result<usize, DecodeError> {
        Ok(4 * usize::from(self.fields.get(field, Buf::try_get_u16)?))
    }
}

/// Fast paths for the terms that nearly every node consists of.
///
/// They return numbers and ranges, because moving a `Bytes` through an `Option` takes longer than
/// reading it. They are always inlined for the same reason.
impl TermReader<'_> {
    /// Reads a binary, and returns its range for [`slice`](Self::slice). Consumes nothing unless
    /// the next term is a complete binary.
    #[inline(always)]
    pub(in super::super) fn take_binary(&mut self) -> Option<Range<usize>> {
        let (&[tag::BINARY, a, b, c, d], _) = self.fields.rest().split_first_chunk()? else {
            return None;
        };
        self.take_range(5, [a, b, c, d])
    }

    /// Like [`take_binary`](Self::take_binary), for the first element of a pair.
    #[inline(always)]
    pub(in super::super) fn take_pair_of_binary(&mut self) -> Option<Range<usize>> {
        let (&[tag::SMALL_TUPLE, 2, tag::BINARY, a, b, c, d], _) =
            self.fields.rest().split_first_chunk()?
        else {
            return None;
        };
        self.take_range(7, [a, b, c, d])
    }

    /// Skips a header of `head` bytes and the content after it, and returns the content's range.
    #[inline(always)]
    fn take_range(&mut self, head: usize, len: [u8; 4]) -> Option<Range<usize>> {
        let start = self.offset() + head;
        let end = start.checked_add(length(u32::from_be_bytes(len)))?;
        self.fields.skip(end - self.offset()).ok()?;
        Some(start..end)
    }

    /// Returns a range of the frame without copying.
    #[inline(always)]
    pub(in super::super) fn slice(&self, range: Range<usize>) -> Bytes {
        self.frame.slice(range)
    }

    /// Reads a tuple of four integers from 0 to 255. Consumes nothing unless the tuple is complete
    /// and in its shortest encoding.
    #[inline(always)]
    pub(in super::super) fn take_octets(&mut self) -> Option<[u8; 4]> {
        const TUPLE: u8 = tag::SMALL_TUPLE;
        const INT: u8 = tag::SMALL_INTEGER;
        let (&[TUPLE, 4, INT, a, INT, b, INT, c, INT, d], _) =
            self.fields.rest().split_first_chunk::<10>()?
        else {
            return None;
        };
        self.fields.skip(10).ok()?;
        Some([a, b, c, d])
    }

    /// Like [`take_octets`](Self::take_octets), for eight integers from 0 to 65535.
    #[inline(always)]
    pub(in super::super) fn take_segments(&mut self) -> Option<[u16; 8]> {
        let mut rest = self.fields.rest().strip_prefix(&[tag::SMALL_TUPLE, 8])?;
        let mut segments = [0; 8];
        for segment in &mut segments {
            (*segment, rest) = match rest {
                [tag::SMALL_INTEGER, low, rest @ ..] => (u16::from(*low), rest),
                [tag::INTEGER, 0, 0, high, low, rest @ ..] => {
                    (u16::from_be_bytes([*high, *low]), rest)
                }
                _ => return None,
            };
        }
        self.fields.skip(self.fields.rest().len() - rest.len()).ok()?;
        Some(segments)
    }
}

/// Converts a wire length. It saturates, because a length beyond `usize` exceeds any frame.
fn length(len: u32) -> usize {
    usize::try_from(len).unwrap_or(usize::MAX)
}
