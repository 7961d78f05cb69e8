//! GET: the value of a key.

use bytes::BufMut;

use super::value::{self, Value, ValueType};
use super::{Key, RequestId, ResponseId};
use crate::qb::Message;
use crate::qb::layout::{integer, layout};
use crate::{DecodeError, Fields, Problem};

/// GET, request id 2.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `key_name`, 264 bytes |
/// | 280 | `value_len` u64 |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Get {
    /// The key.
    pub key: Key,
    /// The buffer size offered for the value.
    pub room: Room,
}

/// The buffer size offered for a value. The reply has this size, whatever the value's length.
///
/// Only two sizes are available, because others are unsafe. For `stats.schedmiss.*`, 0 bytes
/// crashes corosync. For some statistics keys, too few make it write out of bounds. If the size
/// exceeds its rings, it never replies.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Room(u64);

impl Room {
    /// 512 bytes: enough for nearly all values. A larger one is refused with
    /// [`InvalidParam`](crate::qb::CsError::InvalidParam), in the map of configuration. The
    /// refusal does not report the length.
    pub const SMALL: Self = Self(512);

    /// 16 385 bytes: enough for every value.
    pub const LARGE: Self = Self(16_385);

    /// Returns the number of bytes.
    pub const fn get(self) -> u64 {
        self.0
    }

    /// The largest reply, in bytes.
    pub(super) fn max_reply_len(self) -> u32 {
        u32::try_from(self.0).unwrap_or(u32::MAX).saturating_add(40)
    }
}

integer!(Room as u64, Self::get, Self);

layout!(Get, RequestId::Get, "GET request" { key: "key_name", room: "value_len" });

/// GET, response id 2.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `value_len` u64 |
/// | 32 | `type` u8 |
/// | 33 | padding |
/// | 40 | the value, then as many bytes as were offered beyond it |
///
/// Unused buffer bytes are ignored when decoding, and omitted when encoding.
#[derive(Clone, Debug, PartialEq)]
pub enum Got {
    /// The value.
    Value(Value),
    /// The value's metadata, sent if the client offered no buffer. C programs use this to query the
    /// length.
    Info {
        /// The length of the value in bytes, a string's NUL included.
        len: u64,
        /// The type of the value.
        value_type: ValueType,
    },
}

impl Message for Got {
    const ID: i32 = ResponseId::Get.code();
    const NAME: &'static str = "GET response";

    fn body_len(&self) -> usize {
        match self {
            Self::Value(value) => 16 + value::stored_len(value),
            Self::Info { .. } => 16,
        }
    }

    fn write(&self, out: &mut impl BufMut) {
        let (len, value_type) = match self {
            Self::Value(value) => (value::stored_len(value) as u64, value.value_type()),
            Self::Info { len, value_type } => (*len, *value_type),
        };
        out.put_u64_ne(len);
        out.put_u8(value_type.code());
        out.put_bytes(0, 7);
        if let Self::Value(value) = self {
            value::write_stored(value, out);
        }
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let offset = fields.offset();
        let len = fields.u64_ne("value_len")?;
        let value_type = ValueType::from(fields.u8("type")?);
        fields.skip(7)?;
        let room = fields.bytes("value", fields.rest().len())?;
        if room.is_empty() && len > 0 {
            return Ok(Self::Info { len, value_type });
        }
        let value = usize::try_from(len).ok().and_then(|len| room.get(..len));
        let Some(value) = value else {
            let expected = "no more than the message has room for";
            let problem = Problem::Number { found: len.into(), expected };
            return Err(fields.error_at("value_len", offset, problem));
        };
        Ok(Self::Value(Value::of(value_type, value)))
    }
}
