//! Following a primary.

use std::mem;
use std::time::Duration;

use confd_ha::{ErrorCode, HaEvent};

use super::{Polling, Supervisor};
use crate::daemon::{DaemonState, Mark};
use crate::error::Error;
use crate::report::Position;
use crate::supervisor::policy::secondary;
use crate::supervisor::protocol::{Action, Lane, Task};
use crate::supervisor::timers::Timer;
use crate::supervisor::view::{Join, Link};

/// The backoff after a refusal that only an operator can lift.
const REFUSED_BACKOFF: Duration = Duration::from_secs(15);

/// A primary records its position this much early, so that secondaries that followed it to the end
/// are ahead of it.
const PRIMARY_HANDICAP: Duration = Duration::from_secs(1);

impl Supervisor {
    pub(super) fn on_ha_event(&mut self, event: HaEvent) {
        match event {
            HaEvent::NoPrimary { reason } => {
                self.log(format!("the primary is lost: {reason}"));
                let tick = self.view.rules.tick.filter(|_| reason == ErrorCode::HaNoTick);
                self.record_position(tick.unwrap_or_default().saturating_mul(3));
                match self.view.secondary.link {
                    Link::Following { .. } => self.set_link(Link::Idle),
                    Link::Ordered { .. } => self.set_link(Link::Unknown),
                    Link::Inherited | Link::Idle | Link::Unknown => {}
                }
                if matches!(self.view.daemon, DaemonState::Secondary(_)) {
                    self.view.daemon = DaemonState::NoRole;
                }
            }
            HaEvent::SecondaryDied(node) => self.forget_secondary(&node.id.to_string()),
            HaEvent::SecondaryInitialized(_) => self.on_order_result(Ok(())),
            HaEvent::BeSecondaryResult(result) => self.on_order_result(result),
            _ => {}
        }
        self.invalidate_status();
    }

    fn on_order_result(&mut self, result: Result<(), ErrorCode>) {
        let Link::Ordered { join, was_outdated } = self.view.secondary.link.clone() else { return };
        let Join { primary, epoch, .. } = join;
        self.view.secondary.failure = result.err();
        let Err(code) = result else {
            self.log(format!("in sync with {primary}"));
            (self.view.state.outdated, self.view.secondary.missed) = (false, 0);
            self.view.daemon = DaemonState::Secondary(primary.clone());
            self.set_link(Link::Following { primary, epoch, handover: false });
            return self.record_position(Duration::ZERO);
        };
        self.log(format!("error: cannot follow {primary}: {code}"));
        if secondary::failed_before_copy(code) {
            self.view.state.outdated = was_outdated;
        }
        // An abort can be that of the order before this one.
        self.set_link(if code == ErrorCode::HaAbort { Link::Unknown } else { Link::Idle });
        match secondary::remedy(code) {
            Some(_) => self.view.timers.start_for(Timer::Rejoin, REFUSED_BACKOFF),
            None => self.view.timers.start(Timer::Rejoin),
        }
    }

    /// The order to follow could not be given.
    pub(super) fn on_order_failed(&mut self, error: &Error) {
        match (&self.view.secondary.link, error) {
            (Link::Ordered { was_outdated, .. }, Error::NotSent(_)) => {
                self.view.state.outdated = *was_outdated;
                self.set_link(Link::Idle);
            }
            _ => self.set_link(Link::Unknown),
        }
    }

    /// Compares the link with the role that a poll has found.
    pub(super) fn update_link(&mut self) {
        match (self.view.daemon.clone(), &self.view.secondary.link) {
            (DaemonState::Primary(_), _) | (DaemonState::NoRole, Link::Inherited) => {
                self.set_link(Link::Idle);
            }
            (DaemonState::NoRole, Link::Following { .. }) => {
                self.record_position(Duration::ZERO);
                self.set_link(Link::Idle);
            }
            (DaemonState::Secondary(now), Link::Following { primary, .. }) if now == *primary => {}
            (DaemonState::Secondary(primary), Link::Inherited) => {
                // An operator may have made it copy a database that the ledger does not know.
                let ledger = self.view.ledger().filter(|ledger| ledger.is_led_by(&primary));
                let epoch = ledger.map_or(0, |ledger| ledger.epoch);
                self.view.state.outdated |= epoch == 0;
                self.set_link(Link::Following { primary, epoch, handover: false });
            }
            (DaemonState::Secondary(_), Link::Idle | Link::Following { .. }) => {
                self.view.state.outdated = true;
                self.set_link(Link::Unknown);
            }
            _ => {}
        }
    }

