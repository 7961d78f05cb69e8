//! The ledger, and becoming, being and ceasing to be the primary.

use std::time::Duration;

use confd_ha::ErrorCode;

use super::Supervisor;
use crate::daemon::{DaemonState, Mark};
use crate::error::Error;
use crate::ledger::{Ledger, Names};
use crate::outcome::Code;
use crate::report::Role;
use crate::store::Stored;
use crate::supervisor::policy::promotion::{self, Refusal};
use crate::supervisor::policy::{agreement, primary};
use crate::supervisor::protocol::{Request, Task};
use crate::supervisor::timers::Timer;
use crate::supervisor::view::{Link, Primary, Transfer, Transition, View};

impl Supervisor {
    /// An order to the daemon has ended.
    pub(super) fn on_order(&mut self, task: &Task, error: Option<Error>) {
        match (task, error) {
            (Task::BePrimary | Task::BeNone, None) => {
                self.set_link(Link::Idle);
                // A node that never closes was opened for its previous role.
                self.mark(Mark::Open, false);
                self.view.open_error = None;
            }
            // In its current start phase the daemon takes no order, but it soon will.
            (Task::BePrimary, Some(error)) if error.status() != Some(ErrorCode::BadState) => {
                while let Some(id) = self.request(&Request::Promote) {
                    self.reply(id, Code::Failed.because(task.failure(&error)));
                }
            }
            (Task::BeSecondary { .. }, Some(error)) => self.on_order_failed(&error),
            _ => {}
        }
    }

    pub(super) fn update_transition(&mut self) {
        let is_requested = |request| self.request(&request).is_some();
        self.view.transition = match self.view.transition {
            _ if is_requested(Request::Demote) => Transition::Demoting,
            claimed @ Transition::Claimed(_) if is_requested(Request::Promote) => claimed,
            _ if is_requested(Request::Promote) => Transition::Promoting,
            _ if self.view.timers.is_running(Timer::Stop) => Transition::Leaving,
            _ => Transition::None,
        };
    }

    pub(super) fn update_ledger(&mut self) {
        if self.view.daemon != DaemonState::Unknown {
            if let Some(ledger) = agreement::replacement(&self.view).cloned() {
                self.adopt(ledger);
            }
        }
    }

    /// Replaces the ledger with one from elsewhere.
    pub(super) fn adopt(&mut self, ledger: Ledger) {
        let has_data = self.view.is_listed() && !self.view.state.outdated;
        let state = &mut self.view.state;
        match &state.ledger {
            // Nothing says that this database is the one that the ledger means.
            None => (state.outdated, state.learner) = (true, true),
            Some(own) if own.is_foreign(&ledger) || *own > ledger => {
                // Even a stale database may be all that is left of another cluster.
                state.diverged |= has_data || (own.is_foreign(&ledger) && !state.learner);
                (state.outdated, state.learner) = (true, true);
            }
            Some(_) => {}
        }
        state.sole = false;
        self.set_ledger(ledger);
    }

    /// Makes the local database the authoritative one, as an operator has decided.
    pub(super) fn assume_authority(&mut self, ledger: Ledger) {
        self.view.state = Stored { sole: true, ..Stored::default() };
        self.set_ledger(ledger);
    }

    fn set_ledger(&mut self, ledger: Ledger) {
        let view = &mut self.view;
        if view.ledger().is_none_or(|own| own.epoch != ledger.epoch) {
            // Another primary may accept this node.
            view.secondary.failure = None;
            view.timers.stop(Timer::Rejoin);
            view.timers.stop(Timer::Redundancy);
        }
        view.state.sole &= ledger.has_only(&view.me);
        view.state.ledger = Some(ledger);
    }

    /// Begins an epoch with this node as the primary.
    pub(super) fn claim(&mut self) {
        match self.view.ledger() {
            Some(ledger) => self.set_ledger(ledger.with_primary(&self.view.me)),
            None => self.assume_authority(Ledger::first(&self.view.me, self.wall)),
        }
    }

    fn may_change_ledger(&self) -> bool {
        let view = &self.view;
        view.is_checked() && (view.ledger().is_none() || agreement::is_replicated(view))
    }

