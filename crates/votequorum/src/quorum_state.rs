use std::sync::Arc;

use quorate_codec::votequorum::{Node, NodeId, NodeInfo, NodeState, RingId, StateView};

/// The state of the cluster's quorum, if it is known.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum QuorumState {
    /// The client is disconnected, or the daemon is unresponsive. Any earlier state is stale.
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
    /// Every node the daemon has ever seen, with its state.
    pub nodes: Vec<Node>,
    /// The state of the local node's quorum device, if one is registered. Only reported together with
    /// the nodes: registering a device is not announced by itself.
    pub device: Option<NodeState>,
    /// Whether the partition is quorate.
    ///
    /// This is not mutual exclusion: two partitions can both be quorate for a moment while the
    /// cluster splits.
    pub quorate: bool,
    /// The new membership, while its quorum is undecided. The other fields describe the previous one.
    pub forming: Option<RingId>,
    /// How many memberships were formed without this node since the connection was made, as far as
    /// sequence numbers show. It never decreases while the connection lasts, so a change of it is
    /// seen even if states in between were skipped. See [`RingId::missed_since`] for what it cannot
    /// show.
    ///
    /// A node that was paused or cut off can come back without ever learning from the daemon that
    /// it had lost its quorum; this shows it.
    pub missed_rings: u64,
    /// The local node's votes, expected votes and flags. The daemon does not
    /// announce a change of votes by `set_votes`, the registration of a device, or the end of a
    /// last-man-standing window; see [`Watch::refresh`](crate::Watch::refresh).
    ///
    /// `None` if a notification has made it stale. [`Watch::changed`](crate::Watch::changed)
    /// waits for the new one, unless quorum was lost or the request for it has failed.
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
