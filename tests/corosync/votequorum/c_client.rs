//! corosync's own C library behaves the same against the fake as against a real daemon.

use std::process::ExitStatus;
use std::sync::Arc;

use quorate_fixtures::corosync::engine::{Config as FakeConfig, Device};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use quorate_fixtures::live::{Config, Namespace, QbIpcType, c_program};
use quorate_tests::fake::{Fake, connection_type};
use quorate_tests::live::{Node, for_both_transports, has_corosync};
use quorate_tests::process::Running;

/// Builds the C client. Returns `None` if that is skipped.
fn client() -> Option<String> {
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/corosync/votequorum/c/client.c");
    has_corosync().then(|| c_program(source, "votequorum", env!("CARGO_TARGET_TMPDIR"))).flatten()
}

/// Runs one of the client's cases in a daemon's namespace.
fn run(client: &str, namespace: &Namespace, args: &[&str]) -> ExitStatus {
    namespace.command(client).args(args).status().expect("it can be run")
}

/// Starts a fake under corosync's own name, the only one that the C library knows.
fn start_fake(namespace: &Arc<Namespace>, transport: QbIpcType, config: FakeConfig) -> Fake {
    Fake::start_in(
        namespace,
        FakeCorosync::builder(config).connection_type(connection_type(transport)),
    )
}

/// Runs a case against a real daemon and a fake, over both transports.
fn against_both(args: &[&str], live: impl Fn(Config) -> Config + Sync, fake: &FakeConfig) {
    let Some(client) = client() else { return };
    for_both_transports(|transport| {
        let node = Node::start(&live(Config::single(transport)));
        let status = run(&client, node.namespace(), args);
        assert!(status.success(), "a real corosync over {transport:?}: {status}");

        let namespace = Arc::new(Namespace::new());
        let _fake = start_fake(&namespace, transport, fake.clone());
        let status = run(&client, &namespace, args);
        assert!(status.success(), "a fake over {transport:?}: {status}");
    });
}

#[test]
fn libvotequorum_completes_every_call() {
    against_both(&["calls"], |config| config, &FakeConfig::new([1]));
}

#[test]
fn libvotequorum_tracks_and_dispatches() {
    against_both(&["tracking"], |config| config, &FakeConfig::new([1]));
}

#[test]
fn libvotequorum_runs_a_quorum_device() {
    let fake = FakeConfig::new([1]).device(Device::new().votes(1));
    against_both(&["qdevice"], |config| config.qdevice(10_000, 30_000), &fake);
}

#[test]
fn libvotequorum_connects_hundreds_of_times() {
    against_both(&["comeandgo", "300"], |config| config, &FakeConfig::new([1]));
}

#[test]
fn the_daemon_survives_killed_c_clients() {
    against_both(&["killed", "50"], |config| config, &FakeConfig::new([1]));
}

/// Only the fake can be made to flood a client.
#[test]
fn libvotequorum_receives_a_flood_of_events() {
    let Some(client) = client() else { return };
    for_both_transports(|transport| {
        let namespace = Arc::new(Namespace::new());
        let fake = start_fake(&namespace, transport, FakeConfig::new([1]));
        let mut process = Running::start(namespace.command(&client).args(["flood", "30000"]));
        assert_eq!(process.line().unwrap(), "tracking");
        fake.inject(Fault::Flood(30_000));
        assert_eq!(process.wait(), Some(0), "over {transport:?}");
    });
}
