use std::collections::BTreeSet;
use std::fmt;

use votequorum::{NodeId, NodeInfo, NodeState};

use super::{Config, Quorum};

/// A node that is configured, or that the local corosync has seen.
pub(crate) struct Node<'a> {
    pub(crate) id: NodeId,
    /// See [`Config::name`].
    pub(crate) name: String,
    pub(crate) is_local: bool,
    pub(crate) presence: Presence,
    /// `None` if it has not been a member since the local corosync started.
    pub(crate) info: Option<&'a NodeInfo>,
    pub(crate) configured: Option<&'a corosync_cmap::Node>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Presence {
    Seen(NodeState),
    /// Configured, but not a member since the local corosync started.
    NotSeen,
    /// A former member that is no longer configured.
    Removed,
}

impl<'a> Node<'a> {
    /// All nodes, by id.
    pub(crate) fn all(quorum: &'a Quorum, config: &'a Config) -> Vec<Self> {
        let seen = quorum.nodes.iter().map(|info| info.node_id);
        let ids: BTreeSet<_> = seen.chain(config.nodes.iter().map(|node| node.id)).collect();
        let node = |id| {
            let info = quorum.node(id);
            Self {
                id,
                name: config.name(id),
                is_local: id == quorum.local.node_id,
                presence: info
                    .map_or(Presence::NotSeen, |info| Presence::of(id, info.state, config)),
                info,
                configured: config.nodes.get(id),
            }
        };
        ids.into_iter().map(node).collect()
    }

    /// Whether it should be a member and is not.
    pub(crate) fn is_missing(&self) -> bool {
        !matches!(self.presence, Presence::Seen(NodeState::Member) | Presence::Removed)
    }

    pub(crate) fn joins(&self) -> Option<u64> {
        self.configured?.join_count
    }

    /// The configured address of each link.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = (u8, &str)> {
        let addresses = self.configured.into_iter().flat_map(|node| &node.addresses);
        addresses.map(|(number, address)| (*number, address.as_str()))
    }
}

/// How often a node came back since the local corosync started; `None` if it was never a member.
pub(crate) fn rejoins(node: &corosync_cmap::Node) -> Option<u64> {
    node.join_count?.checked_sub(1)
}

impl Presence {
    /// Of a node that votequorum has seen.
    pub(crate) fn of(id: NodeId, state: NodeState, config: &Config) -> Self {
        if state != NodeState::Member && config.omits(id) {
            Self::Removed
        } else {
            Self::Seen(state)
        }
    }
}

impl fmt::Display for Presence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Seen(state) => state.fmt(f),
            Self::NotSeen => f.write_str("not seen"),
            Self::Removed => f.write_str("removed"),
        }
    }
}
