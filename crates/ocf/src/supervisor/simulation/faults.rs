//! Faults and operator actions, and schedules of them.

use std::time::Duration;

use fastrand::Rng;

use super::confd::{Data, Role};
use super::database::Layout;
use super::forgetting::{Misreport, Services};
use super::host::{Disk, Outside};
use super::on_fail::Policies;
use super::world::{Mask, Time, World, members, name};
use crate::daemon::Mark;
use crate::outcome::Code;
use crate::parameters::{Gate, Rules};
use crate::supervisor::protocol::Request;

#[derive(Clone, Copy, Debug)]
pub(super) struct Setup {
    pub(super) nodes: usize,
    pub(super) strict: bool,
    pub(super) managed: bool,
    pub(super) gate: Gate,
    pub(super) stays_open: bool,
    pub(super) layout: Layout,
    pub(super) no_quorum: NoQuorum,
    pub(super) on_fail: Policies,
    /// `batch-limit=1`: the monitors of different nodes do not overlap.
    pub(super) one_at_a_time: bool,
    pub(super) min_in_sync: usize,
    pub(super) tick: Time,
    pub(super) detection: Time,
    pub(super) fencing: Time,
    pub(super) launch: Time,
    pub(super) copy: Time,
    /// The status says secondary from a node's admission on, instead of none until its copy has ended.
    pub(super) secondary_during_copy: bool,
}

/// Pacemaker's `no-quorum-policy`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum NoQuorum {
    Stop,
    Demote,
    Freeze,
}

impl NoQuorum {
    pub(super) fn random(rng: &mut Rng) -> Self {
        rng.choice([Self::Stop, Self::Stop, Self::Stop, Self::Demote, Self::Demote, Self::Freeze])
            .unwrap()
    }
}

impl Setup {
    /// The setup that the guide describes.
    pub(super) const NORMAL: Self = Self {
        nodes: 3,
        strict: false,
        managed: true,
        gate: Gate::Firewall,
        stays_open: false,
        layout: Layout::InMemory,
        no_quorum: NoQuorum::Stop,
        on_fail: Policies::DEFAULT,
        one_at_a_time: false,
        min_in_sync: 0,
        tick: 5000,
        detection: 8000,
        fencing: 2000,
        launch: 300,
        copy: 100,
        secondary_during_copy: false,
    };
    pub(super) const STRICT: Self = Self { strict: true, tick: 0, ..Self::NORMAL };

    fn random(rng: &mut Rng) -> Self {
        let strict = rng.u8(..5) < 2;
        let gate = if !strict && rng.u8(..4) == 0 { Gate::Process } else { Gate::Firewall };
        Self {
            nodes: rng.choice([2, 2, 3, 3, 3, 3, 3, 5]).unwrap(),
            strict,
            managed: gate == Gate::Process || rng.u8(..5) > 0,
            gate,
            stays_open: false,
            layout: rng.choice(Layout::ALL).unwrap(),
            no_quorum: NoQuorum::random(rng),
            on_fail: if rng.u8(..5) == 0 { Policies::random(rng) } else { Policies::DEFAULT },
            one_at_a_time: rng.u8(..8) == 0,
            min_in_sync: usize::from(gate == Gate::Firewall && rng.u8(..8) == 0),
            tick: if strict { 0 } else { rng.choice([1000, 5000]).unwrap() },
            detection: rng.choice([3600, 8000]).unwrap(),
            fencing: rng.choice([200, 2000, 25_000]).unwrap(),
            launch: rng.choice([300, 300, 12_000]).unwrap(),
            copy: rng.choice([100, 100, 7000]).unwrap(),
            secondary_during_copy: false,
        }
    }

    pub(super) fn rules(self) -> Rules {
        Rules {
            managed: self.managed,
            strict: self.strict,
            gate: self.gate,
            stays_open: self.stays_open,
            demotes_by_restart: self.gate == Gate::Process,
            join_wait: Duration::from_secs(5),
            min_in_sync: self.min_in_sync,
            min_in_sync_closes: self.min_in_sync > 0,
            bootstrap: Some(name(0)),
            fast_fail: true,
            tick: Some(Duration::from_millis(self.tick)),
            ha_port: 4569,
            ..Rules::default()
        }
    }
}

