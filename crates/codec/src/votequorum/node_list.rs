#![expect(deprecated, reason = "the list is stored in the deprecated field")]

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use super::Node;
use crate::compat::corosync::NodesField;

/// How many nodes are stored in the list itself.
const FEW: usize = 4;

/// The nodes of a [`QuorumNotification`](super::QuorumNotification), as a slice that is cheap to
/// clone.
///
/// Short lists need no allocation, since a daemon can send 100 000 notifications a second.
#[derive(Clone, Eq, Hash, PartialEq)]
pub struct NodeList(pub(crate) NodesField);

#[doc(hidden)]
#[derive(Clone, Eq, Hash, PartialEq)]
pub struct NodeStorage(Nodes);

// A list of up to `FEW` nodes is always `Few`, and what it does not use is the default: so lists that
// are the same compare equal.
#[derive(Clone, Eq, Hash, PartialEq)]
enum Nodes {
    Few { len: u8, nodes: [Node; FEW] },
    Many(Arc<[Node]>),
}

impl NodeList {
    #[inline]
    pub(super) fn new(list: impl ExactSizeIterator<Item = Node>) -> Self {
        if list.len() > FEW {
            return Self(NodesField { nodes: NodeStorage(Nodes::Many(list.collect())) });
        }
        let (mut len, mut nodes) = (0, [Node::default(); FEW]);
        for (place, node) in nodes.iter_mut().zip(list) {
            *place = node;
            len += 1;
        }
        Self(NodesField { nodes: NodeStorage(Nodes::Few { len, nodes }) })
    }
}

impl Deref for NodeList {
    type Target = [Node];

    #[inline]
    fn deref(&self) -> &[Node] {
        &self.0.nodes
    }
}

impl Deref for NodeStorage {
    type Target = [Node];

    #[inline]
    fn deref(&self) -> &[Node] {
        match &self.0 {
            Nodes::Few { len, nodes } => nodes.get(..usize::from(*len)).unwrap_or(nodes),
            Nodes::Many(nodes) => nodes,
        }
    }
}

impl From<&[Node]> for NodeList {
    fn from(nodes: &[Node]) -> Self {
        Self::new(nodes.iter().copied())
    }
}

impl fmt::Debug for NodeList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::votequorum::NodeState;

    #[test]
    fn lists_of_any_length_are_the_slices_they_were_made_of() {
        let nodes: Vec<_> = (1..=9u32).map(|id| Node::new(id.into(), NodeState::Member)).collect();
        for len in 0..=nodes.len() {
            let list = NodeList::from(&nodes[..len]);
            assert_eq!(*list, nodes[..len]);
            assert_eq!(list.clone(), list);
        }
    }

    #[test]
    fn a_node_that_is_all_zeros_counts() {
        let none = NodeList::from(&[][..]);
        assert_ne!(NodeList::from(&[Node::default()][..]), none);
    }
}
