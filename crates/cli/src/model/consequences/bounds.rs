//! Bounds on the votes of a partition during a change.
//!
//! The members apply a change in any order, and at any moment each has its old votes or its new ones.
//! So the partition is quorate if the lower votes reach the highest possible quorum, and is not if the
//! higher votes miss the lowest. Anything between is unknown.

use votequorum::{NodeId, NodeInfoFlags};

use super::Change;
use crate::model::state::{Map, Partition, Quorum, Rules, Tally};

/// corosync keeps the quorum in 8 bits.
const QUORUM_LIMIT: u64 = 256;

/// The votes of this partition before and after a change.
pub(super) struct Bounds<'a> {
    quorum: &'a Quorum,
    map: &'a Map,
    old: &'a Rules,
    new: &'a Rules,
    pub(super) before: Partition,
    /// The partition with the lowest quorum that the change can leave.
    pub(super) after: Partition,
    fewest: Tally,
    most: Tally,
}

impl<'a> Bounds<'a> {
    pub(super) fn new(
        quorum: &'a Quorum,
        map: &'a Map,
        change: Change<'_>,
        old: &'a Rules,
        new: &'a Rules,
        expelled: &[NodeId],
    ) -> Self {
        let before = Partition { is_quorate: quorum.reports_quorum, ..quorum.partition() };
        let mut after = before.clone();
        let mut expected = quorum.local.expected_votes.into();
        match change {
            Change::Stop(_) => {}
            Change::ExpectedVotes(votes) => expected = votes.into(),
            Change::Votes(NodeId::QDEVICE, votes) => after.device_votes = votes.into(),
            Change::Votes(node, votes) => {
                after.votes.entry(node).and_modify(|own| *own = votes.into());
            }
            _ => {
                let local = quorum.local.node_id;
                after.votes.retain(|node, _| *node == local || !expelled.contains(node));
                for (node, votes) in &mut after.votes {
                    *votes = new.votes.get(node).copied().unwrap_or(*votes);
                }
                after.device_votes = new.device_votes().unwrap_or(before.device_votes);
                after.two_node = new.two_node && old.tie_breaker.is_none();
                // A reload does not raise tracked votes.
                expected = match map.is_tracking() {
                    true => new.expected_votes_with(true).min(expected),
                    false => new.expected_votes_with(false),
                };
            }
        }
        let is_atomic = before.votes.len() == 1 || matches!(change, Change::Votes(..));
        let start = if is_atomic { &after } else { &before };
        let fewest = tally(start, &after, expected, u64::min);
        let most = tally(start, &after, expected, u64::max);
        after.quorum = tally(&after, &after, expected, u64::min).raised().quorum() % QUORUM_LIMIT;

        let mut bounds = Self { quorum, map, old, new, before, after, fewest, most };
        let has_votes = bounds.before.is_quorate || most.present() >= bounds.after.quorum;
        bounds.after.is_quorate = has_votes && bounds.is_quorate() != Some(false);
        bounds
    }

    /// Whether this node is quorate afterwards.
    pub(super) fn is_quorate(&self) -> Option<bool> {
        if self.highest_quorum() >= QUORUM_LIMIT {
            None
        } else if self.keeps_quorum() || self.reaches_quorum() {
            Some(true)
        } else {
            (self.lacks_votes() || self.keeps_waiting()).then_some(false)
        }
    }

    /// The expected votes of this node afterwards.
    pub(super) fn expected_votes(&self) -> Option<u64> {
        let expected = self.most.raised().expected;
        (expected == self.fewest.raised().expected).then_some(expected)
    }

    /// The votes afterwards, if they are known and too few.
    pub(super) fn shortfall(&self, change: Change<'_>) -> Option<Tally> {
        let votes = tally(&self.after, &self.after, self.expected_votes()?, u64::min);
        let votes = Tally { has_tie_winner: self.shows_tie_breaker_after(change), ..votes };
        (!votes.reaches(votes.quorum())).then_some(votes)
    }

    /// The votes afterwards, if the quorum device no longer casts its own.
    pub(super) fn without_device_vote(&self) -> Tally {
        Tally { has_device_vote: false, ..self.most }.raised()
    }

    /// Whether the members have too few votes of their own before the change.
    pub(super) fn needs_device_before(&self) -> bool {
        self.before.votes.values().sum::<u64>() < self.before.quorum
    }

    /// Whether the members may have too few votes of their own after the change.
    pub(super) fn needs_device_after(&self) -> bool {
        self.fewest.nodes < self.final_quorum()
    }

    /// Whether the other members have enough votes of their own while `nodes` are down.
    pub(super) fn can_spare(&self, nodes: &[NodeId]) -> bool {
        let lost: u64 = nodes.iter().filter_map(|node| self.before.votes.get(node)).sum();
        let expected = self.new.expected_votes().max(self.quorum.local.highest_expected.into());
        // Whether `two_node` applies on another member is not visible.
        let needs_one_vote = self.needs_one_vote() && !nodes.contains(&self.quorum.local.node_id);
        let needed = Tally { expected, needs_one_vote, ..self.most }.raised().quorum();
        self.fewest.nodes >= lost + needed.max(self.highest_quorum())
    }

    /// Whether the daemon may break a tie afterwards.
    ///
    /// An odd sum of votes suspends a tie breaker, and a reload can then delete it from cmap.
    pub(super) fn may_break_ties(&self) -> bool {
        let Self { map, old, new, before, .. } = self;
        let may_be_hidden =
            map.was_reloaded() && old.node_votes() % 2 == 1 && !before.outside(old).is_empty();
        let would_resume = new.node_votes() % 2 == 0 || new.two_node;
        old.tie_breaker.is_some()
            || map.is_set("quorum.auto_tie_breaker")
            || (may_be_hidden && would_resume)
    }

