//! What replicas must do in a history, judged from what really happened in the cluster.
//!
//! After each step every replica is asked to write. The judge sees the operator's steps, the daemons and
//! all replicas, also those that are cut off. It knows nothing of voters or epochs.

use std::collections::{BTreeMap, BTreeSet};

use corosync_cpg::RingId;
use corosync_cpg::view::{ReplicaState, Reset};
use quorate_fixtures::corosync::engine::Cluster;
use quorate_models::views::cluster::Program;
use quorate_tests::history::{Conf, DeviceVotes, HOSTS, Outcome, Step, node_list, running};

use super::script::Action;

/// A ring whose members all run and agree on it.
#[derive(Debug)]
pub(super) struct Side {
    pub(super) ring: RingId,
    pub(super) daemons: BTreeSet<u32>,
    /// Those that have a replica.
    pub(super) nodes: BTreeSet<u32>,
    /// By the daemons of those nodes. The others can expect other votes.
    pub(super) is_quorate: bool,
    /// The node list of each daemon, with the votes.
    lists: Vec<BTreeMap<u32, u32>>,
    /// How many of the daemons have all the votes that they expect.
    satisfied: usize,
}

impl Side {
    fn has_all_nodes(&self) -> bool {
        let mut listed = self.lists.iter().flatten();
        listed.all(|(node, votes)| {
            if *votes > 0 { &self.nodes } else { &self.daemons }.contains(node)
        })
    }

    fn has_removed(&self, node: u32) -> bool {
        !self.daemons.contains(&node) && self.lists.iter().any(|list| !list.contains_key(&node))
    }

    /// Returns whether every daemon has the votes that it expects, although it lists absent nodes with votes.
    ///
    /// Each daemon has the votes of its own list. If those add up to another's whole list, that daemon
    /// expects what it would after a start. The guide says that such votes do not count as lowered.
    fn does_without_nodes(&self) -> bool {
        let own_votes =
            self.daemons.iter().zip(&self.lists).filter_map(|(node, list)| list.get(node));
        let present: u32 = own_votes.sum();
        let lacks_votes = |list: &BTreeMap<u32, u32>| {
            list.iter().any(|(node, votes)| *votes > 0 && !self.daemons.contains(node))
                && list.values().sum::<u32>() > present
        };
        self.satisfied == self.daemons.len() && self.lists.iter().all(lacks_votes)
    }
}

/// A replica after a step.
#[derive(Debug)]
pub(super) struct Observed {
    pub(super) state: ReplicaState,
    /// The commands of its state.
    pub(super) log: Vec<u64>,
    /// Whether its write was confirmed or, if it makes none, whether it serves.
    pub(super) has_served: bool,
}

/// The last time that a running replica served.
#[derive(Clone, Debug)]
struct Service {
    log: Vec<u64>,
    resets: u64,
    ring: RingId,
    /// The first and the last step of its service in that ring.
    since: usize,
    until: usize,
    /// `false` once a side has gone on that had no reason to wait for this replica.
    is_in_sync: bool,
    /// The nodes that it served with.
    side: BTreeSet<u32>,
    /// The only nodes that count, if the expected votes were lowered.
    counted: Option<BTreeSet<u32>>,
    /// The nodes that certainly count for its next majority.
    electorate: BTreeSet<u32>,
}

impl Service {
    /// Returns whether this service was the later one, by evidence that replicas have.
    fn is_known_to_follow(&self, other: &Self, by_clock: bool) -> bool {
        let has_later_view =
            by_clock && self.ring.seq == other.ring.seq && self.since > other.until;
        self.until > other.until && (self.ring.seq > other.ring.seq || has_later_view)
    }
}

