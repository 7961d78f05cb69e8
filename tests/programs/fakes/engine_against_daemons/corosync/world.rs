//! A live cluster and the engine, going through the same.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_codec::votequorum::Request;
use quorate_fixtures::corosync::engine::{Cluster, Config, ConnectionId};
use quorate_fixtures::live::{self, Corosync, Network, QbIpcType, Signal};
use votequorum::{Client, CsError, NodeId};

use crate::fakes::engine_against_daemons::corosync::remote::Remote;
use crate::fakes::engine_against_daemons::corosync::view::{View, responses};

/// How long the live cluster may take to agree with the engine.
const PATIENCE: Duration = Duration::from_secs(60);

/// A configuration, in both languages.
pub(crate) struct Scenario {
    pub(crate) config: Config,
    /// What corosync.conf has in its `quorum` section.
    pub(crate) quorum: &'static str,
}

pub(crate) struct World {
    // In the order in which they have to end.
    running: BTreeMap<u32, Running>,
    network: Network,
    live: live::Config,
    pub(crate) cluster: Cluster,
    history: Vec<String>,
}

/// A node's daemon, with a client of each.
struct Running {
    remote: Remote,
    daemon: Corosync,
    connection: ConnectionId,
}

impl World {
    /// All nodes run, started one after the other.
    pub(crate) fn new(scenario: Scenario) -> Self {
        let nodes: Vec<_> = scenario.config.nodes().map(NodeId::get).collect();
        let mut world = Self {
            running: BTreeMap::new(),
            network: Network::new(nodes.len()),
            live: live::Config::cluster(QbIpcType::Shm, nodes.len()).quorum(scenario.quorum),
            cluster: Cluster::new(scenario.config).unwrap(),
            history: Vec::new(),
        };
        for node in nodes {
            world.start(node);
            world.compare();
        }
        world
    }

    pub(crate) fn nodes(&self) -> Vec<u32> {
        self.running.keys().copied().collect()
    }

    pub(crate) fn start(&mut self, node: u32) {
        self.history.push(format!("start {node}"));
        let namespace = self.network.namespace(number(node));
        let daemon = Corosync::new(&self.live, Arc::clone(namespace));
        daemon.start();
        let remote = Remote::connect(&daemon);
        self.cluster.start([node]).unwrap();
        let connection = self.cluster.connect(node).unwrap();
        self.running.insert(node, Running { remote, daemon, connection });
    }

    pub(crate) fn stop(&mut self, node: u32) {
        self.history.push(format!("stop {node}"));
        self.running.remove(&node).unwrap().daemon.end(Signal::TERM);
        self.cluster.stop(node).unwrap();
    }

    pub(crate) fn crash(&mut self, node: u32) {
        self.history.push(format!("crash {node}"));
        drop(self.running.remove(&node).unwrap());
        self.cluster.crash(node).unwrap();
    }

    pub(crate) fn cut_off(&mut self, node: u32) {
        self.history.push(format!("cut off {node}"));
        self.network.cut(number(node));
        self.cluster.partition(&[&[node]]).unwrap();
        self.settle();
    }

    pub(crate) fn heal(&mut self, node: u32) {
        self.history.push(format!("heal {node}"));
        self.network.heal(number(node));
        self.cluster.merge();
        self.settle();
    }

    /// Delivers the messages between the engine's daemons.
    fn settle(&mut self) {
        self.cluster.advance(self.cluster.now());
    }

    /// Asks both the same on a node, and compares the outcome and the state after it.
    pub(crate) fn ask(
        &mut self,
        node: u32,
        request: &Request,
        call: impl AsyncFnOnce(&Client) -> Result<(), votequorum::Error> + Send + 'static,
    ) {
        self.history.push(format!("on {node}: {request:?}"));
        let Running { remote, connection, .. } = &self.running[&node];
        self.cluster.request(*connection, request);
        let live = match remote.run(call) {
            Ok(()) => CsError::Ok,
            Err(error) => error.status().unwrap_or_else(|| panic!("{error}")),
        };
        self.cluster.advance(self.cluster.now());
        let engine = responses(&mut self.cluster, *connection);
        let engine = match &engine[..] {
            [Ok(_)] => CsError::Ok,
            [Err(error)] => *error,
            other => panic!("{other:?}"),
        };
        assert_eq!(live, engine, "after {:#?}", self.history);
        self.compare();
    }

    /// Waits until the live cluster reports what the engine reports.
    pub(crate) fn compare(&mut self) {
        self.settle();
        let deadline = Instant::now() + PATIENCE;
        for node in self.nodes() {
            let about: Vec<_> = self.cluster.config().nodes().collect();
            let Running { remote, connection, .. } = &self.running[&node];
            let expected = View::of_engine(&mut self.cluster, *connection, &about);
            loop {
                let about = about.clone();
                let live = remote.run(async move |client| View::of_live(client, &about).await);
                if live == expected {
                    break;
                }
                if Instant::now() > deadline {
                    panic!(
                        "node {node} says {live:#?}\nthe engine {expected:#?}\nafter {:#?}",
                        self.history
                    );
                }
                std::thread::sleep(Duration::from_millis(2));
            }
        }
    }
}

fn number(node: u32) -> usize {
    usize::try_from(node).unwrap()
}
