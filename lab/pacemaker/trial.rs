//! One fault, with clients that write meanwhile.

use std::cell::Cell;
use std::ops::Range;
use std::time::{Duration, Instant};

use crate::cluster::{Cluster, wait_until};
use crate::faults::{Fault, set_up};
use crate::history::{History, Hit};
use crate::ledger::Ledger;
use crate::node::Node;
use crate::writers::Writers;

/// What a fault can see and wait for while it happens.
pub(crate) struct Trial<'a> {
    pub(crate) cluster: &'a Cluster,
    writers: Writers,
    /// How many nodes had been fenced before.
    fenced_before: usize,
    forfeited: Cell<Range<Duration>>,
    has_preference: Cell<bool>,
}

impl<'a> Trial<'a> {
    /// Lets a fault happen to a healthy cluster, waits until it is healthy again, and returns what
    /// clients saw.
    pub(crate) fn run(cluster: &'a Cluster, fault: Fault) -> History {
        let clients = cluster.nodes.iter().map(|node| (*node, cluster.application.client(*node)));
        let fenced_before = cluster.fenced().len();
        let trial = Self {
            cluster,
            writers: Writers::start(clients),
            fenced_before,
            forfeited: Cell::default(),
            has_preference: Cell::default(),
        };
        cluster.first_start.call_once(|| {
            trial.wait_until_healthy();
            set_up::finish(&trial);
        });
        trial.clear_failures();
        trial.wait_until_in_sync();
        let hits = (fault.strike)(&trial);
        cluster.clear_filters();
        if trial.has_preference.get() {
            trial.wait_for_a_write();
            trial.prefer(&[]);
        }
        trial.wait_until_healthy();
        let fenced = trial.fenced().into_iter().collect();
        let (writes, ledgers) = trial.writers.finish();
        let database = |node: &Node| Some((*node, cluster.application.database(*node)?));
        let databases = cluster.nodes.iter().filter_map(database).collect();
        History {
            writes,
            ledgers,
            databases,
            hits,
            fenced,
            may_lose: fault.may_lose,
            forfeited: trial.forfeited.take(),
        }
    }

    /// The failures of earlier trials must not count towards `migration-threshold`.
    fn clear_failures(&self) {
        if !self.cluster.failures().is_empty() {
            self.wait_until_in_sync();
            self.primary().sh("crm_resource --cleanup");
            self.wait_until_healthy();
        }
    }

    /// Makes Pacemaker prefer these nodes as primary, best first, until the fault is over.
    pub(crate) fn prefer(&self, nodes: &[Node]) {
        let names: Vec<_> = nodes.iter().map(Node::to_string).collect();
        self.primary().sh(&format!("prefer {}", names.join(" ")));
        self.has_preference.set(!nodes.is_empty());
    }

    /// Runs `work`. The scenario then has an operator give up what was written meanwhile.
    pub(crate) fn forfeiting<T>(&self, work: impl FnOnce() -> T) {
        let since = self.writers.now();
        work();
        self.forfeited.set(since..self.writers.now());
    }

    pub(crate) fn without_clients<T>(&self, work: impl FnOnce() -> T) -> T {
        self.writers.paused(work)
    }

    /// For a fault that may move the role anywhere, but justifies no fencing.
    pub(crate) fn service_hits(&self) -> Vec<Hit> {
        self.cluster.nodes.iter().copied().map(Hit::Service).collect()
    }

    /// Waits until the agent runs on so many nodes, and returns whether a primary appears before all
    /// have refused for a while.
    pub(crate) fn elects_a_primary(&self, running: usize) -> bool {
        const OBSERVED: Duration = Duration::from_secs(8);
        let now = self.writers.now();
        wait_until("the agents run", || {
            let nodes = self.cluster.nodes.iter();
            nodes.filter(|node| node.run(&["supervisor-pid"]).is_some()).count() >= running
        });
        let mut refusing_since = Instant::now();
        wait_until("a primary, or none that can be", || {
            if self.cluster.nodes.iter().copied().any(may_become_primary) {
                refusing_since = Instant::now();
            }
            self.has_written_since(now) || refusing_since.elapsed() > OBSERVED
        });
        self.has_written_since(now)
    }

    pub(crate) fn wait_for_a_write(&self) {
        let now = self.writers.now();
        wait_until("a primary takes a write", || self.has_written_since(now));
    }

    fn has_written_since(&self, time: Duration) -> bool {
        self.writers.last_accepted().is_some_and(|(write, _)| write.sent > time)
    }

    /// Waits until all nodes replicate and are recorded as in sync, and Pacemaker is idle.
    pub(crate) fn wait_until_healthy(&self) {
        self.wait_until_in_sync();
        let nodes = &self.cluster.nodes;
        wait_until("all nodes are in the in-sync set", || {
            let mut ledgers = nodes.iter().filter_map(|node| Ledger::seen_by(*node));
            ledgers.all(|ledger| ledger.in_sync.len() == nodes.len())
        });
        self.cluster.settle();
        self.wait_until_in_sync();
    }

    /// The node that accepted the last write.
    pub(crate) fn primary(&self) -> Node {
        self.writers.last_accepted().expect("the cluster was in sync").0.node
    }

    /// The other nodes of a cluster of `N + 1`.
    pub(crate) fn secondaries<const N: usize>(&self) -> [Node; N] {
        let mut nodes = self.cluster.nodes.clone();
        let primary = self.primary();
        nodes.retain(|node| *node != primary);
        nodes.try_into().expect("this fault is for another number of nodes")
    }

    pub(crate) fn secondary(&self) -> Node {
        let primary = self.primary();
        *self.cluster.nodes.iter().find(|node| **node != primary).expect("there are several nodes")
    }

    /// Runs one of Pacemaker's tools, which has to succeed, on the primary: a node that has just booted may
    /// not have joined yet, and would change nothing but its own configuration.
    pub(crate) fn order(&self, command: &[&str]) {
        self.primary().run(command).unwrap_or_else(|| panic!("{command:?} succeeds"));
    }

    pub(crate) fn wait_until_fenced(&self, node: Node) {
        wait_until(&format!("{node} is fenced"), || self.fenced().contains(&node));
    }

    pub(crate) fn wait_for_another_primary(&self, than: Node) {
        wait_until(&format!("another primary than {than}"), || self.primary() != than);
    }

    /// The nodes that were fenced since the trial began.
    pub(crate) fn fenced(&self) -> Vec<Node> {
        self.cluster.fenced().split_off(self.fenced_before)
    }

    pub(crate) fn wait_until_in_sync(&self) {
        let secondaries = self.cluster.nodes.len() - 1;
        self.wait_until_acknowledged_by(self.cluster.application.acknowledging(secondaries));
    }

    /// Waits for a new write that so many secondaries acknowledge.
    pub(crate) fn wait_until_acknowledged_by(&self, expected: usize) {
        let now = self.writers.now();
        wait_until(&format!("{expected} secondaries acknowledge a write"), || {
            let last = self.writers.last_accepted();
            last.is_some_and(|(write, secondaries)| write.sent > now && secondaries == expected)
        });
    }
}

/// Whether the agent runs there, and is primary or has not refused to be.
fn may_become_primary(node: Node) -> bool {
    node.run(&["quorate-confd-ocf", "status", "app"]).is_some_and(|status| {
        status.contains("daemon: is primary") || !status.contains("score: -INFINITY")
    })
}
