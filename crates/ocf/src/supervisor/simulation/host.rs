//! A machine, and the driver of its supervisor.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::time::Duration;

use corosync_cpg::Address;

use super::confd::{Daemon, Data, Role};
use super::corosync::Corosync;
use super::database::Files;
use super::forgetting::Services;
use super::pacemaker::Resource;
use super::world::{Mask, Time, World, members, name, number};
use crate::daemon::{DaemonState, Mark};
use crate::database::Moment;
use crate::error::Error;
use crate::ledger::Ledger;
use crate::outcome::Outcome;
use crate::report::{Position, Report};
use crate::store::Stored;
use crate::supervisor::protocol::{
    Action, Event, Lane, Output, Quorum, Request, Subscription, Task,
};
use crate::supervisor::state::Supervisor;

#[derive(Default)]
pub(super) struct Host {
    pub(super) powered: bool,
    pub(super) disk: Disk,
    pub(super) outside: Outside,
    pub(super) marks: BTreeSet<Mark>,
    pub(super) last_failure: String,
    /// How often each task was started since the boot, by its name.
    pub(super) task_counts: BTreeMap<&'static str, usize>,
    pub(super) firewall_closed: bool,
    pub(super) daemon: Option<Daemon>,
    /// The daemon's pid, as recorded in the run directory.
    pub(super) recorded_pid: Option<u64>,
    /// The daemon that ran when the supervisor last began a step of opening.
    pub(super) opening_for: Option<u64>,
    /// When the service manager's start of the daemon will have ended.
    pub(super) service_ready_at: Option<Time>,
    pub(super) process: Option<Process>,
    pub(super) corosync: Option<Corosync>,
    pub(super) resource: Resource,
    pub(super) quorate_at: Time,
}

impl Host {
    fn remember_process(&mut self) {
        self.recorded_pid = self.daemon.as_ref().map(|daemon| daemon.pid);
    }

