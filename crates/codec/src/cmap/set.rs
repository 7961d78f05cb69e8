//! SET: sets the value of a key.

use bytes::BufMut;

use super::value::{Value, ValueType};
use super::{Key, RequestId, ResponseId, name};
use crate::qb::Message;
use crate::qb::layout::Field;
use crate::qb::message::plain;
use crate::{DecodeError, Fields, Problem};

/// SET, request id 0.
///
/// A value has at most 16 384 bytes. Setting the value that a key already has causes no
/// notification.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `key_name`, 264 bytes |
/// | 280 | `value_len` u64 |
/// | 288 | `type` u8 |
/// | 289 | padding |
/// | 296 | the value, a string without its NUL |
#[derive(Clone, Debug, PartialEq)]
pub struct Set {
    key: Key,
    value: Value,
    /// Whether it is a string that is sent with its NUL, as some clients do. It means the same.
    has_nul: bool,
}

/// The error returned for a value that the daemon would reject.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidValue {
    /// The value is too long.
    #[error("a cmap value has at most 16384 bytes")]
    TooLong,
    /// The string contains a NUL.
    #[error("a cmap string cannot contain a NUL; use a binary value")]
    Nul,
    /// The value has an unknown type.
    #[error("a value of an unknown type can only be read")]
    UnknownType,
}

/// Most bytes of a value.
const MAX: usize = 16_384;

impl Set {
    /// Creates the request.
    ///
    /// # Errors
    ///
    /// Fails if the daemon would reject the value.
    pub fn new(key: Key, value: Value) -> Result<Self, InvalidValue> {
        match &value {
            Value::Unknown(..) => return Err(InvalidValue::UnknownType),
            Value::String(text) if text.contains(&0) => return Err(InvalidValue::Nul),
            _ if value.len() > MAX => return Err(InvalidValue::TooLong),
            _ => {}
        }
        Ok(Self { key, value, has_nul: false })
    }

    /// Returns the key.
    pub fn key(&self) -> &Key {
        &self.key
    }

    /// Returns the value.
    pub fn value(&self) -> &Value {
        &self.value
    }

    /// Returns the encoded length of the value, in bytes.
    pub fn value_len(&self) -> usize {
        self.value.len() + usize::from(self.has_nul)
    }
}

impl Message for Set {
    const ID: i32 = RequestId::Set.code();
    const NAME: &'static str = "SET request";

    fn body_len(&self) -> usize {
        name::LEN + 16 + self.value_len()
    }

    fn write(&self, out: &mut impl BufMut) {
        self.key.put(out);
        out.put_u64_ne(self.value_len() as u64);
        out.put_u8(self.value.value_type().code());
        out.put_bytes(0, 7);
        self.value.write(out);
        out.put_bytes(0, usize::from(self.has_nul));
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let key = Key::take(fields, "key_name")?;
        let offset = fields.offset();
        let len = fields.u64_ne("value_len")?;
        let value_type = ValueType::from(fields.u8("type")?);
        fields.skip(7)?;
        let value = usize::try_from(len).ok().and_then(|len| fields.rest().get(..len));
        let Some(value) = value else {
            let expected = "no more than the message holds";
            let problem = Problem::Number { found: len.into(), expected };
            return Err(fields.error_at("value_len", offset, problem));
        };
        let has_nul = value_type == ValueType::String && value.last() == Some(&0);
        Ok(Self { key, value: Value::of(value_type, value), has_nul })
    }
}

plain! {
    /// SET, response id 0: header only.
    SetDone, ResponseId::Set, "SET response"
}

#[cfg(test)]
mod tests {
    use bytes::{Bytes, BytesMut};

    use super::*;
    use crate::cmap::Request;

    /// Encodes a SET of a string, and changes it.
    fn again(change: impl FnOnce(&mut BytesMut)) -> (Request, BytesMut, BytesMut) {
        let mut bytes = BytesMut::new();
        let set = Set::new(Key::new("abc").unwrap(), "text".into()).unwrap();
        Request::Set(set).encode(&mut bytes);
        change(&mut bytes);
        let len = u32::try_from(bytes.len()).unwrap();
        bytes[8..12].copy_from_slice(&len.to_ne_bytes());
        let request = Request::decode(&bytes).unwrap();
        let mut again = BytesMut::new();
        request.encode(&mut again);
        (request, bytes, again)
    }

    #[test]
    fn a_string_keeps_the_nul_it_was_sent_with() {
        let (request, bytes, again) = again(|bytes| {
            bytes[280..288].copy_from_slice(&5u64.to_ne_bytes());
            bytes.extend_from_slice(&[0]);
        });
        let Request::Set(set) = request else { panic!("it is one") };
        assert_eq!((set.value(), set.value_len()), (&"text".into(), 5));
        assert_eq!(again, bytes);
    }

    #[test]
    fn what_follows_the_value_is_not_looked_at() {
        let (request, bytes, again) = again(|bytes| bytes.extend_from_slice(b"more"));
        let Request::Set(set) = request else { panic!("it is one") };
        assert_eq!(set.value(), &"text".into());
        assert_eq!(again[16..], bytes[16..300]);
    }

    #[test]
    fn what_no_daemon_takes_cannot_be_built() {
        let set = |value: Value| Set::new(Key::new("abc").unwrap(), value).err();
        assert_eq!(set(Bytes::from(vec![1; MAX]).into()), None);
        assert_eq!(set(Bytes::from(vec![1; MAX + 1]).into()), Some(InvalidValue::TooLong));
        assert_eq!(set("a\0b".into()), Some(InvalidValue::Nul));
        let unknown = Value::Unknown(ValueType::Unknown(13), Bytes::new());
        assert_eq!(set(unknown), Some(InvalidValue::UnknownType));
    }
}
