//! Daemons, each in a network namespace of its own.

use std::ffi::OsStr;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use quorate_fixtures::live::{Config, Corosync, Namespace, Network, QbIpcType};

use crate::Outcome;

/// Datagrams that may wait at a socket of our server, for notifications that are to be there
/// already. The kernel's default is 10.
const DATAGRAMS: &str = "1000";

/// Long enough that a saturated machine does not break the ring.
const TOKEN: Duration = Duration::from_secs(10);

/// Running daemons. They and their namespaces are removed when this is dropped.
pub(crate) struct Host {
    daemons: Daemons,
    namespaces: Vec<Arc<Namespace>>,
    _network: Option<Network>,
}

enum Daemons {
    Corosync(Vec<Corosync>),
    Server(Child),
}

impl Host {
    /// Starts a cluster, and waits until all nodes are members.
    pub(crate) fn corosync(transport: &str, nodes: usize) -> Outcome<Self> {
        Self::corosync_with(transport, nodes, "")
    }

    /// Like [`corosync`](Self::corosync), with another section in the configuration.
    pub(crate) fn corosync_with(transport: &str, nodes: usize, section: &str) -> Outcome<Self> {
        let qb_ipc_type = match transport {
            "shm" => QbIpcType::Shm,
            "socket" => QbIpcType::Socket,
            other => return Err(format!("corosync has no transport {other:?}").into()),
        };
        let network = (nodes > 1).then(|| Network::new(nodes));
        let (config, namespaces): (_, Vec<_>) = match &network {
            None => (Config::single(qb_ipc_type), vec![Arc::new(Namespace::new())]),
            Some(network) => (
                Config::cluster(qb_ipc_type, nodes).token(TOKEN),
                (1..=nodes).map(|node| Arc::clone(network.namespace(node))).collect(),
            ),
        };
        let config = config.section(section);
        let daemons: Vec<_> =
            namespaces.iter().map(|node| Corosync::new(&config, Arc::clone(node))).collect();
        daemons.iter().for_each(Corosync::start);
        for daemon in &daemons {
            daemon.wait_until("all nodes are members", || has_quorum(daemon.namespace(), nodes));
        }
        Ok(Self { daemons: Daemons::Corosync(daemons), namespaces, _network: network })
    }

    /// A server that prints a line when it is up.
    pub(crate) fn server(program: &Path, arguments: &[&str]) -> Outcome<(Self, String)> {
        let namespace = Arc::new(Namespace::new());
        let mut tune = namespace.command("sh");
        tune.args(["-c", "echo \"$0\" > /proc/sys/net/unix/max_dgram_qlen", DATAGRAMS]);
        succeed(&mut tune)?;
        let mut command = namespace.command(program);
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut daemon = command.spawn()?;
        let output = daemon.stdout.take().ok_or("it has no output")?;
        let namespaces = vec![namespace];
        let host = Self { daemons: Daemons::Server(daemon), namespaces, _network: None };
        let mut line = String::new();
        BufReader::new(output).read_line(&mut line)?;
        if line.is_empty() {
            return Err(format!("{} does not start", program.display()).into());
        }
        Ok((host, line))
    }

    /// Pins the daemons to one processor.
    pub(crate) fn run_on(&self, processor: &str) -> Outcome<()> {
        self.pids().iter().try_for_each(|pid| {
            let mut command = Command::new("taskset");
            command.args(["--all-tasks", "--cpu-list", "--pid", processor, pid]);
            succeed(command.stdout(Stdio::null()))
        })
    }

    /// Returns the processor time that all threads of the daemons have used.
    pub(crate) fn processor_time(&self) -> Outcome<Duration> {
        let mut total = Duration::ZERO;
        for pid in self.pids() {
            for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
                let stat = fs::read_to_string(thread?.path().join("schedstat"))?;
                total += Duration::from_nanos(stat.split(' ').next().unwrap_or("").parse()?);
            }
        }
        Ok(total)
    }

    /// Returns a command that runs on the first node.
    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        self.command_on(0, program)
    }

    /// Returns a command that runs on a node, counted from 0.
    pub(crate) fn command_on(&self, node: usize, program: impl AsRef<OsStr>) -> Command {
        self.namespaces[node].command(program)
    }

    fn pids(&self) -> Vec<String> {
        match &self.daemons {
            Daemons::Corosync(nodes) => nodes.iter().map(|node| node.pid().to_string()).collect(),
            Daemons::Server(server) => vec![server.id().to_string()],
        }
    }
}

/// Returns whether a node is in a quorate ring of `nodes` nodes.
fn has_quorum(node: &Namespace, nodes: usize) -> bool {
    let Ok(status) = node.command("corosync-quorumtool").arg("-s").output() else { return false };
    let status = String::from_utf8_lossy(&status.stdout);
    let field = |name: &str| status.lines().find_map(|line| Some(line.strip_prefix(name)?.trim()));
    field("Quorate:") == Some("Yes") && field("Nodes:") == Some(&nodes.to_string())
}

impl Drop for Host {
    fn drop(&mut self) {
        if let Daemons::Server(server) = &mut self.daemons {
            // It cleans up at the end of its input.
            drop(server.stdin.take());
            let _ = server.wait();
        }
    }
}

/// A process that runs beside what is measured; it is ended when this is dropped.
pub(crate) struct Background(Child);

impl Background {
    pub(crate) fn start(mut command: Command) -> Outcome<Self> {
        Ok(Self(command.stdin(Stdio::null()).stdout(Stdio::null()).spawn()?))
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn succeed(command: &mut Command) -> Outcome<()> {
    let status = command.status()?;
    if status.success() { Ok(()) } else { Err(format!("{command:?}: {status}").into()) }
}