/// A fault or an operator action, and the node that it affects.
pub(super) type Fault = (Kind, usize);

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Kind {
    PowerLoss,
    /// The node loses power and stays off until `PowerOn`, even if it is fenced.
    Unplug,
    PowerOn,
    /// All nodes lose power, and this one comes back last.
    Blackout,
    Crash,
    Hang,
    Reset,
    KillSupervisor,
    StopSupervisor,
    ContinueSupervisor,
    KillCorosync,
    /// Drops what the node sends to the first set of nodes and receives from the second.
    CutCorosync(Mask, Mask),
    CutReplication(Mask, Mask),
    Isolate,
    Heal,
    SlowDisk,
    /// Deletes the database directory.
    WipeDatabase,
    /// Truncates the data file, and leaves the rest of the directory.
    EmptyDatabase,
    Reinstall,
    /// Takes a snapshot of the node's disk. Every node also gets one before the first fault.
    Snapshot,
    /// The node loses power, and its disk is rolled back to the snapshot.
    RollBack,
    /// The node loses power, and its database loses the last three seconds of writes.
    LoseTail,
    /// Pacemaker forgets the node's attributes.
    EraseAttributes,
    /// Only the CIB forgets the attributes, so that setting the same value again changes nothing.
    EraseFromCib,
    /// Pacemaker takes the node's instance for unpromoted, as it can after `reload-agent`.
    ForgetRole,
    /// Pacemaker knows nothing of the node's instance until a probe returns.
    ForgetHistory,
    /// `crm_mon` shows wrong roles for a while.
    WrongReport(Misreport),
    /// The resource keeps running if the node is in maintenance.
    StopServices(Services),
    StartServices,
    /// The daemon misses the next order to follow a primary.
    DropOrder,
    /// Small packets pass, but neither a copy of the database nor a commit does.
    ShrinkMtu,
    /// Start phase 2 and opening fail.
    BreakOpening,
    /// The daemon refuses new subscriptions.
    RefuseEvents,
    /// A firewall is loaded that was saved while the node was closed.
    LoadFirewall,
    /// A constraint prefers the node as primary.
    Move,
    /// A constraint forbids the node's promotion.
    Ban,
    /// Removes the constraints for the node.
    Clear,
    Standby,
    Online,
    /// Restores the CIB of the healthy cluster.
    RestoreCib,
    /// An operator writes something else in place of the CIB's ledger.
    CorruptCib,
    /// A wrong setting causes a warning.
    Misconfigure,
    /// Another program orders a primary to drop its role.
    DropRole,
    /// An operator closes the node, and orders its daemon to drop its role.
    Detach,
    /// The node and those of the set are put into maintenance.
    Maintain(Mask),
    /// Like `Maintain`, and also pauses the nodes' supervisors.
    Pause(Mask),
    /// The node and those of the set leave maintenance.
    Manage(Mask),
    /// The daemon is killed and started again at once, but not by the agent.
    Restart,
    /// Like `Restart`, and the database loses the last three seconds of writes.
    Restore,
    /// A switchover to the node by hand, in maintenance mode.
    SwitchByHand,
    /// All other nodes are lost, and an operator forces this one.
    Disaster,
}

#[derive(Clone, Debug)]
pub(super) struct Schedule {
    pub(super) seed: u64,
    pub(super) setup: Setup,
    pub(super) faults: Vec<(Time, Fault)>,
    /// How long the last fault lasts.
    pub(super) aftermath: Time,
}

