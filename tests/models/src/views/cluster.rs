//! Replicas of the store on daemons that another model simulates.

use std::collections::BTreeSet;
use std::time::Duration;

use corosync_cpg::view::ReplicaState;
use corosync_cpg::view::sans_io::Census;
use corosync_cpg::{Event, NodeId, Reason, RingId};
use fastrand::Rng;

use super::bus::{Bus, index};
use super::store::{Member, World, call, on_node, start};
use super::{Operation, Store};

/// Long enough for the stall timer to expire, and shorter than the wait for a rejoining replica.
const ROUND: Duration = Duration::from_secs(5);

/// What the program on a host does.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[expect(clippy::exhaustive_enums, reason = "runners must handle every case")]
pub enum Program {
    /// It runs a replica, and makes calls.
    #[default]
    Running,
    /// It runs a replica, and makes no calls.
    Idle,
    /// It is killed and started again every few seconds.
    Crashing,
    /// It does not run.
    Stopped,
}

/// What a daemon in a working ring tells its clients.
#[derive(Clone, Debug)]
pub struct Daemon {
    /// Its ring.
    pub ring: RingId,
    /// Whether it has quorum.
    pub quorate: bool,
    /// Its votes and its node list.
    pub census: Census,
}

/// At most one replica on each node.
pub struct Replicas {
    bus: Bus<Member>,
    /// The ring of each node, if it works.
    rings: Vec<Option<RingId>>,
    programs: Vec<Program>,
}

impl Replicas {
    /// Creates hosts with the ids 1 to `nodes`, without daemons or replicas. `seed` decides the timing.
    pub fn new(nodes: usize, seed: u64) -> Self {
        let world = World::new(vec![Census::default(); nodes]);
        let bus = Bus::new(Rng::with_seed(seed), nodes, world);
        Self { bus, rings: vec![None; nodes], programs: vec![Program::Running; nodes] }
    }

    /// Sets what the program of a node does. If it stops, its replica leaves in order.
    pub fn set_program(&mut self, node: u32, program: Program) {
        let node = index(NodeId::new(node));
        self.programs[node] = program;
        if program == Program::Stopped {
            for process in on_node(&self.bus, node) {
                self.bus.exit(process, Reason::Leave);
            }
        }
    }

    /// Returns the processes that make calls.
    fn callers(&self) -> Vec<usize> {
        let program =
            |process: usize| self.programs[index(self.bus.processes[process].address.node)];
        (0..self.bus.processes.len()).filter(|process| program(*process) != Program::Idle).collect()
    }

    /// Makes a call on every replica whose program makes calls, and leaves the calls in flight.
    pub fn disturb(&mut self) {
        for process in self.callers() {
            call(&mut self.bus, process, None);
        }
        for _ in 0..self.bus.random.usize(..60) {
            self.bus.step();
        }
    }

    /// Kills the replica of a node. The next one starts as soon as its daemon works.
    pub fn kill(&mut self, node: u32) {
        for process in on_node(&self.bus, index(NodeId::new(node))) {
            self.bus.kill(process);
        }
    }