    /// Records a primary that the agent did not promote.
    pub(super) fn take_over(&mut self) {
        let view = &self.view;
        let is_only_primary = view.is_stray()
            && self.is_status_fresh()
            && view.cluster.is_quorate()
            && view.cluster.has_heard_all()
            && view.cluster.cib_is_fresh
            && view.other_primary().is_none()
            && (view.ledger().is_none() || view.misses_supervisor() != Some(true));
        if is_only_primary && self.may_change_ledger() {
            match promotion::has_best_data(view) {
                Ok(()) => self.claim(),
                // Both this node and the in-sync ones have writes of their own.
                Err(Refusal::NotInSync(ledger) | Refusal::Outdated(ledger))
                    if ledger.primary.is_some() && !view.is_named() =>
                {
                    self.set_ledger(ledger.disputed());
                }
                Err(_) => {}
            }
        }
        // A paused supervisor returns with the next action on its node, which may be late.
        let view = &self.view;
        let is_informed = view.cluster.has_heard_all()
            && view.cluster.cib_is_fresh
            && view.misses_supervisor() != Some(true);
        let can_decide = view.is_stray() && (is_informed || view.other_primary().is_some());
        self.view.timers.track(Timer::Takeover, can_decide);
    }

    pub(super) fn lead(&mut self) {
        if !self.view.is_leader() {
            self.view.primary = Primary::default();
            return self.view.timers.stop(Timer::Blocked);
        }
        let view = &self.view;
        let is_blocked = primary::successors(view).any(|node| view.cluster.is_stalled(node));
        self.view.timers.track(Timer::Blocked, is_blocked);
        if !self.view.cluster.is_quorate() {
            return;
        }
        let view = &mut self.view;
        if view.primary.committed != view.state.ledger && agreement::is_committed(view) {
            view.primary.committed.clone_from(&view.state.ledger);
            view.state.sole = view.ledger().is_some_and(|ledger| ledger.has_only(&view.me));
            view.state.learner = false;
            self.record_position(Duration::ZERO);
        }
        if !self.is_status_fresh() {
            return;
        }
        if self.view.primary.committed.is_some() {
            self.mark(Mark::Current, true);
        }
        let view = &self.view;
        if let Some(ledger) = view.ledger().filter(|it| view.primary.committed.as_ref() == Some(it))
        {
            let nodes = primary::in_sync_set(view, ledger).filter(|it| *it != ledger.in_sync);
            if let Some(nodes) = nodes {
                self.set_ledger(ledger.with_in_sync(nodes));
            } else if let Some(ledger) = ledger.with_origin(self.wall) {
                // No node can then hold another origin from an attempt that was cut off.
                if agreement::is_unanimous(view) {
                    self.set_ledger(ledger);
                }
            }
        }
        self.update_transfers();
        if !self.view.is_yielding() && self.view.is_checked() && !self.view.has(Mark::Suspended) {
            let admissions = primary::admissions(&self.view);
            self.view.primary.admitted.extend(admissions);
        }
    }

    /// Notices copies that begin, end or fail.
    fn update_transfers(&mut self) {
        let View { primary, cluster, daemon, timers, .. } = &mut self.view;
        let now = timers.now();
        // Restarting the resource on a node ends its backoff.
        primary
            .transfers
            .retain(|node, _| cluster.peer(node).is_some_and(|it| it.role == Role::None));
        let mut lines = Vec::new();
        for peer in cluster.peers() {
            let (node, is_connected) = (&peer.node, daemon.has_secondary(&peer.node));
            let failures = primary.transfers.get(node).map_or(0, |it| it.failures());
            if is_connected && peer.says(|it| it.copying) {
                primary.transfers.insert(node.clone(), Transfer::Running { failures });
            } else if !is_connected && primary.is_copying_to(node) {
                let delay = primary::backoff(failures);
                let failed = Transfer::Failed { failures: failures + 1, until: now + delay };
                primary.transfers.insert(node.clone(), failed);
                lines.push(format!("error: the copy to {node} has failed: it waits for {delay:?}"));
            }
        }
        let delays = primary.transfers.values().filter_map(|transfer| match transfer {
            Transfer::Failed { until, .. } => until.checked_sub(now).filter(|it| !it.is_zero()),
            Transfer::Running { .. } => None,
        });
        if let Some(delay) = delays.min() {
            timers.start_for(Timer::Admission, delay);
        }
        lines.into_iter().for_each(|line| self.log(line));
    }