impl Schedule {
    pub(super) fn random(seed: u64) -> Self {
        use Kind::*;
        let mut rng = Rng::with_seed(seed);
        let setup = Setup::random(&mut rng);
        let (mut at, mut faults) = (0, Vec::new());
        let [a, b] = [1, setup.nodes - 1];
        // These openings are sequences that chance alone seldom finds. Their timing and the later
        // faults are random.
        let subset = rng.u8(..);
        let by_hand = [(); 3].map(|()| rng.choice([Detach, Restart, Restore, Crash]).unwrap());
        let services = rng.choice([Services::Pacemaker, Services::PacemakerAndCorosync]).unwrap();
        let opening: &[Fault] = match rng.u8(..24) {
            0 => &[(KillSupervisor, 0), (Reset, a), (PowerLoss, 0)],
            1 => &[(CutCorosync(!0, !0), 0), (Reset, a), (KillCorosync, 0)],
            2 => &[(Unplug, a), (Move, b), (Move, 0), (Crash, 0), (Disaster, a)],
            3 => &[(Unplug, a), (Standby, 0), (Standby, b), (RestoreCib, 0), (PowerOn, a)],
            4 | 5 => &[(Isolate, 0)],
            6 => &[(Reset, b), (PowerLoss, 0), (RollBack, a), (Move, a)],
            7 => &[(Ban, b), (Blackout, a), (RollBack, 0), (Move, 0)],
            8 => &[(Move, 0), (Blackout, 0), (WipeDatabase, 0)],
            9 => &[(Pause(subset), b), (Pause(0), 0), (Restore, 0), (Manage(!0), 0)],
            10 => &[(Move, 0), (KillSupervisor, 0), (Restore, 0)],
            11 => &[(Pause(subset & !1), b), (Crash, 0)],
            12 => &[(Pause(subset), 0), (ForgetRole, 0)],
            13 => &[(Pause(subset), 0), (ForgetHistory, 0)],
            14 => &[(Pause(subset), 0), (StopServices(services), 0), (StartServices, 0)],
            15 | 16 => &[
                (Pause(subset), 0),
                (by_hand[0], a),
                (by_hand[1], b),
                (by_hand[2], 0),
                (Manage(!0), 0),
            ],
            _ => &[],
        };
        for fault in opening {
            faults.push((at, *fault));
            at += rng.u64(..if opening.len() > 3 { 20_000 } else { 5000 });
        }
        for _ in 0..rng.u8(1..9) {
            let mut mask = || [0, !0, rng.u8(..)][rng.usize(..3)];
            let (to, from) = (mask(), mask());
            let misreports =
                [Misreport::Stale, Misreport::Unpromoted, Misreport::Stopped, Misreport::Missing];
            let misreport = WrongReport(rng.choice(misreports).unwrap());
            #[rustfmt::skip]
            let kinds = [
                PowerLoss, PowerLoss, Unplug, PowerOn, Blackout, Crash, Crash, Hang, Reset, Reset,
                KillSupervisor, StopSupervisor, ContinueSupervisor, KillCorosync,
                CutCorosync(to, from), CutReplication(to, from), CutReplication(from, to), Isolate,
                Heal, SlowDisk, WipeDatabase, Reinstall, Move, Move, Standby, Online, RestoreCib,
                SwitchByHand, Disaster, Snapshot, RollBack, LoseTail, EraseAttributes, EraseFromCib,
                DropOrder, ShrinkMtu, BreakOpening, LoadFirewall, EmptyDatabase, Ban, Ban, Clear,
                CorruptCib, Misconfigure, Maintain(to), Pause(to), Pause(from), Manage(to), Restart,
                Restore, Detach, ForgetRole, ForgetHistory, misreport, misreport, misreport,
                StopServices(services), StopServices(services), StartServices,
            ];
            faults.push((at, (rng.choice(kinds).unwrap(), rng.usize(..setup.nodes))));
            let longest = rng.choice([50, 600, 5000, 20_000]).unwrap();
            at += rng.u64(..longest);
        }
        Self { seed, setup, faults, aftermath: rng.u64(..30_000) }
    }

