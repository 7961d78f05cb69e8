use std::sync::Arc;

use quorate_codec::corosync::{NodeId, RingId};
use quorate_codec::quorum::StateView;

/// The state of a [`Watch`](crate::Watch).
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum QuorumState {
    /// The client is disconnected, or the quorum is [in doubt](crate::Watch#when-the-state-is-unknown).
    /// Any earlier state is stale.
    #[default]
    Unknown,
    /// The state last reported by the daemon.
    Known(QuorumView),
}

/// A membership and its quorum status.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub struct QuorumView {
    /// Whether the partition is quorate.
    ///
    /// This does not guarantee exclusivity: two partitions can both be quorate briefly while the
    /// cluster splits.
    pub quorate: bool,
    /// The ring's sequence number. Partitions of a split cluster can have the same number.
    pub ring_seq: u64,
    /// The ring id, or `None` with corosync before 3.1.
    pub ring_id: Option<RingId>,
    /// The members, ordered by id.
    pub members: Arc<[NodeId]>,
    /// The nodes that joined in this membership change. Empty if the change predates the
    /// subscription, and with corosync before 3.1.
    pub joined: Arc<[NodeId]>,
    /// The nodes that left in this membership change. Empty if the change predates the
    /// subscription, and with corosync before 3.1.
    pub left: Arc<[NodeId]>,
    /// The id of a new ring whose quorum the daemon has not decided yet. While this is set, the
    /// other fields describe the previous ring.
    pub forming: Option<RingId>,
    /// The number of rings formed without this node since the client connected, as inferred from
    /// sequence numbers.
    ///
    /// It never decreases during a connection, so a change is visible even if intermediate states
    /// were skipped. A node that returns, as after fencing, can raise it on the nodes that stayed.
    /// See [`RingId::missed_since`] for its limits.
    pub missed_rings: u64,
    /// The number of membership changes since the client connected in which nodes both left and
    /// joined.
    ///
    /// Either those nodes restarted, or this node was paused or isolated long enough for them to
    /// continue without it. In the second case this node ran without quorum, possibly without being
    /// notified.
    ///
    /// It never decreases during a connection, and is always 0 with corosync before 3.1.
    pub rejoins: u64,
}

impl QuorumState {
    /// Returns the view, or `None` if the state is unknown.
    pub fn known(&self) -> Option<&QuorumView> {
        match self {
            Self::Unknown => None,
            Self::Known(view) => Some(view),
        }
    }

    /// Returns `true` if the partition is known to be quorate, and `false` if it is not or the
    /// state is unknown.
    pub fn is_quorate(&self) -> bool {
        self.known().is_some_and(|view| view.quorate)
    }

    pub(crate) fn of(view: &StateView) -> Self {
        if let Some(v0) = view.v0() {
            return Self::Known(QuorumView {
                quorate: v0.quorate,
                ring_seq: v0.ring_seq,
                ring_id: None,
                members: Arc::clone(&v0.members),
                joined: Arc::default(),
                left: Arc::default(),
                forming: None,
                missed_rings: 0,
                rejoins: 0,
            });
        }
        let (Some(nodelist), Some(quorum)) = (view.nodelist(), view.quorum()) else {
            return Self::Unknown;
        };
        Self::Known(QuorumView {
            quorate: quorum.quorate,
            ring_seq: nodelist.ring_id.seq,
            ring_id: Some(nodelist.ring_id),
            members: Arc::clone(&nodelist.members),
            joined: Arc::clone(&nodelist.joined),
            left: Arc::clone(&nodelist.left),
            forming: view.forming(),
            missed_rings: view.missed_rings(),
            rejoins: view.rejoins(),
        })
    }
}