/// How often the histories reached each case, to show that the checks are not idle.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    pub(super) served: usize,
    pub(super) served_by_majority: usize,
    pub(super) refused_with_quorum: usize,
    pub(super) lost_all_holders: usize,
    pub(super) forks: usize,
    pub(super) replaced: usize,
    pub(super) ranked: usize,
    /// A history with commands has met one without.
    pub(super) met_empty: usize,
    /// A serving side has met another history, which had a higher ring number.
    pub(super) met_higher_ring: usize,
    /// A side had to serve, because the expected votes were lowered before a node failed.
    pub(super) served_by_lowered_votes: usize,
    /// Service has resumed after orderly steps had interrupted it.
    pub(super) resumed_in_order: usize,
    /// A side without a majority has resumed, and lacks commands that were confirmed meanwhile.
    pub(super) resumed_with_loss: usize,
    /// The same, after a replica that it had served with has left in order.
    pub(super) lost_after_exit: usize,
    /// A majority lacks the commands of a side that was told to go on without it, and cannot know that.
    pub(super) lost_behind_majority: usize,
    /// How many of the steps that `served` were checked for linearizability.
    pub(super) linearized: usize,
}

#[derive(Default)]
pub(super) struct Judge {
    step: usize,
    has_slow_steps: bool,
    services: BTreeMap<u32, Service>,
    /// Those of the replicas that have crashed in this step, perhaps after they sent a snapshot.
    crashed: BTreeMap<u32, Service>,
    /// The commands confirmed so far.
    latest: Vec<u64>,
    /// The step and the commands of each side that has confirmed one, in any history.
    confirmations: Vec<(usize, Vec<u64>)>,
    /// The step and the node of each orderly exit of a replica that had served.
    exits: Vec<(usize, u32)>,
    /// The nodes that have served, and were not removed in good order.
    participants: BTreeSet<u32>,
    /// Whether an operator has lowered the expected votes, or allowed corosync to.
    may_be_forced: bool,
    /// Whether an operator has changed a file. Daemons pass its expected votes on to those with others.
    has_edited_files: bool,
    /// Whether an operator has done something after which, as the guide says, lowered votes may not count.
    has_unusual_votes: bool,
    has_device: bool,
    has_lost_ring_files: bool,
    programs: BTreeMap<u32, Program>,
    /// Whether a replica has been cut off, or was killed before this step, since all last served together.
    is_disorderly: bool,
    has_killed: bool,
    /// Whether a side has begun a history of its own, and not all replicas have met since.
    is_forked: bool,
    /// The commands of all sides that have served, until two of them differ. That has to be excused.
    only_history: Option<Vec<u64>>,
}

impl Judge {
    pub(super) fn new(conf: &Conf) -> Self {
        let mut judge = Self { only_history: Some(Vec::new()), ..Self::default() };
        judge.handle_file(conf);
        judge
    }

    /// Says that steps take seconds by the replicas' clocks, so that those can tell their order.
    pub(super) fn with_slow_steps(self) -> Self {
        Self { has_slow_steps: true, ..self }
    }

    pub(super) fn program(&self, node: u32) -> Program {
        self.programs.get(&node).copied().unwrap_or_default()
    }

    /// Returns whether the calls so far have to be linearizable, with `log` as their order.
    pub(super) fn is_only_history(&self, log: &[u64]) -> bool {
        self.only_history.as_deref() == Some(log)
    }

    /// Returns the rings that work.
    pub(super) fn sides(&self, cluster: &Cluster) -> Vec<Side> {
        let running = running(cluster);
        let ring_of = |node: u32| cluster.membership(node).filter(|_| running.contains(&node));
        let mut sides = BTreeMap::new();
        for (ring, members) in HOSTS.into_iter().filter_map(ring_of) {
            let nodes = BTreeSet::from_iter(members.iter().map(|node| node.get()));
            if nodes.iter().all(|node| ring_of(*node).is_some_and(|(other, _)| other == ring)) {
                sides.entry(members.first()).or_insert_with(|| self.side(cluster, ring, nodes));
            }
        }
        sides.into_values().collect()
    }

