//! The guarantees of docs/operations/pacemaker-guarantees.md. Every acknowledged write has to survive, unless it is one
//! of those that the page lists as at risk.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::confd::{Daemon, Role};
use super::world::{Time, World, members, name};
use crate::daemon::Mark;
use crate::ledger::Ledger;
use crate::report::{self, Position, Report};
use crate::supervisor::protocol::Request;

/// How long a supervisor may take to close its node.
const REACTION: Time = 100;

/// How long a supervisor that has just started may take to close its node.
const STARTUP: Time = 3300;

/// How closely the nodes can tell who followed for longer, if one of them lost its daemon.
const RESOLUTION: Time = 1400;

/// How long a cluster may neither take writes nor say why.
const LIVENESS: Time = 120_000;

/// Phrases with which messages name an outage and its remedy.
const CAUSES: &[&str] =
    &["cannot promote", "no node is promoted", "writes are blocked", "rules cannot be applied"];
const REMEDIES: &[&str] = &[": start ", ": set ", ": let ", ": check ", ": fix ", ": end "];

#[derive(Default)]
pub(super) struct Checker {
    pub(super) writes: BTreeMap<u64, Write>,
    /// Whether a fault other than a planned move was injected.
    pub(super) had_fault: bool,
    /// Whether a fault was injected after which the cluster may wait for an operator.
    pub(super) may_need_operator: bool,
    /// Whether a primary was paused, or a secondary whose primary was gone.
    pub(super) had_doubtful_pause: bool,
    pub(super) cib_went_back: bool,
    /// Whether a rollback has reverted the state that a node had stored.
    pub(super) ledger_went_back: bool,
    /// The ledger of an operator's last decision.
    pub(super) forced: Option<Ledger>,
    /// The CIB's ledger before the first fault.
    pub(super) backup: Option<Option<Ledger>>,
    /// Whether a supervisor has asked a copying daemon for its status.
    pub(super) has_polled_copy: bool,
    pub(super) reached: BTreeSet<Situation>,
}

/// A situation that the random schedules have to reach.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Situation {
    PromotionBesidePausedNode,
    UnseenRestore,
    FailureWithOwnPolicy,
    ForgottenPrimary,
}

impl Situation {
    pub(super) const ALL: [Self; 4] = [
        Self::PromotionBesidePausedNode,
        Self::UnseenRestore,
        Self::FailureWithOwnPolicy,
        Self::ForgottenPrimary,
    ];
}

pub(super) struct Write {
    pub(super) at: Time,
    node: usize,
    pub(super) by_primary: bool,
    /// A disk has lost this write. Only a node that kept running is certain to be preferred for
    /// having it.
    pub(super) forgotten: bool,
    /// The write was acknowledged before a supervisor could react.
    pub(super) at_risk: bool,
    /// Only the CIB told a majority of nodes about the in-sync set.
    needs_cib: bool,
    /// A paused primary has acknowledged the write.
    in_pause: bool,
}

impl World {
    fn was_unsupervised(&self, node: usize, since: Time) -> bool {
        !self.is_supervised(node)
            || self.hosts[node].disk.unsupervised_at.is_some_and(|at| at >= since)
    }

    pub(super) fn acknowledge(&mut self, node: usize, id: u64) {
        let host = &self.hosts[node];
        let daemon = host.daemon.as_ref().unwrap();
        let by_primary = daemon.role == Role::Primary;
        let is_blind = self.was_unsupervised(node, self.now.saturating_sub(STARTUP));
        let is_surprised =
            daemon.surprised_at.is_some_and(|at| is_blind || self.now <= at + REACTION);
        let at_risk = !self.setup.strict && self.checker.had_fault && is_surprised;
        let informed =
            self.hosts.iter().filter(|other| other.disk.stored.ledger >= host.disk.cib.1);
        let nodes = self.hosts.len();
        let needs_cib = !self.setup.strict && nodes > 2 && informed.count() <= nodes / 2;
        let had_quorum = self.now <= host.quorate_at + 2 * REACTION;
        let is_primary =
            |other: &usize| self.role(*other) == Some(Role::Primary) && self.is_open(*other);
        if !by_primary && !at_risk {
            self.violate(format_args!("n{node} takes a write without a role"));
        } else if by_primary && !had_quorum && !is_blind {
            self.violate(format_args!("n{node} takes a write without quorum"));
        } else if self.nodes().filter(is_primary).count() > 1 {
            self.violate("two primaries are open");
        }
        // Nodes that an operator has declared lost must not form a cluster of their own.
        let at_risk = at_risk || self.hosts[node].disk.stored.ledger < self.checker.forced;
        let host = &self.hosts[node];
        let in_pause = by_primary && host.marks.contains(&Mark::Paused) && host.process.is_none();
        let write = Write {
            at: self.now,
            node,
            by_primary,
            forgotten: false,
            at_risk,
            needs_cib,
            in_pause,
        };
        self.checker.writes.insert(id, write);
    }

