//! GETTYPE: whether a quorum provider is configured.

use super::{RequestId, ResponseId};
use crate::qb::layout::{integer, layout};
use crate::qb::message::plain;
use crate::wire_enum::wire_enum;

wire_enum! {
    /// Whether a quorum provider is configured.
    pub enum QuorumType(u32) {
        /// No provider is configured, so every partition is quorate.
        Free = 0 => "QUORUM_FREE",
        /// A provider is configured, such as `corosync_votequorum`.
        Set = 1 => "QUORUM_SET",
    }
}

plain! {
    /// GETTYPE, request id 3: header only.
    GetType, RequestId::GetType, "GETTYPE request"
}

/// GETTYPE, response id 4.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `quorum_type` u32 |
/// | 28 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TypeReply {
    /// Whether a quorum provider is configured.
    pub quorum_type: QuorumType,
}

integer!(QuorumType as u32, Self::code, Self::from);

layout!(TypeReply, ResponseId::GetType, "GETTYPE response" { quorum_type: "quorum_type" + 4 });
