//! How the local votequorum reacts to a reload, a change of votes, or the loss of a member.
//!
//! The result depends on more than the new settings. The quorum falls only on certain messages, each
//! member announces its own votes, and `wait_for_all` remembers a loss of quorum that lasted for one
//! message. So this replays the messages, as `exec/votequorum.c` handles them.

use std::collections::BTreeMap;

use votequorum::{NodeId, NodeInfo, NodeInfoFlags};

use crate::state::{Map, Partition, Quorum, Rules, Tally, TieBreaker};

/// The state of the local votequorum.
#[derive(Clone, Debug)]
pub(super) struct Daemon {
    local: NodeId,
    members: BTreeMap<NodeId, Member>,
    device_votes: u64,
    quorum: u64,
    pub(super) is_quorate: bool,
    two_node: bool,
    wait_for_all: bool,
    /// The file did not set `wait_for_all` when the daemon started, so it follows `two_node`.
    waits_with_two_node: bool,
    is_waiting: bool,
    last_man_standing: bool,
    /// `last_man_standing` or `allow_downscale` is on.
    pub(super) lowers_votes: bool,
    master_wins: bool,
    /// The highest expected votes so far, if the daemon tracks them.
    barrier: Option<u64>,
    /// The tie breaker that the daemon started with.
    tie_breaker: Option<TieBreaker>,
    /// An odd number of votes turns the tie breaker off.
    breaks_ties: bool,
    /// The lowest or highest node of the last quorate membership, or the first node of a list.
    tie_winner: Option<NodeId>,
    /// Whether the previous membership lets the tie breaker act. corosync does not reveal it.
    history_allows_tie: bool,
    /// Whether the other members are quorate while this node is not. corosync does not reveal it.
    pub(super) has_quorate_peers: bool,
    /// Whether the other members wait for all like this node, even with the device's vote.
    has_waiting_peers: bool,
    /// Whether the other members expect this node's votes, and not those that it has recorded for them.
    has_stale_records: bool,
    /// Whether a reload changes another member's expected votes, which this node has not recorded.
    has_changing_peer: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct Member {
    votes: u64,
    expected: u64,
    has_device_vote: bool,
}

/// What a member multicasts.
#[derive(Clone, Copy, Debug)]
pub(super) enum Message {
    NodeInfo { node: NodeId, votes: u64, expected: u64, is_quorate: bool },
    DeviceInfo { votes: u64, is_quorate: bool },
    Votes { node: NodeId, votes: u64 },
    ExpectedVotes(u64),
}

impl Daemon {
    /// Returns every state that agrees with what corosync reveals. There is at least one.
    pub(super) fn candidates(
        quorum: &Quorum,
        map: &Map,
        rules: &Rules,
        is_quorate: bool,
    ) -> Vec<Self> {
        let daemon = Self::observed(quorum, map, is_quorate);
        // A reload overwrites the options in cmap that the daemon reads only when it starts.
        let is_overwritten = map.was_reloaded();
        let could_follow = daemon.wait_for_all == map.is_set("quorum.two_node");
        let doubts_wait = is_overwritten && could_follow;
        let has_odd_votes = rules.node_votes() % 2 == 1;
        let doubts_tie_breaker = is_overwritten
            && !daemon.breaks_ties
            && (daemon.tie_breaker.is_some() || (has_odd_votes && !daemon.wait_for_all));
        let doubts_history = daemon.tie_breaker.is_some()
            && quorum.exception().is_none()
            && !daemon.wins_tie_with_any_history(quorum);
        let needs_more = daemon.may_need_more_than_peers(rules);
        let doubts_peers = (daemon.is_waiting && daemon.members.len() > 1) || needs_more;
        let doubts_waiting_peers = daemon.is_waiting && daemon.device_votes > 0;
        let doubts_records =
            daemon.members.values().any(|member| member.expected != daemon.expected());

        let mut candidates = vec![daemon];
        let mut fork = |is_in_doubt: bool, change: fn(&mut Self)| {
            if is_in_doubt {
                let mut others = candidates.clone();
                others.iter_mut().for_each(change);
                candidates.extend(others);
            }
        };
        fork(doubts_wait, |daemon| daemon.waits_with_two_node = !daemon.waits_with_two_node);
        fork(doubts_tie_breaker, |daemon| {
            daemon.tie_breaker = daemon.tie_breaker.take().xor(Some(TieBreaker::Lowest));
        });
        fork(doubts_history, |daemon| daemon.history_allows_tie = false);
        fork(doubts_waiting_peers, |daemon| daemon.has_waiting_peers = true);
        fork(doubts_records, |daemon| daemon.has_stale_records = true);
        fork(needs_more, |daemon| daemon.has_changing_peer = true);
        fork(doubts_peers, |daemon| daemon.has_quorate_peers = true);
        candidates
    }