    fn side(&self, cluster: &Cluster, ring: RingId, daemons: BTreeSet<u32>) -> Side {
        let infos = daemons.iter().filter_map(|node| cluster.local_info(*node));
        let mut nodes = daemons.clone();
        nodes.retain(|node| self.program(*node) != Program::Stopped);
        Side {
            ring,
            is_quorate: nodes.iter().all(|node| cluster.is_quorate(*node) == Some(true)),
            lists: daemons.iter().map(|node| node_list(cluster, *node)).collect(),
            satisfied: infos.filter(|info| info.total_votes >= info.highest_expected).count(),
            daemons,
            nodes,
        }
    }

    pub(super) fn handle_action(&mut self, action: &Action, outcome: Outcome) {
        self.step += 1;
        self.is_disorderly |= std::mem::take(&mut self.has_killed);
        match action {
            Action::Cluster(Step::SetExpected { .. }) => {
                self.may_be_forced |= matches!(outcome, Outcome::Done | Outcome::Unanswered);
            }
            Action::Cluster(Step::SetVotes { .. }) => self.has_unusual_votes = true,
            Action::Cluster(Step::Write(_, conf)) => {
                self.has_edited_files = true;
                self.handle_file(conf);
            }
            Action::Cluster(Step::Crash(node)) => {
                self.is_disorderly |= self.services.contains_key(node);
            }
            Action::Program(node, program) => {
                if *program == Program::Stopped && self.services.contains_key(node) {
                    self.exits.push((self.step, *node));
                }
                self.programs.insert(*node, *program);
            }
            Action::ForgetRing(_) => self.has_lost_ring_files = true,
            Action::Cluster(_) | Action::Restart(_) => {}
        }
        self.crashed.clear();
        for node in HOSTS {
            let is_killed = action.victim() == Some(node);
            let program = self.program(node);
            self.has_killed |= is_killed;
            self.is_disorderly |= program == Program::Crashing;
            if is_killed || matches!(program, Program::Crashing | Program::Stopped) {
                let last = self.services.remove(&node);
                let last = last.filter(|_| program == Program::Crashing);
                self.crashed.extend(last.map(|last| (node, last)));
            }
        }
    }

    fn handle_file(&mut self, conf: &Conf) {
        self.may_be_forced |= conf.last_man_standing || conf.allow_downscale;
        self.has_device |= conf.device.is_some();
        self.has_unusual_votes |= conf.expected_votes.is_some()
            || conf.expected_votes_tracking
            || conf.allow_downscale
            || matches!(conf.device, Some(DeviceVotes::Given(_)))
            || (self.has_device && self.has_edited_files);
    }

    /// Returns whether a side has to serve.
    pub(super) fn must_serve(&self, side: &Side) -> bool {
        let has_majority = self.has_most_in_sync(side) || self.has_most_that_count(side);
        side.is_quorate && (side.has_all_nodes() || self.is_forced(side) || has_majority)
    }

    /// Returns whether an operator has made this side count as all nodes. A removed node does not count.
    fn is_forced(&self, side: &Side) -> bool {
        let is_listed = |node: &u32| side.lists.iter().any(|list| list.contains_key(node));
        self.may_be_forced
            && side.daemons.iter().all(is_listed)
            && !self.has_unusual_votes
            && side.does_without_nodes()
            && side.nodes == side.daemons
    }

    /// Returns whether an operator may have made corosync expect no more than this side.
    fn may_count_as_all(&self, side: &Side) -> bool {
        (self.may_be_forced || self.has_edited_files) && side.satisfied > 0
    }

