//! Supervisors are paused or dead while daemons fail, or are restored from older files.

use super::confd::CONFD;
use super::machines;
use crate::application::Application;
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::lab::Switch;
use crate::node::{CONFIGURATION, Node};
use crate::trial::Trial;

const CLOSE: &str = "quorate-confd-ocf close app 2022";

/// Puts a node into maintenance, and pauses its supervisor.
fn pause(node: Node) {
    node.sh(&format!(
        "crm_attribute -N {node} -n maintenance -v on; crm_resource --wait
        quorate-confd-ocf pause app"
    ));
}

/// Also closes the node, since nothing would if it lost its primary.
fn pause_secondary(node: Node) {
    pause(node);
    node.sh(CLOSE);
}

fn end_maintenance(node: Node) {
    node.sh(&format!("crm_attribute -N {node} -n maintenance -D"));
}

/// Copies the primary's data file, and lets the secondaries acknowledge later writes.
fn save_older_data(trial: &Trial<'_>) {
    trial.primary().sh("cp /var/lib/confd/database /var/lib/older");
    trial.wait_until_in_sync();
}

/// Kills the daemon, and puts the older data file back before anything can start it again.
fn crash_and_restore(node: Node) {
    node.sh(&format!(
        "daemon=$(pidof {CONFD}); kill -STOP $daemon
        mv /var/lib/older /var/lib/confd/database; kill -KILL $daemon"
    ));
}

/// The secondaries are paused first, so the primary's recorded position is the latest.
pub(super) fn primary_restored(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    trial.prefer(&[primary]);
    primary.sh("crm_attribute --name maintenance-mode --update true; crm_resource --wait");
    for node in trial.secondaries::<2>() {
        node.sh(&format!("quorate-confd-ocf pause app; {CLOSE}"));
    }
    save_older_data(trial);
    primary.sh("quorate-confd-ocf pause app");
    crash_and_restore(primary);
    wait_until("the daemon has ended", || primary.sh("ss -Htl sport 4565").is_empty());
    primary.sh(&format!(
        "{CLOSE}; {CONFD} -c {CONFIGURATION}; crm_attribute --name maintenance-mode --delete"
    ));
    trial.wait_until_in_sync();
    trial.service_hits()
}

/// The service manager restarts the daemon before an action replaces the supervisor.
pub(super) fn service_restored_without_a_supervisor(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    trial.prefer(&[primary]);
    save_older_data(trial);
    primary.signal_supervisor("KILL");
    crash_and_restore(primary);
    trial.wait_until_in_sync();
    vec![Hit::Service(primary)]
}

/// Runs `strike` on the primary. The role has to move to the secondary that is not paused.
fn beside_a_paused_node(trial: &Trial<'_>, strike: impl FnOnce(Node)) -> Vec<Hit> {
    let primary = trial.primary();
    let [successor, paused] = trial.secondaries();
    pause_secondary(paused);
    strike(primary);
    wait_until("the other secondary is primary", || trial.primary() == successor);
    assert_eq!(paused.run(&["supervisor-pid"]), None);
    end_maintenance(paused);
    vec![Hit::Service(primary)]
}

pub(super) fn crash(trial: &Trial<'_>) -> Vec<Hit> {
    beside_a_paused_node(trial, |primary| primary.kill(CONFD))
}

pub(super) fn switchover(trial: &Trial<'_>) -> Vec<Hit> {
    beside_a_paused_node(trial, |_| trial.prefer(&[trial.secondary()]))
}

/// With strict durability, the failover needs the fenced node back for a majority.
pub(super) fn power_loss(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    let is_strict = trial.cluster.application == Application::Strict;
    let stays_off = (!is_strict).then(|| Switch::on("bmc/stay-off"));
    beside_a_paused_node(trial, Node::power_off);
    drop(stays_off);
    primary.power_on();
    machines::fenced(trial, primary)
}

/// A move waits until the primary's maintenance ends.
pub(super) fn primary_paused(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    let successor = trial.secondary();
    pause(primary);
    trial.prefer(&[successor]);
    // Whether Pacemaker begins the promotion depends on how it orders the instances.
    wait_until("Pacemaker is idle, or the promotion waits", || {
        trial.cluster.warning(successor).contains("end its maintenance")
            || successor.run(&["crm_resource", "--wait", "--timeout=3s"]).is_some()
    });
    trial.wait_until_in_sync();
    assert_eq!(trial.primary(), primary);
    end_maintenance(primary);
    wait_until("the role has moved", || trial.primary() == successor);
    trial.service_hits()
}

/// Of two nodes, the primary goes on alone when the daemon of the paused one is stopped.
pub(super) fn only_secondary_stopped(trial: &Trial<'_>) -> Vec<Hit> {
    let paused = trial.secondary();
    pause_secondary(paused);
    paused.sh(&format!("{CONFD} --stop"));
    trial.wait_until_acknowledged_by(0);
    end_maintenance(paused);
    vec![Hit::Service(paused)]
}

/// Of two nodes, a primary that has crashed waits for the paused one.
pub(super) fn crash_beside_the_only_copy(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    let paused = trial.secondary();
    pause_secondary(paused);
    save_older_data(trial);
    crash_and_restore(primary);
    wait_until("crm_mon names the remedy", || {
        trial.cluster.warning(primary).contains("end its maintenance")
    });
    end_maintenance(paused);
    trial.wait_for_another_primary(primary);
    trial.service_hits()
}
