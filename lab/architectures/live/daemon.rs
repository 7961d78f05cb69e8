//! A corosync of one node, and its tools.

use std::fs;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use quorate_fixtures::live::{Config, Corosync, Namespace, QbIpcType, available};
use quorate_tests::live::skip_unless;
use votequorum::RingId;

pub(crate) const NODE: u32 = 1;

/// The sequence number that the daemon starts from. Its bytes differ, so that a misplaced one shows.
const STORED_SEQ: u64 = 0x0102_0304_0506_0700;

/// The time limit of one scenario.
const PATIENCE: Duration = Duration::from_secs(300);

pub(crate) struct Daemon {
    pub(crate) transport: QbIpcType,
}

impl Daemon {
    /// Returns the ring id that `corosync-quorumtool` shows.
    pub(crate) fn ring_id(&self) -> RingId {
        let status = run("corosync-quorumtool", &["-s"]);
        let ring_id: RingId = field(&status, "Ring ID").parse().unwrap();
        assert!(ring_id.seq > STORED_SEQ, "{status}");
        ring_id
    }
}

/// Runs a scenario in the network namespace of a quorate daemon, once for each transport.
pub(crate) fn on_both_transports(scenario: impl AsyncFn(&Daemon) + Sync) {
    skip_unless!(available(&["corosync", "corosync-quorumtool"]));
    for transport in [QbIpcType::Shm, QbIpcType::Socket] {
        println!("over {transport:?}");
        let namespace = Arc::new(Namespace::new());
        // An emulated daemon with real-time priority would starve the machine.
        let config = Config::single(transport).section("system {\n  sched_rr: no\n}");
        let corosync = Corosync::new(&config, Arc::clone(&namespace));
        let state = std::env::temp_dir().join(namespace.name()).join("state");
        fs::write(state.join(format!("ringid_{NODE}")), STORED_SEQ.to_ne_bytes()).unwrap();
        corosync.start();
        corosync.wait_until("the daemon serves", || corosync.stderr().contains("ready to provide"));
        namespace.run(|| block_on(scenario(&Daemon { transport })));
    }
}

pub(crate) fn block_on(scenario: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let limited = async { tokio::time::timeout(PATIENCE, scenario).await };
    runtime.block_on(limited).expect("the scenario ends");
}

/// Runs a program that has to succeed, and returns its output.
pub(crate) fn run(program: &str, arguments: &[&str]) -> String {
    let limit = PATIENCE.as_secs().to_string();
    let output = Command::new("timeout").args([&limit, program]).args(arguments).output().unwrap();
    assert!(output.status.success(), "{program} {arguments:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the value in the line `NAME: VALUE` of a tool's output.
pub(crate) fn field<'a>(output: &'a str, name: &str) -> &'a str {
    let value = output.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    value.unwrap_or_else(|| panic!("no {name} in:\n{output}")).trim()
}
