//! SETVOTES: how many votes a node has.

use super::NodeId;
use super::RequestId;
use crate::qb::layout::layout;

/// SETVOTES, request id 2. Answered by [STATUS](super::status) before the change has propagated to
/// all nodes.
///
/// The votes precede the node.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `votes` u32 |
/// | 20 | `nodeid` u32; 0 for the quorum device |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SetVotes {
    /// The node, or [`NodeId::QDEVICE`].
    pub node: NodeId,
    /// The node's new votes.
    pub votes: u32,
}

layout!(SetVotes, RequestId::SetVotes, "SETVOTES request" { votes: "votes", node: "nodeid" });