    /// No node claims an epoch while it lacks writes of a paused primary, and hears from an in-sync
    /// node that has them.
    pub(super) fn check_claim(&mut self, node: usize, claim: &Ledger) {
        let has_more = |other: &usize| {
            let host = &self.hosts[*other];
            let is_heard = !self.was_unsupervised(*other, self.now - 2 * REACTION);
            let missed = host.disk.data.difference(&self.hosts[node].disk.data);
            let mut missed = missed.filter_map(|id| self.checker.writes.get(id));
            let is_known = |write: &Write| match write.node == *other {
                true => is_heard || host.resource.published.is_some(),
                false => is_heard && host.marks.contains(&Mark::Paused),
            };
            claim.in_sync.contains(&name(*other))
                && !host.disk.stored.outdated
                && missed.any(|write| write.in_pause && !write.forgotten && is_known(write))
        };
        if let Some(other) = members(self.ring(node).unwrap_or(0)).find(has_more) {
            self.violate(format_args!("n{node} is promoted over n{other} after a pause"));
        }
    }

    /// No node tells the others that it is in sync while it copies.
    pub(super) fn check_report(&mut self, node: usize, report: &Report) {
        if matches!(report.role, report::Role::Secondary(_)) && self.source_of_copy(node).is_some()
        {
            self.violate(format_args!("n{node} reports that it is in sync while it copies"));
        }
    }

    /// No node is promoted over a reachable in-sync one that has followed the primary for longer.
    pub(super) fn check_promotion(&mut self, node: usize) {
        if self
            .hosts
            .iter()
            .any(|host| host.marks.contains(&Mark::Paused) && host.process.is_none())
        {
            self.checker.reached.insert(Situation::PromotionBesidePausedNode);
        }
        let disk = &self.hosts[node].disk;
        let is_better = |other: &usize| {
            let theirs = &self.hosts[*other].disk;
            let missed =
                theirs.data.difference(&disk.data).filter_map(|id| self.checker.writes.get(id));
            let kept_running = self.hosts[*other].marks.contains(&Mark::Current)
                && self.hosts[*other]
                    .daemon
                    .as_ref()
                    .is_some_and(|daemon| daemon.was_in_sync && !daemon.hung);
            let mut missed = missed.filter(|write| {
                write.by_primary && write.node != *other && (kept_running || !write.forgotten)
            });
            let Some(first) = missed.next() else { return false };
            // A node counts as following only while it has a supervisor. The exception is a node
            // that has kept running, and either was paused or had the promoted node as its primary.
            let was_paused = self.hosts[*other].marks.contains(&Mark::Paused);
            let is_credited =
                if kept_running && first.forgotten && (was_paused || first.node == node) {
                    self.is_supervised(*other)
                } else {
                    !self.was_unsupervised(*other, first.at.saturating_sub(STARTUP))
                };
            let is_known = |last: &Write| !(first.forgotten && self.seems_ahead_of(node, last));
            missed.last().is_some_and(|last| last.at > first.at + RESOLUTION && is_known(last))
                && disk
                    .stored
                    .ledger
                    .as_ref()
                    .is_some_and(|ledger| ledger.in_sync.contains(&name(*other)))
                && !theirs.stored.outdated
                && is_credited
        };
        if let Some(other) = members(self.ring(node).unwrap_or(0)).find(is_better) {
            self.violate(format_args!(
                "n{node} is promoted over n{other}, which followed for longer"
            ));
        }
    }

    /// Whether a secondary went down after the primary's `last` write, and before its own tick timeout.
    /// Its position is then ahead of the others by the time for which the primary was silent.
    fn seems_ahead_of(&self, node: usize, last: &Write) -> bool {
        let written = self.clock(node).wall - Duration::from_millis(self.now - last.at);
        let timeout = written + Duration::from_millis(3 * self.setup.tick + REACTION);
        let position = self.hosts[node].disk.position.time();
        node != last.node && (written + Position::TOLERANCE..timeout).contains(&position)
    }

    pub(super) fn primary(&self) -> Option<usize> {
        self.nodes().find(|node| self.role(*node) == Some(Role::Primary))
    }

    pub(super) fn takes_writes(&self) -> bool {
        // Nothing closes a node in maintenance that has neither a role nor a supervisor.
        let counts = |write: &&Write| write.by_primary || self.is_managed(write.node);
        let mut recent =
            self.checker.writes.values().rev().take_while(|write| write.at + 200 > self.now);
        recent.find(counts).is_some_and(|write| write.by_primary)
    }

