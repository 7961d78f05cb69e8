use quorate_codec::confd_ha::{HaState, Node, NodeId};

/// The state of a [`Watch`](super::Watch).
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum WatchState {
    /// The role is unknown, and any earlier view is stale.
    ///
    /// The role has not been reported yet, the connection is down, the daemon is unresponsive, or
    /// an event left the role undetermined.
    Unknown,
    /// The state last reported by the daemon.
    Known(HaView),
}

/// A node's role and the nodes that it is connected to.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct HaView {
    /// The node's role.
    pub role: HaState,
    /// The primary of a secondary or relay.
    ///
    /// Events do not name the primary, so this is set only by a status query, and cleared when the
    /// node is initialised again.
    pub primary: Option<Node>,
    /// Whether the node, if it is a secondary, has its primary's database.
    pub synchronised: Synchronised,
    /// The connected secondaries, in the order in which they joined.
    ///
    /// A relay sends no events for its secondaries, so its list is from the last status query.
    pub secondaries: Vec<Secondary>,
}

/// A secondary that is connected to its primary.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Secondary {
    /// The secondary's id and address.
    pub node: Node,
    /// Whether the secondary has the primary's database. Requires
    /// [`Watch::add_secondary`](super::Watch::add_secondary).
    pub synchronised: Synchronised,
}

/// Whether a secondary has its primary's database.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "lowercase"))]
#[non_exhaustive]
pub enum Synchronised {
    /// The secondary's state is not known.
    #[default]
    Unknown,
    /// The secondary is not yet initialised, or is no longer in sync.
    No,
    /// The secondary is initialised: it copied the database, or already had it.
    Yes,
}

impl WatchState {
    /// Returns the view, or `None` if the state is unknown.
    pub fn known(&self) -> Option<&HaView> {
        match self {
            Self::Unknown => None,
            Self::Known(view) => Some(view),
        }
    }
}

impl HaView {
    pub(super) fn new(role: HaState) -> Self {
        Self { role, primary: None, synchronised: Synchronised::Unknown, secondaries: Vec::new() }
    }

    /// Returns the connected secondaries that are known to have the primary's database.
    ///
    /// These can be promoted without losing data.
    pub fn ready(&self) -> impl Iterator<Item = &Node> {
        let ready = |secondary: &&Secondary| secondary.synchronised == Synchronised::Yes;
        self.secondaries.iter().filter(ready).map(|secondary| &secondary.node)
    }

    /// Returns the connected secondary with the given id.
    pub fn secondary(&self, id: &NodeId) -> Option<&Secondary> {
        self.secondaries.iter().find(|secondary| secondary.node.id == *id)
    }
}
