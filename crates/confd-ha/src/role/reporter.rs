//! The task's access to the report, which it shares with the handles.

use std::future::pending;

use tokio::sync::watch;
use tracing::{debug, info, warn};

use super::{Goal, Reason, Report, State};

/// Publishes and logs what the task has observed.
///
/// A handle can replace the goal at any time, from another thread. The reporter therefore remembers which goal
/// the task pursues, and discards any observation that was made for an earlier goal.
pub(super) struct Reporter {
    report: watch::Sender<Report>,
    /// The revision of the goal that the task pursues.
    revision: u64,
}

impl Reporter {
    pub(super) fn new(report: watch::Sender<Report>) -> Self {
        Self { report, revision: 0 }
    }

    /// Returns the current goal for the task to pursue, and a future that completes when that goal is replaced.
    pub(super) fn take_goal(&mut self) -> (Goal, impl Future<Output = ()> + use<>) {
        let mut reports = self.report.subscribe();
        let Report { goal, revision, .. } = reports.borrow().clone();
        self.revision = revision;
        (goal, async move { drop(reports.wait_for(|now| now.revision != revision).await) })
    }

    pub(super) fn may_keep_primary(&self) -> bool {
        self.report.borrow().may_keep_primary
    }

    pub(super) async fn set_state(&self, state: State) {
        self.update(|report| report.set_state(state)).await;
    }

    /// Changes the report. If the goal was replaced before this call, or `change` replaces it, the future never
    /// completes, so that the task sends nothing more for the old goal.
    pub(super) async fn update(&self, change: impl FnOnce(&mut Report)) {
        let mut is_current = false;
        let mut changed = None;
        self.report.send_if_modified(|report| {
            let before = report.clone();
            if report.revision == self.revision {
                change(report);
            }
            is_current = report.revision == self.revision;
            // Errors cannot be compared, but their texts can.
            changed = (report.to_string() != before.to_string()).then(|| (before, report.clone()));
            changed.is_some()
        });
        if let Some((before, report)) = changed {
            log(&before, &report);
        }
        if !is_current {
            pending::<()>().await;
        }
    }

    /// Returns a function that sets the state to `MayTakeWrites`. That state is correct for any goal, so the function
    /// does not check whether the goal has been replaced.
    pub(super) fn withdrawal(&self) -> impl FnOnce() + use<> {
        let report = self.report.clone();
        move || {
            report.send_if_modified(|report| {
                let was_known = report.state != State::MayTakeWrites;
                report.set_state(State::MayTakeWrites);
                was_known
            });
        }
    }

    /// Publishes the last report, unless the holder has ended already.
    pub(super) fn end(&self, reason: Reason) {
        let is_evicted = matches!(reason, Reason::Evicted);
        let was_running = self.report.send_if_modified(|report| {
            let is_running = report.end().is_none();
            if is_running {
                report.fail(State::MayTakeWrites, reason);
            }
            is_running
        });
        if was_running && is_evicted {
            warn!(reason = %Reason::Evicted, "the holder has ended, and its daemon may take writes");
        }
    }
}

/// Publishes the last report if the task is dropped because its runtime shuts down.
impl Drop for Reporter {
    fn drop(&mut self) {
        self.end(Reason::Ended);
    }
}

/// Logs a change of the report. A fault that merely repeats is not logged as a warning again.
fn log(before: &Report, report: &Report) {
    let fault = |report: &Report| report.last_error.as_ref().map(Reason::to_string);
    if report.fell_back.is_some() && before.fell_back.is_none() {
        warn!(%report, "the holder's goal has fallen back");
    } else if report.last_error.is_some() && fault(report) != fault(before) {
        warn!(%report, "the holder is not at its goal");
    } else if report.is_at_goal() {
        info!(%report, "the holder is at its goal");
    } else {
        debug!(%report, "the holder's state has changed");
    }
}
