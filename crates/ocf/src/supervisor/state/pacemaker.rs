//! What Pacemaker is told: the ledger, the promotion score and failures.

use std::time::Duration;

use super::Supervisor;
use crate::daemon::DaemonState;
use crate::error::Error;
use crate::ledger::Ledger;
use crate::pacemaker::{ClusterStatus, Score};
use crate::report::Position;
use crate::supervisor::policy::{agreement, health, promotion};
use crate::supervisor::protocol::{Action, Lane, Output, Request, Task};
use crate::supervisor::timers::Timer;
use crate::supervisor::view::{Readback, Transition};

/// How often the CIB is read while it is expected to change.
const READ_SOON: Duration = Duration::from_secs(2);

/// How long a score takes to reach the CIB.
const WRITE_DELAY: Duration = Duration::from_millis(300);

/// Whether Pacemaker knows of a failure. It counts each time that it is told.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Failure {
    /// The action that has started this supervisor and its daemon has not sent its request yet.
    AwaitsAction,
    #[default]
    Unreported,
    /// By `crm_resource --fail`, or as the result of an action.
    Reported,
}

impl Supervisor {
    /// `output` is `None` if the task has failed.
    pub(super) fn on_pacemaker_task(&mut self, task: Task, output: Option<Output>) {
        match (task, output) {
            (_, Some(Output::Cib(ledger, status))) => self.on_cib(ledger, status),
            (Task::WriteCib(ledger), Some(_)) => {
                self.view.cluster.cib = Some(ledger);
                self.view.cluster.cib_is_malformed = false;
            }
            (_, Some(Output::Score(found))) => {
                self.view.readback = Readback::Found(found);
                let is_lost = self.lost_score().is_some();
                self.view.timers.track(Timer::ScoreLost, is_lost);
                self.view.timers.start(Timer::ReadScore);
            }
            (Task::SetScore(score) | Task::RestoreScore(score), Some(_)) => {
                (self.view.score, self.view.readback) = (Some(score), Readback::Due);
                if !self.view.timers.has_expired(Timer::ScoreLost) {
                    self.view.timers.start_for(Timer::ReadScore, WRITE_DELAY);
                }
            }
            (task @ (Task::ReadScore | Task::SetScore(_) | Task::RestoreScore(_)), None) => {
                self.view.score.take_if(|_| task != Task::ReadScore);
                self.view.readback = Readback::Failed;
                self.view.timers.stop(Timer::ScoreLost);
            }
            (Task::ReportFailure, Some(_)) => self.failure = Failure::Reported,
            _ => {}
        }
    }

    /// A malformed ledger counts as none, so that the primary overwrites it.
    fn on_cib(&mut self, ledger: Result<Option<Ledger>, Error>, status: Option<ClusterStatus>) {
        if let Some(error) = ledger.as_ref().err().filter(|_| !self.view.cluster.cib_is_malformed) {
            self.log(format!("error: in the CIB, {error}"));
        }
        let cluster = &mut self.view.cluster;
        cluster.cib_is_malformed = ledger.is_err();
        cluster.cib = ledger.unwrap_or_default();
        cluster.status = status;
        cluster.cib_is_fresh = true;
        self.view.timers.start(Timer::ReadCib);
    }

    pub(super) fn drive_cib(&mut self) {
        let view = &self.view;
        let with_status = 1 + view.cluster.peers().count() < view.cluster.size();
        let is_waiting = match &view.daemon {
            DaemonState::Primary(nodes) => {
                view.primary.committed != view.state.ledger
                    || nodes.iter().any(|node| view.cluster.peer(node).is_none())
            }
            _ => view.leader().is_none(),
        };
        let is_author =
            view.daemon.is_primary() || matches!(view.transition, Transition::Claimed(_));
        if (with_status && is_waiting) || (is_author && view.timers.is_running(Timer::Merging)) {
            self.view.timers.shorten(Timer::ReadCib, READ_SOON);
        }
        let view = &self.view;
        let is_ours = |ledger: &&Ledger| match &ledger.primary {
            Some(node) => *node == view.me && is_author,
            None => view.is_listed() || is_author,
        };
        if !view.cluster.cib_is_fresh || !view.timers.is_running(Timer::ReadCib) {
            if view.cluster.has_heard_all() {
                self.try_run(Task::ReadCib { with_status });
            }
        } else if !agreement::is_in_cib(view) && view.acknowledged == view.state.ledger {
            if let Some(ledger) =
                view.ledger().filter(is_ours).filter(|_| view.cluster.is_quorate())
            {
                self.try_run(Task::WriteCib(ledger.clone()));
            }
        }
    }

