//! What Pacemaker is told: the ledger, the promotion score and failures.

use std::time::Duration;

use super::Supervisor;
use crate::daemon::DaemonState;
use crate::ledger::Ledger;
use crate::pacemaker::Score;
use crate::report::Position;
use crate::supervisor::policy::{agreement, health, promotion};
use crate::supervisor::protocol::{Lane, Output, Request, Task};
use crate::supervisor::timers::Timer;
use crate::supervisor::view::Transition;

/// How often the CIB is read while it is expected to change.
const READ_SOON: Duration = Duration::from_secs(2);

/// How Pacemaker learns of a failure.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Failure {
    /// The action that has started this supervisor and its daemon has not sent its request yet.
    AwaitsAction,
    #[default]
    Unreported,
    Reported,
}

impl Supervisor {
    /// `output` is `None` if the task has failed.
    pub(super) fn on_pacemaker_task(&mut self, task: Task, output: Option<Output>) {
        match (task, output) {
            (_, Some(Output::Cib(ledger, status))) => {
                let cluster = &mut self.view.cluster;
                (cluster.cib, cluster.status, cluster.cib_is_fresh) = (ledger, status, true);
                self.view.timers.start(Timer::ReadCib);
            }
            (Task::WriteCib(ledger), Some(_)) => self.view.cluster.cib = Some(ledger),
            (Task::SetScore(score), output) => self.view.score = output.map(|_| score),
            (Task::ReportFailure, Some(_)) => self.failure = Failure::Reported,
            _ => {}
        }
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

    pub(super) fn drive_attributes(&mut self) {
        let view = &self.view;
        let score = promotion::score(view).filter(|score| view.score != Some(*score));
        // Each change of a score aborts Pacemaker's transition. An in-sync node is behind for a
        // moment while it follows a new primary, or until it hears that the others lost theirs too.
        let may_recover = score == Some(Score::Never)
            && view.score == Some(Score::InSync)
            && view.is_listed()
            && view.daemon.is_running();
        let is_failing_over = view.leader().is_none() && view.position.is_of(view.ledger());
        let has_failed = health::failure(view).is_some();
        // A failed action is reported by its own result.
        let must_report = has_failed && view.rules.fast_fail && !view.is_leaving();
        if !has_failed && self.failure == Failure::Reported {
            self.failure = Failure::Unreported;
        } else if has_failed && self.request(&Request::Start).is_some() {
            self.failure = Failure::Reported;
        }
        self.view.timers.track(Timer::Score, may_recover);
        if is_failing_over {
            self.view.timers.shorten(Timer::Score, Position::TOLERANCE);
        }
        if let Some(score) = score.filter(|_| !self.view.timers.is_running(Timer::Score)) {
            self.try_run(Task::SetScore(score));
        }
        if must_report && self.failure == Failure::Unreported {
            self.try_run(Task::ReportFailure);
        }
    }

    pub(super) fn invalidate_cib(&mut self) {
        (self.view.cluster.cib_is_fresh, self.view.cluster.status) = (false, None);
        if matches!(self.in_flight.get(&Lane::Cib), Some(Task::ReadCib { .. })) {
            self.cancel(Lane::Cib);
        }
    }
}
