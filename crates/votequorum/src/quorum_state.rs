use std::sync::Arc;

use quorate_codec::votequorum::{Node, NodeId, NodeInfo, NodeState, RingId, StateView};

/// The state of the cluster's quorum, if it is known.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum QuorumState {
    /// The client is disconnected, or the quorum is [in doubt](crate::Watch#when-the-state-is-unknown).
    /// Any earlier state is stale.
    #[default]
    Unknown,
    /// The state of one membership.
    Known(QuorumView),
}

/// The quorum of one membership.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub struct QuorumView {
    /// The id of the membership.
    pub ring_id: RingId,
    /// The members, sorted by id.
    pub members: Arc<[NodeId]>,
    /// All known nodes, including former members, with their states.
    pub nodes: Vec<Node>,
    /// The state of the local quorum device, if one is registered. A registration becomes visible
    /// only with the next quorum notification.
    pub device: Option<NodeState>,
    /// Whether the partition is quorate.
    ///
    /// This is not mutual exclusion: two partitions can both be quorate for a moment while the
    /// cluster splits.
    pub quorate: bool,
    /// The new membership, while its quorum is undecided. The other fields describe the previous one.
    pub forming: Option<RingId>,
    /// The number of memberships formed without this node since connecting, inferred from ring
    /// sequence numbers. See [`RingId::missed_since`] for the limitations.
    ///
    /// A node that was paused or cut off can rejoin without corosync ever reporting the loss of
    /// quorum. This counter reveals that. It never decreases during a connection, so skipping
    /// states cannot hide a change. It grows too late to prevent damage, so use it to resynchronize
    /// or to raise an alert.
    ///
    /// It can also grow on a node that never left the quorate ring, when another node returns that
    /// had formed rings of its own, as after fencing.
    pub missed_rings: u64,
    /// The local node's votes, expected votes and flags. Unless the quorum changes too, the daemon
    /// does not announce a change of votes by `set_votes`, that a device registers, or starts or
    /// stops voting, or the end of a last-man-standing window; see
    /// [`Watch::refresh`](crate::Watch::refresh).
    ///
    /// `None` if a notification has made it stale. [`Watch::changed`](crate::Watch::changed) waits
    /// for the new value, unless quorum was lost or fetching it has failed.
    pub info: Option<NodeInfo>,
}

impl QuorumState {
    /// Returns the view, if the state is known.
    pub fn known(&self) -> Option<&QuorumView> {
        match self {
            Self::Unknown => None,
            Self::Known(view) => Some(view),
        }
    }

    /// Returns whether the partition is known to be quorate; `false` if the state is unknown.
    pub fn is_quorate(&self) -> bool {
        self.known().is_some_and(|view| view.quorate)
    }

    /// `info` is what the daemon has told of its own node since the last announcement.
    pub(crate) fn of(view: &StateView, info: Option<NodeInfo>) -> Self {
        let (Some(nodelist), Some(quorum)) = (view.nodelist(), view.quorum()) else {
            return Self::Unknown;
        };
        Self::Known(QuorumView {
            ring_id: nodelist.ring_id,
            members: Arc::clone(&nodelist.nodes),
            nodes: quorum.nodes().collect(),
            device: quorum.device(),
            quorate: quorum.quorate,
            forming: view.forming(),
            missed_rings: view.missed_rings(),
            info,
        })
    }
}