    /// Why the daemon would refuse a change of votes.
    pub(super) fn refusal(&self, change: Change<'_>) -> Option<String> {
        let present = self.fewest.present();
        let expected = match change {
            Change::ExpectedVotes(votes) => votes,
            _ => self.quorum.local.highest_expected,
        };
        let needed = Tally { expected: expected.into(), ..self.fewest }.quorum();
        match change {
            Change::ExpectedVotes(votes) if u64::from(votes) < present => {
                Some(format!("{present} votes are present, and no fewer can be expected"))
            }
            Change::ExpectedVotes(_) if !self.before.is_quorate => None,
            Change::ExpectedVotes(_) | Change::Votes(..) if needed > present => Some(format!(
                "this partition would have {present} of the {needed} votes that it needs"
            )),
            Change::Votes(..) if needed < present / 2 => Some(format!(
                "the quorum of {needed} would be less than half of the {present} votes"
            )),
            _ => None,
        }
    }

    /// Whether a tie breaker applies after `change`. Unlike [`may_break_ties`](Self::may_break_ties),
    /// this does not count one that the daemon may hide.
    fn shows_tie_breaker_after(&self, change: Change<'_>) -> bool {
        let is_set = match change {
            Change::Restart(_) => self.new.breaks_ties_at_start(),
            _ => self.old.tie_breaker.is_some() || self.map.is_set("quorum.auto_tie_breaker"),
        };
        let is_suspended = self.new.node_votes() % 2 == 1 && !self.has(NodeInfoFlags::WAIT_FOR_ALL);
        is_set && !is_suspended
    }

    /// The quorum holds at every moment.
    fn keeps_quorum(&self) -> bool {
        self.before.is_quorate && self.fewest.present() >= self.highest_quorum()
    }

    /// The quorum holds at the end. `wait_for_all` would remember a moment without it.
    fn reaches_quorum(&self) -> bool {
        let may_wait =
            self.has(NodeInfoFlags::WAIT_FOR_ALL) || (self.new.two_node && !self.needs_one_vote());
        !may_wait && self.fewest.present() >= self.final_quorum()
    }

    /// The highest quorum at the end. Only other expected votes are sure to lower it.
    fn final_quorum(&self) -> u64 {
        match self.most.expected == u64::from(self.quorum.local.expected_votes) {
            true => self.highest_quorum(),
            false => self.quorum_for(self.most.expected),
        }
    }

    /// The members that remain miss even the lowest quorum.
    fn lacks_votes(&self) -> bool {
        let present = self.most.present() - self.expelled_votes();
        let may_win_tie = self.may_break_ties() && present >= self.most.expected / 2;
        let may_win_by_device =
            self.most.device > 0 && self.has(NodeInfoFlags::QDEVICE_MASTER_WINS);
        present < self.after.quorum && !may_win_tie && !may_win_by_device
    }

    fn expelled_votes(&self) -> u64 {
        let expelled =
            self.before.votes.iter().filter(|(node, _)| !self.after.votes.contains_key(node));
        expelled.map(|(_, votes)| votes).sum()
    }

    fn keeps_waiting(&self) -> bool {
        let is_waiting = self.has(NodeInfoFlags::WAIT_FOR_ALL)
            && self.map.is_set("runtime.votequorum.wait_for_all_status");
        // `two_node` implies `wait_for_all`.
        let keeps_option = self.new.two_node || !self.old.two_node;
        is_waiting && keeps_option && self.most.present() < self.most.expected
    }

    /// The highest quorum at any moment. The old expected votes of the other members count until
    /// they announce new ones.
    fn highest_quorum(&self) -> u64 {
        if self.needs_one_vote() {
            return 1;
        }
        let local = self.quorum.local.node_id;
        let peers = self.quorum.members().filter(|member| member.node_id != local);
        let expected =
            peers.map(|peer| peer.expected_votes.into()).fold(self.most.expected, u64::max);
        self.quorum_for(expected).max(self.before.quorum)
    }

    fn quorum_for(&self, expected: u64) -> u64 {
        Tally { expected, needs_one_vote: self.needs_one_vote(), ..self.most }.raised().quorum()
    }

    /// Whether `two_node` is sure to apply. A tie breaker turns it off.
    fn needs_one_vote(&self) -> bool {
        self.most.needs_one_vote && (self.before.two_node || !self.may_break_ties())
    }

    fn has(&self, flag: NodeInfoFlags) -> bool {
        self.quorum.local.flags.contains(flag)
    }
}

/// Counts the votes that `pick` chooses from each voter's old and new ones.
fn tally(before: &Partition, after: &Partition, expected: u64, pick: fn(u64, u64) -> u64) -> Tally {
    let new_votes = |node| after.votes.get(node).copied().unwrap_or(0);
    let members = pick(before.votes.len() as u64, after.votes.len() as u64);
    // The quorum device votes anew on a smaller membership.
    let devices = match after.votes.len() < before.votes.len() && before.device_votes > 0 {
        true => pick(0, 1),
        false => before.has_device_vote.into(),
    };
    Tally {
        nodes: before.votes.iter().map(|(node, votes)| pick(*votes, new_votes(node))).sum(),
        // Each node takes these from its own file, at once.
        device: after.device_votes,
        has_device_vote: devices > 0,
        expected,
        needs_one_vote: after.two_node && members + devices <= 2,
        has_tie_winner: false,
    }
}