    /// Tells the replicas what their daemons say now, and runs until they are idle.
    ///
    /// `None` is a daemon that is stopped, paused, or unable to form a ring.
    pub fn follow(&mut self, daemons: &[Option<Daemon>]) {
        let rings = Vec::from_iter(daemons.iter().map(|daemon| Some(daemon.as_ref()?.ring)));
        let is_quorate = |node: usize| daemons[node].as_ref().is_some_and(|daemon| daemon.quorate);
        for node in (0..rings.len()).filter(|node| rings[*node].is_none()) {
            self.bus.isolate(node);
        }
        for (first, ring) in rings.iter().enumerate() {
            let Some(ring) = ring.as_ref().filter(|_| !rings[..first].contains(ring)) else {
                continue;
            };
            let side = Vec::from_iter((0..rings.len()).filter(|node| rings[*node] == Some(*ring)));
            if side.iter().any(|node| self.rings[*node] != Some(*ring)) {
                self.bus.form_ring(&side, *ring, is_quorate, None);
            }
        }
        self.rings = rings;
        for (node, daemon) in daemons.iter().enumerate() {
            let Some(daemon) = daemon else { continue };
            self.bus.set_quorate(node, daemon.quorate);
            self.bus.world.censuses[node] = daemon.census.clone();
            if on_node(&self.bus, node).is_empty() && self.programs[node] != Program::Stopped {
                start(&mut self.bus, node);
            }
        }
        if self.bus.random.bool() {
            self.interrupt_views();
        }
        // A replica that has lost its daemon is in a backoff, so the others may form a view without it,
        // and get calls.
        if self.bus.random.bool() {
            self.run_round();
            self.disturb();
            while self.bus.step() {}
        }
        for node in (0..daemons.len()).filter(|node| daemons[*node].is_some()) {
            on_node(&self.bus, node).into_iter().for_each(|process| self.bus.rejoin(process));
        }
        // These rounds outlast the wait for a rejoining replica.
        for _ in 0..3 {
            self.run_round();
            self.restart_crashing_programs();
        }
        while self.bus.step() {}
    }

    /// Ends a few views at random points, so that some members get further than others.
    fn interrupt_views(&mut self) {
        let processes = self.bus.processes.len();
        (0..processes).for_each(|process| _ = self.bus.wake(process));
        for _ in 0..3 {
            let steps = self.bus.random.usize(..=12 * processes * processes);
            let is_busy = (0..steps).all(|_| self.bus.step());
            if let Some(process) = self.bus.random.choice(0..processes).filter(|_| is_busy) {
                self.bus.tell_process(process, Event::Unresponsive);
            }
        }
    }

    fn restart_crashing_programs(&mut self) {
        for node in 0..self.programs.len() {
            if self.programs[node] == Program::Crashing && self.rings[node].is_some() {
                on_node(&self.bus, node).into_iter().for_each(|process| self.bus.kill(process));
                while self.bus.step() {}
                start(&mut self.bus, node);
            }
        }
    }

    /// Lets every replica see its daemon's census, and runs until all are idle.
    fn run_round(&mut self) {
        for process in 0..self.bus.processes.len() {
            self.bus.wake(process);
        }
        self.bus.run_for(ROUND, |_| {});
    }

    /// Submits a command on every replica whose program makes calls. Returns the nodes on which it was
    /// confirmed.
    pub fn write(&mut self) -> BTreeSet<u32> {
        let mut writes = Vec::new();
        for process in self.callers() {
            let write = loop {
                let number = call(&mut self.bus, process, None);
                if let Operation::Set { .. } = self.bus.world.history.calls[number].operation {
                    break number;
                }
            };
            writes.push((self.bus.processes[process].address.node.get(), write));
        }
        self.bus.run_for(ROUND, |_| {});
        let calls = &self.bus.world.history.calls;
        writes.retain(|(_, write)| matches!(calls[*write].returned, Some((_, Ok(_)))));
        writes.into_iter().map(|(node, _)| node).collect()
    }

    /// Returns the node, the state and the store of each replica.
    pub fn observe(&mut self) -> impl Iterator<Item = (u32, ReplicaState, Store)> {
        self.bus.processes.iter_mut().map(|process| {
            let core = &mut process.app.core;
            (process.address.node.get(), core.state(&process.protocol), core.machine.clone())
        })
    }

    /// Checks that all calls so far are linearizable, given the `last` state.
    ///
    /// # Errors
    ///
    /// See [`History::check`](super::History::check).
    pub fn check(&self, last: &Store) -> Result<(), String> {
        self.bus.world.history.check(last)
    }
}

impl std::fmt::Debug for Replicas {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.bus.processes.iter().map(|process| &process.app.core)).finish()
    }
}
