//! The manual's steps that restore the quorum when nodes are gone for good, on real daemons.

use quorate_fixtures::live::{QbIpcType, Signal};
use quorate_tests::live::{Cluster, Node, has_corosync, skip_unless, time_shared};

/// Runs the commands that change the quorum, as the manual writes and orders them.
fn follow_manual(node: &Node, waits_for_all: bool) {
    let page = quorate_tests::root().join("docs/operations/pacemaker-recovery.md");
    let page = std::fs::read_to_string(page).unwrap();
    let applies = |code: &&str| {
        code.starts_with("corosync-quorumtool -e")
            || (waits_for_all && code.starts_with("corosync-cmapctl -s"))
    };
    for line in page.split('`').filter(applies) {
        let line = line.replace("VOTES", &status(node, "Total votes"));
        let output = node.namespace().command("sh").args(["-c", &line]).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    }
}

fn status(node: &Node, field: &str) -> String {
    node.fields("corosync-quorumtool", &["-s"]).remove(field).unwrap_or_default()
}

/// All nodes lose power, and only the first `left` return.
fn recover(nodes: usize, left: usize, option: &str) {
    let cluster =
        Cluster::start_with(nodes, QbIpcType::Shm, |config| time_shared(config.quorum(option)));
    cluster.nodes.iter().for_each(|node| node.end(Signal::TERM));
    let survivors = &cluster.nodes[..left];
    survivors.iter().for_each(Node::spawn);
    for node in survivors {
        node.wait_until("the survivors meet", || status(node, "Total votes") == left.to_string());
        assert_eq!(status(node, "Quorate"), "No");
    }

    follow_manual(cluster.node(1), !option.is_empty());
    for node in survivors {
        node.wait_until("the quorum is back", || status(node, "Quorate") == "Yes");
    }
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
