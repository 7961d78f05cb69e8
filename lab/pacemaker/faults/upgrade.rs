//! A cluster that runs the released agent gets this one.

use super::set_up::{assert_durability, commands, configure_ticks};
use super::{conditions, confd, machines, operator};
use crate::application::Application;
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::node::{CONFIGURATION, Node};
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

/// The procedure, with the primary in the middle.
fn in_place(trial: &Trial<'_>) {
    let (primary, [first, last]) = (trial.primary(), trial.secondaries());
    for node in [first, primary, last] {
        upgrade(trial, node);
    }
    trial.cluster.assert_no_complaints();
}

fn choose_strict(trial: &Trial<'_>) {
    follow(trial, "--parameter-value Stopped");
    trial.cluster.nodes.iter().copied().for_each(configure_ticks);
    if trial.cluster.application == Application::ReleasedService {
        trial.cluster.nodes.iter().copied().for_each(conditions::restart_daemon);
    }
    follow(trial, "--parameter-value Started");
    assert_durability(trial, true);
}

pub(super) fn then_strict(trial: &Trial<'_>) -> Vec<Hit> {
    in_place(trial);
    assert_durability(trial, false);
    choose_strict(trial);
    trial.cluster.assert_no_complaints();
    confd::crash(trial);
    trial.service_hits()
}

pub(super) fn then_normal(trial: &Trial<'_>) -> Vec<Hit> {
    let copy_on_each = |from: &str, to: &str| {
        trial.cluster.nodes.iter().for_each(|node| _ = node.sh(&format!("cp {from} {to}")));
    };
    copy_on_each(CONFIGURATION, "/run/with-ticks");
    choose_strict(trial);
    in_place(trial);
    assert_durability(trial, true);
    operator::while_stopped(trial, || {
        copy_on_each("/run/with-ticks", CONFIGURATION);
        follow(trial, "--parameter-value normal");
    });
    assert_durability(trial, false);
    trial.cluster.assert_no_complaints();
    trial.service_hits()
}

/// The resource has only the parameters that the released agent requires.
pub(super) fn minimal(trial: &Trial<'_>) -> Vec<Hit> {
    operator::while_stopped(trial, || {
        for name in ["northbound_ports", "mode", "min_in_sync", "min_in_sync_action"] {
            trial.order(&["crm_resource", "--resource", "app", "--delete-parameter", name]);
        }
    });
    trial.wait_until_healthy();
    in_place(trial);
    operator::restart(trial)
}

pub(super) fn rolling_with_strict(trial: &Trial<'_>) -> Vec<Hit> {
    choose_strict(trial);
    let hits = rolling(trial);
    assert_durability(trial, true);
    hits
}

/// One node is upgraded in standby. A standby of the primary follows, and a disable and enable.
pub(super) fn everyday_work(trial: &Trial<'_>) -> Vec<Hit> {
    let daemons = || {
        let nodes = trial.cluster.nodes.iter();
        Vec::from_iter(nodes.map(|node| node.sh(&format!("pidof {}", confd::CONFD))))
    };
    trial.cluster.assert_no_complaints();
    let before = daemons();
    let primary = trial.primary();
    let [running, resting] = trial.secondaries();
    upgrade(trial, running);
    upgrade(trial, primary);
    primary.sh(&format!("crm_standby -N {resting} -v on; crm_resource --wait"));
    install(resting);
    primary.sh(&format!("crm_standby -N {resting} -D"));
    trial.wait_until_healthy();
    operator::standby(trial);
    trial.wait_until_healthy();
    conditions::while_stopped(trial, || {});
    trial.wait_until_healthy();
    trial.cluster.assert_no_complaints();
    // With `mode=managed`, each stop ends the daemon.
    if trial.cluster.application == Application::ReleasedService {
        assert_eq!(daemons(), before);
    }
    trial.service_hits()
}

pub(super) fn everyday_work_with_strict(trial: &Trial<'_>) -> Vec<Hit> {
    choose_strict(trial);
    everyday_work(trial)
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
