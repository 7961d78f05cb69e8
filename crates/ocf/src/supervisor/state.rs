//! The supervisor's state machine.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem;
use std::time::Duration;

use confd_ha::{ErrorCode, HaEvent};
use corosync_cpg::Address;

use super::policy::northbound::{self, Access};
use super::policy::promotion::{self, Refusal};
use super::policy::{agreement, health, primary, secondary};
use super::protocol::{Action, Event, Lane, Output, Request, RequestId, Task};
use super::timers::{Now, Timer};
use super::view::{Join, Link, Primary, View};
use crate::daemon::{DaemonState, Mark};
use crate::error::Error;
use crate::ledger::{Ledger, Names};
use crate::outcome::{Code, Outcome};
use crate::pacemaker::Score;
use crate::parameters::{Gate, Rules};
use crate::report::{Position, Report, Role};
use crate::store::Stored;

/// The backoff after a refusal that only an operator can lift.
const REFUSED_BACKOFF: Duration = Duration::from_secs(15);

/// How often the CIB is read while it is expected to change.
const READ_SOON: Duration = Duration::from_secs(2);

/// A primary records its position this much early, so that secondaries that followed it to the end
/// are ahead of it.
const PRIMARY_HANDICAP: Duration = Duration::from_secs(1);

/// The daemon sends a heartbeat every second, so a longer gap means that this process did not run.
const STALL: Duration = Duration::from_millis(1500);

/// Manages one daemon, without doing any I/O.
///
/// After each [`handle_event`](Self::handle_event), the driver drains
/// [`poll_action`](Self::poll_action) and sleeps until [`poll_timeout`](Self::poll_timeout). Every
/// action follows from the current state, so a supervisor can be killed and replaced at any point.
#[derive(Debug, Default)]
pub(super) struct Supervisor {
    view: View,
    wall: Duration,
    actions: VecDeque<Action>,
    in_flight: BTreeMap<Lane, Task>,
    requests: BTreeMap<RequestId, Request>,
    /// Operators' decisions, which are confirmed once they are on disk.
    decided: BTreeSet<RequestId>,
    on_disk: Stored,
    published: Option<Report>,
    /// The epoch that the requested promotion has begun.
    claimed: Option<u64>,
    last_ticket: u64,
    subscribed: bool,
    /// The daemon's state may have changed since it was last polled.
    must_poll: bool,
    /// The last poll timed out. Only a second timeout in a row is a failure.
    missed_poll: bool,
    /// The daemon has told this supervisor its role at least once.
    resumed: bool,
    /// The daemon has started or ended since the check of the database in flight began.
    check_is_stale: bool,
    reported_failure: bool,
    /// The action that has started this supervisor and its daemon has not sent its request yet.
    awaits_action: bool,
}

impl Supervisor {
    pub(super) fn new(
        me: String,
        rules: Rules,
        stored: Stored,
        marks: BTreeSet<Mark>,
        position: Position,
        now: Now,
    ) -> Self {
        let (state, acknowledged) = (stored.clone(), stored.ledger.clone());
        let mut view = View { me, rules, marks, state, acknowledged, position, ..View::default() };
        view.timers.advance(now.monotonic);
        view.timers.start(Timer::Startup);
        if view.has(Mark::Ordered) {
            view.secondary.link = Link::Unknown;
        }
        if view.has(Mark::Starting) {
            view.daemon = DaemonState::Starting;
        }
        let mut this = Self { view, on_disk: stored, must_poll: true, ..Self::default() };
        this.awaits_action = this.view.has(Mark::Starting);
        this.handle_event(Event::Timeout, now);
        this
    }

