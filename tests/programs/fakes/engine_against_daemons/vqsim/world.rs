//! The simulator and the engine, going through the same.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_codec::corosync::NodeId;
use quorate_fixtures::corosync::engine::{Cluster, Config};

use crate::fakes::engine_against_daemons::vqsim::change::{Change, PARTITIONS, Partition};
use crate::fakes::engine_against_daemons::vqsim::simulator::{NodeShown, Shown, Simulator};

/// How long the simulator may take to agree with the engine.
const PATIENCE: Duration = Duration::from_secs(60);

/// How often in a row it has to agree, lest it does so in passing.
const AGREEMENTS: u32 = 3;

/// A configuration, in both languages.
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    pub(crate) config: Config,
    /// What corosync.conf has in its `quorum` section.
    pub(crate) quorum: &'static str,
    /// Votes of the first nodes; the others have one.
    pub(crate) votes: &'static [u32],
}

pub(crate) struct World {
    simulator: Simulator,
    pub(crate) cluster: Cluster,
    partitions: [Partition; PARTITIONS],
    history: Vec<String>,
}

impl World {
    /// All nodes run, in partition 0.
    pub(crate) fn new(scenario: &Scenario) -> Self {
        let simulator = Simulator::start(scenario);
        let nodes: Vec<_> = scenario.config.nodes().map(NodeId::get).collect();
        let mut world = Self {
            simulator,
            cluster: Cluster::new(scenario.config.clone()).unwrap(),
            partitions: Default::default(),
            history: Vec::new(),
        };
        for node in nodes {
            world.cluster.start([node]).unwrap();
            world.partitions[0].nodes.push(node);
            world.partitions[0].ring_seq += 4;
        }
        world.cluster.advance(Duration::ZERO);
        world.compare();
        world
    }

    /// The nodes of each partition.
    pub(crate) fn partitions(&self) -> Vec<&[u32]> {
        self.partitions.iter().map(|partition| &partition.nodes[..]).collect()
    }

    pub(crate) fn running(&self) -> Vec<u32> {
        self.partitions.iter().flat_map(|partition| partition.nodes.clone()).collect()
    }

    /// Whether something can happen that makes a difference, and leaves all nodes sorted.
    pub(crate) fn allows(&self, change: &Change) -> bool {
        let mut after = self.partitions.clone();
        change.apply(&mut after);
        let changes =
            (0..PARTITIONS).any(|index| after[index].nodes != self.partitions[index].nodes);
        changes && after.iter().all(|partition| partition.nodes.is_sorted())
    }

    pub(crate) fn change(&mut self, change: &Change) {
        self.command(&change.to_string());
        change.apply(&mut self.partitions);
        match change {
            Change::Up { node, partition } => {
                // It makes no difference on which side a node is that does not run.
                self.cluster.partition(&[&self.partitions[*partition].nodes]).unwrap();
                self.cluster.start([*node]).unwrap();
            }
            Change::Down { node } => self.cluster.crash(*node).unwrap(),
            Change::Move { .. } | Change::Join { .. } => self.all_form_anew(),
        }
        self.cluster.advance(self.cluster.now());
    }

    /// Has the simulator do something that changes no membership.
    pub(crate) fn command(&mut self, command: &str) {
        self.simulator.command(command);
        self.history.push(command.to_owned());
    }

    /// Lets time pass in both.
    pub(crate) fn pass(&mut self, time: Duration) {
        // The simulator's clock is the real one.
        std::thread::sleep(time);
        self.cluster.advance(self.cluster.now() + time);
        if !time.is_zero() {
            self.history.push(format!("# {time:?}"));
        }
    }

    /// Every partition forms a new ring, whether its members have changed or not.
    pub(crate) fn all_form_anew(&mut self) {
        let before: BTreeMap<_, _> = self
            .running()
            .into_iter()
            .map(|node| (node, self.cluster.membership(node).map(|(ring, _)| ring)))
            .collect();
        let sides: Vec<_> = self.partitions.iter().map(|partition| &partition.nodes[..]).collect();
        self.cluster.partition(&sides).unwrap();
        for node in self.partitions.iter().filter_map(|partition| partition.nodes.first()) {
            if self.cluster.membership(*node).map(|(ring, _)| ring) == before[node] {
                self.cluster.reform(*node).unwrap();
            }
        }
    }

    /// Waits until the simulator shows what the engine reports.
    pub(crate) fn compare(&mut self) {
        let deadline = Instant::now() + PATIENCE;
        let mut agreements = 0;
        while agreements < AGREEMENTS {
            let shown = self.simulator.show();
            match self.differences(&shown) {
                None => agreements += 1,
                Some(difference) if Instant::now() > deadline => {
                    panic!("{difference}\nafter {:#?}\nvqsim: {shown:#?}", self.history)
                }
                Some(_) => agreements = 0,
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// The differences between the simulator's output and the engine's.
    fn differences(&self, shown: &Shown) -> Option<String> {
        let running = self.partitions.iter().map(|partition| partition.nodes.len()).sum::<usize>();
        if shown.len() != running {
            return Some(format!("{running} nodes run"));
        }
        for partition in &self.partitions {
            for node in &partition.nodes {
                let Some(shown) = shown.get(node) else { return Some(format!("{node} runs")) };
                let (ring, members) = self.cluster.membership(*node).unwrap();
                let expected = NodeShown {
                    quorate: self.cluster.is_quorate(*node).unwrap(),
                    ring_node: ring.node.get(),
                    ring_seq: partition.ring_seq,
                    members: members.iter().map(|node| node.get()).collect(),
                };
                if *shown != expected {
                    return Some(format!("node {node}: {expected:?}"));
                }
            }
        }
        None
    }
}
