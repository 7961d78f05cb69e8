//! The local daemon: its process, its northbound access, and what the node stores about its database.

use std::mem;
use std::time::Duration;

use super::Supervisor;
use crate::daemon::{DaemonState, Mark};
use crate::error::Error;
use crate::ledger::Names;
use crate::parameters::Gate;
use crate::report::Role;
use crate::store::Stored;
use crate::supervisor::policy::northbound::Access;
use crate::supervisor::protocol::{Action, Lane, Output, Subscription, Task};
use crate::supervisor::timers::Timer;
use crate::supervisor::view::{Check, Link, Northbound, Process, View};

/// Whether the daemon's state is as the last poll found it.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Polling {
    /// It may have changed since.
    #[default]
    Due,
    /// The last poll timed out. Only a second timeout in a row is a failure.
    Missed,
    Fresh,
}

/// How often an open node removes the rules of a closed one. Strict durability has rules to keep.
const REOPEN: Duration = Duration::from_secs(10);

// Starting, restarting and polling the daemon.
impl Supervisor {
    pub(super) fn on_subscription(&mut self, subscription: Subscription) {
        let has_ended = self.view.is_subscribed() && subscription != Subscription::Active;
        self.view.subscription = subscription;
        if !has_ended && !self.view.is_subscribed() {
            return;
        }
        self.view.timers.stop(Timer::Mute);
        if has_ended && matches!(self.view.secondary.link, Link::Ordered { .. }) {
            self.set_link(Link::Unknown);
        }
        if has_ended && !self.view.is_restarting() {
            // A service manager or an operator may restart the daemon before the next poll.
            self.view.check = Check::Due;
            self.mark(Mark::Current, false);
        }
        self.view.timers.start(Timer::Heartbeat);
        self.invalidate_status();
    }

    pub(super) fn on_heartbeat(&mut self) {
        self.view.timers.start(Timer::Heartbeat);
        self.view.timers.stop(Timer::Mute);
        self.record_position(Duration::ZERO);
    }

    pub(super) fn on_process_task(&mut self, task: &Task, error: Option<Error>) {
        match (task, error) {
            // The service may still start. Until then, the agent has not touched it.
            (Task::Launch, Some(_)) if !self.view.rules.managed => {}
            (Task::Launch, error) => {
                if error.is_some() {
                    self.abandon_restart();
                }
                self.mark(Mark::Starting, false);
                self.view.daemon = DaemonState::Starting;
                self.view.check = Check::Due;
                self.invalidate_status();
            }
            (Task::Phase2, None) => {
                self.mark(Mark::Phase2, true);
                // The daemon has begun to listen, perhaps on ports that the rules lack.
                self.view.timers.stop(Timer::Reapply);
            }
            (Task::Stop | Task::Kill, None) => {
                self.on_status(DaemonState::Gone);
                self.mark(Mark::Starting, self.view.is_restarting());
                if self.view.is_yielding() {
                    self.view.timers.start(Timer::Relaunch);
                }
            }
            _ => {}
        }
    }

    pub(super) fn on_poll(&mut self, output: Output) {
        let has_missed = self.polling == Polling::Missed || self.view.daemon == DaemonState::Silent;
        match output {
            Output::Daemon(DaemonState::Silent) if !has_missed => self.polling = Polling::Missed,
            Output::Daemon(daemon) => self.on_status(daemon),
            _ if self.view.daemon.is_primary() => self.polling = Polling::Fresh,
            // Only a primary is ever suspended. It cannot list its secondaries.
            _ => self.on_status(DaemonState::Primary(Names::new())),
        }
    }

