//! Attributes in the configuration of the cluster.

use crate::node::Node;

/// Reads an attribute of the cluster, by its set and its name.
pub(crate) fn get(node: Node, [set, name]: [&str; 2]) -> Option<String> {
    node.run(&["crm_attribute", "-t", "crm_config", "-s", set, "-n", name, "-G", "-q"])
}

/// Writes one. Returns when this node has it.
pub(crate) fn set(node: Node, [set, name]: [&str; 2], value: &str) {
    let set = node.run(&["crm_attribute", "-t", "crm_config", "-s", set, "-n", name, "-v", value]);
    set.expect("this node does not know of any loss of quorum");
}