    pub(super) fn follow(&mut self) {
        let view = &self.view;
        let epoch = view.ledger().map_or(0, |ledger| ledger.epoch);
        if let (Link::Following { primary, .. }, Some(leader)) =
            (&view.secondary.link, view.leader())
        {
            if *primary == leader.node && !secondary::is_unlisted(view) {
                let handover = leader.says(|it| it.yielding);
                let link = Link::Following { primary: primary.clone(), epoch, handover };
                if link != view.secondary.link {
                    self.set_link(link);
                    self.record_position(Duration::ZERO);
                }
                if self.polling == Polling::Fresh && self.view.is_subscribed() {
                    self.view.state.outdated = false;
                }
                if self.polling == Polling::Fresh {
                    self.mark(Mark::Current, true);
                }
                self.view.state.learner = false;
            }
        }
        let is_unlisted = secondary::is_unlisted(&self.view);
        self.view.timers.track(Timer::Unlisted, is_unlisted);
        let patience = secondary::patience(&self.view);
        let is_pending = secondary::is_order_pending(&self.view);
        self.view.timers.track_for(Timer::Order, is_pending, patience);

        // Only a subscriber is told how an order ends.
        let leader = secondary::leader_to_join(&self.view).filter(|_| self.view.is_subscribed());
        match (leader.map(|leader| leader.node.clone()), &self.view.secondary.join) {
            (None, _) => self.view.secondary.join = None,
            (Some(primary), Some(join)) if join.primary == primary && join.epoch == epoch => {}
            (Some(primary), _) => {
                // The clock keeps tickets distinct from those of an earlier supervisor.
                let ticket = Position::milliseconds(self.wall).max(self.last_ticket + 1);
                self.last_ticket = ticket;
                self.view.secondary.join = Some(Join { primary, epoch, ticket, admitted: false });
            }
        }
    }

    pub(super) fn drive_link(&mut self) {
        let view = &self.view;
        if secondary::must_disconnect(view) {
            let is_missed = view.timers.has_expired(Timer::Order);
            if self.try_run(Task::BeNone) && is_missed {
                self.log("error: the primary does not list this node: repeating the order".into());
                self.view.secondary.missed += 1;
            }
        } else if let (Some(join), Some(leader)) = (view.secondary.join.clone(), view.leader()) {
            let (primary, address) = (leader.node.clone(), leader.address.clone());
            let task = Task::BeSecondary { primary, address };
            // The disk says that the database is incomplete before it is.
            let is_marked = self.on_disk.outdated && !self.in_flight.contains_key(&Lane::Disk);
            if join.admitted && is_marked && self.can_run(&task) {
                let was_outdated = mem::replace(&mut self.view.state.outdated, true);
                self.view.secondary.join = None;
                self.set_link(Link::Ordered { join, was_outdated });
                self.run(task);
            }
        }
    }

    pub(super) fn set_link(&mut self, link: Link) {
        self.mark(Mark::Ordered, matches!(link, Link::Ordered { .. } | Link::Unknown));
        if self.view.secondary.link != link {
            self.view.cluster.stalled.clear();
            self.view.secondary.link = link;
        }
    }

    /// Records that this node had every write of the primary until `ago`.
    pub(super) fn record_position(&mut self, ago: Duration) {
        let at = |epoch: u64, ago: Duration| Position::at(epoch, self.wall.saturating_sub(ago));
        self.view.position = match (&self.view.secondary.link, &self.view.primary.committed) {
            (_, Some(ledger)) => at(ledger.epoch, PRIMARY_HANDICAP),
            (Link::Following { epoch, handover: true, .. }, _) => Position::end_of(*epoch),
            _ if self.view.timers.is_running(Timer::Backlog) => return,
            (Link::Following { epoch, .. }, _) if *epoch > 0 => at(*epoch, ago),
            _ => return,
        };
        self.actions.push_back(Action::RecordPosition(self.view.position));
    }
}
