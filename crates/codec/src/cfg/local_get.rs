//! LOCAL_GET: the id of the daemon's own node.

use super::{RequestId, ResponseId};
use crate::corosync::NodeId;
use crate::qb::layout::layout;
use crate::qb::message::plain;

plain! {
    /// LOCAL_GET, request id 6: header only.
    LocalGet, RequestId::LocalGet, "LOCAL_GET request"
}

/// LOCAL_GET, response id 12: `local_nodeid` u32 at offset 24.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Local {
    /// The node.
    pub node: NodeId,
}

layout!(Local, ResponseId::LocalGet, "LOCAL_GET response" { node: "local_nodeid" + 4 });