    /// The score goes first, so that a recovery does not promote the node that has failed.
    pub(super) fn drive_attributes(&mut self) {
        let tasks: Vec<Task> = self.score_task().into_iter().chain(self.failure_task()).collect();
        if tasks.is_empty() && !self.view.timers.is_running(Timer::ReadScore) {
            self.try_run(Task::ReadScore);
        }
        for task in tasks {
            if self.in_flight.get(&Lane::Attributes) == Some(&Task::ReadScore) {
                self.cancel(Lane::Attributes);
            }
            self.try_run(task);
        }
    }

    fn score_task(&mut self) -> Option<Task> {
        let view = &self.view;
        let score = promotion::score(view).filter(|score| view.score != Some(*score));
        // Each change of a score aborts Pacemaker's transition. An in-sync node is behind for a
        // moment while it follows a new primary, or until it hears that the others lost theirs too.
        let may_recover = score == Some(Score::Never)
            && view.score == Some(Score::InSync)
            && view.is_listed()
            && !view.has_lost_role
            && !promotion::must_give_way(view)
            && view.daemon.is_running();
        let is_failing_over = view.leader().is_none() && view.position.is_of(view.ledger());
        self.view.timers.track(Timer::Score, may_recover);
        if is_failing_over {
            self.view.timers.shorten(Timer::Score, Position::TOLERANCE);
        }
        match score {
            Some(_) if self.view.timers.is_running(Timer::Score) => None,
            Some(score) => Some(Task::SetScore(score)),
            None => self.lost_score().map(Task::RestoreScore),
        }
    }

    /// The score that was set, if the CIB does not have it although it could.
    fn lost_score(&self) -> Option<Score> {
        // While quorum is unknown, corosync may have no token, and no change reaches the CIB.
        self.view.cluster.quorum?;
        let Readback::Found(found) = self.view.readback else { return None };
        self.view.score.filter(|score| found != Some(*score))
    }

    /// Reads the score again, unless that is under way.
    pub(super) fn invalidate_score(&mut self) {
        if self.view.readback != Readback::Due || self.view.timers.has_expired(Timer::ScoreLost) {
            self.view.readback = Readback::Due;
            self.view.timers.stop(Timer::ReadScore);
        }
    }

    /// Whether what Pacemaker holds has been read back and repaired, or cannot be.
    pub(super) fn is_verified(&self) -> bool {
        let view = &self.view;
        match view.readback {
            Readback::Due => false,
            Readback::Failed => true,
            // An error may date from before Pacemaker's restart.
            Readback::Found(_) if view.errors.contains_key(&Lane::Cib) => false,
            Readback::Found(_) => {
                self.lost_score().is_none() || view.timers.has_expired(Timer::ScoreLost)
            }
        }
    }

    fn failure_task(&mut self) -> Option<Task> {
        let cause = health::failure(&self.view).map(|it| health::cause(&it).to_owned());
        if cause != self.cause {
            self.actions.extend(cause.clone().map(Action::RecordFailure));
            self.cause = cause;
        }
        let view = &self.view;
        if self.cause.is_none() {
            if self.failure != Failure::AwaitsAction && !view.timers.is_running(Timer::Recovery) {
                self.failure = Failure::Unreported;
            }
            return None;
        }
        let is_asked = self.requests.values().any(Request::returns_failures);
        let is_due = self.failure == Failure::Unreported && !is_asked && !view.is_leaving();
        // Pacemaker recovers nothing while it has no token or awaits fencing. A monitor would come
        // first, and be counted too.
        let can_recover = view.cluster.quorum.is_some()
            && view.misses_supervisor() != Some(true)
            && !view.timers.is_running(Timer::Recovery);
        (is_due && can_recover && view.rules.fast_fail).then_some(Task::ReportFailure)
    }

    pub(super) fn invalidate_cib(&mut self) {
        (self.view.cluster.cib_is_fresh, self.view.cluster.status) = (false, None);
        if matches!(self.in_flight.get(&Lane::Cib), Some(Task::ReadCib { .. })) {
            self.cancel(Lane::Cib);
        }
    }
}
