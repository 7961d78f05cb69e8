//! ADJUST_INT: adds to a number.

use bytes::BufMut;

use super::{Key, RequestId, ResponseId, name};
use crate::qb::Message;
use crate::qb::message::plain;
use crate::{DecodeError, Fields};

/// ADJUST_INT, request id 3. The daemon's addition wraps around at the width of the number.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `key_name`, 264 bytes |
/// | 280 | `step` i32 |
/// | 284 | padding |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AdjustInt {
    /// The key.
    pub key: Key,
    /// The amount to add.
    pub step: i32,
}

impl Message for AdjustInt {
    const ID: i32 = RequestId::AdjustInt.code();
    const NAME: &'static str = "ADJUST_INT request";

    fn body_len(&self) -> usize {
        name::LEN + 8
    }

    fn write(&self, out: &mut impl BufMut) {
        self.key.write(out);
        out.put_i32_ne(self.step);
        out.put_u32_ne(0);
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let key = Key::read_asked(fields)?;
        let step = fields.i32_ne("step")?;
        fields.skip(4)?;
        Ok(Self { key, step })
    }
}

plain! {
    /// ADJUST_INT, response id 3: header only.
    Adjusted, ResponseId::AdjustInt, "ADJUST_INT response"
}
