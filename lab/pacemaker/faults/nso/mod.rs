//! An NSO system install that runs as an unprivileged user; see `rig/nso-install`.

mod procedures;
mod read_only;
mod start;

use super::{Fault, fault, machines, operator};
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::node::Node;
use crate::trial::Trial;

/// With only `token_file`, `bootstrap` and `durability=normal`.
pub(super) const STOCK: &[Fault] = &[
    fault("system install", start::system_install).lossless(),
    fault("switchover", operator::switchover).lossless(),
    fault("NSO crashes", crash),
    fault("failed starts", start::failures).lossless(),
    fault("hooks between start phases", start::hooks).lossless().spoiling(),
    fault("node replaced", procedures::replace_node).lossless(),
    fault("backup restored", procedures::restore_backup).lossless(),
    fault("daemon upgraded", procedures::upgrade_daemon).lossless().spoiling(),
    fault("models upgraded", procedures::upgrade_models).lossless().spoiling(),
    fault("rule-based HA reported", start::rule_based_ha).lossless(),
    fault("rule-based HA left", procedures::leave_rule_based_ha).lossless().spoiling(),
    fault("agent removed", procedures::remove_agent).lossless().spoiling(),
];

/// With `read_only=true`, a node without a role never accepts a write.
pub(super) const READ_ONLY: &[Fault] = &[
    fault("switchover to each node", read_only::round_trip).lossless(),
    fault("NSO crashes", crash).lossless(),
    fault("power loss", machines::power_loss).lossless(),
    fault("cut off", machines::cut_off).lossless(),
    fault("local writer without a supervisor", read_only::local_writer).lossless(),
    fault("read-only for maintenance", read_only::maintenance).lossless(),
];

/// With the default durability.
pub(super) const STRICT: &[Fault] = &[
    fault("switchover", operator::switchover),
    fault("NSO crashes", crash),
    fault("power loss", machines::power_loss),
];

fn crash(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    primary.kill("ncs");
    vec![Hit::Service(primary)]
}

/// Runs a script with the environment that NSO's tools need.
fn sh(node: Node, script: &str) -> String {
    let environment = ". /opt/ncs/current/ncsrc; export NCS_IPC_ACCESS_FILE=/etc/ncs/ipc_access";
    node.sh(&format!("{environment}\n{script}")).trim_end().to_owned()
}

/// Sends the double a command over its local socket.
pub(crate) fn tell(node: Node, command: &str) -> String {
    sh(node, &format!("fake-confd tell /var/opt/ncs/cdb {command}"))
}

fn is_running(node: Node) -> bool {
    node.run(&["pidof", "ncs"]).is_some()
}

/// The daemon's directory in `/proc`.
fn process(node: Node) -> String {
    format!("/proc/{}", sh(node, r"ss -xlp src /tmp/nso/nso-ipc | grep -oP 'pid=\K\d+'"))
}

fn has_variable(node: Node, assignment: &str) -> bool {
    node.sh(&format!("cat {}/environ", process(node))).split('\0').any(|found| found == assignment)
}

fn standby(node: Node) {
    node.sh(&format!("crm_standby -N {node} -v on"));
    wait_until("the node is in standby", || {
        !is_running(node) && node.run(&["supervisor-pid"]).is_none()
    });
    node.sh("crm_resource --wait");
}

fn bring_back(trial: &Trial<'_>, node: Node) {
    trial.order(&["crm_standby", "-N", &node.to_string(), "-v", "off"]);
}

fn stop_resource(trial: &Trial<'_>) {
    operator::set_meta(trial.primary(), "target-role", "Stopped");
    wait_until("NSO has stopped", || !trial.cluster.nodes.iter().copied().any(is_running));
    trial.order(&["crm_resource", "--wait"]);
}

fn assert_no_failures(trial: &Trial<'_>) {
    trial.cluster.assert_no_complaints();
}

fn clear_failures(trial: &Trial<'_>) {
    trial.order(&["crm_resource", "--cleanup", "--resource", "app"]);
}