    /// Returns the replicas of a side that have served before.
    fn services_on<'a>(&'a self, side: &'a Side) -> impl Iterator<Item = (u32, &'a Service)> {
        side.nodes.iter().filter_map(|node| Some((*node, self.services.get(node)?)))
    }

    /// Returns whether most of `nodes` are on this side, and in sync with the history of `last`.
    fn has_most_of(&self, nodes: &BTreeSet<u32>, side: &Side, last: &Service) -> bool {
        let is_in_sync = |other: &Service| {
            let is_earlier = !other.log.is_empty() && last.log.starts_with(&other.log);
            other.is_in_sync && (is_earlier || (other.log == last.log && other.side == last.side))
        };
        let in_sync = self
            .services_on(side)
            .filter(|(node, other)| nodes.contains(node) && is_in_sync(other));
        2 * in_sync.count() > nodes.len()
    }

    fn has_most_in_sync(&self, side: &Side) -> bool {
        self.services_on(side).any(|(_, last)| {
            side.lists
                .iter()
                .all(|list| self.has_most_of(&list.keys().copied().collect(), side, last))
        })
    }

    fn has_most_that_count(&self, side: &Side) -> bool {
        let last = self.services_on(side).map(|(_, last)| last).max_by_key(|last| last.until);
        let Some(last) = last.filter(|last| !last.log.is_empty()) else { return false };
        last.counted.as_ref().is_some_and(|counted| self.has_most_of(counted, side, last))
    }

    /// Returns the last service of the history that a side continues with `log`.
    fn continued<'a>(&'a self, side: &'a Side, log: &[u64]) -> Option<&'a Service> {
        let services = self.services_on(side).map(|(_, last)| last);
        services
            .filter(|last| log.starts_with(&last.log))
            .max_by_key(|last| (last.log.len(), last.until))
    }

    /// Returns whether a side may know that only a forced side can have served since `last`: its ring is
    /// the same, or it has a majority. When in doubt, this says yes.
    fn may_vouch_for(&self, side: &Side, last: &Service) -> bool {
        let may_count = |node: &u32| last.counted.as_ref().is_none_or(|nodes| nodes.contains(node));
        let present =
            BTreeSet::from_iter(self.services_on(side).map(|(node, _)| node).filter(may_count));
        last.ring == side.ring || is_majority(&present, &(&last.electorate | &present))
    }

    /// Checks the replicas after a step.
    pub(super) fn check(
        &mut self,
        sides: &[Side],
        replicas: &BTreeMap<u32, Observed>,
        seen: &mut Coverage,
    ) {
        let is_complete = |side: &Side| self.services.keys().all(|node| side.nodes.contains(node));
        self.is_disorderly |= !sides.iter().any(is_complete);
        let mut serving = Vec::new();
        for side in sides {
            let members = || side.nodes.iter().map(|node| &replicas[node]);
            let Some(first) = members().next() else { continue };
            if members().any(|member| member.has_served) {
                assert!(side.is_quorate, "it serves without quorum: {side:?}");
                let log = &first.log;
                for member in members() {
                    assert!(member.has_served && member.log == *log, "replicas differ: {side:?}");
                    assert_eq!(member.state.confirmed, log.len() as u64);
                }
                seen.served += 1;
                seen.served_by_majority += usize::from(!side.has_all_nodes());
                seen.served_by_lowered_votes += usize::from(
                    self.has_most_that_count(side)
                        && !self.has_most_in_sync(side)
                        && !self.is_forced(side),
                );
                serving.push((side, log));
            } else {
                assert!(
                    !self.must_serve(side),
                    "it does not serve: {}: {side:?}",
                    first.state.status
                );
                seen.refused_with_quorum += usize::from(side.is_quorate);
            }
        }
        for (side, log) in &serving {
            self.check_order(side, log, replicas, seen);
            self.check_resumption(side, log, replicas, seen);
            self.check_fork(side, replicas, seen);
            self.check_ranking(side, log, seen);
            self.check_replaced(side, log, replicas, seen);
        }
        for (side, log) in &serving {
            self.check_continuity(side, log, replicas, seen);
            self.dismiss_absent(side, replicas);
        }
        for (side, log) in &serving {
            self.record(side, log, replicas);
        }
        if let [(side, _)] = serving[..] {
            self.check_reunion(side);
        }
    }

    /// Orderly steps cause no reset, as long as the ring or a majority of the replicas is left.
    fn check_order(
        &self,
        side: &Side,
        log: &[u64],
        replicas: &BTreeMap<u32, Observed>,
        seen: &mut Coverage,
    ) {
        let Some(last) = self.continued(side, log) else { return };
        let present = BTreeSet::from_iter(self.services_on(side).map(|(node, _)| node));
        let is_left = last.ring == side.ring || is_majority(&present, &self.participants);
        if !self.is_disorderly && !self.is_forked && is_left {
            let has_reset = side.nodes.iter().any(|node| self.has_reset(*node, replicas));
            assert!(!has_reset, "a reset follows orderly steps: {side:?}");
            seen.resumed_in_order += usize::from(last.until + 1 < self.step);
        }
    }

    /// A side reports that it lacks commands which were confirmed since it last served, even those of a
    /// fork. Only a majority is excused.
    fn check_resumption(
        &self,
        side: &Side,
        log: &[u64],
        replicas: &BTreeMap<u32, Observed>,
        seen: &mut Coverage,
    ) {
        let Some(last) = self.continued(side, log) else { return };
        let mut since = self.confirmations.iter().filter(|(step, _)| *step > last.until);
        if since.all(|(_, confirmed)| log.starts_with(confirmed)) {
            return;
        }
        if self.may_vouch_for(side, last) {
            seen.lost_behind_majority += 1;
            return;
        }
        assert!(
            self.all_report(side, replicas),
            "it resumes without confirmed commands in silence: {side:?}"
        );
        seen.resumed_with_loss += 1;
        let has_left =
            |(step, node): &(usize, u32)| *step >= last.since && last.electorate.contains(node);
        seen.lost_after_exit += usize::from(self.exits.iter().any(has_left));
    }

    /// Returns whether a side reports a reset. A new replica that joins afterwards had nothing to lose.
    fn all_report(&self, side: &Side, replicas: &BTreeMap<u32, Observed>) -> bool {
        let reports = |node: &u32| self.has_reset(*node, replicas);
        let is_new = |node: &u32| !self.services.contains_key(node);
        side.nodes.iter().any(reports)
            && side.nodes.iter().all(|node| reports(node) || is_new(node))
    }

    fn has_reset(&self, node: u32, replicas: &BTreeMap<u32, Observed>) -> bool {
        replicas[&node].state.resets > self.services.get(&node).map_or(0, |last| last.resets)
    }

    /// Returns whether a side says that it may lack commands, and not just that a member did.
    fn has_started_over(&self, side: &Side, replicas: &BTreeMap<u32, Observed>) -> bool {
        side.nodes.iter().any(|node| {
            self.has_reset(*node, replicas)
                && replicas[node].state.last_reset != Some(Reset::Replaced)
        })
    }

    /// Only an operator can make a side start over while a replica that has served is running elsewhere.
    fn check_fork(&mut self, side: &Side, replicas: &BTreeMap<u32, Observed>, seen: &mut Coverage) {
        // The rival may have served for the first time in this very step.
        let has_served = |node: &u32| {
            self.services.contains_key(node) || replicas.get(node).is_some_and(|now| now.has_served)
        };
        let has_rival = HOSTS.iter().any(|node| !side.nodes.contains(node) && has_served(node));
        if has_rival && self.has_started_over(side, replicas) {
            let mut known = self.participants.iter().chain(self.services.keys());
            let has_removed = known.any(|node| side.has_removed(*node));
            // After an earlier fork, a replica without commands is not worth waiting for.
            let mut absent = self.services.iter().filter(|(node, _)| !side.nodes.contains(node));
            let lacks_nothing = self.is_forked && absent.all(|(_, last)| last.log.is_empty());
            // A majority of one history goes on when a part of another joins it, even if that one wins.
            let has_other_majority = self.is_forked && self.has_majority_and_rival(side);
            assert!(
                self.may_count_as_all(side) || has_removed || lacks_nothing || has_other_majority,
                "it starts over without a holder: {side:?}"
            );
            self.is_forked = true;
            seen.forks += 1;
        }
    }

    fn has_majority_and_rival(&self, side: &Side) -> bool {
        let services = || self.services_on(side).map(|(_, last)| last);
        let has_rival = |last: &Service| services().any(|other| other.side != last.side);
        services().any(|last| self.may_vouch_for(side, last) && has_rival(last))
    }

    /// No history is given up for one without commands, nor for one that fewer nodes were serving. Of
    /// others, the one that served last wins.
    fn check_ranking(&self, side: &Side, log: &[u64], seen: &mut Coverage) {
        let mut services = Vec::from_iter(self.services_on(side).map(|(_, last)| last));
        let all = services.len();
        services.retain(|last| !last.log.is_empty());
        let was_passed_on = |last: &&Service| !last.log.is_empty() && log.starts_with(&last.log);
        let passed_on =
            side.nodes.iter().filter_map(|node| self.crashed.get(node)).filter(was_passed_on);
        let histories = Vec::from_iter(services.iter().copied().chain(passed_on));
        if !services.is_empty() {
            let is_kept = histories.iter().any(|last| log.starts_with(&last.log));
            assert!(is_kept, "a history without commands has won: {side:?}");
            seen.met_empty += usize::from(services.len() < all);
        }
        let serving_nodes =
            |last: &Service| if last.until + 1 == self.step { last.side.len() } else { 0 };
        for last in &services {
            let rivals = || histories.iter().filter(|other| other.log != last.log);
            let is_intact = last
                .side
                .iter()
                .all(|node| side.nodes.contains(node) && self.services.contains_key(node));
            if is_intact && rivals().all(|other| serving_nodes(other) < serving_nodes(last)) {
                assert!(
                    log.starts_with(&last.log),
                    "a serving side has lost its history: {side:?}"
                );
                seen.met_higher_ring +=
                    usize::from(rivals().any(|other| other.ring.seq > last.ring.seq));
            }
            let is_earlier = |other: &&Service| {
                serving_nodes(other) <= serving_nodes(last).min(1)
                    && last.is_known_to_follow(other, self.has_slow_steps)
            };
            if !self.has_lost_ring_files && rivals().all(is_earlier) {
                assert!(log.starts_with(&last.log), "an earlier history has won: {side:?}");
                seen.ranked += usize::from(rivals().any(|other| !last.log.starts_with(&other.log)));
            }
        }
    }

    /// A replica reports that its confirmed commands are gone, and does not report it otherwise.
    fn check_replaced(
        &self,
        side: &Side,
        log: &[u64],
        replicas: &BTreeMap<u32, Observed>,
        seen: &mut Coverage,
    ) {
        for node in &side.nodes {
            let Some(last) = self.services.get(node) else { continue };
            let has_reset = self.has_reset(*node, replicas);
            if !log.starts_with(&last.log) {
                assert!(has_reset, "node {node} has lost commands in silence");
                seen.replaced += 1;
            } else if !self.is_forked {
                let says_replaced = replicas[node].state.last_reset == Some(Reset::Replaced);
                assert!(!(has_reset && says_replaced), "node {node} has only caught up");
            }
        }
    }

    /// Without a fork, a command is lost only with all its holders, and every replica reports that.
    fn check_continuity(
        &mut self,
        side: &Side,
        log: &[u64],
        replicas: &BTreeMap<u32, Observed>,
        seen: &mut Coverage,
    ) {
        if !self.is_forked && !log.starts_with(&self.latest) {
            let has_holder = self.services.values().any(|last| last.log.starts_with(&self.latest));
            assert!(!has_holder, "confirmed commands are lost, and a holder runs: {side:?}");
            assert!(
                self.all_report(side, replicas),
                "confirmed commands are lost in silence: {side:?}"
            );
            seen.lost_all_holders += 1;
        }
        self.latest = log.to_vec();
        // A lone replica that keeps crashing also loses commands within a step, which the judge cannot see.
        if side.nodes.len() == 1
            && side.nodes.iter().all(|node| self.program(*node) == Program::Crashing)
        {
            self.only_history = None;
        }
        // A side on which nobody makes calls cannot contradict the others.
        if side.nodes.iter().any(|node| self.program(*node) != Program::Idle) {
            self.confirmations.push((self.step, log.to_vec()));
            self.only_history =
                self.only_history.take().filter(|only| log.starts_with(only)).map(|_| log.to_vec());
        }
    }

    fn dismiss_absent(&mut self, side: &Side, replicas: &BTreeMap<u32, Observed>) {
        let is_alone = self.has_started_over(side, replicas)
            || side.has_all_nodes()
            || self.may_count_as_all(side);
        for (node, last) in &mut self.services {
            last.is_in_sync &= side.nodes.contains(node) || !(is_alone || side.has_removed(*node));
        }
    }

    /// Returns the nodes of a serving side, and the absent ones that it certainly still counts.
    fn electorate(&self, side: &Side, log: &[u64]) -> BTreeSet<u32> {
        let has_every_vote = side.lists.iter().flatten().all(|(node, votes)| {
            *votes == 0 || side.nodes.contains(node) || !side.daemons.contains(node)
        });
        let may_be_complete =
            side.has_all_nodes() || (has_every_vote && self.may_count_as_all(side));
        let before = self.continued(side, log).filter(|_| !may_be_complete);
        let before = before.into_iter().flat_map(|last| &last.electorate);
        before.filter(|node| !side.has_removed(**node)).chain(&side.nodes).copied().collect()
    }

    fn record(&mut self, side: &Side, log: &[u64], replicas: &BTreeMap<u32, Observed>) {
        let electorate = self.electorate(side, log);
        let has_restarted = side.nodes.iter().any(|node| !self.services.contains_key(node));
        let counted = if self.is_forced(side) {
            Some(side.nodes.clone())
        } else {
            // Nodes that join count again.
            let before = Option::<Vec<_>>::from_iter(
                self.services_on(side).map(|(_, last)| last.counted.clone()),
            );
            let before = before.filter(|sets| !sets.is_empty());
            before.map(|sets| sets.into_iter().flatten().chain(side.nodes.clone()).collect())
        };
        for node in &side.nodes {
            let is_continued = |last: &&Service| {
                !has_restarted && last.ring == side.ring && last.until + 1 == self.step
            };
            let service = Service {
                log: replicas[node].log.clone(),
                resets: replicas[node].state.resets,
                ring: side.ring,
                since: self
                    .services
                    .get(node)
                    .filter(is_continued)
                    .map_or(self.step, |last| last.since),
                until: self.step,
                is_in_sync: true,
                side: side.nodes.clone(),
                counted: counted.clone(),
                electorate: electorate.clone(),
            };
            self.services.insert(*node, service);
        }
        self.participants.extend(&side.nodes);
    }

    /// There is one history again when every replica that has served is on the one serving side.
    fn check_reunion(&mut self, side: &Side) {
        if self.services.keys().all(|node| side.nodes.contains(node)) {
            self.is_forked = false;
            self.is_disorderly = false;
            self.has_killed = false;
            self.participants.retain(|node| side.lists.iter().any(|list| list.contains_key(node)));
        }
    }
}

/// Returns whether `present` is most of `all`, or the half with the lowest node.
fn is_majority(present: &BTreeSet<u32>, all: &BTreeSet<u32>) -> bool {
    2 * present.len() + usize::from(present.first() == all.first()) > all.len()
}
