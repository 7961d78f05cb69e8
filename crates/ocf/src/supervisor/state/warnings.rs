//! Lasting conditions that an operator should fix, shown in a node attribute.
//!
//! The obvious way, a recurring monitor that returns 190 or 191, delays failovers. A new DC ignores
//! the confirmation that such a monitor was cancelled, and waits for its timeout plus
//! `cluster-delay` before it changes the node's role.

use super::Supervisor;
use crate::supervisor::policy::health;
use crate::supervisor::protocol::{Output, Task};
use crate::supervisor::timers::Timer;

impl Supervisor {
    /// `output` is `None` if the task has failed.
    pub(super) fn on_warning_task(&mut self, task: &Task, output: Option<Output>) {
        match (task, output) {
            (_, Some(Output::Remark(remark))) => self.view.remark = remark,
            (Task::SetWarning(_), None) => self.shown_warning = None,
            _ => {}
        }
    }

    /// Checks the settings, once the node has nothing more urgent to do.
    pub(super) fn drive_inspection(&mut self) {
        let view = &self.view;
        let is_due = !view.timers.is_running(Timer::Inspection) && health::is_settled(view);
        if is_due && self.try_run(Task::Inspect { as_primary: view.is_leader() }) {
            self.view.timers.start(Timer::Inspection);
        }
    }

    pub(super) fn drive_warning(&mut self) {
        let warning = health::warning(&self.view);
        let has_changed = self.shown_warning.as_ref() != Some(&warning);
        let timers = &mut self.view.timers;
        timers.track(Timer::Warning, has_changed);
        let is_due = if has_changed {
            // Each change of an attribute aborts Pacemaker's transition, so it waits while the
            // roles may be changing.
            timers.has_expired(Timer::Warning) && !timers.is_running(Timer::Redundancy)
        } else {
            // Pacemaker forgets attributes when it restarts.
            !warning.is_empty() && !timers.is_running(Timer::Reminder)
        };
        if !is_due || !self.try_run(Task::SetWarning(warning.clone())) {
            return;
        }
        if has_changed && !warning.is_empty() {
            self.log(format!("warning: {warning}"));
        }
        self.view.timers.stop(Timer::Warning);
        self.view.timers.start(Timer::Reminder);
        self.shown_warning = Some(warning);
    }
}