    fn observed(quorum: &Quorum, map: &Map, is_quorate: bool) -> Self {
        let local = &quorum.local;
        let has = |flag| local.flags.contains(flag);
        let member = |info: &NodeInfo| Member {
            votes: info.votes.into(),
            expected: info.expected_votes.into(),
            has_device_vote: info.flags.contains(NodeInfoFlags::QDEVICE_CAST_VOTE),
        };
        let members = quorum.members().chain([local]).map(|info| (info.node_id, member(info)));
        let has_master = quorum.members().any(|info| {
            info.flags
                .contains(NodeInfoFlags::QDEVICE_MASTER_WINS | NodeInfoFlags::QDEVICE_CAST_VOTE)
        });
        let wait_for_all = has(NodeInfoFlags::WAIT_FOR_ALL);
        let breaks_ties = has(NodeInfoFlags::AUTO_TIE_BREAKER);
        let may_be_suspended = map.is_set("quorum.auto_tie_breaker")
            && map.number("runtime.votequorum.atb_type").is_some();
        let tie_breaker = (breaks_ties || may_be_suspended).then(|| TieBreaker::running(map));
        let tie_winner = match &tie_breaker {
            Some(TieBreaker::Lowest) => {
                map.get("runtime.votequorum.lowest_node_id").map(NodeId::new)
            }
            Some(TieBreaker::Highest) => {
                map.get("runtime.votequorum.highest_node_id").map(NodeId::new)
            }
            Some(TieBreaker::List(nodes)) => {
                nodes.iter().copied().find(|node| quorum.members.contains(node))
            }
            None => None,
        };
        let barrier = map.get("runtime.votequorum.ev_tracking_barrier");
        let downscales = has(NodeInfoFlags::ALLOW_DOWNSCALE);
        let waiting = map.number("runtime.votequorum.wait_for_all_status");
        Self {
            local: local.node_id,
            members: members.collect(),
            device_votes: local.qdevice_votes.into(),
            quorum: local.quorum.into(),
            is_quorate,
            two_node: has(NodeInfoFlags::TWONODE),
            wait_for_all,
            waits_with_two_node: map.number("quorum.wait_for_all").is_none()
                && wait_for_all == map.is_set("quorum.two_node"),
            is_waiting: wait_for_all && !is_quorate && waiting != Some(0),
            last_man_standing: has(NodeInfoFlags::LAST_MAN_STANDING),
            lowers_votes: quorum.lowered_by().is_some(),
            master_wins: has_master && has(NodeInfoFlags::QDEVICE_MASTER_WINS),
            barrier: barrier.or_else(|| downscales.then(|| local.expected_votes.into())),
            tie_breaker,
            breaks_ties,
            tie_winner,
            history_allows_tie: true,
            has_quorate_peers: false,
            has_waiting_peers: false,
            has_stale_records: false,
            has_changing_peer: false,
        }
    }

