//! `doctor` and `reload` beside a real daemon whose file is edited.

use std::fs;

use quorate_fixtures::live::{Config, Namespace, QbIpcType, Signal, available};
use quorate_tests::live::{Node, skip_unless};
use quorate_tests::process::stderr;

use super::pair::with_own_hosts;
use super::{edited, sample};
use crate::corosync::{output, text};
use crate::doctor::Report;
use crate::remedies::follow;
use crate::support::quorate;

fn assert_problem(node: &Node, words: &str) {
    assert!(Report::of_node(node).has_problem("config", words), "{:?}", output(node, "doctor"));
}

fn assert_file_matches(node: &Node) {
    let report = text(node, "doctor --timeout 1min");
    assert!(report.contains("/run/node/corosync.conf matches the running"), "{report}");
    assert!(!report.contains("corosync -t"), "{report}");
}

#[test]
fn doctor_compares_the_file_with_a_running_daemon() {
    skip_unless!(available(&["corosync", "corosync-quorumtool"]));
    let node = Node::start(&Config::single(QbIpcType::Shm));
    assert_file_matches(&node);
    for (good, bad, expected) in [
        ("nodelist {", "}\nnodelist {", "line 11: unexpected closing brace"),
        ("node/authkey", "node/lost", "Could not open /run/node/lost"),
        ("node/state", "node/lost", "Cannot chdir to state directory /run/node/lost"),
        ("to_syslog: no", "to_logfile: on\nlogfile: /run/lost/log", "/run/lost/log"),
        ("127.0.0.1", "10.9.8.1", "No valid name found for local host"),
    ] {
        node.edit_config(good, bad);
        let report = output(&node, "doctor --timeout 1min");
        let report = String::from_utf8_lossy(&report.stdout);
        assert!(report.contains("would not start") && report.contains(expected), "{report}");
        node.edit_config(bad, good);
    }

    // The dry run leaves the daemon's log alone.
    node.edit_config("to_syslog: no", "to_syslog: no\nto_logfile: yes\nlogfile: /run/node/log");
    assert!(text(&node, "doctor --timeout 1min").contains("logging.logfile"));
    assert!(
        !fs::exists(format!("/proc/{}/root/run/node/log", node.pid().as_raw_nonzero())).unwrap()
    );

    node.edit_config("token: 60000", "token: 50000");
    assert_problem(&node, "totem.token (line 8: 50000; running: 60000)");
    follow(&node, &Report::of_node(&node), "config", "quorate reload");
    assert_file_matches(&node);

    node.edit_config("transport: knet", "transport: udpu");
    node.edit_config("aes256", "none");
    node.edit_config("sha256", "none");
    let reload = output(&node, "reload --timeout 1min");
    assert!(reload.status.success(), "{reload:?}");
    assert!(stderr(&reload).contains("a reload does not apply totem.transport"), "{reload:?}");
    assert_eq!(Report::of_node(&node).plan(), ["full_restart"]);
    node.end(Signal::TERM);
    node.restart();
    assert_file_matches(&node);
    assert!(text(&node, "doctor --timeout 1min").contains("a default build of corosync after"));

    // These reloads leave no trace of the running values in cmap.
    node.edit_config("transport: udpu", "");
    node.edit_config("quorum {", "quorum {\nwait_for_all: 1");
    assert!(output(&node, "reload --timeout 1min").status.success());
    assert_problem(&node, "totem.transport (file: knet; running: udp or udpu)");
    assert_problem(&node, "quorum.wait_for_all");
}

#[test]
fn doctor_checks_the_file_without_a_daemon() {
    skip_unless!(available(&["corosync"]));
    let namespace = Namespace::new();
    let file = tempfile::NamedTempFile::new().unwrap();
    let good = edited(&sample("two-nodes"), "10.9.8.1", "127.0.0.1");
    for (text, expected) in [
        (good.clone(), "`corosync -t` accepts"),
        (edited(&good, "nodeid: 2", "nodeid: 1"), "line 34: Nodeid 1 appears twice"),
        (edited(&good, "ttl: 1", "ttl: 2"), "Can only set ttl on multicast transport"),
    ] {
        fs::write(&file, text).unwrap();
        let mut doctor = quorate("doctor --timeout 1min --config");
        let output = namespace.run(|| doctor.arg(file.path()).output().unwrap());
        assert_eq!(output.status.code(), Some(3));
        assert!(String::from_utf8_lossy(&output.stdout).contains(expected), "{output:?}");
    }
}

#[test]
fn doctor_reports_a_mistake_in_the_file_without_an_answer_from_corosync() {
    skip_unless!(available(&["corosync"]));
    let namespace = Namespace::new();
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, edited(&sample("two-nodes"), "10.9.8.1", "a1")).unwrap();
    with_own_hosts(|set_hosts| {
        set_hosts("127.0.0.1 a1\n");
        let mut doctor = quorate("doctor --json --timeout 1min --config");
        let report = Report::of(&namespace.run(|| doctor.arg(file.path()).output().unwrap()));
        assert!(report.has_problem("config", "a1 resolves to the loopback address"), "{report:?}");
        assert!(!report.with_verdict("ok").contains(&"config"), "{report:?}");
    });
}
