//! Edits and reloads the corosync.conf of real daemons.

use crate::live::Node;

/// Replaces the first text with the second.
pub type Edit<'a> = (&'a str, &'a str);

/// Changes the transport, before the daemons start.
pub const UDPU: &[Edit<'_>] = &[("knet", "udpu"), ("aes256", "none"), ("sha256", "none")];

/// Valid syntax, but a timeout below the minimum.
const MISTAKE: Edit<'_> = ("  version: 2\n", "  version: 2\n  join: 1\n");

/// Returns a node's entry in the node list.
pub fn entry(id: u32) -> String {
    format!("  node {{\n    ring0_addr: 10.9.8.{id}\n    nodeid: {id}\n    name: n{id}\n  }}\n")
}

pub fn edit(nodes: &[Node], edits: &[Edit<'_>]) {
    for (from, to) in edits {
        nodes.iter().for_each(|node| node.edit_config(from, to));
    }
}

/// Edits the file of these members, and reloads it.
pub fn accept(nodes: &[Node], edits: &[Edit<'_>]) {
    edit(nodes, edits);
    reload(nodes, 1);
}

/// Makes these members refuse a file with these edits of whole lines, and puts the old file back.
pub fn refuse(nodes: &[Node], edits: &[Edit<'_>]) {
    let mut undo = Vec::new();
    for (index, (from, to)) in edits.iter().chain([&MISTAKE]).enumerate() {
        let marked = format!("# edit {index}\n{to}");
        edit(nodes, &[(from, &marked)]);
        undo.push((marked, from));
    }
    reload(nodes, 7);
    for (marked, original) in undo.iter().rev() {
        edit(nodes, &[(marked, original)]);
    }
}

fn reload(nodes: &[Node], status: i32) {
    nodes[0].tool("corosync-cfgtool", &["-R"]);
    for node in nodes {
        node.wait_until(&format!("the reload has the status {status}"), || {
            let line = node.tool("corosync-cmapctl", &["-g", "config.reload_status"]);
            line.ends_with(&format!("= {status}\n"))
        });
    }
}
