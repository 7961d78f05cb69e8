//! What replicas must do in a history, judged from what really happened in the cluster.
//!
//! After each step every replica is asked to write. The judge sees the daemons and all replicas, also
//! those that are cut off, and knows nothing of voters or epochs.

use std::collections::{BTreeMap, BTreeSet};

use corosync_cpg::RingId;
use corosync_cpg::view::{ReplicaState, Reset};
use quorate_codec::cmap::Value;
use quorate_codec::votequorum::NodeInfoFlags;
use quorate_fixtures::corosync::engine::Cluster;
use quorate_tests::history::{Conf, HOSTS, Outcome, Step, node_list, running};

/// A ring whose members all run and agree on it.
#[derive(Debug)]
pub(super) struct Side {
    pub(super) ring: RingId,
    pub(super) nodes: BTreeSet<u32>,
    pub(super) is_quorate: bool,
    /// The node list of each member.
    lists: Vec<BTreeSet<u32>>,
    /// Whether the side has all the votes that some member expects.
    has_expected_votes: bool,
    /// Whether every member expects just these votes, and fewer than its file says.
    is_clearly_forced: bool,
}

/// Returns the rings that work.
pub(super) fn sides(cluster: &Cluster) -> Vec<Side> {
    let running = running(cluster);
    let ring_of = |node: u32| cluster.membership(node).filter(|_| running.contains(&node));
    let mut sides = BTreeMap::new();
    for (ring, members) in HOSTS.into_iter().filter_map(ring_of) {
        let nodes = BTreeSet::from_iter(members.iter().map(|node| node.get()));
        if nodes.iter().all(|node| ring_of(*node).is_some_and(|(other, _)| other == ring)) {
            sides.entry(members.first()).or_insert_with(|| Side::new(cluster, ring, nodes));
        }
    }
    sides.into_values().collect()
}

pub(super) fn configured_expected_votes(cluster: &Cluster, node: u32) -> Option<u32> {
    match cluster.cmap_value(node, "quorum.expected_votes") {
        Some(Value::U32(votes)) => Some(*votes),
        _ => None,
    }
}

pub(super) fn is_tracking(cluster: &Cluster, node: u32) -> bool {
    cluster.cmap_value(node, "runtime.votequorum.ev_tracking_barrier").is_some()
}

fn lowers_expected_votes(conf: &Conf) -> bool {
    conf.last_man_standing || conf.allow_downscale
}

impl Side {
    fn new(cluster: &Cluster, ring: RingId, nodes: BTreeSet<u32>) -> Self {
        let has_expected_votes = |node: &u32| {
            cluster.local_info(*node).is_some_and(|info| info.total_votes >= info.highest_expected)
        };
        let expects_fewer = |node: &u32| {
            let listed = node_list(cluster, *node).into_values().sum();
            let configured = configured_expected_votes(cluster, *node).unwrap_or(listed);
            let info = cluster.local_info(*node).unwrap();
            if !is_tracking(cluster, *node) {
                return info.highest_expected < configured;
            }
            // With tracking only corosync itself lowers them, and it ignores the configured number.
            let lowers = NodeInfoFlags::LAST_MAN_STANDING | NodeInfoFlags::ALLOW_DOWNSCALE;
            info.flags.intersects(lowers) && info.highest_expected < listed
        };
        Self {
            ring,
            is_quorate: nodes.iter().all(|node| cluster.is_quorate(*node) == Some(true)),
            lists: nodes
                .iter()
                .map(|node| node_list(cluster, *node).into_keys().collect())
                .collect(),
            has_expected_votes: nodes.iter().any(has_expected_votes),
            is_clearly_forced: nodes
                .iter()
                .all(|node| has_expected_votes(node) && expects_fewer(node)),
            nodes,
        }
    }

    fn has_all_nodes(&self) -> bool {
        self.lists.iter().all(|list| list.is_subset(&self.nodes))
    }

    fn has_removed(&self, node: u32) -> bool {
        !self.nodes.contains(&node) && self.lists.iter().any(|list| !list.contains(&node))
    }
}

/// A replica after a step.
#[derive(Debug)]
pub(super) struct Observed {
    pub(super) state: ReplicaState,
    /// The commands of its state.
    pub(super) log: Vec<u64>,
    /// Whether its write was confirmed.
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
}

#[derive(Default)]
pub(super) struct Judge {
    step: usize,
    has_slow_steps: bool,
    services: BTreeMap<u32, Service>,
    /// The commands confirmed so far.
    latest: Vec<u64>,
    /// The nodes that have served, and were not removed in good order.
    participants: BTreeSet<u32>,
    /// Whether an operator has lowered the expected votes, or allowed corosync to.
    may_be_forced: bool,
    /// Whether an operator has changed a file. Daemons pass its expected votes on to those with others.
    has_edited_files: bool,
    /// Whether a side has begun a history of its own, and not all replicas have met since.
    is_forked: bool,
    /// Whether any confirmed command was allowed to get lost.
    pub(super) has_excused_loss: bool,
}

impl Judge {
    pub(super) fn new(conf: &Conf) -> Self {
        Self { may_be_forced: lowers_expected_votes(conf), ..Self::default() }
    }

