use bitflags::bitflags;
use bytes::BytesMut;

use super::GroupName;
use super::message::{NAME_LEN, RequestId, put_name, put_request, put_u32};

bitflags! {
    /// Selects optional events for a member.
    #[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
    pub struct JoinFlags: u32 {
        /// Report the current ring after the member's own join. Later rings are always reported.
        #[doc(alias = "CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF")]
        const INITIAL_TOTEM_CONFCHG = 1;
    }
}

/// JOIN, request id 0. The reply is immediate, but the process is a member only once a
/// configuration change lists it.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `group_name` |
/// | 152 | `pid` u32 |
/// | 160 | `flags` u32 |
#[derive(Clone, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_join")]
pub struct Join {
    /// The group name.
    pub group: GroupName,
    /// The process id to report. It must be unique among a node's members of the group.
    pub pid: u32,
    /// The optional events to send.
    pub flags: JoinFlags,
}

/// LEAVE, request id 1. After it the connection is unusable: it can neither send nor join again.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `group_name`, which has to be that of the JOIN |
/// | 152 | `pid` u32 |
#[derive(Clone, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_leave")]
pub struct Leave {
    /// The group name.
    pub group: GroupName,
    /// The process id given in JOIN.
    pub pid: u32,
}

impl Join {
    pub(super) fn encode(&self, out: &mut BytesMut) {
        put_request(RequestId::Join, NAME_LEN + 16, out);
        put_name(self.group.as_bytes(), out);
        put_u32(self.pid, out);
        put_u32(self.flags.bits(), out);
    }
}

impl Leave {
    pub(super) fn encode(&self, out: &mut BytesMut) {
        put_request(RequestId::Leave, NAME_LEN + 8, out);
        put_name(self.group.as_bytes(), out);
        put_u32(self.pid, out);
    }
}
