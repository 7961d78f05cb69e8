//! corosync-vqsim: the real engine of every node, in a process each, without a network.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use crate::fakes::engine_against_daemons::vqsim::world::Scenario;

/// How long the simulator may take for anything.
const PATIENCE: Duration = Duration::from_secs(60);

/// A comment, which does nothing.
const END: &str = "# end";

/// What the simulator shows of each node.
pub(crate) type Shown = BTreeMap<u32, NodeShown>;

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct NodeShown {
    pub(crate) quorate: bool,
    pub(crate) ring_node: u32,
    pub(crate) ring_seq: u64,
    /// In the order in which they came to their partition.
    pub(crate) members: Vec<u32>,
}

#[derive(Debug)]
pub(crate) struct Simulator {
    child: Child,
    input: Option<ChildStdin>,
    lines: Receiver<String>,
    _folder: tempfile::TempDir,
}

impl Simulator {
    /// Starts all nodes, in partition 0.
    pub(crate) fn start(scenario: &Scenario) -> Self {
        let folder = tempfile::Builder::new().prefix("quorate-vqsim-").tempdir().unwrap();
        let config = folder.path().join("corosync.conf");
        std::fs::write(&config, configuration(scenario)).unwrap();
        // Its option for another configuration file does nothing in 3.1.7.
        let script = "mount --bind \"$0\" /etc/corosync/corosync.conf && exec corosync-vqsim 2>&1";
        let mut child = Command::new("unshare")
            .args(["--mount", "sh", "-c", script])
            .arg(config)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let input = child.stdin.take();
        let output = BufReader::new(child.stdout.take().unwrap());
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Self { child, input, lines, _folder: folder }
    }

    pub(crate) fn command(&mut self, command: &str) {
        let input = self.input.as_mut().unwrap();
        writeln!(input, "{command}").unwrap();
        input.flush().unwrap();
    }

    /// The state of all nodes that run and have printed theirs.
    pub(crate) fn show(&mut self) -> Shown {
        self.command("show");
        self.command(END);
        let mut shown = Shown::new();
        loop {
            let line = self.lines.recv_timeout(PATIENCE).expect("vqsim shows its state");
            // Commands are echoed. What was shown before ours is of no interest.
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
    fn drop(&mut self) {
        if let Some(mut input) = self.input.take() {
            let _ = writeln!(input, "exit");
        }
        reap(&mut self.child, PATIENCE);
    }
}

/// Waits for a program to end, and ends it if it does not.
fn reap(child: &mut Child, within: Duration) {
    let deadline = Instant::now() + within;
    while Instant::now() < deadline {
        if !matches!(child.try_wait(), Ok(None)) {
            return;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    let _ = child.kill();
    let _ = child.wait();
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