    /// A tie is lost if a quorum of nodes has just left, or a node that comes earlier in the list.
    fn wins_tie_with_any_history(&self, quorum: &Quorum) -> bool {
        let departed = quorum.nodes.len().saturating_sub(self.members.len());
        let is_first = match &self.tie_breaker {
            Some(TieBreaker::List(nodes)) => nodes.first().copied() == self.tie_winner,
            _ => true,
        };
        is_first && (departed as u64) < self.quorum
    }

    /// Whether this node lacks a quorum that a member has if it has started afresh with `rules`.
    pub(super) fn may_need_more_than_peers(&self, rules: &Rules) -> bool {
        let lacks_votes = !self.is_quorate && !self.is_waiting && self.members.len() > 1;
        lacks_votes && rules.lets_be_quorate(&self.members(), self.own().has_device_vote)
    }

    pub(super) fn members(&self) -> Vec<NodeId> {
        self.members.keys().copied().collect()
    }

    /// The expected votes of the local node.
    pub(super) fn expected(&self) -> u64 {
        self.own().expected
    }

    pub(super) fn partition(&self) -> Partition {
        Partition {
            votes: self.members.iter().map(|(id, member)| (*id, member.votes)).collect(),
            device_votes: self.device_votes,
            has_device_vote: self.own().has_device_vote,
            quorum: self.quorum,
            is_quorate: self.is_quorate,
            two_node: self.two_node,
            dropped_nodes_wait: self.lowers_votes && self.wait_for_all,
        }
    }

    /// Why the daemon would refuse these expected votes.
    pub(super) fn check_expected(&self, expected: u64) -> Result<(), String> {
        let present = self.present();
        if expected < present {
            return Err(format!("{present} votes are present, and no fewer can be expected"));
        }
        match self.needed(expected) {
            needed if self.is_quorate && needed > present => Err(too_few(present, needed)),
            _ => Ok(()),
        }
    }

    /// Why the daemon would refuse these votes for a node, or for the quorum device.
    pub(super) fn check_votes(&self, node: NodeId, votes: u64) -> Result<(), String> {
        let mut changed = self.clone();
        changed.set_votes(node, votes);
        let present = changed.present();
        match changed.needed(changed.highest_expected()) {
            needed if needed > present => Err(too_few(present, needed)),
            needed if needed < present / 2 => Err(format!(
                "the quorum of {needed} would be less than half of the {present} votes"
            )),
            _ => Ok(()),
        }
    }

    /// Reloads `own` here, and `others` on the other members. Returns what each member then sends.
    pub(super) fn reload(&mut self, own: &Rules, others: &Rules) -> Vec<Vec<Message>> {
        let before = self.clone();
        self.read_config(own);
        let messages = before.members.iter().map(|(&node, old)| {
            let is_local = node == self.local;
            let is_quorate = before.is_quorate_on(old) || (before.has_quorate_peers && !is_local);
            let (votes, expected, device_votes) = if is_local {
                (self.own().votes, self.own().expected, self.device_votes)
            } else {
                let tracked = self.barrier.map(|barrier| barrier.max(old.expected));
                let votes = others.votes.get(&node).copied().unwrap_or(old.votes);
                let device_votes = others.device_votes().unwrap_or(before.device_votes);
                (votes, tracked.unwrap_or_else(|| others.expected_votes_with(false)), device_votes)
            };
            let mut messages = vec![
                Message::NodeInfo { node, votes, expected, is_quorate },
                Message::DeviceInfo { votes: device_votes, is_quorate },
            ];
            if votes != old.votes {
                messages.push(Message::Votes { node, votes });
            }
            let previous = if self.has_stale_records { before.expected() } else { old.expected };
            if expected != previous || (self.has_changing_peer && !is_local) {
                messages.push(Message::ExpectedVotes(expected));
            }
            messages
        });
        messages.collect()
    }

