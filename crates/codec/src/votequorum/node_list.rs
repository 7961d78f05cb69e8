use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use super::Node;

/// The most nodes that are stored inline.
const MAX_INLINE: usize = 4;

/// The nodes of a [`QuorumNotification`](super::QuorumNotification), as a slice that is cheap to
/// clone.
///
/// Short lists need no allocation, since a daemon can send 100 000 notifications a second.
#[derive(Clone, Eq, Hash, PartialEq)]
pub struct NodeList(Nodes);

// Lists of up to `MAX_INLINE` nodes are always `Inline`, and unused slots hold the default. That keeps
// the derived `Eq` and `Hash` correct.
#[derive(Clone, Eq, Hash, PartialEq)]
enum Nodes {
    Inline { len: u8, nodes: [Node; MAX_INLINE] },
    Shared(Arc<[Node]>),
}

impl NodeList {
    #[inline]
    pub(super) fn new(list: impl ExactSizeIterator<Item = Node>) -> Self {
        if list.len() > MAX_INLINE {
            return Self(Nodes::Shared(list.collect()));
        }
        let mut len = 0;
        let mut nodes = [Node::default(); MAX_INLINE];
        for (slot, node) in nodes.iter_mut().zip(list) {
            *slot = node;
            len += 1;
        }
        Self(Nodes::Inline { len, nodes })
    }
}

impl Deref for NodeList {
    type Target = [Node];

    #[inline]
    fn deref(&self) -> &[Node] {
        match &self.0 {
            Nodes::Inline { len, nodes } => nodes.get(..usize::from(*len)).unwrap_or(nodes),
            Nodes::Shared(nodes) => nodes,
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
    fn list_derefs_to_its_nodes_at_any_length() {
        let nodes: Vec<_> = (1..=9u32).map(|id| Node::new(id.into(), NodeState::Member)).collect();
        for len in 0..=nodes.len() {
            let list = NodeList::from(&nodes[..len]);
            assert_eq!(*list, nodes[..len]);
            assert_eq!(list.clone(), list);
        }
    }

    #[test]
    fn default_node_differs_from_empty_list() {
        let none = NodeList::from(&[][..]);
        assert_ne!(NodeList::from(&[Node::default()][..]), none);
    }
}
