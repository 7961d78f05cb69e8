//! Whether the expected votes let two partitions be quorate at once.

use std::collections::BTreeSet;

use votequorum::{NodeInfoFlags, NodeState};

use super::{Config, Quorum, counted_device_votes};

/// How many sums of votes are compared. With more, one of them is assumed to divide the cluster.
const MAX_SUMS: usize = 4096;

/// The votes of each node, and of the quorum device.
#[derive(Debug)]
pub(crate) struct Ballot {
    nodes: Vec<u64>,
    device: u64,
}

impl Ballot {
    /// The votes that nodes start with.
    pub(crate) fn configured(config: &Config, device: u32) -> Self {
        let nodes = config.nodes.iter().map(|node| node.votes.unwrap_or(1).into());
        Self { nodes: nodes.collect(), device: device.into() }
    }

    /// Like [`configured`](Self::configured), but with the current votes of members.
    pub(crate) fn running(config: &Config, quorum: &Quorum) -> Self {
        let nodes = config.nodes.iter().map(|node| {
            let member = quorum.node(node.id).filter(|info| info.state == NodeState::Member);
            member.map(|info| info.votes).or(node.votes).unwrap_or(1).into()
        });
        Self { nodes: nodes.collect(), device: quorum.local.qdevice_votes.into() }
    }

    pub(crate) fn total(&self) -> u64 {
        self.of_nodes() + self.device
    }

    pub(crate) fn of_nodes(&self) -> u64 {
        self.nodes.iter().sum()
    }

    /// Whether the nodes can be divided into two quorate partitions. The device votes for one of them.
    pub(crate) fn allows_split(&self, expected: u64) -> bool {
        if 2 * (expected / 2 + 1) > self.total() {
            return false;
        }
        let mut sums = BTreeSet::from([0]);
        for votes in &self.nodes {
            sums.extend(sums.iter().map(|sum| sum + votes).collect::<Vec<_>>());
            if sums.len() > MAX_SUMS {
                return true;
            }
        }
        let all = self.of_nodes();
        sums.into_iter().any(|side| {
            side > 0
                && self.is_quorate(side, self.device, expected)
                && self.is_quorate(all - side, 0, expected)
        })
    }

    /// corosync raises the expected votes to those of the members and the device, voting or not.
    fn is_quorate(&self, nodes: u64, cast: u64, expected: u64) -> bool {
        nodes > 0 && nodes + cast > expected.max(nodes + self.device) / 2
    }
}

impl Quorum {
    /// The option by which corosync has lowered the expected votes, if it can have.
    pub(crate) fn lowered_by(&self) -> Option<&'static str> {
        let has = |flag| self.local.flags.contains(flag);
        // Only a tie breaker takes the last step, from two nodes to one.
        let is_reachable = self.local.expected_votes > 1 || has(NodeInfoFlags::AUTO_TIE_BREAKER);
        if has(NodeInfoFlags::LAST_MAN_STANDING) && is_reachable {
            Some("last_man_standing")
        } else {
            has(NodeInfoFlags::ALLOW_DOWNSCALE).then_some("allow_downscale")
        }
    }

    /// Whether the current quorum is so low that two partitions can reach it.
    pub(crate) fn is_too_low(&self, config: &Config) -> bool {
        // From the quorum, not the expected votes: corosync keeps it in 8 bits.
        let expected = (2 * u64::from(self.local.quorum)).saturating_sub(1);
        !self.is_low_by_design() && Ballot::running(config, self).allows_split(expected)
    }

    /// Whether the nodes outside this partition can be quorate, given `quorum.expected_votes`.
    pub(crate) fn can_others_be_quorate(&self, config: &Config, setting: Option<u64>) -> bool {
        let ballot = Ballot::configured(config, self.local.qdevice_votes);
        let others = config.nodes.iter().filter(|node| !self.members.contains(&node.id));
        let votes = others.map(|node| u64::from(node.votes.unwrap_or(1))).sum();
        let cast = ballot.device - u64::from(counted_device_votes(&self.local));
        let expected = setting.unwrap_or_else(|| ballot.of_nodes());
        !self.is_low_by_design() && ballot.is_quorate(votes, cast, expected)
    }

    /// `two_node` relies on fencing. `wait_for_all` keeps nodes that were dropped from a quorum.
    fn is_low_by_design(&self) -> bool {
        let has = |flag| self.local.flags.contains(flag);
        has(NodeInfoFlags::TWONODE)
            || (self.lowered_by().is_some() && has(NodeInfoFlags::WAIT_FOR_ALL))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_safe_expected_votes() {
        for (nodes, device, safe) in [
            (&[1][..], 0, 1),
            (&[1, 0], 0, 1),
            (&[1, 1], 0, 2),
            (&[1, 1, 1], 0, 2),
            (&[1, 1, 1, 1], 0, 4),
            (&[3, 1], 0, 2),
            (&[2, 2, 2], 0, 4),
            (&[1, 1, 1, 1], 1, 4),
            (&[1, 1, 1, 1, 1], 4, 1),
        ] {
            let ballot = Ballot { nodes: nodes.to_vec(), device };
            let lowest = (1..).find(|expected| !ballot.allows_split(*expected));
            assert_eq!(lowest, Some(safe), "{ballot:?}");
        }
    }

    #[test]
    fn many_distinct_votes_take_bounded_time() {
        let ballot = Ballot { nodes: (0..32).map(|bit| 1 << bit).collect(), device: 0 };
        assert!(ballot.allows_split(1) && !ballot.allows_split(ballot.total()));
    }
}
