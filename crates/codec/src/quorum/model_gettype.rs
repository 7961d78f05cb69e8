//! MODEL_GETTYPE: chooses the form of a connection's events.

use super::{QuorumType, RequestId, ResponseId};
use crate::qb::layout::{integer, layout};
use crate::wire_enum::wire_enum;

wire_enum! {
    /// The form of a connection's events.
    #[doc(alias = "quorum_model_t")]
    pub enum Model(u32) {
        /// Members, and the sequence number of the ring.
        V0 = 0 => "QUORUM_MODEL_V0",
        /// Members, those that joined and left, and the ring id. corosync 3.1 and later.
        V1 = 1 => "QUORUM_MODEL_V1",
    }
}

/// MODEL_GETTYPE, request id 4.
///
/// corosync 3.0 does not know it, and answers with id 0 and
/// [`InvalidParam`](crate::qb::CsError::InvalidParam). corosync 2 does not check the ids of requests.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `model` u32 |
/// | 20 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ModelGetType {
    /// The form to use from now on.
    pub model: Model,
}

integer!(Model as u32, Self::code, Self::from);

layout!(ModelGetType, RequestId::ModelGetType, "MODEL_GETTYPE request" { model: "model" + 4 });

/// MODEL_GETTYPE, response id 5. Laid out as [GETTYPE's](super::gettype::TypeReply).
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ModelTypeReply {
    /// Whether a quorum provider is configured.
    pub quorum_type: QuorumType,
}

layout!(ModelTypeReply, ResponseId::ModelGetType, "MODEL_GETTYPE response" {
    quorum_type: "quorum_type" + 4,
});
