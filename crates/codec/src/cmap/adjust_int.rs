//! ADJUST_INT: adds to a number.

use super::{Key, RequestId, ResponseId};
use crate::qb::layout::layout;
use crate::qb::message::plain;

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

layout!(AdjustInt, RequestId::AdjustInt, "ADJUST_INT request" {
    key: "key_name",
    step: "step" + 4,
});

plain! {
    /// ADJUST_INT, response id 3: header only.
    Adjusted, ResponseId::AdjustInt, "ADJUST_INT response"
}
