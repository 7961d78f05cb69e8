//! Determines which nodes count as "all nodes", from the local daemon's configuration. No I/O.
//!
//! They are the nodes of the node list. The expected votes cannot tell: with a quorum device they may or
//! may not include its votes, and they change with what a daemon has seen since it started.
//!
//! Daemons can have different lists. So each replica judges by its own, and reports only the result.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use quorate_codec::cmap::conf::ConfiguredVotes;
use quorate_codec::votequorum::{NodeInfo, NodeInfoFlags};

use super::message::{Nodes, Report, Voters, Votes};
use crate::{Address, Bytes, NodeId};

/// What a replica knows about its cluster.
#[doc(hidden)]
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[expect(clippy::exhaustive_structs, reason = "not a stable interface")]
pub struct Census {
    /// The setting [`Builder::nodes`](crate::view::Builder::nodes).
    pub replicas: Option<NonZeroU32>,
    /// `None` without votequorum.
    pub info: Option<NodeInfo>,
    /// `None` if cmap cannot be read, or has no node list.
    pub config: Option<NodeConfig>,
    /// Whether the daemon may run with nodes that `config` lacks.
    pub is_uncertain: bool,
}

/// The parts of corosync.conf that a daemon has loaded, and that say who the nodes are.
#[doc(hidden)]
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[expect(clippy::exhaustive_structs, reason = "not a stable interface")]
pub struct NodeConfig {
    /// The votes of each node.
    pub nodes: BTreeMap<NodeId, u32>,
    /// `quorum.expected_votes`.
    pub expected_votes: Option<u32>,
    /// Whether there is a quorum device without `quorum.device.votes`.
    pub has_default_device: bool,
    /// Whether the daemon runs with `expected_votes_tracking`, which `allow_downscale` implies.
    pub is_tracking: bool,
}

impl Census {
    /// Returns the votes to report in a view that lacks these [nodes](Self::missing_nodes). If the list
    /// is uncertain, they leave the verdict to the view's [witness](find_witness).
    pub(super) fn votes(&self, missing: Option<&Nodes>, has_witness: bool) -> Votes {
        if let Some(replicas) = self.replicas {
            return Votes { own: 1, expected: replicas.get() };
        }
        let Some(info) = &self.info else { return Votes::default() };
        let expected = match missing.map(Nodes::len) {
            // The expected votes need not show a hidden node either: it may have no votes.
            Some(0) | None if self.is_uncertain => {
                if has_witness {
                    Votes::UNKNOWN
                } else {
                    Votes::UNCERTAIN
                }
            }
            // Report at least one vote, so that the members' sum reaches `NONE_MISSING` even if
            // only a quorum device has votes.
            Some(0) => return Votes { own: info.votes.max(1), expected: Votes::NONE_MISSING },
            Some(_) => Votes::SOME_MISSING,
            // Without a node list, fall back to the expected votes. They are the nodes' votes only
            // if there is no quorum device.
            None if info.qdevice_votes == 0 => info.highest_expected,
            None => Votes::UNKNOWN,
        };
        Votes { own: info.votes, expected }
    }

    /// Returns the nodes that still need a replica, if the node list says who all nodes are.
    pub(super) fn missing_nodes(&self, members: &[Address], ring: &[NodeId]) -> Option<Nodes> {
        let config = self.config.as_ref()?;
        let is_forced = config.is_forced(self.info.as_ref()?);
        let is_required = |node, votes| if ring.contains(node) { votes > 0 } else { !is_forced };
        let required = config.nodes.iter().filter(|(node, votes)| is_required(node, **votes));
        Some(required.map(|(node, _)| *node).filter(|node| !has_replica(members, *node)).collect())
    }

    /// Returns the votes of `nodes`, at least one for each.
    pub(super) fn votes_of(&self, nodes: &Nodes) -> u32 {
        let votes = |node| self.config.as_ref()?.nodes.get(node).copied();
        nodes.iter().map(|node| votes(node).unwrap_or(0).max(1)).fold(0, u32::saturating_add)
    }

    /// Returns whether as many nodes have a replica as [`replicas`](Self::replicas) says.
    pub(super) fn has_every_replica(&self, members: &[Address]) -> bool {
        self.replicas.is_some_and(|replicas| nodes_of(members).len() >= replicas.get() as usize)
    }

    /// Returns these sets of voters without the nodes that are neither listed nor in the ring.
    pub(super) fn without_removed_nodes(&self, sets: &[Voters], ring: &[NodeId]) -> Vec<Voters> {
        let Some(config) = self.config.as_ref().filter(|_| !self.is_uncertain) else {
            return sets.to_vec();
        };
        let remains =
            |(node, _): &&(NodeId, u64)| config.nodes.contains_key(node) || ring.contains(node);
        let sets =
            sets.iter().map(|voters| Voters::from_iter(voters.iter().filter(remains).copied()));
        sets.filter(|voters| !voters.is_empty()).collect()
    }
}

/// Returns a member that has served, and finds no node missing.
///
/// A new replica is no witness. Replicas of 0.3.0 apply the same rule, because in 0.1.15 a new replica's
/// verdict could rest on a list that a refused reload had already shortened.
pub(super) fn find_witness(states: &BTreeMap<Address, Bytes>) -> Option<Address> {
    let is_witness =
        |report: Report| report.epoch > 0 && report.votes.expected == Votes::NONE_MISSING;
    let witness = states
        .iter()
        .find(|(_, state)| Report::decode(Bytes::clone(state)).is_some_and(is_witness));
    witness.map(|(member, _)| *member)
}

pub(super) fn has_replica(members: &[Address], node: NodeId) -> bool {
    members.iter().any(|member| member.node == node)
}

pub(super) fn nodes_of(members: &[Address]) -> Nodes {
    members.iter().map(|member| member.node).collect()
}

impl NodeConfig {
    /// Takes `votes` for the configured expected votes, if a setting that a refused reload has deleted
    /// could be why they are lower than the remaining settings say. Returns whether it did.
    pub(super) fn limit_initial_votes(&mut self, votes: u32) -> bool {
        let is_explicit = self.expected_votes.is_some_and(|votes| votes > 0) && !self.is_tracking;
        let is_in_doubt = !is_explicit && votes < self.initial_expected_votes();
        if is_in_doubt {
            self.expected_votes = Some(votes);
            // Tracking would override that setting.
            self.is_tracking = false;
        }
        is_in_doubt
    }

    /// Returns whether corosync was told to expect no more than this ring: by an operator with
    /// `corosync-quorumtool -e`, or by `last_man_standing` or `allow_downscale`.
    ///
    /// A daemon that has just started expects the configured votes, so a reboot never looks like this.
    fn is_forced(&self, info: &NodeInfo) -> bool {
        // With `expected_votes_tracking`, an operator cannot lower the expected votes, and a reload
        // does not raise them.
        let by_corosync = NodeInfoFlags::LAST_MAN_STANDING | NodeInfoFlags::ALLOW_DOWNSCALE;
        if self.is_tracking && !info.flags.intersects(by_corosync) {
            return false;
        }
        let is_lowered = info.highest_expected < self.initial_expected_votes();
        is_lowered && info.total_votes >= info.highest_expected
    }

    /// Returns the expected votes of a daemon that has just started.
    fn initial_expected_votes(&self) -> u32 {
        let votes = ConfiguredVotes {
            nodes: self.nodes.values().copied().fold(0, u32::saturating_add),
            expected_votes: self.expected_votes,
            has_default_device: self.has_default_device,
            is_tracking: self.is_tracking,
        };
        votes.expected_at_start()
    }
}