    /// Returns a schedule in which a disk is rolled back, perhaps while the primary fails, and
    /// Pacemaker prefers that node.
    pub(super) fn with_rollback(seed: u64) -> Self {
        use Kind::*;
        let mut rng = Rng::with_seed(seed);
        let setup = Setup { gate: Gate::Firewall, tick: 5000, ..Setup::random(&mut rng) };
        let (node, at) = (rng.usize(..setup.nodes), rng.u64(3000..10_000));
        let mut faults = vec![(0, (Snapshot, node))];
        faults.extend(rng.choice([PowerLoss, Unplug, Crash]).map(|kind| (at, (kind, 0))));
        faults.extend(rng.choice([RollBack, LoseTail]).map(|kind| (at, (kind, node))));
        faults.extend([(at, (Move, node)), (at + rng.u64(..20_000), (PowerOn, node))]);
        Self { seed, setup, faults, aftermath: rng.u64(..30_000) }
    }

    pub(super) fn with_durability(&self, strict: bool) -> Self {
        let tick = if strict { 0 } else { Setup::NORMAL.tick };
        Self { setup: Setup { strict, tick, ..self.setup }, ..self.clone() }
    }
}

impl World {
    pub(super) fn inject(&mut self, (kind, node): Fault) {
        self.note(format_args!("=== {kind:?} n{node}"));
        self.checker.had_fault |= !matches!(kind, Kind::Move | Kind::Ban | Kind::Clear);
        if self.checker.backup.is_none() {
            self.hosts.iter_mut().for_each(|host| host.disk.take_snapshot());
        }
        let backup =
            self.checker.backup.get_or_insert_with(|| self.hosts[0].disk.cib.1.clone()).clone();
        let host = &mut self.hosts[node];
        match kind {
            Kind::PowerLoss => self.power_off(node),
            Kind::Unplug => {
                host.outside.stays_off = true;
                self.power_off(node);
            }
            Kind::PowerOn => {
                host.outside.stays_off = false;
                self.power_on(node);
            }
            Kind::Blackout => {
                for other in self.nodes() {
                    self.power_off(other);
                    let delay = if other == node { 10_000..20_000 } else { 100..3000 };
                    self.after(delay, move |world| world.power_on(other));
                }
            }
            Kind::Crash => self.kill_daemon(node),
            Kind::Hang => host.daemon.iter_mut().for_each(|daemon| daemon.hung = true),
            Kind::Reset => self.reset(node),
            Kind::KillSupervisor => host.process = None,
            Kind::StopSupervisor => {
                host.process
                    .iter_mut()
                    .for_each(|process| _ = process.backlog.get_or_insert_default());
            }
            Kind::ContinueSupervisor => self.continue_process(node),
            Kind::KillCorosync => host.corosync = None,
            Kind::CutCorosync(to, from) => {
                self.cut(node, to, from, |outside| &mut outside.corosync_cut);
            }
            Kind::CutReplication(to, from) => {
                self.cut(node, to, from, |outside| &mut outside.replication_cut);
            }
            Kind::Isolate => {
                self.cut(node, !0, !0, |outside| &mut outside.corosync_cut);
                self.cut(node, !0, !0, |outside| &mut outside.replication_cut);
            }
            Kind::Heal => {
                for host in &mut self.hosts {
                    (host.outside.corosync_cut, host.outside.replication_cut) = (0, 0);
                }
            }
            Kind::SlowDisk => host.outside.slow_disk = true,
            Kind::WipeDatabase | Kind::EmptyDatabase | Kind::Reinstall => self.wipe(node, kind),
            Kind::Snapshot => host.disk.take_snapshot(),
            Kind::RollBack | Kind::LoseTail => self.roll_back(node, kind),
            Kind::EraseAttributes => {
                (host.resource.attrd, host.resource.score) = (None, None);
                host.resource.warning.clear();
            }
            Kind::EraseFromCib => host.resource.score = None,
            Kind::ForgetRole => host.resource.promoted &= host.resource.action.is_some(),
            Kind::ForgetHistory => self.forget_history(node),
            Kind::WrongReport(misreport) => self.misreport(node, misreport),
            Kind::StopServices(services) => host.outside.stopped = Some(services),
            Kind::StartServices => host.outside.stopped = None,
            Kind::DropOrder => host.outside.drops_order = true,
            Kind::ShrinkMtu => host.outside.small_mtu = true,
            Kind::BreakOpening => host.outside.cannot_open = true,
            Kind::RefuseEvents => host.outside.refuses_events = true,
            Kind::LoadFirewall => host.firewall_closed |= self.setup.gate == Gate::Firewall,
            Kind::Move => self.preferred = Some(node),
            Kind::Ban => host.outside.banned = true,
            Kind::Clear => {
                host.outside.banned = false;
                self.preferred.take_if(|preferred| *preferred == node);
            }
            Kind::Standby | Kind::Online => host.outside.standby = kind == Kind::Standby,
            Kind::RestoreCib => {
                self.checker.cib_went_back = true;
                self.write_cib(node, backup.as_ref());
            }
            Kind::CorruptCib => {
                self.write_cib(node, None);
                for member in members(self.ring(node).unwrap_or(0)) {
                    self.hosts[member].resource.has_malformed_record = true;
                }
            }
            Kind::Misconfigure => host.outside.misconfigured = true,
            Kind::DropRole | Kind::Detach => {
                host.firewall_closed |= kind == Kind::Detach && self.setup.gate == Gate::Firewall;
                host.daemon.iter_mut().for_each(|daemon| daemon.surprised_at = Some(self.now));
                self.set_role(node, Role::None);
            }
            Kind::Maintain(others) | Kind::Pause(others) | Kind::Manage(others) => {
                self.set_maintenance(others | (1 << node), kind);
            }
            Kind::Restart | Kind::Restore => self.restart_by_hand(node, kind),
            Kind::SwitchByHand => {
                let is_refreshed = self.rng.bool();
                self.switch_by_hand(node, is_refreshed);
            }
            Kind::Disaster => self.recover_from_disaster(node),
        }
        if matches!(kind, Kind::KillSupervisor | Kind::StopSupervisor) {
            self.hosts[node].disk.unsupervised_at = Some(self.now);
        }
    }