    fn on_status(&mut self, daemon: DaemonState) {
        self.polling = Polling::Fresh;
        self.mark(Mark::Silent, daemon == DaemonState::Silent);
        self.view.timers.start(Timer::Poll);
        self.update_lost_role(&daemon);
        let before = mem::replace(&mut self.view.daemon, daemon.clone());
        if before != daemon {
            self.log(format!("the daemon {daemon}"));
        }
        if daemon.is_running() && !before.is_running() {
            if self.view.is_restarting() {
                self.view.process = Process::Steady;
            } else if !matches!(before, DaemonState::Unknown | DaemonState::Silent) {
                self.mark(Mark::Current, false);
            }
            if self.view.rules.read_only {
                // That mode does not survive a restart.
                self.view.northbound = Northbound::MaybeOpen;
            }
        }
        if daemon == DaemonState::Gone && before != daemon {
            self.on_daemon_ended(&before);
        }
        if self.view.has(Mark::Suspended) && daemon.is_running() && !daemon.is_primary() {
            // Only a primary is suspended, so this is another process, and it may be open.
            self.mark(Mark::Suspended, false);
            self.view.northbound = Northbound::MaybeOpen;
        }
        self.update_link();
        self.check_subscription();
    }

    /// Renews a subscription that delivers no events although the daemon answers.
    fn check_subscription(&mut self) {
        let view = &self.view;
        let is_mute = view.daemon.is_running()
            && view.is_subscribed()
            && view.timers.has_expired(Timer::Heartbeat)
            // The result of a copy would be lost with it.
            && !matches!(view.secondary.link, Link::Ordered { .. });
        self.view.timers.track(Timer::Mute, is_mute);
        if self.view.timers.has_expired(Timer::Mute) {
            self.view.timers.stop(Timer::Mute);
            self.log("the daemon sends no events: subscribing again".to_owned());
            self.actions.push_back(Action::Resubscribe);
        }
    }

    /// `next` is the daemon's state, which the view does not have yet.
    fn update_lost_role(&mut self, next: &DaemonState) {
        let view = &mut self.view;
        if next.is_primary() {
            view.has_lost_role = false;
        } else if view.is_leader() && !view.is_yielding() {
            view.has_lost_role = true;
            self.mark(Mark::Current, false);
        }
    }

    fn on_daemon_ended(&mut self, before: &DaemonState) {
        self.set_link(Link::Idle);
        self.cancel(Lane::Process);
        self.view.check = Check::Due;
        self.view.open_error = None;
        if *before == DaemonState::Starting {
            // A daemon that dies right after its restart has failed.
            self.abandon_restart();
        }
        if !self.view.is_restarting() {
            self.mark(Mark::Current, false);
        }
        if self.view.rules.gate == Gate::Process {
            self.cancel(Lane::Northbound);
            self.view.northbound = Northbound::MaybeOpen;
        }
        for mark in [Mark::Phase2, Mark::Opening, Mark::Open, Mark::Suspended] {
            self.mark(mark, false);
        }
    }

    fn abandon_restart(&mut self) {
        if self.view.is_restarting() {
            self.view.process = Process::Steady;
        }
    }

    /// Ends a running daemon with `Task::Stop` or `Task::Kill`, and starts it again.
    pub(super) fn restart(&mut self, task: Task) {
        if self.in_flight.get(&Lane::Process) == Some(&Task::Phase2) {
            self.cancel(Lane::Process);
        }
        if self.view.daemon.is_running() && self.try_run(task) {
            self.view.process = Process::Restarting;
            self.cancel(Lane::HaSocket);
        }
    }

    pub(super) fn drive_process(&mut self) {
        let view = &self.view;
        let waits = view.timers.is_running(Timer::Relaunch) || view.is_leaving();
        let may_launch = view.is_checked() || !view.rules.managed;
        if view.has(Mark::Starting) && may_launch && !waits {
            self.try_run(Task::Launch);
        } else if view.is_yielding() && view.rules.managed && view.daemon == DaemonState::Silent {
            self.cancel(Lane::HaSocket);
            self.try_run(Task::Kill);
        }
    }

    pub(super) fn drive_poll(&mut self) {
        let view = &self.view;
        let is_mute = view.rules.strict && view.timers.has_expired(Timer::Heartbeat);
        let has_events = view.daemon.is_running() && view.is_subscribed() && !is_mute;
        if !has_events && !view.timers.is_running(Timer::Poll) {
            self.request_poll();
        }
        if self.polling != Polling::Fresh && !self.is_daemon_changing() {
            self.try_run(Task::Poll);
        }
    }

