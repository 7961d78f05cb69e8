//! `status` and `nodes` of a cluster with three nodes, next to corosync's own tools.

use serde_json::{Value, json};

use crate::command::corosync::{json, lines, output, quorumtool, text};
use quorate_tests::live::{Cluster, Node, over_both_transports};

/// The state of the link to each node, by id, as `corosync-cfgtool -s` prints it.
fn cfgtool(node: &Node) -> Vec<(String, String)> {
    let text = node.tool("corosync-cfgtool", &["-s"]);
    let rows = text.lines().filter_map(|line| line.trim().strip_prefix("nodeid:"));
    let cells = rows.map(|row| row.split_once(':').expect("a state behind the id"));
    cells.map(|(id, state)| (id.trim().into(), state.trim().into())).collect()
}

/// The same, as the command prints it: the first and the last word of each row.
fn links(node: &Node) -> Vec<(String, String)> {
    let text = text(node, "nodes");
    let words = text.lines().skip(1).map(|row| row.split_whitespace());
    let cells = words.map(|mut row| (row.next().unwrap(), row.next_back().unwrap()));
    cells.map(|(id, state)| (id.into(), state.into())).collect()
}

/// Waits until both tools say the same as the command.
fn agree(node: &Node) {
    let says_the_same = || {
        lines(&text(node, "status")).starts_with(&lines(&quorumtool(node)))
            && links(node) == cfgtool(node)
    };
    node.corosync().wait_until("they agree", says_the_same);
}

/// Node 3, as another shows it.
fn third(state: &str, joins: u32, is_connected: bool) -> Value {
    json!({
        "id": 3, "name": "n3", "local": false, "state": state, "votes": 1, "qdevice": null,
        "joins": joins, "display_name": "n3",
        "links": [{ "link": 0, "address": "10.9.8.3", "connected": is_connected,
            "resolved_address": "10.9.8.3", "mtu": is_connected, "latency_us": is_connected }],
    })
}

/// The nodes, with each measurement replaced by whether there is one.
fn nodes(node: &Node, subcommand: &str) -> Value {
    let mut nodes = json(node, subcommand)["nodes"].take();
    for node in nodes.as_array_mut().unwrap() {
        for key in ["mtu", "latency_us"] {
            node["links"][0][key] = node["links"][0][key].is_u64().into();
        }
    }
    nodes
}

#[test]
fn a_node_is_cut_off_and_comes_back() {
    over_both_transports(|qb_ipc_type| {
        let cluster = Cluster::start(3, qb_ipc_type);
        let [first, last] = [1, 3].map(|id| cluster.node(id));
        let is_shown = |expected: Value| {
            first.corosync().wait_until("node 3 is shown", || nodes(first, "nodes")[2] == expected);
            assert_eq!(nodes(first, "status"), nodes(first, "nodes"));
        };
        is_shown(third("member", 1, true));
        (1..=3).for_each(|id| agree(cluster.node(id)));
        cluster.network().cut(3);
        is_shown(third("dead", 1, false));
        last.corosync().wait_until("it is alone", || json(last, "status")["quorate"] == false);
        assert_eq!(output(last, "status --check").status.code(), Some(4));
        assert_eq!(output(first, "status --check").status.code(), Some(0));
        (1..=3).for_each(|id| agree(cluster.node(id)));
        cluster.network().heal(3);
        is_shown(third("member", 2, true));
        (1..=3).for_each(|id| agree(cluster.node(id)));
        assert_eq!(json(first, "status --node n2")["node_id"], 2);
        let watched = text(first, "watch --count 1");
        assert!(watched.ends_with(": members n1 n2 n3\n"), "{watched}");
    });
}
