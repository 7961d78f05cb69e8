//! A namespace in which a daemon serves, real or fake.

use std::io::Write;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use quorate_fixtures::live::{Config, Corosync, Namespace, QbIpcType, available, wait_until};

/// The programs that judge.
pub(crate) const TOOLS: [&str; 5] =
    ["corosync", "corosync-quorumtool", "corosync-cmapctl", "corosync-cpgtool", "corosync-cfgtool"];

/// Whatever answers in a namespace.
pub(crate) trait Judged {
    fn namespace(&self) -> &Namespace;

    /// What a program prints, whatever it returns.
    fn run(&self, program: &str, args: &[&str]) -> String {
        let output = self.namespace().command(program).args(args).output().expect("it can be run");
        let [out, err] =
            [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
        out + &err
    }

    fn wait_for_quorum(&self) {
        wait_until("it is quorate", || {
            self.run("corosync-quorumtool", &["-s"]).contains("Quorate:          Yes")
        });
    }
}

/// A corosync of one node.
pub(crate) struct Live {
    namespace: Arc<Namespace>,
    _corosync: Corosync,
}

impl Live {
    pub(crate) fn start(qb_ipc_type: QbIpcType) -> Self {
        let namespace = Arc::new(Namespace::new());
        // As the fake's, which prints it.
        let config = Config::single(qb_ipc_type).token(Duration::from_millis(600));
        let corosync = Corosync::new(&config, Arc::clone(&namespace));
        corosync.start();
        let live = Self { namespace, _corosync: corosync };
        live.wait_for_quorum();
        live
    }
}

impl Judged for Live {
    fn namespace(&self) -> &Namespace {
        &self.namespace
    }
}

/// `fake-corosync`, as a process; killed when this is dropped.
pub(crate) struct Fake {
    namespace: Namespace,
    process: Child,
}

impl Fake {
    pub(crate) fn start(qb_ipc_type: QbIpcType, nodes: u32) -> Self {
        Self::play(qb_ipc_type, nodes, "")
    }

    /// Starts it with a script.
    pub(crate) fn play(qb_ipc_type: QbIpcType, nodes: u32, script: &str) -> Self {
        let namespace = Namespace::new();
        let transport = match qb_ipc_type {
            QbIpcType::Shm => "shm",
            QbIpcType::Socket => "socket",
        };
        let mut process = Command::new("ip")
            .args(["netns", "exec", namespace.name(), &quorate_tests::program("fake-corosync")])
            .args(["--transport", transport, "--nodes", &nodes.to_string(), "--script", "-"])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .expect("it can be run");
        // It reads to the end, which is here.
        let mut stdin = process.stdin.take().expect("it is piped");
        stdin.write_all(script.as_bytes()).expect("it reads");
        drop(stdin);
        let fake = Self { namespace, process };
        fake.wait_for_quorum();
        fake
    }
}

impl Judged for Fake {
    fn namespace(&self) -> &Namespace {
        &self.namespace
    }
}

impl Drop for Fake {
    fn drop(&mut self) {
        // Its files are removed if it ends by itself.
        let pid = rustix::process::Pid::from_child(&self.process);
        let _ = rustix::process::kill_process(pid, rustix::process::Signal::TERM);
        let _ = self.process.wait();
    }
}

/// Compares what a program prints of a real daemon and of a fake, over both transports.
pub(crate) fn prints_the_same(program: &str, args: &[&str], comparable: impl Fn(&str) -> String) {
    if !available(&TOOLS) {
        return;
    }
    for qb_ipc_type in [QbIpcType::Shm, QbIpcType::Socket] {
        let live = comparable(&Live::start(qb_ipc_type).run(program, args));
        let fake = comparable(&Fake::start(qb_ipc_type, 1).run(program, args));
        assert_eq!(fake, live, "{program} {args:?} over {qb_ipc_type:?}");
        assert!(!live.is_empty());
    }
}
