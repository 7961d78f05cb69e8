//! Read-only mode: one request and one reply on a MAAPI socket.
//!
//! The format comes from the vendor's client sources. It has not been captured from a daemon.
//!
//! Each frame is a length and an operation word, both big-endian `u32`, and a body.
//!
//! | message | operation | body |
//! |---|---|---|
//! | on | 229 | `83 61 01`, the Erlang term `1` |
//! | off | 229 | `83 61 00` |
//! | success | 229 | an optional term, which is ignored |
//! | error | any with bit 31 set | a 32-bit error code, then optionally `Text` or `{Text, Tag}` |
//!
//! `Text` is a NUL-terminated binary. Any other reply is a protocol error.
//!
//! ```
//! use bytes::BytesMut;
//! use quorate_codec::confd_ha::read_only::{ReadOnlyCodec, ReadOnlyReply, SetReadOnly};
//! use tokio_util::codec::{Decoder, Encoder};
//!
//! let (mut codec, mut sent) = (ReadOnlyCodec::new(1024), BytesMut::new());
//! codec.encode(SetReadOnly(true), &mut sent)?;
//! assert_eq!(sent, &b"\0\0\0\x07\0\0\0\xe5\x83a\x01"[..]);
//!
//! let mut received = BytesMut::from(&b"\0\0\0\x04\0\0\0\xe5"[..]);
//! assert_eq!(codec.decode(&mut received)?, Some(ReadOnlyReply::Ok));
//! # Ok::<(), quorate_codec::confd_ha::frame::FrameError>(())
//! ```

use bytes::{Buf, BufMut, Bytes, BytesMut};
use tokio_util::codec::{Decoder, Encoder};

use super::Refusal;
use super::frame::{FrameError, next_frame, put_frame};
use super::term::{Dialect, Head, TermReader, TermWriter, VersionByte};
use crate::{DecodeError, Fields, Problem};

const OPERATION: u32 = 229;

/// Set in the operation word of an error reply.
const ERROR: u32 = 1 << 31;

/// Turns read-only mode on or off.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[doc(alias = "maapi_set_readonly_mode")]
pub struct SetReadOnly(pub bool);

impl SetReadOnly {
    /// Appends the request to `out` as a frame.
    pub fn encode(self, out: &mut BytesMut) {
        put_frame(out, |out| {
            out.put_u32(OPERATION);
            let mut writer = TermWriter::new(out, Dialect::Erlang);
            writer.version();
            writer.integer(self.0.into());
        });
    }

    /// Decodes the content of a frame.
    ///
    /// # Errors
    ///
    /// Fails if it is another operation, or the argument is not an integer.
    pub fn decode(frame: &Bytes) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("read-only request", frame);
        let operation = fields.get("operation", Buf::try_get_u32)?;
        if operation != OPERATION {
            return Err(wrong_operation(&fields, operation));
        }
        let term = frame.slice(fields.offset()..);
        let mut reader = TermReader::new("read-only argument", &term, VersionByte::Required)?;
        Ok(Self(reader.integer::<i32>("flag", "an integer of 32 bits")? != 0))
    }
}

/// The reply to [`SetReadOnly`].
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum ReadOnlyReply {
    /// The mode is set.
    Ok,
    /// The daemon refused.
    Refused(Refusal),
}

impl ReadOnlyReply {
    /// Appends the reply to `out` as a frame.
    pub fn encode(&self, out: &mut BytesMut) {
        put_frame(out, |out| match self {
            Self::Ok => out.put_u32(OPERATION),
            Self::Refused(Refusal { code, reason }) => {
                out.put_u32(OPERATION | ERROR);
                out.put_i32(code.code());
                if let Some(reason) = reason {
                    let mut writer = TermWriter::new(out, Dialect::Erlang);
                    writer.version();
                    writer.binary(&[reason.as_bytes(), b"\0"].concat());
                }
            }
        });
    }

    /// Decodes the content of a frame, ignoring any value that follows a success.
    ///
    /// # Errors
    ///
    /// Fails if it is truncated, confirms another operation, or has a malformed reason.
    pub fn decode(frame: &Bytes) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("read-only reply", frame);
        match fields.get("operation", Buf::try_get_u32)? {
            OPERATION => Ok(Self::Ok),
            // The vendor's client does not compare the other bits either.
            operation if operation & ERROR != 0 => {
                let code = fields.get("error code", Buf::try_get_i32)?.into();
                let term = frame.slice(fields.offset()..);
                let reason = if term.is_empty() { None } else { Some(reason(&term)?) };
                Ok(Self::Refused(Refusal { code, reason }))
            }
            operation => Err(wrong_operation(&fields, operation)),
        }
    }
}

/// Decodes `Text` or `{Text, Tag}`, where the text is a NUL-terminated binary.
fn reason(term: &Bytes) -> Result<String, DecodeError> {
    let mut reader = TermReader::new("read-only error", term, VersionByte::Required)?;
    if matches!(reader.peek("reason")?, Head::Tuple(1..)) {
        reader.tuple("reason")?;
    }
    let text = reader.binary("reason")?;
    Ok(String::from_utf8_lossy(text.strip_suffix(b"\0").unwrap_or(&text)).into_owned())
}

fn wrong_operation(fields: &Fields<'_>, found: u32) -> DecodeError {
    let problem = Problem::Number { found: found.into(), expected: "229, set read-only mode" };
    fields.error_at("operation", 0, problem)
}

/// The client's side of the exchange, after the handshake.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ReadOnlyCodec {
    max_frame: usize,
}

impl ReadOnlyCodec {
    /// Creates a codec that rejects replies longer than `max_frame` bytes.
    pub fn new(max_frame: usize) -> Self {
        Self { max_frame }
    }
}

impl Encoder<SetReadOnly> for ReadOnlyCodec {
    type Error = FrameError;

    fn encode(&mut self, request: SetReadOnly, dst: &mut BytesMut) -> Result<(), FrameError> {
        request.encode(dst);
        Ok(())
    }
}

impl Decoder for ReadOnlyCodec {
    type Item = ReadOnlyReply;
    type Error = FrameError;

    fn decode(&mut self, src: &mut BytesMut) -> Result<Option<ReadOnlyReply>, FrameError> {
        let frame = next_frame(src, self.max_frame)?;
        Ok(frame.as_ref().map(ReadOnlyReply::decode).transpose()?)
    }

    fn decode_eof(&mut self, src: &mut BytesMut) -> Result<Option<ReadOnlyReply>, FrameError> {
        match self.decode(src)? {
            None if !src.is_empty() => Err(FrameError::EofInFrame),
            reply => Ok(reply),
        }
    }
}
