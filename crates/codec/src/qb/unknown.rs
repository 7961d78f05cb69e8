use bytes::{BufMut, Bytes, BytesMut};

use super::CsError;
use super::header::{REQUEST_LEN, RESPONSE_LEN, RequestHeader, ResponseHeader};
use crate::Fields;

/// An unrecognized request, preserved as received.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UnknownRequest {
    /// The request id.
    pub id: i32,
    /// The bytes after the header.
    pub body: Bytes,
}

impl UnknownRequest {
    /// Takes all that is left of a message.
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

    /// Takes all that is left of a message.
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
