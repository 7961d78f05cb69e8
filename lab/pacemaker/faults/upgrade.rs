//! A cluster that runs the released agent gets this one.

use super::{confd, machines, operator};
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::node::Node;
use crate::trial::Trial;

const AGENT: &str = "/usr/sbin/quorate-confd-ocf";

fn install(node: Node) {
    node.sh(&format!("cp /opt/agent-under-test {AGENT}.new; mv {AGENT}.new {AGENT}"));
}

/// Installs the agent and waits for its supervisor. Neither ConfD nor the roles are disturbed.
fn upgrade(trial: &Trial<'_>, node: Node) {
    let state = || (trial.primary(), node.sh(&format!("pidof {}", confd::CONFD)));
    let before = state();
    // Not installed yet, so that no action can replace the supervisor first.
    let status = node.sh("/opt/agent-under-test status app --json");
    let status: serde_json::Value = serde_json::from_str(&status).expect("the status is JSON");
    assert_eq!(status["role"], if node == before.0 { "primary" } else { "secondary" }, "{status}");
    install(node);
    let is_new = format!("[ /proc/$(supervisor-pid)/exe -ef {AGENT} ]");
    wait_until("the supervisor is replaced", || node.run(&["sh", "-c", &is_new]).is_some());
    trial.wait_until_healthy();
    assert_eq!(state(), before);
}

/// The guide's procedure, with the primary in the middle.
pub(super) fn in_place(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, [first, last]) = (trial.primary(), trial.secondaries());
    for node in [first, primary, last] {
        upgrade(trial, node);
    }
    trial.service_hits()
}

/// The role moves between old and new agents in both directions.
pub(super) fn rolling(trial: &Trial<'_>) -> Vec<Hit> {
    let (last, [first, second]) = (trial.primary(), trial.secondaries());
    upgrade(trial, first);
    operator::move_to(trial, first);
    operator::move_to(trial, second);
    upgrade(trial, second);
    confd::crash(trial);
    trial.wait_until_healthy();
    operator::move_to(trial, last);
    let hits = machines::power_loss(trial);
    trial.wait_for_another_primary(last);
    trial.wait_until_healthy();
    // The next action finds the old supervisor.
    install(last);
    operator::move_to(trial, last);
    [hits, trial.service_hits()].concat()
}

/// All nodes get the agent while the resource is stopped.
pub(super) fn offline(trial: &Trial<'_>) -> Vec<Hit> {
    operator::while_stopped(trial, || trial.cluster.nodes.iter().copied().for_each(install));
    trial.service_hits()
}
