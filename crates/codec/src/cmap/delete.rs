//! DELETE: removes a key.

use super::{Key, RequestId, ResponseId};
use crate::qb::layout::layout;
use crate::qb::message::plain;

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

layout!(Delete, RequestId::Delete, "DELETE request" { key: "key_name" });

plain! {
    /// DELETE, response id 1: header only.
    Deleted, ResponseId::Delete, "DELETE response"
}