    /// Members agree on the quorum, unless the device votes on only some of them.
    fn is_quorate_on(&self, member: &Member) -> bool {
        if self.has_waiting_peers || member.has_device_vote == self.own().has_device_vote {
            return self.is_quorate;
        }
        Tally { has_device_vote: member.has_device_vote, ..self.tally() }.reaches(self.quorum)
    }

    /// `votequorum_readconfig`, at run time.
    fn read_config(&mut self, rules: &Rules) {
        self.two_node = rules.two_node && !(rules.has_device && self.own().has_device_vote);
        if self.waits_with_two_node {
            self.wait_for_all = self.two_node;
            self.is_waiting &= self.wait_for_all;
        }
        self.breaks_ties = self.tie_breaker.is_some();
        self.two_node &= !self.breaks_ties;
        if self.breaks_ties && rules.node_votes() % 2 == 1 && !self.wait_for_all {
            if self.last_man_standing {
                // corosync gives up on this combination, and keeps its votes.
                return;
            }
            self.breaks_ties = false;
        }
        self.device_votes = rules.device_votes().unwrap_or(self.device_votes);
        let votes = rules.votes.get(&self.local).copied().unwrap_or_else(|| self.own().votes);
        let expected = self.barrier.unwrap_or_else(|| rules.expected_votes_with(false));
        let own = self.own_mut();
        own.votes = votes;
        own.expected = expected;
    }

    pub(super) fn receive(&mut self, message: Message) {
        match message {
            Message::NodeInfo { node, votes, expected, is_quorate } => {
                self.receive_node_info(node, votes, expected, is_quorate);
            }
            Message::DeviceInfo { votes, is_quorate } => {
                let defers = is_quorate && !self.is_quorate;
                let votes = if defers { votes } else { votes.max(self.device_votes) };
                if votes != self.device_votes {
                    self.device_votes = votes;
                    self.recalculate(false);
                }
            }
            Message::Votes { node, votes } => {
                self.set_votes(node, votes);
                self.recalculate(true);
            }
            Message::ExpectedVotes(expected) => {
                self.members.values_mut().for_each(|member| member.expected = expected);
                self.own_mut().expected = expected.max(self.barrier.unwrap_or(0));
                self.recalculate(true);
            }
        }
    }

    fn receive_node_info(&mut self, node: NodeId, votes: u64, expected: u64, is_quorate: bool) {
        let Some(&old) = self.members.get(&node) else { return };
        // A node without quorum adopts the expected votes of a node that has it.
        let defers = is_quorate && !self.is_quorate;
        if defers {
            self.own_mut().expected = expected;
        }
        let is_trusted = is_quorate || self.barrier.is_some();
        let expected = if is_trusted { expected } else { self.expected() };
        let new = Member { votes, expected, ..old };
        self.members.insert(node, new);
        let was_waiting = self.is_waiting;
        if node == self.local || new != old {
            self.recalculate(defers);
        }
        // A quorate node has waited for all. This node's own message says so too, unless it has just
        // made the node wait.
        self.is_waiting &= !is_quorate || (node == self.local && !was_waiting);
    }

    /// Forms a ring without `departed`, in which the members first send `infos`.
    pub(super) fn lose(&mut self, departed: &[NodeId], infos: &[Message]) {
        let local = self.local;
        self.members.retain(|node, _| *node == local || !departed.contains(node));
        infos.iter().for_each(|info| self.receive(*info));
        self.recalculate(false);
    }

    /// The state after the quorum device has changed its vote, if there is a device.
    pub(super) fn with_other_device_vote(&self) -> Option<Self> {
        let mut daemon = (self.device_votes > 0).then(|| self.clone())?;
        daemon.own_mut().has_device_vote = !self.own().has_device_vote;
        daemon.recalculate(false);
        Some(daemon)
    }

