//! corosync-vqsim: the real engine of every node, in a process each, without a network.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};

use quorate_tests::process::Running;

use crate::fakes::engine_against_daemons::vqsim::world::Scenario;

/// A comment. Its echo marks the end of the previous command's output.
const END: &str = "# end";

/// What the simulator shows of each node.
pub(crate) type Shown = BTreeMap<u32, NodeShown>;

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct NodeShown {
    pub(crate) quorate: bool,
    pub(crate) ring_node: u32,
    pub(crate) ring_seq: u64,
    /// In the order in which they joined their partition.
    pub(crate) members: Vec<u32>,
}

#[derive(Debug)]
pub(crate) struct Simulator {
    process: Running,
    _folder: tempfile::TempDir,
}

impl Simulator {
    /// Starts all nodes, in partition 0.
    pub(crate) fn start(scenario: &Scenario) -> Self {
        let folder = tempfile::Builder::new().prefix("quorate-vqsim-").tempdir().unwrap();
        let config = folder.path().join("corosync.conf");
        std::fs::write(&config, configuration(scenario)).unwrap();
        // vqsim's option for a configuration file has no effect in 3.1.7.
        let script = "mount --bind \"$0\" /etc/corosync/corosync.conf && exec corosync-vqsim 2>&1";
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", script]).arg(config).stdin(Stdio::piped());
        Self { process: Running::start(&mut command), _folder: folder }
    }

    pub(crate) fn command(&mut self, command: &str) {
        self.process.write_line(command);
    }

    /// Returns the state of every running node that has printed one.
    pub(crate) fn show(&mut self) -> Shown {
        self.command("show");
        self.command(END);
        let mut shown = Shown::new();
        loop {
            let line = self.process.line().expect("vqsim shows its state");
            // Commands are echoed, and any state before the echo of `show` is stale.
            if line.ends_with("show") {
                shown.clear();
            } else if line.ends_with(END) {
                return shown;
            } else if let Some((node, state)) = parse(&line) {
                shown.insert(node, state);
            }
        }
    }
}

impl Drop for Simulator {
    /// Unlike SIGTERM, `exit` also ends the processes of the nodes.
    fn drop(&mut self) {
        if self.process.is_running() {
            self.process.write_line("exit");
            self.process.wait();
        }
    }
}

fn configuration(scenario: &Scenario) -> String {
    let mut text = String::from("totem {\n version: 2\n cluster_name: t\n}\nnodelist {\n");
    let votes = scenario.votes.iter().chain(std::iter::repeat(&1));
    for (node, votes) in scenario.config.nodes().zip(votes) {
        text += &format!(" node {{\n  ring0_addr: 127.0.0.{node}\n  nodeid: {node}\n");
        text += &format!("  quorum_votes: {votes}\n }}\n");
    }
    text += "}\nquorum {\n provider: corosync_votequorum\n";
    text += scenario.quorum;
    text + "\n}\nlogging {\n to_stderr: no\n to_syslog: no\n}\n"
}

/// Reads `PARTITION:NODE: q=0 ring=[NODE.HEX] nodes=[1 2 3]`.
fn parse(line: &str) -> Option<(u32, NodeShown)> {
    let (_, rest) = line.split_once(':')?;
    let (node, rest) = rest.split_once(": q=")?;
    let (quorate, rest) = rest.split_once(" ring=[")?;
    let (ring, rest) = rest.split_once("] nodes=[")?;
    let (ring_node, ring_seq) = ring.split_once('.')?;
    let members = rest.strip_suffix(']')?.split(' ');
    let shown = NodeShown {
        quorate: quorate == "1",
        ring_node: ring_node.parse().ok()?,
        ring_seq: u64::from_str_radix(ring_seq, 16).ok()?,
        members: members.map(|node| node.parse().ok()).collect::<Option<_>>()?,
    };
    Some((node.parse().ok()?, shown))
}
