//! What every message of a service has in common.

use bytes::{BufMut, BytesMut};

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

/// Messages of up to this many bytes are put together on the stack.
///
/// The requests that clients send all the time are shorter. With their length known at compile time
/// they become a few stores and one copy.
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

/// Reads the fields of the message that the header announced.
#[inline(always)]
pub(crate) fn read<M: Message>(fields: &mut Fields<'_>) -> Result<M, DecodeError> {
    fields.rename(M::NAME);
    M::read(fields)
}

/// Declares a message that is nothing but a header.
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