    fn cut(&mut self, node: usize, to: Mask, from: Mask, network: fn(&mut Outside) -> &mut Mask) {
        *network(&mut self.hosts[node].outside) |= to;
        for other in members(from).filter(|other| *other < self.setup.nodes) {
            *network(&mut self.hosts[other].outside) |= 1 << node;
        }
    }

    fn wipe(&mut self, node: usize, kind: Kind) {
        self.checker.may_need_operator = true;
        self.keep_only_writes_on(|other| other != node);
        if kind == Kind::Reinstall {
            self.checker.cib_went_back = true;
            self.power_off(node);
            self.hosts[node].disk = Disk::default();
        } else {
            self.kill_daemon(node);
            self.hosts[node].disk.data.clear();
        }
        if kind == Kind::WipeDatabase {
            self.hosts[node].disk.files.delete_database_directory();
        }
    }

    fn roll_back(&mut self, node: usize, kind: Kind) {
        self.power_off(node);
        if kind == Kind::LoseTail {
            return self.lose_recent_writes(node);
        }
        let (disk, checker) = (&mut self.hosts[node].disk, &mut self.checker);
        let mut before = disk.data.clone();
        if let Some(snapshot) = disk.snapshot.clone() {
            // The rollback also erases the node's record of having lost any of these writes.
            before.extend(checker.writes.keys());
            checker.ledger_went_back |= snapshot.stored != disk.stored;
            *disk = Disk { snapshot: disk.snapshot.take(), cib: disk.cib.clone(), ..*snapshot };
            disk.unsupervised_at = Some(self.now);
        }
        self.note_forgotten(node, &before);
    }

