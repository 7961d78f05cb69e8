//! The manual's steps that restore the quorum when nodes are gone for good, on real daemons.

use quorate_fixtures::live::{Config, Namespace, QbIpcType, Signal, available};
use quorate_tests::live::{Cluster, Node, TOKEN, has_corosync, skip_unless, time_shared};
use quorate_tests::process::start_daemon;

const DEVICE: &str = "device {\nmodel: net\nvotes: 1\nnet {\nhost: 10.9.8.3\ntls: off\n}\n}";

/// Keeps the place of the section while it is removed.
const NO_DEVICE: &str = "# no device";

/// Returns the words in backquotes from `start` to `end`, in the order of the manual.
fn manual(start: &str, end: &str) -> Vec<String> {
    let page = quorate_tests::root().join("docs/operations/pacemaker-recovery.md");
    let page = std::fs::read_to_string(page).unwrap();
    let (_, rest) = page.split_once(start).expect(start);
    let (steps, _) = rest.split_once(end).expect(end);
    steps.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

/// Takes the steps that restore the quorum, as the manual writes and orders them.
fn restore_quorum(survivors: &[Node], has_device: bool, needs_cancel: bool) {
    let node = &survivors[0];
    for code in manual("2. If the remaining nodes have no quorum", "\n3. ") {
        if has_device && code == "device" {
            survivors.iter().for_each(|node| node.edit_config(DEVICE, NO_DEVICE));
        } else if has_device && code.starts_with("corosync-cfgtool") {
            run(node, &code);
            for node in survivors {
                node.wait_until("the device is gone", || {
                    !node.tool("corosync-cmapctl", &["quorum."]).contains("quorum.device")
                });
            }
        } else if needs_cancel && code.starts_with("corosync-cmapctl -s") {
            run(node, &code);
        } else if code.starts_with("corosync-quorumtool -e") {
            run(node, &code.replace("VOTES", &status(node, "Total votes")));
        }
    }
    wait_for_status(survivors, "Quorate", "Yes");
}

fn run(node: &Node, line: &str) {
    let output = node.namespace().command("sh").args(["-c", line]).output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
}

fn status(node: &Node, field: &str) -> String {
    node.fields("corosync-quorumtool", &["-s"]).remove(field).unwrap_or_default()
}

fn wait_for_status(nodes: &[Node], field: &str, value: &str) {
    for node in nodes {
        node.wait_until(&format!("{field}: {value}"), || status(node, field) == value);
    }
}

/// All nodes lose power, and only the first `left` return.
fn recover(nodes: usize, left: usize, option: &str) {
    let cluster =
        Cluster::start_with(nodes, QbIpcType::Shm, |config| time_shared(config.quorum(option)));
    cluster.nodes.iter().for_each(|node| node.end(Signal::TERM));
    restore_quorum(start_survivors(&cluster, left), false, !option.is_empty());
}

/// Starts the first `left` nodes, which are too few for a quorum.
fn start_survivors(cluster: &Cluster, left: usize) -> &[Node] {
    let survivors = &cluster.nodes[..left];
    survivors.iter().for_each(Node::spawn);
    wait_for_status(survivors, "Total votes", &left.to_string());
    survivors.iter().for_each(|node| assert_eq!(status(node, "Quorate"), "No"));
    survivors
}

#[test]
#[ignore = "slow"]
fn one_remaining_node_regains_the_quorum() {
    skip_unless!(has_corosync());
    recover(2, 1, "two_node: 1");
    recover(3, 1, "");
    recover(3, 1, "wait_for_all: 1");
}

#[test]
#[ignore = "slow"]
fn two_of_five_nodes_regain_the_quorum() {
    skip_unless!(has_corosync());
    recover(5, 2, "");
    recover(5, 2, "wait_for_all: 1");
}

#[test]
#[ignore = "slow"]
fn nodes_whose_quorum_device_does_not_run_regain_the_quorum() {
    skip_unless!(has_corosync());
    for (nodes, left, option) in [(2, 1, ""), (4, 2, "wait_for_all: 1")] {
        let config = Config::cluster(QbIpcType::Shm, nodes).token(TOKEN).quorum(option);
        let cluster = Cluster::new(nodes, &time_shared(config.quorum(DEVICE)));
        restore_quorum(start_survivors(&cluster, left), true, true);
    }
}

#[test]
#[ignore = "slow"]
fn a_pair_that_loses_a_node_and_qnetd_recovers_and_gets_its_device_back() {
    skip_unless!(has_corosync() && available(&["corosync-qdevice", "corosync-qnetd"]));
    // The third host runs only qnetd.
    let config = Config::cluster(QbIpcType::Shm, 2).token(TOKEN).quorum(DEVICE);
    let cluster = Cluster::new(3, &time_shared(config));
    let pair = &cluster.nodes[..2];
    let survivor = &pair[..1];
    let lost = cluster.node(2);
    let start_qnetd = || start_daemon(cluster.node(3).namespace(), "corosync-qnetd", "-s off");
    let start_device = |host: &Namespace| start_daemon(host, "corosync-qdevice", "");

    let mut qnetd = start_qnetd();
    pair.iter().for_each(Node::spawn);
    wait_for_status(pair, "Total votes", "2");
    let [kept_device, mut lost_device] =
        [1, 2].map(|id| start_device(cluster.node(id).namespace()));
    wait_for_status(pair, "Total votes", "3");

    qnetd.kill();
    wait_for_status(pair, "Total votes", "2");
    lost_device.kill();
    lost.end(Signal::KILL);
    wait_for_status(survivor, "Quorate", "No");
    restore_quorum(survivor, true, true);

    let _qnetd = start_qnetd();
    lost.edit_config(DEVICE, NO_DEVICE);
    lost.spawn();
    wait_for_status(pair, "Total votes", "2");
    for code in manual("If you removed the quorum device", "\n\n") {
        match code.as_str() {
            "device" => pair.iter().for_each(|node| node.edit_config(NO_DEVICE, DEVICE)),
            line => run(lost, line),
        }
    }
    drop(kept_device);
    let [_device, mut lost_device] = [1, 2].map(|id| start_device(cluster.node(id).namespace()));
    wait_for_status(pair, "Total votes", "3");
    wait_for_status(pair, "Expected votes", "3");

    // The device decides again.
    lost_device.kill();
    lost.end(Signal::KILL);
    wait_for_status(survivor, "Nodes", "1");
    wait_for_status(survivor, "Total votes", "2");
    wait_for_status(survivor, "Quorate", "Yes");
}