    /// Models `Agent::drop_stale_mark`.
    pub(super) fn drop_stale_mark(&mut self) {
        let is_same =
            self.daemon.as_ref().is_some_and(|daemon| Some(daemon.pid) == self.recorded_pid);
        let is_restarting =
            self.marks.contains(&Mark::Starting) && !self.marks.contains(&Mark::Paused);
        if !is_same && !is_restarting {
            self.marks.remove(&Mark::Current);
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct Disk {
    pub(super) stored: Stored,
    pub(super) position: Position,
    pub(super) data: Data,
    pub(super) files: Files,
    pub(super) cib: (u64, Option<Ledger>),
    /// When the daemon last ran without a working supervisor. Only the checker reads this.
    pub(super) unsupervised_at: Option<Time>,
    pub(super) snapshot: Option<Box<Self>>,
}

impl Disk {
    pub(super) fn take_snapshot(&mut self) {
        self.snapshot = None;
        self.snapshot = Some(Box::new(self.clone()));
    }
}

/// Faults and settings that outlast a reboot.
#[derive(Default)]
pub(super) struct Outside {
    /// The nodes that this one cannot send to, on each network.
    pub(super) corosync_cut: Mask,
    pub(super) replication_cut: Mask,
    pub(super) stays_off: bool,
    /// Pacemaker expects the node to leave the ring: it was fenced, or has shut down.
    pub(super) is_expected_down: bool,
    /// The time of its last entry in the fencing history.
    pub(super) fenced_at: Option<Duration>,
    pub(super) stopped: Option<Services>,
    pub(super) standby: bool,
    /// Pacemaker runs no action on the node.
    pub(super) maintenance: bool,
    /// A constraint forbids the node's promotion.
    pub(super) banned: bool,
    pub(super) slow_disk: bool,
    pub(super) small_mtu: bool,
    pub(super) drops_order: bool,
    pub(super) cannot_open: bool,
    pub(super) refuses_events: bool,
    pub(super) misconfigured: bool,
    /// Pacemaker runs no monitor on the node before this time.
    pub(super) busy_until: Time,
}

pub(super) struct Process {
    pub(super) pid: u32,
    /// The events that queue up while the process is stopped, each with its task's id.
    pub(super) backlog: Option<Vec<(Event, u64)>>,
    pub(super) subscribed: bool,
    /// The subscription delivers no heartbeats.
    pub(super) is_deaf: bool,
    pub(super) unsent: Option<Report>,
    /// The process group and the quorum, as corosync last reported them.
    pub(super) group: Option<Vec<Address>>,
    pub(super) quorum: Option<Quorum>,
    pub(super) replies: BTreeMap<u64, Outcome>,
    supervisor: Supervisor,
    lanes: BTreeMap<Lane, u64>,
    /// The times of the latest deliveries from corosync and from the daemon. Each source delivers
    /// in order, independently of the other.
    delivered: [Time; 2],
}

fn timeout() -> Error {
    Error::Timeout { what: "it".into(), limit: Duration::ZERO }
}

impl World {
    pub(super) fn power_on(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        if !host.powered && !host.outside.stays_off {
            host.powered = true;
            host.corosync = Some(Corosync::new(self.setup.nodes));
            self.publish(node);
            self.note(format_args!("n{node} boots"));
        }
    }

    pub(super) fn power_off(&mut self, node: usize) {
        let Host { disk, outside, .. } = mem::take(&mut self.hosts[node]);
        self.hosts[node] = Host { disk, outside, ..Host::default() };
        self.drop_connections(node, false);
    }

    pub(super) fn spawn(&mut self, node: usize) {
        let (pid, now, rules) =
            (self.id().try_into().unwrap(), self.clock(node), self.setup.rules());
        let host = &mut self.hosts[node];
        let (stored, marks) = (host.disk.stored.clone(), host.marks.clone());
        host.process = Some(Process {
            pid,
            backlog: None,
            subscribed: false,
            is_deaf: false,
            unsent: None,
            group: None,
            quorum: None,
            replies: BTreeMap::new(),
            supervisor: Supervisor::new(name(node), rules, stored, marks, host.disk.position, now),
            lanes: BTreeMap::new(),
            delivered: [0; 2],
        });
        self.handle(node, Event::Timeout, 0);
        self.after(1..30, Self::gossip);
    }

    /// Replaces a supervisor that is dead or stopped, as every action does.
    pub(super) fn revive(&mut self, node: usize) {
        let host = &self.hosts[node];
        if host.marks.contains(&Mark::Active)
            && !host.outside.maintenance
            && !host.resource.is_offline
            && !self.is_supervised(node)
        {
            self.note(format_args!("n{node} gets a new supervisor"));
            self.hosts[node].disk.unsupervised_at = Some(self.now);
            self.hosts[node].drop_stale_mark();
            self.end_pause(node);
            self.spawn(node);
        }
    }

    pub(super) fn is_supervised(&self, node: usize) -> bool {
        self.hosts[node].process.as_ref().is_some_and(|process| process.backlog.is_none())
    }

    pub(super) fn continue_process(&mut self, node: usize) {
        let backlog = self.hosts[node].process.as_mut().and_then(|process| process.backlog.take());
        backlog.into_iter().flatten().for_each(|(event, id)| self.handle(node, event, id));
    }

    /// Delivers an event from the daemon or from corosync, a little later.
    pub(super) fn send(&mut self, node: usize, event: Event) {
        let Some(process) = &mut self.hosts[node].process else { return };
        let is_daemons = matches!(event, Event::Ha(_) | Event::Heartbeat | Event::Subscription(_));
        let time = &mut process.delivered[usize::from(is_daemons)];
        *time = (self.now + self.rng.u64(1..15)).max(*time);
        let (time, pid) = (*time, process.pid);
        self.at(time, move |world| {
            if world.hosts[node].process.as_ref().is_some_and(|process| process.pid == pid) {
                world.handle(node, event, 0);
            }
        });
    }

    /// Sends a request, and lets time pass until it is answered.
    pub(super) fn ask(&mut self, node: usize, request: Request) -> Option<Outcome> {
        let id = self.id();
        self.handle(node, Event::Request(id, request), 0);
        let outcome = (0..1000).find_map(|_| {
            self.run(10);
            self.hosts[node].process.as_mut()?.replies.remove(&id)
        });
        self.handle(node, Event::Cancelled(id), 0);
        outcome
    }

    pub(super) fn show(&mut self, node: usize) -> String {
        self.ask(node, Request::Show).map(|outcome| outcome.reason).unwrap_or_default()
    }

    /// `task` is the id of the task that an `Event::Finished` belongs to.
    pub(super) fn handle(&mut self, node: usize, event: Event, task: u64) {
        let now = self.clock(node);
        let Some(process) = &mut self.hosts[node].process else { return };
        match (&mut process.backlog, &event) {
            (Some(backlog), _) => return backlog.push((event, task)),
            (_, Event::Finished(lane, _)) if process.lanes.get(lane) != Some(&task) => return,
            _ => process.supervisor.handle_event(event, now),
        }
        assert!(process.supervisor.poll_timeout().is_none_or(|at| at > now.monotonic), "it spins");
        let actions: Vec<_> = std::iter::from_fn(|| process.supervisor.poll_action()).collect();
        actions.into_iter().for_each(|action| self.act(node, action));
    }

    fn act(&mut self, node: usize, action: Action) {
        let id = self.id();
        let host = &mut self.hosts[node];
        if matches!(action, Action::Run(Task::Phase2 | Task::Open { .. })) {
            host.opening_for = host.daemon.as_ref().map(|daemon| daemon.pid);
        }
        let Host { process: Some(process), marks, disk, outside, task_counts, .. } = host else {
            return;
        };
        match action {
            Action::Run(task) => {
                let claim = match &task {
                    Task::Store(Stored { ledger, outdated: false, .. }) => ledger.clone(),
                    _ => None,
                };
                let epoch = disk.stored.ledger.as_ref().map_or(0, |ledger| ledger.epoch);
                let claim =
                    claim.filter(|claim| claim.epoch > epoch && claim.is_led_by(&name(node)));
                process.lanes.insert(task.lane(), id);
                *task_counts.entry(task.name()).or_default() += 1;
                let takes = match (&task, task.lane()) {
                    (Task::Launch, _) if self.setup.managed => {
                        self.setup.launch..self.setup.launch + 100
                    }
                    (Task::Phase2 | Task::Stop, _) => 20..300,
                    (_, Lane::Disk) if outside.slow_disk => 200..3000,
                    (_, Lane::Cib | Lane::Attributes) => 20..120,
                    _ => 1..20,
                };
                let deadline = self.now + if task == Task::Launch { 40_000 } else { 5000 };
                self.after(takes, move |world| world.complete(node, id, task, deadline));
                claim.inspect(|claim| self.check_claim(node, claim));
            }
            Action::Cancel(lane) => _ = process.lanes.remove(&lane),
            Action::Mark(mark, true) => _ = marks.insert(mark),
            Action::Mark(mark, false) => _ = marks.remove(&mark),
            Action::RecordPosition(position) => disk.position = position,
            Action::RecordFailure(cause) => self.hosts[node].last_failure = cause,
            Action::Resubscribe => {
                (process.subscribed, process.is_deaf) = (false, false);
                self.send(node, Event::Subscription(Subscription::Absent));
            }
            Action::Publish(report) => {
                process.unsent = Some((*report).clone());
                self.check_report(node, &report);
                self.after(0..5, Self::gossip);
            }
            Action::Reply(id, outcome) => drop(process.replies.insert(id, outcome)),
            Action::Log(line) => self.note(format_args!("  n{node}: {line}")),
        }
    }

    fn complete(&mut self, node: usize, id: u64, task: Task, deadline: Time) {
        let (lane, host) = (task.lane(), &self.hosts[node]);
        if host.process.as_ref().is_none_or(|process| process.lanes.get(&lane) != Some(&id)) {
            return;
        }
        let needs_pacemaker = matches!(lane, Lane::Cib | Lane::Attributes | Lane::Warning);
        let is_blocked = match (&task, &host.daemon) {
            _ if host.resource.is_offline && needs_pacemaker => true,
            (Task::ReadCib { .. } | Task::ReadScore, _) => host.corosync.is_none(),
            _ if matches!(lane, Lane::Cib | Lane::Attributes) => self.ring(node).is_none(),
            (Task::Launch, None) => !self.setup.managed,
            (Task::Poll, Some(daemon)) if daemon.suspended => false,
            (_, Some(daemon)) => {
                daemon.is_frozen() && (lane == Lane::HaSocket || task == Task::Phase2)
            }
            _ => false,
        };
        let result = match task {
            _ if !is_blocked => self.execute(node, task),
            _ if self.now < deadline => {
                return self.after(50..150, move |world| world.complete(node, id, task, deadline));
            }
            Task::Poll => Ok(Output::Daemon(DaemonState::Silent)),
            _ => Err(timeout()),
        };
        self.after(0..10, move |world| world.handle(node, Event::Finished(lane, result), id));
    }

    fn execute(&mut self, node: usize, task: Task) -> Result<Output, Error> {
        let host = &mut self.hosts[node];
        match (task, &mut host.daemon) {
            (Task::Open { .. } | Task::Phase2, _) if host.outside.cannot_open => {
                return Err(timeout());
            }
            // A restart takes no time here. A real one outlasts the step, and undoes it.
            (Task::Open { .. } | Task::Phase2, Some(daemon))
                if host.opening_for.is_some_and(|pid| pid != daemon.pid) => {}
            (Task::Open { .. }, _) => host.firewall_closed = false,
            (Task::Close, _) => host.firewall_closed = true,
            (Task::Launch, _) if self.setup.managed => {
                self.launch(node);
                self.hosts[node].remember_process();
            }
            (Task::Launch, _) => {}
            (Task::Stop | Task::Kill, _) => self.kill_daemon(node),
            (Task::Poll, _) => {
                self.checker.has_polled_copy |= self.source_of_copy(node).is_some();
                return Ok(self.status(node));
            }
            (Task::Store(stored), _) => host.disk.stored = stored,
            (Task::CheckDatabase { before_launch: true }, _) => {
                return Ok(self.database_task(node, Some(Moment::BeforeLaunch)));
            }
            (Task::CheckDatabase { before_launch: false }, _) => {
                host.remember_process();
                return Ok(self.database_task(node, Some(Moment::Running)));
            }
            (Task::UpdateIdentity, _) => return Ok(self.database_task(node, None)),
            (Task::ReadCib { with_status }, _) => {
                let ledger = match host.resource.has_malformed_record {
                    true => "v1 epoch=1".parse().map(Some),
                    false => Ok(host.disk.cib.1.clone()),
                };
                return Ok(Output::Cib(ledger, self.cluster_status(node).filter(|_| with_status)));
            }
            (Task::WriteCib(ledger), _) => self.write_cib(node, Some(&ledger)),
            (Task::SetScore(score), _) => {
                if host.resource.attrd.replace(score) != Some(score) {
                    host.resource.score = Some(score);
                }
            }
            (Task::ReadScore, _) => return Ok(Output::Score(host.resource.score)),
            (Task::RestoreScore(score), _) => {
                (host.resource.attrd, host.resource.score) = (Some(score), Some(score));
            }
            (Task::ReportFailure, _) => host.resource.fail(),
            (Task::Inspect { .. }, _) => {
                let remark = host.outside.misconfigured.then(|| "a setting is wrong".to_owned());
                return Ok(Output::Remark(remark));
            }
            (Task::SetWarning(text), _) => host.resource.warning = text,
            (Task::Probe, _) => return Ok(Output::Stalled(self.stalled(node))),
            (Task::Suspend | Task::Resume, None) => {}
            (_, None) => return Err(Error::NotSent(timeout().into())),
            (Task::Suspend, Some(daemon)) => daemon.suspended = true,
            (Task::Resume, Some(daemon)) => daemon.suspended = false,
            (Task::Phase2, Some(daemon)) => daemon.phase2 = true,
            (Task::BeNone, _) => self.set_role(node, Role::None),
            (Task::BePrimary, _) => {
                self.check_promotion(node);
                self.set_role(node, Role::Primary);
            }
            (Task::BeSecondary { .. }, _) if mem::take(&mut host.outside.drops_order) => {}
            (Task::BeSecondary { primary, .. }, Some(daemon)) => {
                if daemon.role == Role::Copying || !host.disk.stored.outdated {
                    self.violate(format_args!("n{node} restarts a copy, or begins one unrecorded"));
                }
                self.follow(node, number(&primary));
            }
            (Task::SecondaryDead(secondary), _) => self.disconnect(node, number(&secondary)),
        }
        Ok(Output::Done)
    }

    /// A write reaches the node's own partition, quorate or not.
    pub(super) fn write_cib(&mut self, node: usize, ledger: Option<&Ledger>) {
        for member in members(self.ring(node).unwrap_or(0)) {
            let cib = &mut self.hosts[member].disk.cib;
            *cib = (cib.0 + 1, ledger.cloned());
            self.hosts[member].resource.has_malformed_record = false;
        }
    }

    /// Fires due timers, opens subscriptions and sends heartbeats.
    pub(super) fn tick_hosts(&mut self) {
        for node in self.nodes() {
            if !self.is_supervised(node) && self.hosts[node].daemon.is_some() {
                self.hosts[node].disk.unsupervised_at = Some(self.now);
            }
            if self.hosts[node].corosync.is_some_and(|corosync| corosync.quorate) {
                self.hosts[node].quorate_at = self.now;
            }
            let now = self.clock(node).monotonic;
            let Host { process: Some(process), daemon, outside, .. } = &mut self.hosts[node] else {
                continue;
            };
            let is_due = process.supervisor.poll_timeout().is_some_and(|at| at <= now);
            let is_awake = process.backlog.is_none();
            if daemon.as_ref().is_some_and(|daemon| !daemon.is_frozen()) {
                if !process.subscribed && outside.refuses_events {
                    self.send(node, Event::Subscription(Subscription::Failed("closed".into())));
                } else if is_awake && !process.subscribed {
                    process.subscribed = true;
                    self.send(node, Event::Subscription(Subscription::Active));
                } else if process.subscribed
                    && !process.is_deaf
                    && self.now % 1000 == 200 * node as u64
                {
                    self.send(node, Event::Heartbeat);
                }
            }
            if is_due && is_awake {
                self.handle(node, Event::Timeout, 0);
            }
        }
    }
}