    pub(super) fn poll_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// When to deliver [`Event::Timeout`], on the monotonic clock.
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.view.timers.next()
    }

    pub(super) fn handle_event(&mut self, event: Event, now: Now) {
        self.wall = now.wall;
        if self.view.timers.advance(now.monotonic) > STALL {
            self.view.timers.start(Timer::Backlog);
        }
        match event {
            Event::Timeout => {}
            Event::Subscribed(subscribed) => self.on_subscription(subscribed),
            Event::Heartbeat => self.on_heartbeat(),
            Event::Ha(event) => self.on_ha_event(event),
            Event::Quorum(quorum) => {
                if quorum.is_none() && self.view.cluster.quorum.is_some() {
                    self.view.timers.stop(Timer::Startup);
                }
                self.view.cluster.quorum = quorum;
                self.view.timers.start(Timer::Merging);
            }
            Event::Topology(topology) => {
                let nodes = topology.nodes;
                if self.view.cluster.topology.replace(topology).is_some_and(|it| it.nodes != nodes)
                {
                    self.view.cluster.stopped.clear();
                    self.invalidate_cib();
                }
            }
            Event::Members(members) => self.on_members(members),
            Event::Report(member, report) => self.on_report(member, *report),
            Event::Request(id, request) => self.on_request(id, request),
            Event::Cancelled(id) => drop(self.requests.remove(&id)),
            Event::Finished(lane, result) => match (self.in_flight.remove(&lane), result) {
                (Some(task), Ok(output)) => self.on_success(task, output),
                (Some(task), Err(error)) => self.on_failure(task, &error),
                (None, _) => {}
            },
        }
        // An answer can change what is wanted.
        self.reconcile();
        while self.answer_one() {
            self.reconcile();
        }
        self.publish();
    }

    // ===== Events =====

    fn on_subscription(&mut self, subscribed: bool) {
        self.subscribed = subscribed;
        if !subscribed && matches!(self.view.secondary.link, Link::Ordered { .. }) {
            self.set_link(Link::Unknown);
        }
        if !subscribed && !self.view.rules.managed {
            // The service manager may restart the daemon before the next poll.
            self.invalidate_check();
            self.view.timers.start(Timer::Defer);
        }
        self.view.timers.start(Timer::Heartbeat);
        self.invalidate_status();
    }

    fn on_heartbeat(&mut self) {
        self.view.timers.start(Timer::Heartbeat);
        self.record_position(Duration::ZERO);
    }

    fn on_ha_event(&mut self, event: HaEvent) {
        match event {
            HaEvent::NoPrimary { reason } => {
                self.log(format!("the primary is lost: {reason}"));
                let tick = self.view.rules.tick.filter(|_| reason == ErrorCode::HaNoTick);
                self.record_position(tick.unwrap_or_default().saturating_mul(3));
                match self.view.secondary.link {
                    Link::Following { .. } => self.set_link(Link::Idle),
                    Link::Ordered { .. } => self.set_link(Link::Unknown),
                    Link::Idle | Link::Unknown => {}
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
            self.view.state.outdated = false;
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

    fn on_members(&mut self, members: Option<Vec<Address>>) {
        let mut before = self.view.cluster.members.take().unwrap_or_default();
        self.view.cluster.members = members.map(|members| {
            members.into_iter().map(|member| (member, before.remove(&member).flatten())).collect()
        });
        self.published = None;
        self.view.timers.start(Timer::Merging);
        self.view.timers.stop(Timer::Rejoin);
        self.invalidate_cib();
    }

    fn on_report(&mut self, member: Address, report: Report) {
        let view = &mut self.view;
        let members = view.cluster.members.as_mut();
        let Some(slot) = members.and_then(|members| members.get_mut(&member)) else { return };
        let before = slot.replace(report.clone());
        view.cluster.stopped.remove(&report.node);
        if view.daemon.is_primary() {
            // A secondary that has lost this primary may be the first sign that it hangs.
            self.must_poll |= before.as_ref().is_none_or(|before| before.role != report.role);
            // Agents that send no details take a repeated report for their admission.
            if report.details.is_none() && report.role == Role::None {
                self.published = None;
            }
        }
        if let Some(join) = view.secondary.join.as_mut().filter(|it| it.primary == report.node) {
            join.admitted = !report.says(|it| it.admitted.get(&view.me) != Some(&join.ticket));
        }
        // An operator has just forced this node, by a command on the sender.
        let is_news = before.is_some_and(|before| before.ledger != report.ledger);
        let is_forced = |ledger: &Ledger| {
            ledger.forces(&view.me) && view.ledger().is_none_or(|own| ledger > own)
        };
        if let Some(ledger) = report.ledger.filter(|ledger| is_news && is_forced(ledger)) {
            self.assume_authority(ledger);
        }
    }

    fn on_request(&mut self, id: RequestId, request: Request) {
        let View { timers, cluster, .. } = &mut self.view;
        match &request {
            Request::Stopped(nodes) => {
                let absent = nodes.iter().filter(|node| cluster.peer(node).is_none());
                let absent: Names = absent.cloned().collect();
                cluster.stopped.extend(absent);
            }
            Request::Promote => {
                timers.start(Timer::Promotion);
                timers.stop(Timer::Relaunch);
                self.invalidate_cib();
            }
            Request::Demote => timers.start(Timer::Handover),
            Request::Leave => {
                timers.start(Timer::Leaving);
                timers.start(Timer::Removal);
            }
            Request::Monitor | Request::Show if !timers.is_running(Timer::Monitor) => {
                timers.start(Timer::Monitor);
            }
            _ => {}
        }
        self.must_poll |= !matches!(request, Request::Stopped(_) | Request::Leave);
        self.awaits_action = false;
        self.requests.insert(id, request);
    }

    fn on_success(&mut self, task: Task, output: Output) {
        self.view.errors.remove(&task.lane());
        match output {
            Output::Done => self.on_done(task),
            Output::Daemon(DaemonState::Silent) if !self.missed_poll => self.missed_poll = true,
            Output::Daemon(daemon) => self.on_status(daemon),
            Output::Suspended if self.view.daemon.is_primary() => self.must_poll = false,
            // Only a primary is ever suspended. Who follows it cannot be asked.
            Output::Suspended => self.on_status(DaemonState::Primary(Names::new())),
            Output::Database { intact } => {
                let View { rules, daemon, state, checked, .. } = &mut self.view;
                *checked = !self.check_is_stale;
                // Without a role, it may have been restarted by its service manager.
                state.outdated |=
                    rules.volatile && !rules.managed && *daemon == DaemonState::NoRole;
                if !intact {
                    self.log("the database is missing or was replaced: it is outdated".to_owned());
                    self.view.state.outdated = true;
                    self.on_disk.outdated = true;
                }
            }
            Output::Cib(ledger, status) => {
                let cluster = &mut self.view.cluster;
                (cluster.cib, cluster.status, cluster.cib_is_fresh) = (ledger, status, true);
                self.view.timers.start(Timer::ReadCib);
            }
            Output::Stalled(nodes) => self.view.cluster.stalled = nodes,
        }
    }

    fn on_done(&mut self, task: Task) {
        match task {
            Task::Open { .. } => self.mark(Mark::Open, true),
            Task::Close | Task::Suspend => self.view.blocked = true,
            Task::Resume => {
                self.mark(Mark::Suspended, false);
                self.view.timers.start(Timer::Heartbeat);
                self.invalidate_status();
            }
            Task::Launch => self.on_launched(),
            Task::Phase2 => self.mark(Mark::Phase2, true),
            Task::Stop | Task::Kill => {
                self.on_status(DaemonState::Gone);
                self.mark(Mark::Starting, self.view.restarting);
                if self.view.yielding {
                    self.view.timers.start(Timer::Relaunch);
                }
            }
            Task::BePrimary | Task::BeNone => {
                self.set_link(Link::Idle);
                // A node that never closes was opened for its previous role.
                self.mark(Mark::Open, false);
            }
            Task::Store(stored) => {
                self.view.acknowledged.clone_from(&stored.ledger);
                self.on_disk = stored;
            }
            Task::WriteCib(ledger) => self.view.cluster.cib = Some(ledger),
            Task::SetScore(score) => self.view.score = Some(score),
            Task::ReportFailure => self.reported_failure = true,
            _ => {}
        }
    }

    fn on_launched(&mut self) {
        self.mark(Mark::Starting, false);
        self.view.daemon = DaemonState::Starting;
        self.invalidate_check();
        self.invalidate_status();
    }

    fn on_failure(&mut self, task: Task, error: &Error) {
        let text = format!("cannot {}: {error}", task.name());
        self.log(format!("error: {text}"));
        self.view.timers.start(Timer::Backoff(task.name()));
        self.view.errors.insert(task.lane(), text.clone());
        match task {
            Task::Launch => {
                self.view.restarting = false;
                self.on_launched();
            }
            Task::Close | Task::Suspend => {
                // A node that was closed probably still is, so it gets a second attempt.
                let was_blocked = mem::take(&mut self.view.blocked);
                if self.view.rules.managed && self.view.is_reachable() && !was_blocked {
                    self.restart(Task::Kill);
                }
            }
            // In its current start phase the daemon takes no order, but it soon will.
            Task::BePrimary if error.status() == Some(ErrorCode::BadState) => {}
            Task::BePrimary => {
                while let Some(id) = self.request(&Request::Promote) {
                    self.reply(id, Code::Failed.because(&text));
                }
            }
            Task::BeSecondary { .. } => match (&self.view.secondary.link, error) {
                (Link::Ordered { was_outdated, .. }, Error::NotSent(_)) => {
                    self.view.state.outdated = *was_outdated;
                    self.set_link(Link::Idle);
                }
                _ => self.set_link(Link::Unknown),
            },
            // The CIB and the other nodes keep the ledger, and the monitor reports the disk.
            Task::Store(stored) if !self.view.rules.strict => {
                self.view.acknowledged = stored.ledger;
            }
            Task::SetScore(_) => self.view.score = None,
            _ => {}
        }
    }

    fn on_status(&mut self, daemon: DaemonState) {
        self.must_poll = false;
        self.missed_poll = daemon == DaemonState::Silent;
        self.mark(Mark::Silent, self.missed_poll);
        self.view.timers.start(Timer::Poll);
        let before = mem::replace(&mut self.view.daemon, daemon.clone());
        if before != daemon {
            self.log(format!("the daemon {daemon}"));
        }
        if daemon.is_running() && !before.is_running() {
            let kept_running = before == DaemonState::Unknown && self.view.has(Mark::Current);
            if !mem::take(&mut self.view.restarting) && !kept_running {
                self.view.timers.start(Timer::Defer);
            }
            // Read-only mode does not survive a restart.
            self.view.blocked &= !self.view.rules.read_only;
        }
        let is_first = daemon.is_running() && !mem::replace(&mut self.resumed, true);
        match (daemon, &self.view.secondary.link) {
            (DaemonState::Gone, _) if before != DaemonState::Gone => self.on_daemon_ended(before),
            (DaemonState::Primary(_), _) => self.set_link(Link::Idle),
            (DaemonState::NoRole, Link::Following { .. }) => {
                self.record_position(Duration::ZERO);
                self.set_link(Link::Idle);
            }
            (DaemonState::Secondary(now), Link::Following { primary, .. }) if now == *primary => {}
            (DaemonState::Secondary(primary), Link::Idle) if is_first => {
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

    fn on_daemon_ended(&mut self, before: DaemonState) {
        self.set_link(Link::Idle);
        self.cancel(Lane::Process);
        self.invalidate_check();
        // A daemon that dies right after its restart has failed.
        self.view.restarting &= before != DaemonState::Starting;
        if self.view.rules.gate == Gate::Process {
            self.cancel(Lane::Northbound);
            self.view.blocked = false;
        }
        for mark in [Mark::Phase2, Mark::Opening, Mark::Open, Mark::Suspended] {
            self.mark(mark, false);
        }
    }

    // ===== Reconciliation =====

    /// Starts whatever brings the node closer to what the policy wants.
    fn reconcile(&mut self) {
        self.view.yielding = self.request(&Request::Demote).is_some();
        let promoting = self.request(&Request::Promote).is_some();
        self.claimed = self.claimed.filter(|_| promoting);
        if self.view.daemon != DaemonState::Unknown {
            if let Some(ledger) = agreement::replacement(&self.view).cloned() {
                self.adopt(ledger);
            }
        }
        self.take_over();
        self.lead();
        self.follow();
        let lacks_redundancy = health::lacks_redundancy(&self.view);
        self.view.timers.track(Timer::Redundancy, lacks_redundancy);

        let access = northbound::access(&self.view, promoting);
        self.drive_northbound(access);
        self.drive_process();
        // Any change of role or of secondaries waits for the node to close.
        if self.is_status_fresh() && (access != Access::Closed || self.view.is_closed()) {
            self.drive_role(promoting);
        }
        self.drive_queries();
        self.drive_disk();
        self.drive_cib();
        self.drive_attributes();
    }

    /// Replaces the ledger with one from elsewhere.
    fn adopt(&mut self, ledger: Ledger) {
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
    fn assume_authority(&mut self, ledger: Ledger) {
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
    fn claim(&mut self) {
        match self.view.ledger() {
            Some(ledger) => self.set_ledger(ledger.with_primary(&self.view.me)),
            None => self.assume_authority(Ledger::first(&self.view.me, self.wall)),
        }
    }

    fn may_change_ledger(&self) -> bool {
        let view = &self.view;
        view.checked && (view.ledger().is_none() || agreement::is_replicated(view))
    }

    /// Records a primary that the agent did not promote.
    fn take_over(&mut self) {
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
        let is_stray = self.view.is_stray();
        self.view.timers.track(Timer::Takeover, is_stray);
    }

    fn lead(&mut self) {
        if !self.view.is_leader() {
            self.view.primary = Primary::default();
            return self.view.timers.stop(Timer::Blocked);
        }
        let view = &self.view;
        let is_blocked = primary::successors(view).any(|node| view.cluster.is_stalled(node));
        self.view.timers.track(Timer::Blocked, is_blocked);
        self.view.timers.stop(Timer::Defer);
        if !self.view.cluster.is_quorate() {
            return;
        }
        let view = &mut self.view;
        if view.primary.committed != view.state.ledger && agreement::is_committed(view) {
            view.primary.committed.clone_from(&view.state.ledger);
            view.state.sole = view.ledger().is_some_and(|ledger| ledger.has_only(&view.me));
            view.state.learner = false;
            self.mark(Mark::Current, true);
            self.record_position(Duration::ZERO);
        }
        if !self.is_status_fresh() {
            return;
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
        if !self.view.yielding && self.view.checked && !self.view.has(Mark::Suspended) {
            let admissions = primary::admissions(&self.view);
            self.view.primary.admitted.extend(admissions);
        }
    }

    fn follow(&mut self) {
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
                self.view.state.outdated &= self.must_poll || !self.subscribed;
                self.view.state.learner = false;
                self.mark(Mark::Current, true);
            }
        }
        let is_unlisted = secondary::is_unlisted(&self.view);
        self.view.timers.track(Timer::Unlisted, is_unlisted);

        // Only a subscriber is told how an order ends.
        let leader = secondary::leader_to_join(&self.view).filter(|_| self.subscribed);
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

    fn drive_northbound(&mut self, access: Access) {
        match (access, self.view.rules.gate) {
            (Access::Open, _) => self.open(),
            (Access::Closed, Gate::Firewall) => self.close(),
            (Access::Unchanged, Gate::Firewall) if self.view.blocked => self.close(),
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
            self.view.blocked &= !self.try_run(Task::Resume);
            return;
        }
        let needs_phase2 = view.rules.managed && !view.has(Mark::Phase2);
        // Applications may write as they start, so read-only mode ends first. Strict durability
        // needs its rules before the first client.
        let gate_goes_first = view.rules.read_only || view.rules.strict;
        if needs_phase2 && (view.has(Mark::Open) || !gate_goes_first) {
            self.enter_phase2();
        } else if !view.has(Mark::Open) || (view.rules.strict && self.must_reapply()) {
            self.view.blocked &= !self.try_run(Task::Open { writable: view.daemon.is_primary() });
        }
        self.view.timers.stop(Timer::JoinWait);
    }

    fn enter_phase2(&mut self) {
        self.mark(Mark::Opening, true);
        self.try_run(Task::Phase2);
    }

    /// A reload of the firewall removes the agent's rules.
    fn must_reapply(&self) -> bool {
        !self.view.timers.is_running(Timer::Reapply)
    }

    fn close(&mut self) {
        if self.in_flight.get(&Lane::Northbound) != Some(&Task::Close) {
            self.cancel(Lane::Northbound);
        }
        self.mark(Mark::Open, false);
        if !self.view.blocked || self.must_reapply() {
            self.try_run(Task::Close);
        }
        let view = &self.view;
        // A closed secondary finishes its start, so that a failover does not wait for that.
        let is_standby = view.rules.strict && matches!(view.role(), Role::Secondary(_));
        if is_standby && view.blocked && view.rules.managed && !view.has(Mark::Phase2) {
            self.enter_phase2();
        }
    }

    /// Without a firewall, a primary is suspended, which keeps its role. Others are restarted.
    fn close_process(&mut self) {
        let view = &self.view;
        if !view.daemon.is_primary() {
            self.restart(Task::Kill);
        } else if view.yielding && view.state.sole && view.daemon.secondaries().next().is_none() {
            self.restart(Task::Stop);
        } else if !view.restarting && self.in_flight.get(&Lane::Northbound) != Some(&Task::Suspend)
        {
            self.mark(Mark::Suspended, true);
            self.cancel(Lane::HaSocket);
            self.run(Task::Suspend);
        }
    }

    /// Ends a running daemon with `Task::Stop` or `Task::Kill`, and starts it again.
    fn restart(&mut self, task: Task) {
        if self.in_flight.get(&Lane::Process) == Some(&Task::Phase2) {
            self.cancel(Lane::Process);
        }
        if self.view.daemon.is_running() && self.try_run(task) {
            self.view.restarting = true;
            self.cancel(Lane::HaSocket);
        }
    }

    fn drive_process(&mut self) {
        let view = &self.view;
        let waits = view.timers.is_running(Timer::Relaunch) || view.is_leaving();
        if view.has(Mark::Starting) && view.checked && !waits {
            self.try_run(Task::Launch);
        } else if view.yielding && view.rules.managed && view.daemon == DaemonState::Silent {
            self.cancel(Lane::HaSocket);
            self.try_run(Task::Kill);
        }
    }

    fn drive_role(&mut self, promoting: bool) {
        let view = &self.view;
        if !view.daemon.is_running() {
            return;
        }
        if view.daemon.is_primary() && view.yielding {
            self.step_down();
        } else if view.has(Mark::Suspended) {
            // A suspended daemon takes no orders.
        } else if let Some(node) = primary::secondary_to_disconnect(view).cloned() {
            if self.try_run(Task::SecondaryDead(node.clone())) {
                self.forget_secondary(&node);
            }
        } else if promoting && !view.daemon.is_primary() {
            self.step_up();
        } else if secondary::must_disconnect(view) {
            self.try_run(Task::BeNone);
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

    /// The ledger of the epoch that this promotion has begun, unless another has replaced it.
    fn claimed_ledger(&self) -> Option<&Ledger> {
        let view = &self.view;
        let is_valid = view.is_named() && !view.state.outdated && view.cluster.is_quorate();
        view.ledger().filter(|ledger| is_valid && Some(ledger.epoch) == self.claimed)
    }

    fn step_up(&mut self) {
        let view = &self.view;
        let Some(ledger) = self.claimed_ledger() else {
            // A node whose supervisor is just being replaced may know better.
            let waits =
                view.misses_supervisor() == Some(true) && view.timers.is_running(Timer::Promotion);
            if promotion::may_lead(view).is_ok() && !waits && self.may_change_ledger() {
                self.claim();
                self.claimed = self.view.ledger().map(|ledger| ledger.epoch);
            }
            return;
        };
        if !agreement::is_committed(view) || !view.checked {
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

    fn drive_queries(&mut self) {
        let View { daemon, timers, rules, .. } = &self.view;
        let is_mute = rules.strict && timers.has_expired(Timer::Heartbeat);
        self.must_poll |= (!daemon.is_running() || is_mute) && !timers.is_running(Timer::Poll);
        let must_probe = rules.strict && !timers.is_running(Timer::Probe);
        if self.must_poll && !self.is_daemon_changing() {
            self.try_run(Task::Poll);
        }
        if must_probe && self.try_run(Task::Probe) {
            self.view.timers.start(Timer::Probe);
        }
    }

    fn drive_disk(&mut self) {
        let view = &self.view;
        let before_launch = view.has(Mark::Starting);
        // Only the end of the subscription shows that a service manager has restarted the daemon.
        let is_watched =
            view.daemon.is_running() && !self.must_poll && (view.rules.managed || self.subscribed);
        if !view.checked && (before_launch || is_watched) {
            self.check_is_stale &= !self.try_run(Task::CheckDatabase { before_launch });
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
    }

    fn drive_cib(&mut self) {
        let view = &self.view;
        let with_status = 1 + view.cluster.peers().count() < view.cluster.size();
        let is_waiting = match &view.daemon {
            DaemonState::Primary(nodes) => {
                view.primary.committed != view.state.ledger
                    || nodes.iter().any(|node| view.cluster.peer(node).is_none())
            }
            _ => view.leader().is_none(),
        };
        let is_author = view.daemon.is_primary() || self.claimed.is_some();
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

    fn drive_attributes(&mut self) {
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
        let must_report =
            has_failed && view.rules.fast_fail && !view.is_leaving() && !self.awaits_action;
        self.reported_failure |= self.request(&Request::Start).is_some();
        self.reported_failure &= has_failed;
        self.view.timers.track(Timer::Score, may_recover);
        if is_failing_over {
            self.view.timers.shorten(Timer::Score, Position::TOLERANCE);
        }
        if let Some(score) = score.filter(|_| !self.view.timers.is_running(Timer::Score)) {
            self.try_run(Task::SetScore(score));
        }
        if must_report && !self.reported_failure {
            self.try_run(Task::ReportFailure);
        }
    }

    fn publish(&mut self) {
        let report = self.view.report().filter(|report| self.published.as_ref() != Some(report));
        if let Some(report) = report {
            self.published = Some(report.clone());
            self.actions.push_back(Action::Publish(Box::new(report)));
        }
        // All daemons need the same token, however their agents read its file.
        let cluster = &self.view.cluster;
        let is_raw = cluster.peers().any(|peer| peer.ledger.is_some() && peer.details.is_none());
        if cluster.has_heard_all() && is_raw != self.view.has(Mark::RawToken) {
            self.mark(Mark::RawToken, is_raw);
            self.invalidate_status();
            self.drive_queries();
        }
    }

    // ===== Requests =====

    /// Answers one request. Returns `false` if none can be answered yet.
    fn answer_one(&mut self) -> bool {
        for (id, request) in self.requests.clone() {
            let is_decided = self.decided.contains(&id);
            let answer = if is_decided { self.answer_decision() } else { self.answer(&request) };
            let Some(outcome) = answer else { continue };
            let is_decision = matches!(request, Request::Force(_) | Request::Discard);
            if is_decision && !is_decided && outcome.code == Code::Success {
                self.decided.insert(id);
            } else {
                self.decided.remove(&id);
                self.reply(id, outcome);
            }
            return true;
        }
        false
    }

    fn answer(&mut self, request: &Request) -> Option<Outcome> {
        let view = &self.view;
        let is_starting = view.has(Mark::Starting);
        let is_known = !self.must_poll || is_starting || view.daemon == DaemonState::Silent;
        let is_late = !view.timers.is_running(Timer::Monitor);
        let success = |condition: bool| condition.then(|| Code::Success.into());
        let failure = || {
            let reason = health::failure(view)?.reason;
            Some(Code::Failed.because(if reason.is_empty() {
                "the daemon has ended"
            } else {
                &reason
            }))
        };
        match request {
            Request::Stopped(_) => success(true),
            Request::Leave => {
                success(secondary::has_left(view) || !view.timers.is_running(Timer::Removal))
            }
            Request::Show => {
                (is_known || is_late).then(|| Code::Success.because(health::show(view)))
            }
            Request::Monitor if view.timers.is_running(Timer::Takeover) => None,
            Request::Monitor => (is_known || is_late).then(|| health::monitor(view)),
            _ if !is_known => None,
            Request::Start => failure().or_else(|| {
                let is_in_the_way = is_starting && promotion::is_failover_waiting(view);
                success(health::is_settled(view) || (is_in_the_way && health::is_score_set(view)))
            }),
            Request::Settle => {
                failure().or_else(|| success(is_starting || health::is_settled(view)))
            }
            Request::Promote => failure().or_else(|| self.answer_promotion()),
            Request::Demote => match &view.daemon {
                _ if is_starting => success(true),
                DaemonState::Gone | DaemonState::NoRole | DaemonState::Secondary(_) => {
                    success(true)
                }
                DaemonState::Silent if view.rules.managed => None,
                DaemonState::Primary(_) => {
                    let error = view.errors.get(&Lane::Northbound).filter(|_| !view.rules.managed);
                    error.filter(|_| !view.is_closed()).map(|error| Code::Failed.because(error))
                }
                daemon => Some(Code::Failed.because(format_args!("the daemon {daemon}"))),
            },
            Request::Force(node) => self.force(node),
            Request::Discard => Some(self.discard()),
        }
    }

    fn answer_decision(&self) -> Option<Outcome> {
        match self.view.errors.get(&Lane::Disk) {
            Some(error) => Some(Code::Success.because(format_args!("warning: {error}"))),
            None => (self.on_disk == self.view.state).then(|| Code::Success.into()),
        }
    }

    fn answer_promotion(&self) -> Option<Outcome> {
        let view = &self.view;
        let is_late = !view.timers.is_running(Timer::Promotion);
        if view.is_leader() {
            return (agreement::is_in_cib(view) || is_late).then(|| Code::Success.into());
        }
        if self.claimed_ledger().is_some() {
            return None;
        }
        let refusal = promotion::may_lead(view).err()?;
        // With the score lowered first, Pacemaker chooses another node next.
        let is_final = !refusal.is_transient() && health::is_score_set(view);
        let is_reading = !view.cluster.cib_is_fresh && self.in_flight.contains_key(&Lane::Cib);
        ((is_final || is_late) && !is_reading)
            .then(|| Code::Failed.because(format_args!("cannot promote: {refusal}")))
    }

    fn force(&mut self, node: &str) -> Option<Outcome> {
        let view = &self.view;
        let is_local = node == view.me;
        // Forcing the primary itself is for one that is stray, or blocked for want of other nodes.
        let is_working = view.is_leader() && view.primary.committed == view.state.ledger;
        let own = (is_working || (view.daemon.is_primary() && !is_local)).then_some(&view.me);
        if let Some(primary) = view.other_primary().map(|peer| &peer.node).or(own) {
            return Some(Code::Failed.because(format_args!("{primary} is primary: stop it first")));
        }
        if !is_local && view.cluster.peer(node).is_none() {
            let names = view.cluster.peers().map(|peer| peer.node.as_str());
            let names = names.chain([view.me.as_str()]).collect::<Vec<_>>().join(", ");
            let reason = format!("{node} has not reported: the running nodes are {names}");
            return Some(Code::Failed.because(reason));
        }
        if !view.cluster.cib_is_fresh || (is_local && !(view.checked && view.daemon.is_running())) {
            return None;
        }
        let forced = Ledger::forced(view.ledger(), node, self.wall);
        self.log(format!("an operator has forced {node}: {forced}"));
        if is_local {
            self.assume_authority(forced);
        } else {
            self.adopt(forced);
        }
        if self.view.daemon.is_primary() {
            self.claim();
        }
        Some(Code::Success.into())
    }

    fn discard(&mut self) -> Outcome {
        if self.view.role() != Role::None {
            return Code::Failed.because(format_args!("the daemon {}", self.view.daemon));
        }
        (self.view.state.outdated, self.view.state.diverged) = (true, false);
        Code::Success.into()
    }

    fn request(&self, wanted: &Request) -> Option<RequestId> {
        self.requests.iter().find(|(_, request)| *request == wanted).map(|(id, _)| *id)
    }

    fn reply(&mut self, id: RequestId, outcome: Outcome) {
        match self.requests.remove(&id) {
            Some(Request::Monitor | Request::Show) => self.view.timers.stop(Timer::Monitor),
            Some(request @ (Request::Promote | Request::Demote)) => {
                self.log(format!("{request}: {outcome}"));
            }
            _ => {}
        }
        self.actions.push_back(Action::Reply(id, outcome));
    }

    // ===== Primitives =====

    fn can_run(&self, task: &Task) -> bool {
        !self.in_flight.contains_key(&task.lane())
            && !self.view.timers.is_running(Timer::Backoff(task.name()))
    }

    /// Starts a task unless its lane is busy or it is in backoff.
    fn try_run(&mut self, task: Task) -> bool {
        let can_run = self.can_run(&task);
        if can_run {
            self.run(task);
        }
        can_run
    }

    fn run(&mut self, task: Task) {
        let is_routine = match task {
            Task::Poll | Task::Probe | Task::ReadCib { .. } => true,
            Task::Close => self.view.blocked,
            Task::Open { .. } => self.view.has(Mark::Open),
            _ => false,
        };
        if !is_routine {
            self.log(task.to_string());
        }
        match task.lane() {
            Lane::HaSocket => self.must_poll = true,
            Lane::Northbound => self.view.timers.start(Timer::Reapply),
            _ => {}
        }
        self.in_flight.insert(task.lane(), task.clone());
        self.actions.push_back(Action::Run(task));
    }

    fn cancel(&mut self, lane: Lane) {
        if self.in_flight.remove(&lane).is_some() {
            self.actions.push_back(Action::Cancel(lane));
        }
    }

    fn is_daemon_changing(&self) -> bool {
        self.view.has(Mark::Starting)
            || matches!(self.in_flight.get(&Lane::Process), Some(Task::Stop | Task::Kill))
            || matches!(self.in_flight.get(&Lane::Northbound), Some(Task::Suspend | Task::Resume))
    }

    fn is_status_fresh(&self) -> bool {
        !self.must_poll && !self.is_daemon_changing()
    }

    /// Polls the daemon again. The answer to a poll in flight may predate the reason.
    fn invalidate_status(&mut self) {
        self.must_poll = true;
        if self.in_flight.get(&Lane::HaSocket) == Some(&Task::Poll) {
            self.cancel(Lane::HaSocket);
        }
    }

    fn invalidate_check(&mut self) {
        (self.view.checked, self.check_is_stale) = (false, true);
    }

    fn invalidate_cib(&mut self) {
        (self.view.cluster.cib_is_fresh, self.view.cluster.status) = (false, None);
        if matches!(self.in_flight.get(&Lane::Cib), Some(Task::ReadCib { .. })) {
            self.cancel(Lane::Cib);
        }
    }

    fn forget_secondary(&mut self, node: &str) {
        self.view.primary.admitted.remove(node);
        self.view.cluster.stalled.remove(node);
        if let DaemonState::Primary(nodes) = &mut self.view.daemon {
            nodes.remove(node);
        }
    }

    fn set_link(&mut self, link: Link) {
        self.mark(Mark::Ordered, matches!(link, Link::Ordered { .. } | Link::Unknown));
        if self.view.secondary.link != link {
            self.view.cluster.stalled.clear();
            self.view.secondary.link = link;
        }
    }

    /// Records that this node had every write of the primary until `ago`.
    fn record_position(&mut self, ago: Duration) {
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

    fn mark(&mut self, mark: Mark, set: bool) {
        let marks = &mut self.view.marks;
        let is_change = if set { marks.insert(mark) } else { marks.remove(&mark) };
        if is_change {
            self.actions.push_back(Action::Mark(mark, set));
        }
    }

    fn log(&mut self, text: String) {
        self.actions.push_back(Action::Log(text));
    }
}