    /// Without ticks, every connection is probed. With them, only copies are: ticks take longer.
    pub(super) fn drive_probe(&mut self) {
        let view = &self.view;
        let is_copying = view.daemon.secondaries().any(|node| view.primary.is_copying_to(node));
        if !view.rules.strict && !is_copying {
            self.view.cluster.stalled.clear();
        } else if !view.timers.is_running(Timer::Probe) && self.try_run(Task::Probe) {
            self.view.timers.start(Timer::Probe);
        }
    }

    pub(super) fn on_probe(&mut self, mut stalled: Names) {
        let view = &self.view;
        if !view.rules.strict {
            let is_successor = |node: &String| primary::successors(view).any(|it| it == node);
            stalled.retain(|node| view.primary.is_copying_to(node) && !is_successor(node));
        }
        self.view.cluster.stalled = stalled;
    }

    /// Gives the daemon the order that its role needs, if any.
    pub(super) fn drive_role(&mut self) {
        let view = &self.view;
        if !view.daemon.is_running() {
            return;
        }
        if view.daemon.is_primary() && view.is_yielding() {
            self.step_down();
        } else if view.has(Mark::Suspended) {
            // A suspended daemon takes no orders.
        } else if let Some(node) = primary::secondary_to_disconnect(view).cloned() {
            if self.try_run(Task::SecondaryDead(node.clone())) {
                self.forget_secondary(&node);
            }
        } else if view.is_promoting() && !view.daemon.is_primary() {
            self.step_up();
        } else {
            self.drive_link();
        }
    }

    /// The ledger of the epoch that this promotion has begun, unless another has replaced it.
    pub(super) fn claimed_ledger(&self) -> Option<&Ledger> {
        let view = &self.view;
        let is_valid = view.is_named() && !view.state.outdated && view.cluster.is_quorate();
        view.ledger().filter(|it| is_valid && view.transition == Transition::Claimed(it.epoch))
    }

    fn step_up(&mut self) {
        let view = &self.view;
        let Some(ledger) = self.claimed_ledger() else {
            // A node whose supervisor is just being replaced may know better.
            let is_missing =
                view.misses_supervisor() == Some(true) && view.timers.is_running(Timer::Promotion);
            let waits = is_missing || promotion::unheard_rival(view).is_some();
            if promotion::may_lead(view).is_ok() && !waits && self.may_change_ledger() {
                self.claim();
                let epoch = self.view.ledger().map_or(0, |ledger| ledger.epoch);
                self.view.transition = Transition::Claimed(epoch);
            }
            return;
        };
        if !agreement::is_committed(view) || !view.is_checked() {
            return;
        }
        if view.is_reachable() && !ledger.has_only(&view.me) {
            // It takes writes before the others follow.
            self.set_ledger(ledger.with_in_sync([view.me.clone()].into()));
        } else if self.try_run(Task::BePrimary) && !self.view.is_reachable() {
            self.view.timers.start_for(Timer::JoinWait, self.view.rules.join_wait);
        }
    }

    fn step_down(&mut self) {
        let view = &self.view;
        let is_cut_off = view.cluster.quorum.is_some_and(|quorum| !quorum.quorate);
        if !primary::is_handed_over(view) && !is_cut_off && view.timers.is_running(Timer::Handover)
        {
            return;
        }
        if view.has(Mark::Suspended) {
            // Resuming it would acknowledge writes that the secondaries no longer receive.
            self.restart(Task::Kill);
        } else if view.rules.demotes_by_restart {
            self.restart(Task::Stop);
        } else {
            self.try_run(Task::BeNone);
        }
    }

    pub(super) fn forget_secondary(&mut self, node: &str) {
        self.view.primary.admitted.remove(node);
        self.view.cluster.stalled.remove(node);
        if let DaemonState::Primary(nodes) = &mut self.view.daemon {
            nodes.remove(node);
        }
    }
}
