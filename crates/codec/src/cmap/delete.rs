//! DELETE: removes a key.

use bytes::BufMut;

use super::{Key, RequestId, ResponseId, name};
use crate::qb::Message;
use crate::qb::message::plain;
use crate::{DecodeError, Fields};

/// DELETE, request id 1.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `key_name`, 264 bytes |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Delete {
    /// The key.
    pub key: Key,
}

impl Message for Delete {
    const ID: i32 = RequestId::Delete.code();
    const NAME: &'static str = "DELETE request";

    fn body_len(&self) -> usize {
        name::LEN
    }

    fn write(&self, out: &mut impl BufMut) {
        self.key.write(out);
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        Ok(Self { key: Key::read_asked(fields)? })
    }
}

plain! {
    /// DELETE, response id 1: header only.
    Deleted, ResponseId::Delete, "DELETE response"
}
