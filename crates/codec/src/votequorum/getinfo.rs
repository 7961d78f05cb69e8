//! GETINFO: a node's votes and quorum state.

use bytes::BufMut;

use super::{NodeId, NodeInfoFlags, NodeState, QdeviceName};
use super::{RequestId, ResponseId};
use crate::qb::Message;
use crate::qb::layout::{integer, layout};
use crate::{DecodeError, Fields};

/// Queries a node's votes and quorum state.
///
/// GETINFO, request id 0.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `nodeid` u32; 0 for the daemon's own node |
/// | 20 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct GetInfo {
    /// The node to query, or `None` for the local node.
    ///
    /// `None` is encoded as node 0, so a request for [`NodeId::QDEVICE`] returns the local node and
    /// is decoded as `None`.
    pub node: Option<NodeId>,
}

integer!(Option<NodeId> as u32, |node| node.map_or(LOCAL, NodeId::get), |id| {
    (id != LOCAL).then_some(NodeId::new(id))
});

layout!(GetInfo, RequestId::GetInfo, "GETINFO request" { node: "nodeid" + 4 });

/// What the request has in place of the id of the daemon's own node.
const LOCAL: u32 = 0;

/// A node's votes, quorum and flags, as known to the local daemon.
///
/// ```
/// # use quorate_codec::votequorum::{NodeInfo, NodeInfoFlags};
/// /// How many votes are missing for quorum.
/// fn missing_votes(info: &NodeInfo) -> u32 {
///     if info.flags.contains(NodeInfoFlags::QUORATE) {
///         return 0;
///     }
///     info.quorum.saturating_sub(info.total_votes)
/// }
/// ```
///
/// # Wire format
///
/// GETINFO, response id 1.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `nodeid` u32 |
/// | 28 | `state` u32 |
/// | 32 | `votes` u32 |
/// | 36 | `expected_votes` u32 |
/// | 40 | `highest_expected` u32 |
/// | 44 | `total_votes` u32 |
/// | 48 | `quorum` u32 |
/// | 52 | `flags` u32 |
/// | 56 | `qdevice_votes` u32 |
/// | 60 | `qdevice_name`, 255 bytes |
/// | 315 | padding to 320 |
///
/// In an error response the body is whatever was in the daemon's memory.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
#[doc(alias = "votequorum_info")]
pub struct NodeInfo {
    /// The id of the node.
    pub node_id: NodeId,
    /// The node's membership state.
    pub state: NodeState,
    /// The node's votes.
    pub votes: u32,
    /// The number of votes that the node expects in a complete cluster.
    pub expected_votes: u32,
    /// The highest expected votes of any member.
    pub highest_expected: u32,
    /// The votes of all members, plus the quorum device's if it votes for this node.
    pub total_votes: u32,
    /// The number of votes needed for quorum. The daemon truncates it to 8 bits.
    pub quorum: u32,
    /// The flags of the cluster and the node.
    pub flags: NodeInfoFlags,
    /// The quorum device's configured votes.
    pub qdevice_votes: u32,
    /// The name of the cluster's quorum device, if one is registered.
    pub qdevice_name: Option<QdeviceName>,
}

impl Message for NodeInfo {
    const ID: i32 = ResponseId::GetInfo.code();
    const NAME: &'static str = "GETINFO response";

    #[inline]
    fn body_len(&self) -> usize {
        NODE_INFO_LEN
    }

    #[inline]
    fn write(&self, out: &mut impl BufMut) {
        out.put_u32_ne(self.node_id.get());
        out.put_u32_ne(self.state.code());
        out.put_u32_ne(self.votes);
        out.put_u32_ne(self.expected_votes);
        out.put_u32_ne(self.highest_expected);
        out.put_u32_ne(self.total_votes);
        out.put_u32_ne(self.quorum);
        out.put_u32_ne(self.flags.bits());
        out.put_u32_ne(self.qdevice_votes);
        QdeviceName::write(self.qdevice_name.as_ref(), out);
        out.put_slice(&[0; 5]);
    }

    #[inline(always)]
    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let mut body = fields.fixed::<NODE_INFO_LEN>("body")?;
        Ok(Self {
            node_id: NodeId::new(body.u32_ne("nodeid")?),
            state: NodeState::from(body.u32_ne("state")?),
            votes: body.u32_ne("votes")?,
            expected_votes: body.u32_ne("expected_votes")?,
            highest_expected: body.u32_ne("highest_expected")?,
            total_votes: body.u32_ne("total_votes")?,
            quorum: body.u32_ne("quorum")?,
            flags: NodeInfoFlags::from_bits_retain(body.u32_ne("flags")?),
            qdevice_votes: body.u32_ne("qdevice_votes")?,
            qdevice_name: QdeviceName::read(&mut body, "qdevice_name")?,
        })
    }
}

/// Length of a [`NodeInfo`] without the header.
const NODE_INFO_LEN: usize = 296;
