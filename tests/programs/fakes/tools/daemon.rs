//! A real or fake daemon in its own network namespace.

use std::process::Stdio;
use std::time::Duration;

use quorate_fixtures::live::{Config, Namespace, QbIpcType, available, wait_until};
use quorate_tests::live::Node;
use quorate_tests::process::Running;

/// The programs that these tests need.
pub(crate) const TOOLS: [&str; 5] =
    ["corosync", "corosync-quorumtool", "corosync-cmapctl", "corosync-cpgtool", "corosync-cfgtool"];

/// A daemon that corosync's tools can be run against.
pub(crate) trait Judged {
    fn namespace(&self) -> &Namespace;

    /// Returns a program's standard output and standard error, whatever its exit status.
    fn run_tool(&self, program: &str, args: &[&str]) -> String {
        let output =
            self.namespace().command(program).args(args).output().expect("the tool is installed");
        let [out, err] =
            [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
        out + &err
    }

    fn wait_for_quorum(&self) {
        wait_until("the daemon is quorate", || {
            self.run_tool("corosync-quorumtool", &["-s"]).contains("Quorate:          Yes")
        });
    }
}

/// Starts a corosync of one node.
pub(crate) fn start_live(qb_ipc_type: QbIpcType) -> Node {
    // This is the fake's token timeout, which appears in the compared output.
    Node::start(&Config::single(qb_ipc_type).token(Duration::from_millis(600)))
}

impl Judged for Node {
    fn namespace(&self) -> &Namespace {
        self.corosync().namespace()
    }
}

/// A process of `fake-corosync`, in its own namespace.
pub(crate) struct Fake {
    _process: Running,
    namespace: Namespace,
}

impl Fake {
    pub(crate) fn start(qb_ipc_type: QbIpcType, nodes: u32) -> Self {
        Self::play(qb_ipc_type, nodes, "")
    }

    /// Starts the fake with a script.
    pub(crate) fn play(qb_ipc_type: QbIpcType, nodes: u32, script: &str) -> Self {
        let namespace = Namespace::new();
        let transport = match qb_ipc_type {
            QbIpcType::Shm => "shm",
            QbIpcType::Socket => "socket",
        };
        let mut command = namespace.command(quorate_tests::program("fake-corosync"));
        command.args(["--transport", transport, "--nodes", &nodes.to_string(), "--script", "-"]);
        let mut process = Running::redirected(command.stdin(Stdio::piped()).stdout(Stdio::null()));
        // The fake starts once it has read the whole script.
        process.write_line(script);
        process.close_stdin();
        let fake = Self { _process: process, namespace };
        fake.wait_for_quorum();
        fake
    }
}

impl Judged for Fake {
    fn namespace(&self) -> &Namespace {
        &self.namespace
    }
}

/// Asserts that a program prints the same for corosync and for the fake, over both transports.
pub(crate) fn prints_the_same(program: &str, args: &[&str], comparable: impl Fn(&str) -> String) {
    if !available(&TOOLS) {
        return;
    }
    for qb_ipc_type in [QbIpcType::Shm, QbIpcType::Socket] {
        let live = comparable(&start_live(qb_ipc_type).run_tool(program, args));
        let fake = comparable(&Fake::start(qb_ipc_type, 1).run_tool(program, args));
        assert_eq!(fake, live, "{program} {args:?} over {qb_ipc_type:?}");
        assert!(!live.is_empty());
    }
}
