//! The agent's ledger, as it lies on the disk of a node.

use std::fs;

use crate::node::Node;

/// Where the agent keeps its ledger in the cluster's configuration: a set, and a name in it.
pub(crate) const PROPERTY: [&str; 2] = ["quorate_app", "app-ledger"];

/// Which node is primary, and which nodes have all of its data.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Ledger {
    /// Grows with each new primary, and the sequence number with each other change.
    pub(crate) version: (u64, u64),
    pub(crate) primary: String,
    pub(crate) in_sync: Vec<String>,
}

impl Ledger {
    /// The newest that a node has seen; `None` if it has seen none.
    pub(crate) fn seen_by(node: Node) -> Option<Self> {
        let state = node.dir().join("disk/var/lib/quorate-ocf");
        let read = |resource| fs::read_to_string(state.join(resource).join("ledger"));
        // One scenario renames the resource.
        Self::parse(&read("renamed").or_else(|_| read("app")).ok()?)
    }

    /// Reads `v1 epoch=7 seq=3 primary=n1 isr=n1,n2`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let field = |name| text.split_whitespace().find_map(|word| word.strip_prefix(name));
        Some(Self {
            version: (field("epoch=")?.parse().ok()?, field("seq=")?.parse().ok()?),
            primary: field("primary=")?.to_owned(),
            in_sync: field("isr=")?.split(',').map(str::to_owned).collect(),
        })
    }
}
