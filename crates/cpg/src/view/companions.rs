//! Which processes are known to have been in no view without this member. No I/O.
//!
//! Every view that forms in this member's ring has this member. So that is known of a process until the
//! ring changes, and for good if the process has asked to leave before. A group asks only when it ends.

use std::collections::BTreeSet;

use crate::{Address, Configuration, NodeId, Reason};

/// The processes that the layer above follows. Each has an id, since a later one can have its address.
#[derive(Debug, Default)]
pub(super) struct Companions {
    in_ring: BTreeSet<(Address, u64)>,
    retired: BTreeSet<(Address, u64)>,
}

impl Companions {
    /// Starts to follow members of the current view.
    pub(super) fn follow(&mut self, members: impl IntoIterator<Item = (Address, u64)>) {
        self.in_ring.extend(members);
    }

    /// Forgets all but these nodes and ids.
    pub(super) fn retain(&mut self, wanted: &BTreeSet<(NodeId, u64)>) {
        for processes in [&mut self.in_ring, &mut self.retired] {
            processes.retain(|(member, id)| wanted.contains(&(member.node, *id)));
        }
    }

    /// Returns the node and id of those that have been in no view without this member since it followed them.
    pub(super) fn stayed(&self) -> BTreeSet<(NodeId, u64)> {
        self.in_ring.union(&self.retired).map(|(member, id)| (member.node, *id)).collect()
    }

    pub(super) fn handle_configuration(&mut self, now: &Configuration) {
        for (left, reason) in now.left.iter() {
            match reason {
                Reason::Leave => {
                    self.retired.extend(self.in_ring.iter().filter(|(member, _)| member == left));
                }
                // It may only have lost its connection.
                Reason::ProcDown => {}
                _ => self.ring_ended(),
            }
        }
    }

    /// The ring has changed, or this member can no longer see it.
    pub(super) fn ring_ended(&mut self) {
        self.in_ring.clear();
    }
}
