//! `quorate notify` and `quorate qdevice run`, while a real corosync is restarted, killed and stopped.

use std::fs;

use quorate_fixtures::live::{Config, QbIpcType, Signal, available};
use serde_json::Value;
use tempfile::tempdir;

use crate::command::process::{Running, quorate};
use quorate_tests::live::Node;

fn start(node: &Node, words: &str) -> Running {
    node.corosync().namespace().run(|| Running::start(&mut quorate(words)))
}

fn wait_for(notify: &mut Running, quorate: &str) -> Value {
    notify.wait_for(quorate, |line| line["quorate"] == quorate)
}

/// The node has one vote of two: it is quorate if, and only if, its quorum device votes yes.
#[test]
fn a_device_decides_over_all_outages() {
    if !available(&["corosync", "corosync-quorumtool"]) {
        return;
    }
    let dir = tempdir().unwrap();
    let file = dir.path().join("file");
    let node = Node::start(&Config::single(QbIpcType::Shm).qdevice(3_000, 10_000));
    let mut notify = start(&node, "notify --json --exec true");
    assert_eq!(wait_for(&mut notify, "no")["reason"], "start");
    let device = format!("qdevice run Example --json --file {}", file.display());
    let mut device = start(&node, &device);
    fs::write(&file, "").unwrap();
    let yes = wait_for(&mut notify, "yes");
    assert_eq!((&yes["reason"], &yes["node_name"]), (&"quorum".into(), &"n1".into()));
    assert_eq!(node.fields("corosync-quorumtool", &["-s"])["Quorate"], "Yes");
    fs::remove_file(&file).unwrap();
    wait_for(&mut notify, "no");
    fs::write(&file, "").unwrap();
    wait_for(&mut notify, "yes");
    for signal in [Signal::TERM, Signal::KILL] {
        node.corosync().end(signal);
        assert_eq!(wait_for(&mut notify, "unknown")["reason"], "lost");
        node.restart();
        wait_for(&mut notify, "yes");
    }
    node.corosync().signal(Signal::STOP);
    assert_eq!(wait_for(&mut notify, "unknown")["reason"], "silent");
    node.corosync().signal(Signal::CONT);
    wait_for(&mut notify, "yes");
    device.signal(Signal::TERM);
    assert_eq!(device.wait(), Some(0));
    wait_for(&mut notify, "no");
    assert!(!node.tool("corosync-quorumtool", &["-s"]).contains("Example"), "it has unregistered");
}
