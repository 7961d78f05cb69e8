//! NOTIFY_CALLBACK: a change.

use bytes::BufMut;

use super::value::{self, Value, ValueType};
use super::{EventId, Key, name};
use crate::qb::Message;
use crate::qb::layout::Field;
use crate::wire_enum::wire_enum;
use crate::{DecodeError, Fields, Problem};

wire_enum! {
    /// The kind of change to a key.
    pub enum ChangeKind(i32) {
        /// The key was deleted.
        Delete = 1 => "CMAP_TRACK_DELETE",
        /// The key's value or type changed.
        Modify = 2 => "CMAP_TRACK_MODIFY",
        /// The key was created.
        Add = 4 => "CMAP_TRACK_ADD",
    }
}

/// A change.
///
/// NOTIFY_CALLBACK, event id 9.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `track_inst_handle` u64 |
/// | 32 | `key_name`, 264 bytes |
/// | 296 | `event` i32 |
/// | 300 | padding |
/// | 304 | `new_value.type` u8 |
/// | 312 | `old_value.type` u8 |
/// | 320 | `new_value.len` u64 |
/// | 328 | `old_value.len` u64 |
/// | 336 | the new value, then the old one |
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Notify {
    /// The instance given in TRACK_ADD.
    pub instance: u64,
    /// The key.
    pub key: Key,
    /// The kind of change.
    pub kind: ChangeKind,
    /// The new value, or `None` if the key was deleted.
    pub new: Option<Value>,
    /// The previous value. `None` for a new key, and for some of the daemon's own counters.
    pub old: Option<Value>,
}

impl Notify {
    /// Creates a notification.
    pub fn new(
        instance: u64,
        key: Key,
        kind: ChangeKind,
        new: Option<Value>,
        old: Option<Value>,
    ) -> Self {
        Self { instance, key, kind, new, old }
    }
}

fn len(value: Option<&Value>) -> usize {
    value.map_or(0, value::stored_len)
}

fn type_code(value: Option<&Value>) -> u8 {
    value.map_or(0, |value| value.value_type().code())
}

/// A value of type 0 without bytes is no value.
fn value(code: u8, bytes: &[u8]) -> Option<Value> {
    (code != 0 || !bytes.is_empty()).then(|| Value::of(ValueType::from(code), bytes))
}

impl Message for Notify {
    const ID: i32 = EventId::Notify.code();
    const NAME: &'static str = "NOTIFY_CALLBACK";

    fn body_len(&self) -> usize {
        8 + name::LEN + 40 + len(self.new.as_ref()) + len(self.old.as_ref())
    }

    fn write(&self, out: &mut impl BufMut) {
        let values = [self.new.as_ref(), self.old.as_ref()];
        out.put_u64_ne(self.instance);
        self.key.put(out);
        out.put_i32_ne(self.kind.code());
        out.put_u32_ne(0);
        for value in values {
            out.put_u8(type_code(value));
            out.put_bytes(0, 7);
        }
        for value in values {
            out.put_u64_ne(len(value) as u64);
        }
        for value in values.into_iter().flatten() {
            value::write_stored(value, out);
        }
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let instance = fields.u64_ne("track_inst_handle")?;
        let key = Key::read(fields)?;
        let kind = ChangeKind::from(fields.i32_ne("event")?);
        fields.skip(4)?;
        let new_type = fields.u8("new_value.type")?;
        fields.skip(7)?;
        let old_type = fields.u8("old_value.type")?;
        fields.skip(7)?;
        let offset = fields.offset();
        let new_len = fields.u64_ne("new_value.len")?;
        let old_len = fields.u64_ne("old_value.len")?;
        let values = fields.bytes("values", fields.rest().len())?;
        let split = usize::try_from(new_len).ok().and_then(|len| values.split_at_checked(len));
        let Some((new, old)) = split.filter(|(_, old)| usize::try_from(old_len) == Ok(old.len()))
        else {
            let found = i128::from(new_len) + i128::from(old_len);
            let problem = Problem::Number { found, expected: "the length of both values" };
            return Err(fields.error_at("new_value.len", offset, problem));
        };
        Ok(Self { instance, key, kind, new: value(new_type, new), old: value(old_type, old) })
    }
}
