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
    install(node);
    let status = node.sh(&format!("{AGENT} status app --json || true"));
    assert!(!status.contains("is not running"), "{status}");
    let is_new = format!("[ /proc/$(supervisor-pid)/exe -ef {AGENT} ]");
    wait_until("the supervisor is replaced", || node.run(&["sh", "-c", &is_new]).is_some());
    trial.wait_until_healthy();
    assert_eq!(state(), before);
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

/// Both agents have to read the same token from such a file.
pub(super) fn rolling_with_crlf_token(trial: &Trial<'_>) -> Vec<Hit> {
    operator::while_stopped(trial, || {
        for node in &trial.cluster.nodes {
            node.sh(r"printf 'a secret\r\n' >/etc/confd.token");
        }
    });
    trial.wait_until_healthy();
    rolling(trial)
}

/// No database has an identity yet, and none is blank.
pub(super) fn offline(trial: &Trial<'_>) -> Vec<Hit> {
    operator::while_stopped(trial, || trial.cluster.nodes.iter().copied().for_each(install));
    trial.service_hits()
}
