//! The stored state, and the identity of the database.

use super::{Polling, Supervisor};
use crate::daemon::{DaemonState, Mark};
use crate::store::Stored;
use crate::supervisor::protocol::{Output, Task};
use crate::supervisor::timers::Timer;
use crate::supervisor::view::{Check, View};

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
        let before_launch = view.has(Mark::Starting);
        // Only the end of the subscription shows that a service manager has restarted the daemon.
        let is_watched = view.daemon.is_running()
            && self.polling == Polling::Fresh
            && (view.rules.managed || view.is_subscribed());
        let is_due = !view.is_checked() && (before_launch || is_watched);
        if is_due && self.try_run(Task::CheckDatabase { before_launch }) {
            self.view.check = Check::Begun;
        }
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
        if is_watched && self.is_identity_update_due() {
            self.try_run(Task::UpdateIdentity);
        }
    }

    /// What is recorded of an empty database cannot show that its data are lost.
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