    /// Turns the state after a reload of `rules` into the state during a rolling restart with them.
    ///
    /// Unlike a reload, a restart raises tracked expected votes, and does not lower the quorum.
    pub(super) fn restarted(&self, before: &Self, rules: &Rules) -> Self {
        let mut daemon = self.clone();
        let expected = rules.expected_votes();
        if expected > self.highest_expected() {
            daemon.receive(Message::ExpectedVotes(expected));
        }
        daemon.quorum = daemon.quorum.max(before.quorum);
        daemon
    }

    /// Whether the other members stay quorate while `nodes` are down, and the device does not vote.
    ///
    /// This does not count on the `two_node` or the tie breaker of another member, which are hidden.
    pub(super) fn survives_without(&self, nodes: &[NodeId]) -> bool {
        let Some(other) = self.members.keys().find(|other| !nodes.contains(other)) else {
            return false;
        };
        let mut survivor = Self { local: *other, breaks_ties: false, ..self.clone() };
        survivor.two_node &= *other == self.local;
        // The quorum device votes anew on each membership.
        survivor.own_mut().has_device_vote = false;
        survivor.lose(nodes, &[]);
        survivor.is_quorate
    }

    fn set_votes(&mut self, node: NodeId, votes: u64) {
        if node == NodeId::QDEVICE {
            self.device_votes = votes;
        } else if let Some(member) = self.members.get_mut(&node) {
            member.votes = votes;
        }
    }

    /// `recalculate_quorum`.
    fn recalculate(&mut self, may_fall: bool) {
        let expected = self.tally().raised().expected;
        self.own_mut().expected = expected;
        self.barrier = self.barrier.map(|barrier| barrier.max(expected));
        let needed = self.needed(self.highest_expected());
        let quorum =
            if may_fall || self.needs_one_vote() { needed } else { needed.max(self.quorum) };
        // corosync keeps it in 8 bits.
        self.quorum = quorum % 256;
        self.decide();
    }

    /// `are_we_quorate`.
    fn decide(&mut self) {
        let present = self.present();
        if self.wait_for_all && self.is_waiting && present != self.expected() {
            return;
        }
        if self.tally().reaches(self.quorum) {
            self.tie_winner = match self.tie_breaker {
                Some(TieBreaker::Lowest) => self.members.keys().next().copied(),
                Some(TieBreaker::Highest) => self.members.keys().next_back().copied(),
                _ => self.tie_winner,
            };
        }
        let has_tie_winner = self.breaks_ties
            && self.history_allows_tie
            && self.tie_winner.is_some_and(|winner| self.members.contains_key(&winner));
        let tally = Tally { has_tie_winner, ..self.tally() };
        self.is_quorate = tally.reaches(self.quorum) || self.master_wins;
        self.is_waiting = self.wait_for_all && !self.is_quorate;
    }

    /// The quorum for some expected votes.
    fn needed(&self, expected: u64) -> u64 {
        Tally { expected, ..self.tally() }.quorum()
    }

    /// The votes as they are, without the tie breaker.
    fn tally(&self) -> Tally {
        Tally {
            nodes: self.members.values().map(|member| member.votes).sum(),
            device: self.device_votes,
            has_device_vote: self.own().has_device_vote,
            expected: self.expected(),
            needs_one_vote: self.needs_one_vote(),
            has_tie_winner: false,
        }
    }

    /// `two_node` applies to any partition of up to two voters.
    fn needs_one_vote(&self) -> bool {
        self.two_node && self.members.len() + usize::from(self.own().has_device_vote) <= 2
    }

    fn present(&self) -> u64 {
        self.tally().present()
    }

    fn highest_expected(&self) -> u64 {
        self.members.values().map(|member| member.expected).max().unwrap_or(0)
    }

    fn own(&self) -> &Member {
        &self.members[&self.local]
    }

    fn own_mut(&mut self) -> &mut Member {
        self.members.get_mut(&self.local).expect("the local node is always a member")
    }
}

fn too_few(present: u64, needed: u64) -> String {
    format!("this partition would have {present} of the {needed} votes that it needs")
}
