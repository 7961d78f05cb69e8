//! Northbound access.

use std::mem;
use std::time::Duration;

use super::Supervisor;
use crate::daemon::Mark;
use crate::error::Error;
use crate::parameters::Gate;
use crate::report::Role;
use crate::supervisor::policy::northbound::Access;
use crate::supervisor::protocol::{Lane, Task};
use crate::supervisor::timers::Timer;
use crate::supervisor::view::Northbound;

/// How often an open node removes the rules of a closed one. Strict durability has rules to keep.
const REOPEN: Duration = Duration::from_secs(10);

impl Supervisor {
    pub(super) fn on_gate_task(&mut self, task: &Task, error: Option<Error>) {
        match (task, error) {
            (Task::Open { .. }, None) if !self.view.has(Mark::Open) => {
                self.mark(Mark::Open, true);
                // Some settings can only be checked on an open node.
                self.view.timers.stop(Timer::Inspection);
            }
            (Task::Close | Task::Suspend, None) => self.view.northbound = Northbound::Closed,
            (Task::Close | Task::Suspend, Some(_)) => {
                // A node that was closed probably still is, so it gets a second attempt.
                let before = mem::replace(&mut self.view.northbound, Northbound::MaybeOpen);
                let is_exposed = self.view.is_reachable() && before != Northbound::Closed;
                if self.view.rules.managed && is_exposed {
                    self.restart(Task::Kill);
                }
            }
            (Task::Resume, None) => {
                self.mark(Mark::Suspended, false);
                self.view.timers.start(Timer::Heartbeat);
                self.invalidate_status();
            }
            _ => {}
        }
    }

    /// Keeps the error of a task that opens the node, until that task succeeds.
    pub(super) fn on_opening_step(&mut self, task: &Task, error: Option<&Error>) {
        let view = &mut self.view;
        match (task, error) {
            // A node stays open if its rules cannot be applied again. The lane's error is a warning.
            (Task::Open { .. }, Some(_)) if view.has(Mark::Open) => {
                view.timers.stop(Timer::Reapply);
            }
            (Task::Open { .. } | Task::Phase2, Some(error)) => {
                view.open_error = Some((task.name(), task.failure(error)));
                if matches!(task, Task::Open { .. }) {
                    view.timers.stop(Timer::Reapply);
                }
            }
            (_, None) => drop(view.open_error.take_if(|(step, _)| *step == task.name())),
            _ => {}
        }
    }

    pub(super) fn update_gate(&mut self) {
        let view = &mut self.view;
        view.timers.track(Timer::Opening, view.open_error.is_some());
        if view.timers.has_expired(Timer::Opening) {
            view.timers.start(Timer::HoldDown);
            self.mark(Mark::CannotOpen, true);
        } else if view.is_open() || !view.timers.is_running(Timer::HoldDown) {
            self.mark(Mark::CannotOpen, false);
        }
    }

    pub(super) fn drive_northbound(&mut self, access: Access) {
        match (access, self.view.rules.gate) {
            (Access::Open, _) => self.open(),
            (Access::Closed, Gate::Firewall) => self.close(),
            (Access::Unchanged, Gate::Firewall) if self.view.is_blocked() => self.close(),
            (Access::Closed, Gate::Process) if self.view.is_reachable() => self.close_process(),
            _ => {}
        }
    }

    fn open(&mut self) {
        let view = &self.view;
        if !self.is_status_fresh() {
            return;
        }
        if view.has(Mark::Suspended) {
            return self.unblock(Task::Resume);
        }
        let needs_phase2 = view.rules.managed && !view.has(Mark::Phase2);
        // Applications may write as they start, so read-only mode ends first. Strict durability
        // needs its rules before the first client.
        let gate_goes_first = view.rules.read_only || view.rules.strict;
        if needs_phase2 && (view.has(Mark::Open) || !gate_goes_first) {
            self.enter_phase2();
        } else if !view.has(Mark::Open)
            || (view.rules.gate == Gate::Firewall && self.must_reapply())
        {
            self.unblock(Task::Open { writable: view.daemon.is_primary() });
        }
        self.view.timers.stop(Timer::JoinWait);
    }

    fn unblock(&mut self, task: Task) {
        if self.try_run(task) {
            self.view.northbound = Northbound::MaybeOpen;
            if !self.view.rules.strict {
                self.view.timers.start_for(Timer::Reapply, REOPEN);
            }
        }
    }

    fn enter_phase2(&mut self) {
        self.mark(Mark::Opening, true);
        self.try_run(Task::Phase2);
    }

    /// A reload of the firewall removes the agent's rules, or brings back earlier ones.
    fn must_reapply(&self) -> bool {
        !self.view.timers.is_running(Timer::Reapply)
    }

    fn close(&mut self) {
        if self.in_flight.get(&Lane::Northbound) != Some(&Task::Close) {
            self.cancel(Lane::Northbound);
        }
        self.mark(Mark::Open, false);
        if !self.view.is_blocked() || self.must_reapply() {
            self.try_run(Task::Close);
        }
        let view = &self.view;
        // A closed secondary finishes its start, so that a failover does not wait for that.
        let is_standby = view.rules.strict && matches!(view.role(), Role::Secondary(_));
        if is_standby && view.is_blocked() && view.rules.managed && !view.has(Mark::Phase2) {
            self.enter_phase2();
        }
    }

    /// Without a firewall, a primary is suspended, which keeps its role. Others are restarted.
    fn close_process(&mut self) {
        let view = &self.view;
        if !view.daemon.is_primary() {
            self.restart(Task::Kill);
        } else if view.is_yielding()
            && view.state.sole
            && view.daemon.secondaries().next().is_none()
        {
            self.restart(Task::Stop);
        } else if !view.is_restarting()
            && self.in_flight.get(&Lane::Northbound) != Some(&Task::Suspend)
        {
            self.mark(Mark::Suspended, true);
            self.cancel(Lane::HaSocket);
            self.run(Task::Suspend);
        }
    }
}
