//! The message types and encoding that all services share.

use bytes::{BufMut, Bytes, BytesMut};

use super::CsError;
use super::header::{REQUEST_LEN, RESPONSE_LEN, RequestHeader, ResponseHeader};
use crate::{DecodeError, Fields};

/// The body of one kind of request, reply or event.
///
/// The function that encodes the message determines which header it gets.
pub trait Message: Sized {
    /// The message id, which is unique within its channel.
    const ID: i32;
    /// The name used in errors.
    const NAME: &'static str;

    /// Returns the number of bytes that [`write`](Self::write) writes.
    fn body_len(&self) -> usize;

    /// Encodes the body.
    fn write(&self, out: &mut impl BufMut);

    /// Decodes the body.
    ///
    /// # Errors
    ///
    /// Fails if the body is truncated or a field is invalid.
    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError>;
}

/// A message on a service's response channel, with id type `I` and reply type `R`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Response<I, R> {
    /// The response id.
    ///
    /// An error can have id 0 for any request.
    pub id: I,
    /// The reply, or the error status.
    pub result: Result<R, CsError>,
}

/// The decodable body of a successful response.
pub trait ReadReply<I>: Sized {
    /// Decodes the body of the reply with this id.
    ///
    /// # Errors
    ///
    /// Fails if the id is unknown, or the body is not exactly one such reply.
    fn read(id: I, fields: Fields<'_>) -> Result<Self, DecodeError>;
}

impl<I: From<i32> + Copy, R: ReadReply<I>> Response<I, R> {
    /// Decodes a response. The body of an error is ignored, because the daemon leaves it
    /// uninitialised.
    ///
    /// # Errors
    ///
    /// Fails if `bytes` is not exactly one response, or reports success with an unknown id.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("response", bytes);
        let header = ResponseHeader::decode(&mut fields)?;
        let id = I::from(header.id);
        let result = match header.error.into_result() {
            Ok(()) => Ok(R::read(id, fields)?),
            Err(error) => Err(error),
        };
        Ok(Self { id, result })
    }
}

/// An unrecognized request, preserved as received.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UnknownRequest {
    /// The request id.
    pub id: i32,
    /// The bytes after the header.
    pub body: Bytes,
}

impl UnknownRequest {
    /// Copies the remaining bytes as the body.
    pub(crate) fn read(id: i32, fields: &Fields<'_>) -> Self {
        Self { id, body: Bytes::copy_from_slice(fields.rest()) }
    }

    pub(crate) fn encode(&self, out: &mut BytesMut) {
        let len = REQUEST_LEN + self.body.len();
        out.reserve(len);
        out.put_slice(&RequestHeader { id: self.id }.to_bytes(len));
        out.put_slice(&self.body);
    }
}

/// An unrecognized event, preserved as received.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct UnknownEvent {
    /// The event id.
    pub id: i32,
    /// The header's `error` field.
    pub error: CsError,
    /// The bytes after the header.
    pub body: Bytes,
}

impl UnknownEvent {
    /// Creates an event from its parts.
    pub fn new(id: i32, error: CsError, body: impl Into<Bytes>) -> Self {
        Self { id, error, body: body.into() }
    }

    /// Copies the remaining bytes as the body.
    pub(crate) fn read(header: ResponseHeader, fields: &mut Fields<'_>) -> Self {
        Self::new(header.id, header.error, Bytes::copy_from_slice(fields.rest()))
    }

    pub(crate) fn encode(&self, out: &mut BytesMut) {
        let len = RESPONSE_LEN + self.body.len();
        out.reserve(len);
        out.put_slice(&ResponseHeader { id: self.id, error: self.error }.to_bytes(len));
        out.put_slice(&self.body);
    }
}

/// Messages of up to this many bytes are assembled on the stack.
///
/// The frequent requests all fit. Their length is known at compile time, so encoding them compiles
/// to a few stores and one copy.
const SMALL: usize = 64;

/// Appends a request to `out`.
#[inline]
pub(crate) fn encode_request<M: Message>(message: &M, out: &mut BytesMut) {
    let len = REQUEST_LEN + message.body_len();
    append(RequestHeader { id: M::ID }.to_bytes(len), message, out);
}

/// Appends a successful response or an event to `out`.
#[inline]
pub(crate) fn encode_response<M: Message>(message: &M, out: &mut BytesMut) {
    let len = RESPONSE_LEN + message.body_len();
    append(ResponseHeader { id: M::ID, error: CsError::Ok }.to_bytes(len), message, out);
}

#[inline(always)]
fn append<M: Message, const HEADER: usize>(header: [u8; HEADER], message: &M, out: &mut BytesMut) {
    let len = HEADER + message.body_len();
    let end = out.len() + len;
    let mut small = [0; SMALL];
    if let Some(small) = small.get_mut(..len) {
        let mut rest = &mut *small;
        rest.put_slice(&header);
        message.write(&mut rest);
        out.put_slice(small);
    } else {
        out.reserve(len);
        out.put_slice(&header);
        message.write(out);
    }
    debug_assert_eq!(out.len(), end, "a message is not as long as it says");
}

/// Decodes the body of an `M`, naming it in errors.
#[inline(always)]
pub(crate) fn read<M: Message>(fields: &mut Fields<'_>) -> Result<M, DecodeError> {
    fields.rename(M::NAME);
    M::read(fields)
}

/// Decodes the body of a successful response whose header the caller has already checked.
#[inline(always)]
pub(crate) fn read_reply<I: From<i32>, R: ReadReply<I>>(
    id: i32,
    message: &[u8],
) -> Result<R, DecodeError> {
    let mut fields = Fields::new("response", message);
    fields.skip(RESPONSE_LEN)?;
    R::read(id.into(), fields)
}

/// Declares a message without a body.
macro_rules! plain {
    ($(#[$meta:meta])* $Name:ident, $id:expr, $name:literal) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, Eq, PartialEq)]
        pub struct $Name;

        impl $crate::qb::Message for $Name {
            const ID: i32 = $id.code();
            const NAME: &'static str = $name;

            #[inline]
            fn body_len(&self) -> usize {
                0
            }

            #[inline]
            fn write(&self, _out: &mut impl bytes::BufMut) {}

            #[inline]
            fn read(_fields: &mut $crate::Fields<'_>) -> Result<Self, $crate::DecodeError> {
                Ok(Self)
            }
        }
    };
}

pub(crate) use plain;