    /// Whether `crm_mon` shows why no writes are taken, and what to do about it.
    fn explains_outage(&self) -> bool {
        let is_quorate =
            |node: &usize| self.hosts[*node].corosync.is_some_and(|corosync| corosync.quorate);
        let hosts = self.nodes().filter(is_quorate).map(|node| &self.hosts[node]);
        let has_both = |reason: &str| {
            [CAUSES, REMEDIES].iter().all(|words| words.iter().any(|word| reason.contains(word)))
        };
        // Pacemaker itself shows a lack of quorum, nodes that it does not use, and failures.
        hosts.clone().all(|host| {
            host.outside.standby || host.outside.maintenance || host.resource.is_offline
        }) || hosts.clone().any(|host| host.outside.maintenance && host.resource.promoted)
            || self.nodes().any(|node| self.blocks_commits_unseen(node))
            || self.awaits_cleanup()
            || hosts.into_iter().any(|host| has_both(&host.resource.warning))
    }

    /// Whether `node` is paused, and its daemon is the primary or a hung secondary. No supervisor can
    /// see then that commits are blocked.
    fn blocks_commits_unseen(&self, node: usize) -> bool {
        let host = &self.hosts[node];
        let is_paused = host.marks.contains(&Mark::Paused) && host.process.is_none();
        let can_block = |daemon: &Daemon| match daemon.role {
            Role::Primary => true,
            Role::Secondary(primary) => daemon.hung && self.primary() == Some(primary),
            Role::None | Role::Copying => false,
        };
        is_paused && host.daemon.as_ref().is_some_and(can_block)
    }

    /// While the faults last, a primary takes writes or an operator is told why none does.
    pub(super) fn check_liveness(&mut self) {
        self.correct_reports();
        let deadline = self.now + LIVENESS;
        while !self.takes_writes() && !self.explains_outage() && self.violation.is_none() {
            self.run(100);
            if self.now > deadline {
                let shown =
                    Vec::from_iter(self.hosts.iter().map(|host| host.resource.warning.clone()));
                self.violate(format_args!("no writes, and crm_mon shows only {shown:?}"));
            }
        }
    }

    /// Whether one primary is open and all other nodes are in sync. Under normal durability, they
    /// also have to be readable.
    pub(super) fn is_healthy(&self) -> bool {
        let Some(primary) = self.primary().filter(|node| self.is_open(*node)) else { return false };
        let data = &self.hosts[primary].disk.data;
        self.hosts.iter().enumerate().all(|(node, host)| {
            let follows = self.role(node) == Some(Role::Secondary(primary))
                && self.is_open(node) != self.setup.strict;
            let resource = &host.resource;
            let is_idle = matches!(resource.action, None | Some((Request::Monitor, ..)));
            (node == primary || follows)
                && self.is_supervised(node)
                && self.ring(node).is_some_and(|ring| members(ring).count() == self.hosts.len())
                && resource.promoted == (node == primary)
                && (is_idle && resource.fencing.is_none() && !resource.failed)
                && (resource.score == Some(crate::pacemaker::Score::InSync)
                    || (node != primary && host.marks.contains(&Mark::CannotOpen)))
                && host.disk.stored.ledger == host.disk.cib.1
                && !host.resource.has_malformed_record
                && host.disk.cib.1.as_ref().is_some_and(|cib| cib.in_sync.len() == self.hosts.len())
                && host.disk.data == *data
        })
    }

    /// Stops tracking the writes that none of the kept nodes has.
    pub(super) fn keep_only_writes_on(&mut self, is_kept: impl Fn(usize) -> bool) {
        let hosts = self.hosts.iter().enumerate().filter(|(node, _)| is_kept(*node));
        self.checker
            .writes
            .retain(|id, _| hosts.clone().any(|(_, host)| host.disk.data.contains(id)));
    }

    pub(super) fn lost(&self) -> impl Iterator<Item = &Write> {
        let data = &self.hosts[self.primary().unwrap_or(0)].disk.data;
        self.checker.writes.iter().filter(|(id, _)| !data.contains(id)).map(|(_, write)| write)
    }

    pub(super) fn check_data(&mut self) {
        let is_excused = |write: &Write| {
            let Checker { cib_went_back, ledger_went_back, .. } = self.checker;
            write.at_risk
                || write.forgotten
                || ledger_went_back
                || (write.needs_cib && cib_went_back)
        };
        let lost: Vec<_> = self
            .lost()
            .filter(|write| !is_excused(write))
            .map(|write| (write.node, write.at))
            .collect();
        if let Some((node, at)) = lost.first() {
            self.violate(format_args!(
                "{} writes are lost, the first taken by n{node} at {at}",
                lost.len()
            ));
        }
    }
}
