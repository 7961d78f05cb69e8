//! Real corosyncs for the tests of one service each, in network namespaces of their own.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_fixtures::live::{Config, Corosync, Namespace, Network, QbIpcType, available};

/// The token timeout of a cluster: long enough for several clusters on two processors.
const TOKEN: Duration = Duration::from_secs(1);

/// A real corosync, and clients that run in its namespace; ended when this is dropped.
#[derive(Debug)]
pub(crate) struct Node(Corosync);

impl Node {
    /// Starts a daemon in a namespace of its own, and waits until it is quorate.
    pub(crate) fn start(config: &Config) -> Self {
        let node = Self(Corosync::new(config, Arc::new(Namespace::new())));
        node.restart();
        node
    }

    /// Starts the daemon again, and waits until it is quorate.
    pub(crate) fn restart(&self) {
        self.0.start();
        self.wait_for_members(1);
    }

    /// Waits until the node has `count` members around it, itself included, and is quorate, for which a
    /// quorum device of its configuration may have to vote first.
    pub(crate) fn wait_for_members(&self, count: usize) {
        self.0.wait_until("the node is up", || {
            let status = self.fields("corosync-quorumtool", &["-s"]);
            let nodes = status.get("Nodes").and_then(|nodes| nodes.parse().ok());
            let is_quorate = status.get("Quorate").is_some_and(|quorate| quorate == "Yes");
            nodes == Some(count) && (is_quorate || self.0.config().has_qdevice())
        });
    }

    /// Returns a reference value and the result of a query, both from the same state of the cluster.
    ///
    /// On a busy machine a ring or link may break at any time. So this repeats until `reference`
    /// returns the same `Some` before and after the query.
    pub(crate) fn when_stable<R: PartialEq, T: Send>(
        &self,
        reference: impl Fn() -> Option<R>,
        query: impl AsyncFn() -> T + Sync,
    ) -> (R, T) {
        let mut pair = None;
        self.0.wait_until("the cluster is stable in the expected state", || {
            pair = reference().map(|before| (before, self.run(async || query().await)));
            pair.as_ref().is_some_and(|(before, _)| reference().as_ref() == Some(before))
        });
        pair.expect("the wait has ended")
    }

    /// The daemon itself.
    pub(crate) fn corosync(&self) -> &Corosync {
        &self.0
    }

    /// Runs a future on a single-threaded runtime in the node's namespace.
    pub(crate) fn run<T: Send>(&self, future: impl AsyncFnOnce() -> T + Send) -> T {
        self.0.namespace().run(|| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.expect("a runtime can be built").block_on(future())
        })
    }

    /// What a program of corosync prints in the node's namespace.
    pub(crate) fn tool(&self, program: &str, arguments: &[&str]) -> String {
        let output = self.0.namespace().command(program).args(arguments).output();
        String::from_utf8_lossy(&output.expect("it is installed").stdout).into_owned()
    }

    /// The lines `name: value` of what a program of corosync prints.
    pub(crate) fn fields(&self, program: &str, arguments: &[&str]) -> BTreeMap<String, String> {
        let text = self.tool(program, arguments);
        let fields = text.lines().filter_map(|line| line.split_once(':'));
        fields.map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned())).collect()
    }
}

/// Several nodes that reach each other over a bridge of their own.
#[derive(Debug)]
pub(crate) struct Cluster {
    nodes: Vec<Node>,
    network: Network,
}

impl Cluster {
    /// Starts `count` nodes, with ids from 1 on, and waits until all are members.
    pub(crate) fn start(count: usize, qb_ipc_type: QbIpcType) -> Self {
        let network = Network::new(count);
        let config = Config::cluster(qb_ipc_type, count).token(TOKEN);
        let node = |id| Node(Corosync::new(&config, Arc::clone(network.namespace(id))));
        let nodes: Vec<_> = (1..=count).map(node).collect();
        nodes.iter().for_each(|node| node.0.start());
        nodes.iter().for_each(|node| node.wait_for_members(count));
        Self { nodes, network }
    }

    pub(crate) fn node(&self, id: usize) -> &Node {
        &self.nodes[id - 1]
    }

    /// What is between the nodes.
    pub(crate) fn network(&self) -> &Network {
        &self.network
    }
}

/// Runs a case over both transports, at the same time, if real daemons can be started here.
pub(crate) fn over_both_transports(case: impl Fn(QbIpcType) + Sync) {
    if !available(&["corosync", "corosync-quorumtool", "corosync-cmapctl", "corosync-cfgtool"]) {
        return;
    }
    std::thread::scope(|scope| {
        let case = &case;
        let cases = [QbIpcType::Shm, QbIpcType::Socket].map(|qb_ipc_type| {
            let thread = scope.spawn(move || case(qb_ipc_type));
            (qb_ipc_type, thread)
        });
        for (qb_ipc_type, case) in cases {
            if let Err(panic) = case.join() {
                eprintln!("over {qb_ipc_type:?}");
                std::panic::resume_unwind(panic);
            }
        }
    });
}

/// Runs a case on a single node, over both transports.
pub(crate) fn on_live_nodes(case: impl Fn(&Node) + Sync) {
    over_both_transports(|qb_ipc_type| case(&Node::start(&Config::single(qb_ipc_type))));
}
