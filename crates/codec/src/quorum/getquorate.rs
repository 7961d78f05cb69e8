//! GETQUORATE: whether the partition is quorate.

use super::{RequestId, ResponseId};
use crate::qb::layout::layout;
use crate::qb::message::plain;

plain! {
    /// GETQUORATE, request id 0: header only.
    GetQuorate, RequestId::GetQuorate, "GETQUORATE request"
}

/// GETQUORATE, response id 0.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `quorate` u32; anything but 0 is yes |
/// | 28 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Quorate {
    /// Whether the partition is quorate.
    pub quorate: bool,
}

layout!(Quorate, ResponseId::GetQuorate, "GETQUORATE response" { quorate: "quorate" + 4 });