    /// Says that steps take seconds by the replicas' clocks, so that those can tell their order.
    pub(super) fn with_slow_steps(self) -> Self {
        Self { has_slow_steps: true, ..self }
    }

    pub(super) fn handle_step(&mut self, step: &Step, outcome: Outcome) {
        self.step += 1;
        self.has_edited_files |= matches!(step, Step::Write(..));
        self.may_be_forced |= match step {
            Step::SetExpected { .. } => matches!(outcome, Outcome::Done | Outcome::Unanswered),
            Step::Write(_, conf) => lowers_expected_votes(conf),
            _ => false,
        };
    }

    pub(super) fn handle_kill(&mut self, node: u32) {
        self.services.remove(&node);
    }

    /// Returns whether a side with a replica on each of its nodes has to serve.
    pub(super) fn must_serve(&self, side: &Side) -> bool {
        let is_forced = self.may_be_forced && side.is_clearly_forced;
        side.is_quorate && (side.has_all_nodes() || is_forced || self.has_most_in_sync(side))
    }

    /// Returns whether an operator may have made corosync expect no more than this side.
    fn may_count_as_all(&self, side: &Side) -> bool {
        (self.may_be_forced && side.has_expected_votes)
            || (self.has_edited_files && side.is_clearly_forced)
    }

    fn has_most_in_sync(&self, side: &Side) -> bool {
        let is_in_sync = |node: &&u32| self.services.get(*node).is_some_and(|last| last.is_in_sync);
        let in_sync =
            |list: &BTreeSet<u32>| list.intersection(&side.nodes).filter(is_in_sync).count();
        side.lists.iter().all(|list| 2 * in_sync(list) > list.len())
    }

    /// Checks the replicas after a step.
    pub(super) fn check(
        &mut self,
        sides: &[Side],
        replicas: &BTreeMap<u32, Observed>,
        seen: &mut Coverage,
    ) {
        let mut serving = Vec::new();
        for side in sides {
            let members = || side.nodes.iter().map(|node| &replicas[node]);
            if members().any(|member| member.has_served) {
                assert!(side.is_quorate, "it serves without quorum: {side:?}");
                let log = &members().next().unwrap().log;
                for member in members() {
                    assert!(member.has_served && member.log == *log, "replicas differ: {side:?}");
                    assert_eq!(member.state.confirmed, log.len() as u64);
                }
                seen.served += 1;
                seen.served_by_majority += usize::from(!side.has_all_nodes());
                serving.push((side, log));
            } else {
                let status = &members().next().unwrap().state.status;
                assert!(!self.must_serve(side), "it does not serve: {status}: {side:?}");
                seen.refused_with_quorum += usize::from(side.is_quorate);
            }
        }
        for (side, log) in &serving {
            self.check_fork(side, replicas, seen);
            self.check_ranking(side, log, seen);
            self.check_replaced(side, log, replicas, seen);
        }
        for (side, log) in &serving {
            self.check_continuity(side, log, replicas, seen);
            self.dismiss_absent(side, replicas);
        }
        for (side, _) in &serving {
            self.record(side, replicas);
        }
        if let [(side, _)] = serving[..] {
            self.check_reunion(side);
        }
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
            assert!(
                self.may_count_as_all(side) || has_removed,
                "it starts over without a holder: {side:?}"
            );
            self.is_forked = true;
            self.has_excused_loss = true;
            seen.forks += 1;
        }
    }

    /// Of the histories that meet, the one that served last wins.
    fn check_ranking(&self, side: &Side, log: &[u64], seen: &mut Coverage) {
        let services = Vec::from_iter(side.nodes.iter().filter_map(|node| self.services.get(node)));
        for last in &services {
            let rivals = || services.iter().filter(|other| other.log != last.log);
            if rivals().all(|other| last.is_known_to_follow(other, self.has_slow_steps)) {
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
            // A new replica that joins after the others have started over had nothing to lose.
            let tells = |node: &u32| self.has_reset(*node, replicas);
            let is_new = |node: &u32| !self.services.contains_key(node);
            let all_tell = side.nodes.iter().any(tells)
                && side.nodes.iter().all(|node| tells(node) || is_new(node));
            assert!(all_tell, "confirmed commands are lost in silence: {side:?}");
            self.has_excused_loss = true;
            seen.lost_all_holders += 1;
        }
        self.latest = log.to_vec();
    }

    fn dismiss_absent(&mut self, side: &Side, replicas: &BTreeMap<u32, Observed>) {
        let is_alone = self.has_started_over(side, replicas)
            || side.has_all_nodes()
            || self.may_count_as_all(side);
        for (node, last) in &mut self.services {
            last.is_in_sync &= side.nodes.contains(node) || !(is_alone || side.has_removed(*node));
        }
    }

    fn record(&mut self, side: &Side, replicas: &BTreeMap<u32, Observed>) {
        let has_restarted = side.nodes.iter().any(|node| !self.services.contains_key(node));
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
            };
            self.services.insert(*node, service);
        }
        self.participants.extend(&side.nodes);
    }

    /// There is one history again when every replica that has served is on the one serving side.
    fn check_reunion(&mut self, side: &Side) {
        if self.services.keys().all(|node| side.nodes.contains(node)) {
            self.is_forked = false;
            self.participants.retain(|node| side.lists.iter().any(|list| list.contains(node)));
        }
    }
}
