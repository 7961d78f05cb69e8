//! A node loses its database, or gets an old one back. Pacemaker prefers that node.

use std::thread::sleep;
use std::time::Duration;

use super::confd::CONFD;
use super::{operator, replication};
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::lab::{self, Switch};
use crate::node::Node;
use crate::trial::Trial;

pub(super) fn directory_deleted(trial: &Trial<'_>) -> Vec<Hit> {
    crash_after(trial, "rm -r /var/lib/confd")
}

/// The vendor's remedy for a corrupt database. Other files in the directory remain.
pub(super) fn files_deleted(trial: &Trial<'_>) -> Vec<Hit> {
    crash_after(trial, "rm /var/lib/confd/database")
}

pub(super) fn backup_restored(trial: &Trial<'_>) -> Vec<Hit> {
    trial.primary().sh("cp -a /var/lib/confd /var/lib/backup");
    trial.wait_until_in_sync();
    crash_after(trial, "rm -r /var/lib/confd; mv /var/lib/backup /var/lib/confd")
}

fn crash_after(trial: &Trial<'_>, damage: &str) -> Vec<Hit> {
    let primary = trial.primary();
    trial.prefer(&[primary]);
    primary.sh(&format!("{damage}; kill -KILL $(pidof {CONFD})"));
    trial.wait_until_in_sync();
    vec![Hit::Service(primary)]
}

pub(super) fn cold_start_without_database(trial: &Trial<'_>) -> Vec<Hit> {
    cold_start(trial, |node| node.erase("var/lib/confd"))
}

pub(super) fn cold_start_reinstalled(trial: &Trial<'_>) -> Vec<Hit> {
    cold_start(trial, Node::reinstall)
}

fn cold_start(trial: &Trial<'_>, damage: fn(Node)) -> Vec<Hit> {
    let (primary, [blank, other]) = (trial.primary(), trial.secondaries());
    trial.prefer(&[primary, blank]);
    let nodes = [primary, blank, other];
    nodes.into_iter().for_each(Node::power_off);
    damage(primary);
    damage(blank);
    nodes.into_iter().for_each(Node::power_on);
    trial.wait_until_in_sync();
    nodes.map(Hit::Machine).to_vec()
}

/// The cluster is shut down in order, the primary last, and that node is reinstalled.
pub(super) fn reinstalled_while_stopped(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, [first, second]) = (trial.primary(), trial.secondaries());
    trial.prefer(&[primary]);
    operator::shut_down(first);
    // What only the reinstalled node had is gone with its disk.
    trial.forfeiting(|| [second, primary].map(operator::shut_down));
    primary.reinstall();
    let nodes = [primary, first, second];
    nodes.into_iter().for_each(Node::power_on);
    operator::force_primary_if_none(trial, second, 3);
    vec![Hit::Reinstalled(primary), Hit::Forced(second)]
}

/// The others wait for the only node that is in sync, and it returns blank.
pub(super) fn last_copy_reinstalled(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, secondaries) = (trial.primary(), trial.secondaries::<2>());
    trial.prefer(&[primary]);
    let stays_off = Switch::on("bmc/stay-off");
    trial.forfeiting(|| {
        for node in secondaries {
            replication::leave_behind(trial, node);
        }
        primary.power_off();
        trial.wait_until_fenced(primary);
    });
    primary.reinstall();
    drop(stays_off);
    primary.power_on();
    assert!(operator::force_primary_if_none(trial, secondaries[0], 3), "no node was in sync");
    vec![Hit::Machine(primary), Hit::Forced(secondaries[0])]
}

/// The other secondary keeps running without quorum, and has every write.
pub(super) fn snapshot_restored(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, [restored, other]) = (trial.primary(), trial.secondaries());
    trial.order(&["crm_attribute", "--name", "no-quorum-policy", "--update", "demote"]);
    trial.prefer(&[primary, restored]);
    take_snapshot(restored);
    let stays_off = Switch::on("bmc/stay-off");
    primary.power_off();
    restored.power_off();
    restore_snapshot(restored);
    sleep(trial.cluster.token * 5);
    restored.power_on();
    trial.wait_for_another_primary(primary);
    drop(stays_off);
    primary.power_on();
    other.sh("crm_attribute --name no-quorum-policy --delete");
    vec![Hit::Machine(primary), Hit::Machine(restored), Hit::Service(other)]
}

/// The only node that has every write may not be promoted. No other is, however long that lasts.
pub(super) fn primary_restored_beside_a_banned_node(trial: &Trial<'_>) -> Vec<Hit> {
    const OBSERVED: Duration = Duration::from_secs(20);
    let primary = trial.primary();
    let [lost, banned] = trial.secondaries();
    primary.sh(&format!(
        "crm_attribute --name no-quorum-policy --update demote
        crm_resource --ban --promoted --resource app-clone --node {banned}"
    ));
    take_snapshot(primary);
    let stays_off = Switch::on("bmc/stay-off");
    primary.power_off();
    lost.power_off();
    restore_snapshot(primary);
    sleep(trial.cluster.token * 5);
    primary.power_on();
    let status = || primary.run(&["quorate-confd-ocf", "status", "app"]).unwrap_or_default();
    wait_until("the primary is refused", || status().contains("may be newer"));
    sleep(OBSERVED);
    assert!(status().contains("may be newer"), "{}", status());
    wait_until("crm_mon says why", || trial.cluster.warning(primary).contains("force-primary"));

    banned.sh("crm_resource --clear --resource app-clone");
    wait_until("the newer node is primary", || trial.primary() == banned);
    drop(stays_off);
    lost.power_on();
    banned.sh("crm_attribute --name no-quorum-policy --delete");
    vec![Hit::Machine(primary), Hit::Machine(lost), Hit::Service(banned)]
}

/// Copies the database and the agent's state, and lets clients write for a while.
fn take_snapshot(node: Node) {
    node.sh("cd /var/lib; mkdir snapshot; cp -a confd quorate-ocf snapshot");
    sleep(Duration::from_secs(3));
}

/// For a node that is off.
fn restore_snapshot(node: Node) {
    let script = r#"cd "$0"; rm -r confd quorate-ocf; mv snapshot/* .; rmdir snapshot"#;
    lab::run("sh", &["-ec", script, &node.dir().join("disk/var/lib").to_string_lossy()]);
}
