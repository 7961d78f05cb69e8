//! The command against a real corosync, next to corosync's own tools.

use quorate_fixtures::live::{Config, QbIpcType, available};
use serde_json::{Value, json};

use crate::command::process::{complaint, json_lines, quorate};
use quorate_tests::live::{Cluster, Node};

/// The tools that ours are compared with.
const TOOLS: [&str; 2] = ["corosync", "corosync-quorumtool"];

/// Starts a cluster whose token timeout is so long that a loaded machine does not split it.
pub(crate) fn stable_cluster(count: usize) -> Cluster {
    let cluster = Cluster::start(count, QbIpcType::Shm);
    let nodes = || (1..=count).map(|id| cluster.node(id));
    // Of two lines with one key, the later counts.
    nodes().for_each(|node| {
        node.corosync().edit_config("token_coefficient", "token: 4000\ntoken_coefficient");
    });
    for node in nodes() {
        node.corosync().wait_until("the token timeout is reloaded", || {
            let token = output(node, "cmap get --quiet runtime.config.totem.token").stdout;
            let is_reloaded = token == b"4000\n";
            if !is_reloaded {
                output(node, "reload");
            }
            is_reloaded
        });
    }
    nodes().for_each(|node| node.wait_for_members(count));
    cluster
}

pub(crate) fn output(node: &Node, words: &str) -> std::process::Output {
    node.corosync().namespace().run(|| quorate(words).output().unwrap())
}

/// What the command prints.
pub(crate) fn text(node: &Node, words: &str) -> String {
    let output = output(node, words);
    assert!(output.status.success() && complaint(&output).is_empty(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// The last line of JSON that the command prints.
pub(crate) fn json(node: &Node, words: &str) -> Value {
    json_lines(&output(node, &format!("--json {words}"))).pop().unwrap()
}

pub(crate) fn quorumtool(node: &Node) -> String {
    node.tool("corosync-quorumtool", &["-s"])
}

/// The lines of a text, without the time.
pub(crate) fn lines(text: &str) -> Vec<&str> {
    text.lines().filter(|line| !line.starts_with("Date:")).collect()
}

/// The text after the heading of a line.
fn value<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(name)).map(str::trim)
}

fn status_is_what_corosync_says(node: &Node) {
    let ours = text(node, "status");
    let theirs = quorumtool(node);
    let (ours, theirs) = (lines(&ours), lines(&theirs));
    assert_eq!(ours[..theirs.len()], theirs);
}

#[test]
fn status_and_a_device() {
    if !available(&TOOLS) {
        return;
    }
    let node = Node::start(&Config::single(QbIpcType::Shm).qdevice(600_000, 30_000));
    status_is_what_corosync_says(&node);
    node.corosync().wait_until("both print the same in the same second", || {
        text(&node, "status").starts_with(&quorumtool(&node))
    });
    for words in [
        "register Example",
        "poll Example yes",
        "master-wins Example yes",
        "poll Example no",
        "update Example Another",
        "poll Another yes",
        "unregister Another",
    ] {
        assert_eq!(json(&node, &format!("qdevice {words}")), json!({ "ok": true }), "{words}");
        // Some of it has to go round the cluster first, even if that has one node.
        node.corosync().wait_until("both say the same", || {
            lines(&text(&node, "status")).starts_with(&lines(&quorumtool(&node)))
        });
        status_is_what_corosync_says(&node);
    }
}

#[test]
fn status_watch_and_bench() {
    if !available(&TOOLS) {
        return;
    }
    let node = Node::start(&Config::single(QbIpcType::Socket));
    status_is_what_corosync_says(&node);
    let output = output(&node, "watch --json --count 2");
    assert!(output.status.success() && complaint(&output).is_empty(), "{output:?}");
    let events = json_lines(&output);
    assert_eq!(events.len(), 2, "{events:?}");
    assert_eq!((&events[0]["event"], &events[0]["nodes"]), (&json!("nodelist"), &json!([1])));
    assert_eq!(events[0]["ring"].as_str(), value(&quorumtool(&node), "Ring ID:"));
    assert_eq!((&events[1]["event"], &events[1]["device"]), (&json!("quorum"), &json!(null)));
    assert_eq!(json(&node, "bench pipeline 100 --in-flight 8")["ops"], 100);
    let sizes = json_lines(&self::output(&node, "bench cpg 20 --size 0,1000,2000000"));
    let sizes: Vec<_> = sizes.iter().map(|line| json!([line["size"], line["ops"]])).collect();
    assert_eq!(sizes, [json!([0, 20]), json!([1000, 20]), json!([2_000_000, 20])]);
    // It does not wait for a flood that does not come.
    let refused = json(&node, "bench drain 5");
    assert_eq!(refused["name"], "CS_ERR_NOT_SUPPORTED", "{refused}");
}