    fn is_daemon_changing(&self) -> bool {
        self.view.has(Mark::Starting)
            || matches!(self.in_flight.get(&Lane::Process), Some(Task::Stop | Task::Kill))
            || matches!(self.in_flight.get(&Lane::Northbound), Some(Task::Suspend | Task::Resume))
    }

    pub(super) fn is_status_fresh(&self) -> bool {
        self.polling == Polling::Fresh && !self.is_daemon_changing()
    }

    /// Polls the daemon, unless a poll is in flight.
    pub(super) fn request_poll(&mut self) {
        if self.polling == Polling::Fresh {
            self.polling = Polling::Due;
        }
    }

    /// Polls the daemon again. The answer to a poll in flight may predate the reason.
    pub(super) fn invalidate_status(&mut self) {
        self.request_poll();
        if self.in_flight.get(&Lane::HaSocket) == Some(&Task::Poll) {
            self.cancel(Lane::HaSocket);
        }
    }
}

// Northbound access.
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

// The stored state, and the identity of the database.
impl Supervisor {
    /// `output` is `None` if the task has failed.
    pub(super) fn on_disk_task(&mut self, task: Task, output: Option<Output>) {
        match (task, output) {
            (Task::Store(stored), Some(_)) => {
                self.view.acknowledged.clone_from(&stored.ledger);
                self.on_disk = stored;
            }
            // The CIB and the other nodes keep the ledger, and the monitor reports the disk.
            (Task::Store(stored), None) if !self.view.rules.strict => {
                self.view.acknowledged = stored.ledger;
            }
            (_, Some(Output::Database { intact, blank })) => {
                self.is_identity_blank = blank;
                self.view.timers.start(Timer::Identity);
                self.on_checked(intact);
            }
            _ => {}
        }
    }

    fn on_checked(&mut self, intact: bool) {
        let View { rules, daemon, state, check, .. } = &mut self.view;
        if *check == Check::Begun {
            *check = Check::Done;
        }
        // Without a role, it may have been restarted by its service manager.
        state.outdated |= rules.volatile && !rules.managed && *daemon == DaemonState::NoRole;
        if !intact {
            self.log("the database is missing or was replaced: it is outdated".to_owned());
            self.view.state.outdated = true;
            self.on_disk.outdated = true;
        }
    }

    pub(super) fn drive_disk(&mut self) {
        let view = &self.view;
        let before_launch = view.has(Mark::Starting) && view.rules.managed;
        // Only the end of the subscription shows that a service manager has restarted the daemon.
        let is_watched = view.daemon.is_running()
            && self.polling == Polling::Fresh
            && (view.rules.managed || view.is_subscribed());
        let is_due = !view.is_checked() && (before_launch || is_watched);
        if is_due && self.try_run(Task::CheckDatabase { before_launch }) {
            self.view.check = Check::Begun;
        }
        self.store_state();
        if is_watched && self.is_identity_update_due() {
            self.try_run(Task::UpdateIdentity);
        }
    }

    /// Writes the state if it has changed. A node that is about to copy is stored as outdated first.
    fn store_state(&mut self) {
        let view = &self.view;
        let is_admitted = view.secondary.join.as_ref().is_some_and(|join| join.admitted);
        if is_admitted || view.state != self.on_disk {
            let wanted =
                Stored { outdated: view.state.outdated || is_admitted, ..view.state.clone() };
            if wanted.ledger != view.acknowledged && !view.rules.strict {
                // A broken disk must not add its backoff to every change of the ledger.
                self.view.timers.stop(Timer::Backoff(Task::Store(Stored::default()).name()));
            }
            if wanted != self.on_disk {
                self.try_run(Task::Store(wanted));
            }
        }
    }

    /// The identity of an empty database cannot show that its data were lost, so it is taken again.
    fn is_identity_update_due(&self) -> bool {
        let view = &self.view;
        self.is_identity_blank
            && view.is_checked()
            && !view.rules.volatile
            && !view.timers.is_running(Timer::Identity)
            // Its success would hide that the ledger cannot be stored.
            && view.state == self.on_disk
    }
}
