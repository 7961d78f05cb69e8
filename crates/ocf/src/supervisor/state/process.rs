//! The daemon's process: starting, restarting and polling it.

use std::mem;
use std::time::Duration;

use super::Supervisor;
use crate::daemon::{DaemonState, Mark};
use crate::error::Error;
use crate::ledger::Names;
use crate::parameters::Gate;
use crate::supervisor::protocol::{Action, Lane, Output, Subscription, Task};
use crate::supervisor::timers::Timer;
use crate::supervisor::view::{Check, Link, Northbound, Process};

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
            (Task::Launch, error) => {
                if error.is_some() {
                    self.abandon_restart();
                }
                self.mark(Mark::Starting, false);
                (self.view.daemon, self.view.check) = (DaemonState::Starting, Check::Due);
                self.invalidate_status();
            }
            (Task::Phase2, None) => self.mark(Mark::Phase2, true),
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
            // Only a primary is ever suspended. Who follows it cannot be asked.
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
        self.update_link();
        self.check_subscription();
    }

    /// Renews a subscription that brings nothing although the daemon answers.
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
            // The score goes with the role, so Pacemaker demotes the node, and that action returns
            // the failure. Unlike a report, it has the cause and is counted exactly once.
            view.timers.start(Timer::Recovery);
            self.mark(Mark::Current, false);
        }
    }

    fn on_daemon_ended(&mut self, before: &DaemonState) {
        self.set_link(Link::Idle);
        self.cancel(Lane::Process);
        (self.view.check, self.view.open_error) = (Check::Due, None);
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
        if view.has(Mark::Starting) && view.is_checked() && !waits {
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
