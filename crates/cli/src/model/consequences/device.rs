//! Whether a change of votes makes corosync-qdevice exit.
//!
//! With ffsplit, it exits unless the device and each node have one vote. It checks that when it starts,
//! when the node list changes, and when corosync announces expected votes: after they are set, and when
//! the members and the device have more. No other algorithm checks the votes.

use votequorum::{NodeId, NodeInfo};

use super::Change;
use crate::model::conf::needs_single_votes;
use crate::model::state::{Device, Running};

/// When corosync-qdevice exits because of a change.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum DeviceExit {
    Now,
    /// When it next checks the votes.
    Later,
}

impl DeviceExit {
    pub(super) fn of(running: Running<'_>, change: Change<'_>) -> Option<Self> {
        let quorum = running.quorum.filter(|_| needs_single_votes(running.map))?;
        let votes_after = |voter, votes| match change {
            Change::Votes(changed, new) if changed == voter => u64::from(new),
            _ => u64::from(votes),
        };
        let of_node = |node: &NodeInfo| votes_after(node.node_id, node.votes);
        let of_device = votes_after(NodeId::QDEVICE, quorum.local.qdevice_votes);
        // A node that has left counts too, with its last votes.
        let mut listed = quorum.nodes.iter().filter(|node| !running.config.omits(node.node_id));
        if of_device == 1 && listed.all(|node| of_node(node) == 1) {
            return None;
        }
        let runs = quorum.members().any(|member| Device::of(member.flags) != Device::Unregistered);
        let total = quorum.members().map(of_node).sum::<u64>() + of_device;
        let raises_expected = total > quorum.local.expected_votes.into();
        match change {
            Change::ExpectedVotes(_) if runs => Some(Self::Now),
            Change::Votes(..) if runs && raises_expected => Some(Self::Now),
            Change::Votes(_, votes) if votes != 1 => Some(Self::Later),
            _ => None,
        }
    }
}
