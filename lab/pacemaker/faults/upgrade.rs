//! A cluster that runs the released agent gets this one.

use super::set_up::{assert_durability, commands, configure_ticks};
use super::{confd, machines, operator};
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::node::Node;
use crate::trial::Trial;

const AGENT: &str = "/usr/sbin/quorate-confd-ocf";

const PROCEDURES: &str = "docs/operations/pacemaker-recovery.md";

fn install(node: Node) {
    node.sh(&format!("cp /opt/agent-under-test {AGENT}.new; mv {AGENT}.new {AGENT}"));
}

/// Installs the agent and waits for its supervisor. Neither ConfD nor the roles are disturbed.
pub(super) fn upgrade(trial: &Trial<'_>, node: Node) {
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

/// Runs the block of the procedures that contains `text`.
fn follow(trial: &Trial<'_>, text: &str) {
    trial.primary().sh(&commands(PROCEDURES, text).replace("confd", "app"));
}

/// The procedure, with the primary in the middle, for a resource without `durability`. It goes on as
/// before and warns, until a node is started again.
fn in_place(trial: &Trial<'_>) {
    let (primary, [first, last]) = (trial.primary(), trial.secondaries());
    for node in [first, primary, last] {
        upgrade(trial, node);
        wait_until("the node says what to do", || {
            let warning = trial.cluster.warning(node);
            ["next start", "durability=normal", "PT0S"].iter().all(|part| warning.contains(part))
        });
    }
    assert_durability(trial, false);
    operator::move_to(trial, last);
    assert_eq!(trial.cluster.failures(), Vec::<String>::new());
    operator::assert_start_fails(trial, "PT0S: provide that, or set durability=normal");
}

/// Leaves the resource only the parameters that the released agent requires.
fn make_minimal(trial: &Trial<'_>) {
    operator::while_stopped(trial, || {
        for name in ["northbound_ports", "mode", "min_in_sync", "min_in_sync_action"] {
            trial.order(&["crm_resource", "--resource", "app", "--delete-parameter", name]);
        }
    });
    trial.wait_until_healthy();
}

pub(super) fn choose_normal(trial: &Trial<'_>) {
    follow(trial, "--parameter-value normal");
    assert_durability(trial, false);
}

pub(super) fn then_strict(trial: &Trial<'_>) -> Vec<Hit> {
    in_place(trial);
    follow(trial, "--parameter-value Stopped");
    trial.cluster.nodes.iter().copied().for_each(configure_ticks);
    follow(trial, "--parameter-value Started");
    assert_durability(trial, true);
    trial.cluster.assert_no_complaints();
    confd::crash(trial);
    trial.service_hits()
}

pub(super) fn then_normal(trial: &Trial<'_>) -> Vec<Hit> {
    in_place(trial);
    choose_normal(trial);
    trial.cluster.assert_no_complaints();
    trial.service_hits()
}

pub(super) fn minimal_then_strict(trial: &Trial<'_>) -> Vec<Hit> {
    make_minimal(trial);
    then_strict(trial)
}

pub(super) fn minimal_then_normal(trial: &Trial<'_>) -> Vec<Hit> {
    make_minimal(trial);
    then_normal(trial)
}

pub(super) fn rolling(trial: &Trial<'_>) -> Vec<Hit> {
    choose_normal(trial);
    mix_versions(trial)
}

pub(super) fn rolling_with_strict(trial: &Trial<'_>) -> Vec<Hit> {
    operator::while_stopped(trial, || {
        trial.cluster.nodes.iter().copied().for_each(configure_ticks);
        trial.order(&["crm_resource", "-r", "app", "-p", "durability", "-v", "strict"]);
    });
    assert_durability(trial, true);
    let hits = mix_versions(trial);
    assert_durability(trial, true);
    hits
}

/// The role moves between old and new agents in both directions.
fn mix_versions(trial: &Trial<'_>) -> Vec<Hit> {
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
    operator::while_stopped(trial, || {
        trial.cluster.nodes.iter().copied().for_each(install);
        follow(trial, "--parameter-value normal");
    });
    trial.service_hits()
}
