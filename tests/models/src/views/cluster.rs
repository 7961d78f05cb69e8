//! Replicas of the store on daemons that another model simulates.

use std::collections::BTreeSet;
use std::time::Duration;

use corosync_cpg::view::ReplicaState;
use corosync_cpg::view::sans_io::Census;
use corosync_cpg::{NodeId, RingId};
use fastrand::Rng;

use super::bus::{Bus, index};
use super::store::{Member, World, call, on_node, start};
use super::{Operation, Store};

/// Long enough for the stall timer to expire.
const ROUND: Duration = Duration::from_secs(5);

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
}

impl Replicas {
    /// Creates hosts with the ids 1 to `nodes`, without daemons or replicas. `seed` decides the timing.
    pub fn new(nodes: usize, seed: u64) -> Self {
        let world = World::new(vec![Census::default(); nodes]);
        Self { bus: Bus::new(Rng::with_seed(seed), nodes, world), rings: vec![None; nodes] }
    }

    /// Makes a call on every replica, and leaves the calls in flight.
    pub fn disturb(&mut self) {
        for process in 0..self.bus.processes.len() {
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
            self.bus.world.censuses[node] = Census { is_settling: true, ..daemon.census.clone() };
            if on_node(&self.bus, node).is_empty() {
                start(&mut self.bus, node);
            }
        }
        // A replica that has lost its daemon is in a backoff, so the others may form a view without it.
        if self.bus.random.bool() {
            self.run_round();
        }
        for node in (0..daemons.len()).filter(|node| daemons[*node].is_some()) {
            on_node(&self.bus, node).into_iter().for_each(|process| self.bus.rejoin(process));
        }
        self.run_round();
        self.bus.world.censuses.iter_mut().for_each(|census| census.is_settling = false);
        self.run_round();
    }

    /// Lets every replica see its daemon's census, and runs until all are idle.
    fn run_round(&mut self) {
        for process in 0..self.bus.processes.len() {
            self.bus.wake(process);
        }
        self.bus.run_for(ROUND, |_| {});
    }

    /// Submits a command on every replica. Returns the nodes on which it was confirmed.
    pub fn write(&mut self) -> BTreeSet<u32> {
        let mut writes = Vec::new();
        for process in 0..self.bus.processes.len() {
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
