//! The other members of the supervisors' group, without the ghosts that corosync may list.
//!
//! A ghost never reports, and every decision waits for the report of each member. A supervisor that
//! is left out by mistake counts as missing, which is safe, and returns with its next report.

use std::collections::BTreeSet;

use corosync_cpg::{Address, Configuration, NodeId, Reason};

#[derive(Debug)]
pub(super) struct Roster {
    own: Address,
    listed: Vec<Address>,
    ring: Option<Vec<NodeId>>,
    /// The processes that have ended since the last ring.
    departed: BTreeSet<Address>,
    ghosts: BTreeSet<Address>,
}

impl Roster {
    pub(super) fn new(own: Address) -> Self {
        Self {
            own,
            listed: Vec::new(),
            ring: None,
            departed: BTreeSet::new(),
            ghosts: BTreeSet::new(),
        }
    }

    pub(super) fn others(&self) -> Vec<Address> {
        let is_alive = |member: &Address| {
            member.node != self.own.node
                && !self.ghosts.contains(member)
                && self.ring.as_ref().is_none_or(|ring| ring.contains(&member.node))
        };
        self.listed.iter().copied().filter(is_alive).collect()
    }

    /// Whether a former member has left with its node, and not because its process has ended.
    pub(super) fn is_node_down(&self, member: &Address) -> bool {
        let has_ended = self.departed.contains(member) || self.ghosts.contains(member);
        !has_ended && !self.others().contains(member)
    }

    pub(super) fn on_configuration(&mut self, now: &Configuration) {
        self.listed = now.members.to_vec();
        let ended = now.left.iter().filter(|it| matches!(it.1, Reason::ProcDown | Reason::Leave));
        self.departed.extend(ended.map(|(member, _)| member));
        // corosync adds a process again that has ended while a ring synchronized.
        let returned =
            now.joined.iter().filter(|it| it.1 == Reason::NodeUp && self.departed.contains(&it.0));
        self.ghosts.extend(returned.map(|(member, _)| member));
        self.ghosts.retain(|ghost| now.members.contains(ghost));
    }

    pub(super) fn on_ring(&mut self, nodes: &[NodeId]) {
        self.ring = Some(nodes.to_vec());
        self.departed.clear();
    }

    /// A node has one supervisor, so any other process of the sender's node has ended.
    pub(super) fn on_message(&mut self, from: Address) {
        if !self.ghosts.contains(&from) || !self.departed.contains(&from) {
            self.ghosts.extend(self.listed.iter().filter(|member| member.node == from.node));
            self.ghosts.remove(&from);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_member_that_left_with_its_node_is_down() {
        let [own, other] = [1, 2].map(|node| Address::new(NodeId::new(node), 10));
        for (reason, is_down) in [(Reason::NodeDown, true), (Reason::ProcDown, false)] {
            let mut roster = Roster::new(own);
            roster.on_configuration(&Configuration::new([own, other]));
            assert!(!roster.is_node_down(&other));
            let mut left = Configuration::new([own]);
            left.left = [(other, reason)].into();
            roster.on_configuration(&left);
            assert_eq!(roster.is_node_down(&other), is_down);
        }
    }

    #[test]
    fn ghosts_are_left_out() {
        let [own, twin, ghost, successor, outside] = [(1, 10), (1, 9), (2, 20), (2, 21), (3, 30)]
            .map(|(node, pid)| Address::new(NodeId::new(node), pid));
        let ring = [own.node, ghost.node];
        let mut roster = Roster::new(own);
        roster.on_ring(&ring);
        roster.on_configuration(&Configuration::new([own, twin, ghost, outside]));
        assert_eq!(roster.others(), [ghost]);

        let (mut left, mut returned) =
            (Configuration::new([own]), Configuration::new([own, ghost]));
        (left.left, returned.joined) =
            ([(ghost, Reason::ProcDown)].into(), [(ghost, Reason::NodeUp)].into());
        roster.on_configuration(&left);
        roster.on_configuration(&returned);
        roster.on_message(ghost);
        roster.on_ring(&ring);
        assert_eq!(roster.others(), []);

        // A supervisor that joins later has not seen it return.
        let mut roster = Roster::new(own);
        roster.on_configuration(&Configuration::new([own, ghost, successor]));
        roster.on_message(successor);
        assert_eq!(roster.others(), [successor]);
    }
}
