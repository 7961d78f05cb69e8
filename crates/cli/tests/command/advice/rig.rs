//! Real nodes whose corosync, corosync-qdevice and qnetd a test starts and stops one by one.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_fixtures::live::{Config, Network, QbIpcType, Signal, available};
use quorate_tests::live::{Node, TOKEN, time_shared};
use quorate_tests::process::{Running, json_lines, start_daemon, stderr};
use serde_json::{Value, json};

use crate::remedies::shell;

pub(super) fn has_daemons() -> bool {
    available(&["corosync", "corosync-qdevice", "corosync-qnetd", "nft"])
}

/// The host of qnetd, which is not a node.
const QNETD: usize = 6;

/// Returns the section `device`. `votes` is its line of that name, if it has one.
pub(super) fn device(algorithm: &str, votes: &str) -> String {
    let net = format!("net {{\nhost: 10.9.8.{QNETD}\ntls: off\nalgorithm: {algorithm}\n}}");
    format!("device {{\nmodel: net\n{votes}\n{net}\n}}")
}

pub(super) struct Rig {
    devices: BTreeMap<usize, Running>,
    qnetd: Option<Running>,
    nodes: Vec<Node>,
    network: Network,
}

impl Rig {
    /// Prepares up to five nodes that have these lines in `quorum`. No daemon runs yet.
    pub(super) fn new(count: usize, quorum: &str) -> Self {
        let network = Network::new(QNETD);
        let config = time_shared(Config::cluster(QbIpcType::Shm, count).token(TOKEN));
        let config = config.quorum(quorum);
        let node = |id| Node::new(&config, Arc::clone(network.namespace(id)));
        let nodes = (1..=count).map(node).collect();
        Self { devices: BTreeMap::new(), qnetd: None, nodes, network }
    }

    /// Starts a pair whose device has one vote, and waits until it votes.
    pub(super) fn pair(algorithm: &str) -> Self {
        let mut rig = Self::new(2, &device(algorithm, "votes: 1"));
        rig.start_qnetd();
        rig.start(&[1, 2]);
        rig.start_devices(&[1, 2]);
        rig.wait_for_votes(&[1, 2], 3, "yes");
        rig
    }

    pub(super) fn node(&self, id: usize) -> &Node {
        &self.nodes[id - 1]
    }

    /// Starts corosync on these nodes, and waits until each has the others as members.
    pub(super) fn start(&self, ids: &[usize]) {
        ids.iter().for_each(|id| self.node(*id).spawn());
        self.wait_for_members(ids);
    }

    pub(super) fn wait_for_members(&self, ids: &[usize]) {
        self.wait_for(ids, "the nodes have joined", |status| {
            let members = status["members"].as_array();
            members.is_some_and(|members| ids.iter().all(|id| members.contains(&json!(id))))
        });
    }

    pub(super) fn start_qnetd(&mut self) {
        self.qnetd = Some(start_daemon(self.network.namespace(QNETD), "corosync-qnetd", "-s off"));
    }

    pub(super) fn kill_qnetd(&mut self) {
        self.qnetd.take().unwrap().kill();
    }

    /// Kills a node's corosync-qdevice and its corosync.
    pub(super) fn crash(&mut self, id: usize) {
        self.devices.remove(&id).unwrap().kill();
        self.node(id).end(Signal::KILL);
    }

    /// Starts corosync-qdevice on these nodes, after stopping any that runs there.
    pub(super) fn start_devices(&mut self, ids: &[usize]) {
        for id in ids {
            self.devices.remove(id);
            let device = start_daemon(self.network.namespace(*id), "corosync-qdevice", "");
            self.devices.insert(*id, device);
        }
    }

    pub(super) fn count_running_devices(&mut self) -> usize {
        self.devices.values_mut().map(|device| usize::from(device.is_running())).sum()
    }

    /// Runs a subcommand with `--yes`. It must succeed. Returns its warnings.
    #[track_caller]
    pub(super) fn warnings(&self, id: usize, words: &str) -> String {
        self.warnings_as_written(id, &format!("{words} --yes"))
    }

    /// Like [`warnings`](Self::warnings), but gives no consent of its own.
    #[track_caller]
    pub(super) fn warnings_as_written(&self, id: usize, words: &str) -> String {
        let output = shell(self.node(id), &format!("quorate {words} --timeout 1min"));
        assert!(output.status.success(), "{words}: {output:?}");
        stderr(&output).into()
    }

    pub(super) fn status(&self, id: usize) -> Value {
        json_lines(&shell(self.node(id), "quorate status --json")).remove(0)
    }

    /// Waits until these nodes count `total` votes as present, and have this `quorum_state`.
    pub(super) fn wait_for_votes(&self, ids: &[usize], total: u32, state: &str) {
        self.wait_for(ids, &format!("{total} votes, and the quorum state {state}"), |status| {
            status["total_votes"] == total && status["quorum_state"] == state
        });
    }

    fn wait_for(&self, ids: &[usize], what: &str, holds: impl Fn(&Value) -> bool) {
        for id in ids {
            self.node(*id).wait_until(what, || holds(&self.status(*id)));
        }
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        // SIGTERM would make a device wait for a corosync that may not answer.
        self.devices.values_mut().for_each(|device| _ = device.kill());
    }
}
