//! The simulated cluster and its clock.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::Range;
use std::time::Duration;

use tempfile::TempDir;

use super::checker::Checker;
use super::confd::Connection;
use super::database::scratch_directory;
use super::faults::{Fault, Schedule, Setup};
use super::forgetting::WrongRoles;
use super::host::Host;
use crate::supervisor::timers::Now;

/// Milliseconds.
pub(super) type Time = u64;

/// A set of nodes, one bit each.
pub(super) type Mask = u8;

/// How often clients write and Pacemaker decides.
const TICK: Time = 100;

const RECOVERY_LIMIT: Time = 200_000;

type Step = Box<dyn FnOnce(&mut World)>;

pub(super) struct World {
    pub(super) setup: Setup,
    pub(super) now: Time,
    pub(super) rng: fastrand::Rng,
    pub(super) hosts: Vec<Host>,
    pub(super) connections: Vec<Connection>,
    pub(super) checker: Checker,
    /// When corosync installs the next rings.
    pub(super) next_rings: Option<Time>,
    /// Pacemaker runs no action, so that a test can send requests in its place.
    pub(super) is_held: bool,
    pub(super) preferred: Option<usize>,
    pub(super) wrong_roles: Option<WrongRoles>,
    pub(super) log: Vec<String>,
    pub(super) violation: Option<String>,
    pub(super) scratch: TempDir,
    steps: BTreeMap<(Time, u64), Step>,
    last_id: u64,
}

pub(super) fn name(node: usize) -> String {
    format!("n{node}")
}

pub(super) fn number(name: &str) -> usize {
    name[1..].parse().unwrap()
}

pub(super) fn members(mask: Mask) -> impl Iterator<Item = usize> + Clone {
    (0..8).filter(move |node| mask & (1 << node) != 0)
}

impl World {
    /// A healthy cluster whose primary is node 0. All databases have begun empty.
    pub(super) fn new(setup: Setup, seed: u64) -> Self {
        let mut world = Self {
            setup,
            now: 0,
            rng: fastrand::Rng::with_seed(seed),
            hosts: (0..setup.nodes).map(|_| Host::default()).collect(),
            connections: Vec::new(),
            checker: Checker::default(),
            next_rings: None,
            is_held: false,
            preferred: None,
            wrong_roles: None,
            log: Vec::new(),
            violation: None,
            scratch: scratch_directory(),
            steps: BTreeMap::new(),
            last_id: 0,
        };
        world.nodes().for_each(|node| world.power_on(node));
        if !world.recovers() {
            world.violate("the cluster does not start");
        }
        // Give the supervisors time to record the first writes in the databases' identities.
        world.run(1500);
        world
    }

    pub(super) fn play(schedule: &Schedule) -> Self {
        let mut world = Self::new(schedule.setup, schedule.seed);
        world.inject_all(&schedule.faults);
        world.run(schedule.aftermath);
        world.check_liveness();
        world.finish();
        world
    }

    /// The time of each fault counts from now.
    pub(super) fn inject_all(&mut self, faults: &[(Time, Fault)]) {
        let start = self.now;
        for (at, fault) in faults {
            self.run((start + at).saturating_sub(self.now));
            self.inject(*fault);
        }
    }

    /// Ends all faults. The cluster has to recover, with every write that it promised to keep.
    pub(super) fn finish(&mut self) {
        self.repair();
        if self.recovers() || (self.call_operator() && self.recovers()) {
            self.check_data();
        } else {
            let status: Vec<_> = self.nodes().map(|node| self.show(node)).collect();
            self.violate(format_args!("the cluster does not recover\n{}", status.join("\n")));
        }
    }

    fn recovers(&mut self) -> bool {
        (0..RECOVERY_LIMIT / TICK).any(|_| {
            self.run(TICK);
            self.is_healthy() || self.violation.is_some()
        })
    }

    pub(super) fn run(&mut self, duration: Time) {
        let end = self.now + duration;
        loop {
            let tick = (self.now / TICK + 1) * TICK;
            while let Some(step) =
                self.steps.first_entry().filter(|entry| entry.key().0 < tick.min(end))
            {
                self.now = step.key().0;
                step.remove()(self);
            }
            self.now = tick.min(end);
            if tick > end {
                return;
            }
            self.form_rings();
            self.write();
            self.replicate();
            self.tick_hosts();
            self.schedule_actions();
        }
    }

    pub(super) fn at(&mut self, time: Time, step: impl FnOnce(&mut Self) + 'static) {
        let id = self.id();
        self.steps.insert((time, id), Box::new(step));
    }

    pub(super) fn after(&mut self, delay: Range<Time>, step: impl FnOnce(&mut Self) + 'static) {
        let time = self.now + self.rng.u64(delay);
        self.at(time, step);
    }

    pub(super) fn id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn nodes(&self) -> Range<usize> {
        0..self.hosts.len()
    }

    /// The nodes' wall clocks differ a little.
    pub(super) fn clock(&self, node: usize) -> Now {
        let wall = Duration::from_millis(1_000_000 + self.now + 20 * node as u64);
        Now { monotonic: Duration::from_millis(self.now), wall }
    }

    pub(super) fn note(&mut self, text: impl Display) {
        if self.violation.is_none() {
            self.log.push(format!("{:>7} {text}", self.now));
        }
    }

    pub(super) fn violate(&mut self, text: impl Display) {
        self.violation.get_or_insert_with(|| format!("at {}: {text}", self.now));
    }
}