    pub(super) fn lose_recent_writes(&mut self, node: usize) {
        let data = &mut self.hosts[node].disk.data;
        let before = data.clone();
        let recent = self.checker.writes.iter().find(|(_, write)| write.at + 3000 > self.now);
        data.retain(|id| recent.is_none_or(|(first, _)| id < first));
        self.note_forgotten(node, &before);
    }

    /// Tells the checker which of these writes the node's disk has lost.
    fn note_forgotten(&mut self, node: usize, before: &Data) {
        for id in before.difference(&self.hosts[node].disk.data) {
            self.checker.writes.entry(*id).and_modify(|write| write.forgotten = true);
        }
        self.checker.may_need_operator = true;
        self.keep_only_writes_on(|_| true);
    }

    /// `is_refreshed` is whether Pacemaker learns of the new roles before the maintenance ends.
    pub(super) fn switch_by_hand(&mut self, node: usize, is_refreshed: bool) {
        let is_cut = |outside: &Outside| {
            outside.replication_cut != 0 || outside.small_mtu || outside.drops_order
        };
        let has_cuts = self.hosts.iter().any(|host| is_cut(&host.outside));
        let is_managed = self
            .nodes()
            .all(|other| self.is_managed(other) && self.hosts[other].outside.stopped.is_none());
        if !self.is_healthy() || !is_managed || has_cuts || self.primary() == Some(node) {
            return;
        }
        // While the supervisors are paused, the operator has to keep clients away.
        (self.is_held, self.checker.may_need_operator) = (true, true);
        self.hosts.iter_mut().for_each(|host| host.process = None);
        self.set_role(node, Role::Primary);
        self.nodes().filter(|other| *other != node).for_each(|other| self.follow(other, node));
        self.run(1000);
        for (other, host) in self.hosts.iter_mut().enumerate() {
            host.marks.remove(&Mark::Open);
            host.resource.monitor_at = Some(0);
            if is_refreshed {
                host.resource.promoted = other == node;
            }
        }
        self.is_held = false;
        self.run(1000);
    }

    fn recover_from_disaster(&mut self, node: usize) {
        self.checker.may_need_operator = true;
        self.nodes().for_each(|other| self.inject((Kind::Unplug, other)));
        self.inject((Kind::Online, node));
        self.inject((Kind::Manage(0), node));
        self.inject((Kind::StartServices, node));
        self.inject((Kind::PowerOn, node));
        let corosync = self.hosts[node].corosync.as_mut().unwrap();
        (corosync.needs_one_vote, corosync.unclean) = (true, 0);
        self.run(self.setup.launch + 2000);
        self.force(node);
    }

    fn force(&mut self, node: usize) {
        if self
            .ask(node, Request::Force(name(node)))
            .is_some_and(|outcome| outcome.code == Code::Success)
        {
            self.keep_only_writes_on(|other| other == node);
            self.checker.forced = self.hosts[node].disk.stored.ledger.clone();
        }
    }

    /// Does what `crm_mon` asks for. Returns `false` if no fault justifies an operator.
    pub(super) fn call_operator(&mut self) -> bool {
        // After a pause, the agent asks if it cannot tell which database is the newest.
        let is_asked = self
            .hosts
            .iter()
            .any(|host| host.resource.warning.contains("choose with force-primary"));
        if !(self.checker.may_need_operator || (is_asked && self.checker.had_doubtful_pause)) {
            return false;
        }
        if self.primary().is_none() {
            self.force(self.nodes().max_by_key(|node| self.hosts[*node].disk.data.len()).unwrap());
            self.run(10_000);
        }
        for node in self.nodes() {
            if self.hosts[node].disk.stored.diverged {
                let data = &self.hosts[node].disk.data;
                self.checker.writes.retain(|id, _| !data.contains(id));
                self.ask(node, Request::Discard);
            }
        }
        true
    }

    pub(super) fn repair(&mut self) {
        self.note("=== repair");
        self.clean_up();
        for node in self.nodes() {
            self.hosts[node].outside = Outside::default();
            if self.hosts[node].corosync.is_none() {
                self.power_off(node);
            }
            self.power_on(node);
        }
    }
}
