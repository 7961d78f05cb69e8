//! The cluster waits for an operator, who follows `docs/operations/pacemaker-recovery.md`.

use super::operator;
use crate::cib;
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::lab::Switch;
use crate::ledger;
use crate::node::Node;
use crate::trial::Trial;

const LEDGER: &str = "/var/lib/quorate-ocf/app/ledger";

fn wait_for_warning(trial: &Trial<'_>, node: Node, text: &str) {
    wait_until(&format!("{node} warns: {text}"), || trial.cluster.warning(node).contains(text));
}

fn force(trial: &Trial<'_>, node: Node) {
    node.sh(&format!("quorate-confd-ocf force-primary app {node}"));
    trial.wait_for_a_write();
    assert_eq!(trial.primary(), node);
}

fn set_standby(trial: &Trial<'_>, node: Node, value: &str) {
    trial.primary().sh(&format!("crm_standby -N {node} -v {value}; crm_resource --wait"));
}

/// Both of two nodes lose power, and the former primary can be neither started nor fenced.
pub(super) fn lone_survivor(trial: &Trial<'_>) -> Vec<Hit> {
    let lost = trial.primary();
    let survivor = trial.secondary();
    let broken = Switch::on("bmc/broken");
    survivor.power_off();
    lost.power_off();
    survivor.power_on();
    wait_until("the survivor has quorum", || {
        survivor.run(&["corosync-quorumtool", "-e", "1"]);
        survivor.run(&["crm_node", "--quorum"]).is_some_and(|quorate| quorate.trim() == "1")
    });
    wait_until("the resource runs", || {
        survivor.run(&["stonith_admin", "--confirm", &lost.to_string()]);
        survivor.run(&["supervisor-pid"]).is_some()
    });
    wait_for_warning(trial, survivor, "force-primary");
    force(trial, survivor);
    drop(broken);
    lost.power_on();
    vec![Hit::Forced(survivor), Hit::Machine(survivor), Hit::Machine(lost)]
}

/// The nodes that may be promoted lose power, and the banned one notices that last.
pub(super) fn power_cut_beside_a_banned_node(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    let [other, banned] = trial.secondaries();
    primary.sh(&format!(
        "crm_resource --ban --promoted --resource app-clone --node {banned}; crm_resource --wait"
    ));
    let stays_off = Switch::on("bmc/stay-off");
    primary.power_off();
    other.power_off();
    wait_until("the resource has stopped", || banned.run(&["supervisor-pid"]).is_none());
    drop(stays_off);
    primary.power_on();
    other.power_on();
    wait_for_warning(trial, other, &format!("{banned} followed the primary for longer"));
    force(trial, other);
    other.sh("crm_resource --clear --resource app-clone");
    vec![Hit::Forced(other), Hit::Machine(primary), Hit::Machine(other), Hit::Service(banned)]
}

/// All nodes are in standby, and only corosync runs on the last primary. A stale node is forced.
pub(super) fn pending_primary(trial: &Trial<'_>) -> Vec<Hit> {
    let pending = trial.primary();
    let [chosen, other] = trial.secondaries();
    trial.without_clients(|| {
        for node in [other, chosen, pending] {
            set_standby(trial, node, "on");
        }
    });
    pending.stop_pacemaker();
    chosen.sh(&format!("crm_standby -N {chosen} -v off"));
    wait_for_warning(trial, chosen, "force-primary");
    let refusal = chosen.sh(&format!("! quorate-confd-ocf force-primary app {chosen} 2>&1"));
    assert!(refusal.contains(&format!("{pending} may still be primary")), "{refusal}");
    let is_pending = || chosen.sh("crm_mon -1").contains(&format!("{pending}: pending"));
    assert!(is_pending());

    pending.sh("kill $(pidof corosync)");
    wait_until("the node is offline", || !is_pending());
    force(trial, chosen);

    pending.power_off();
    pending.power_on();
    for node in [other, pending] {
        set_standby(trial, node, "off");
    }
    [vec![Hit::Forced(chosen)], trial.service_hits()].concat()
}

pub(super) fn malformed_record_forced(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    let absent = start_with_a_malformed_record(trial);
    force(trial, primary);
    absent.power_on();
    [vec![Hit::Forced(primary)], trial.service_hits()].concat()
}

pub(super) fn malformed_record_until_all_nodes_run(trial: &Trial<'_>) -> Vec<Hit> {
    start_with_a_malformed_record(trial).power_on();
    trial.service_hits()
}

/// The resource starts on two of three nodes, which refuse the role. Returns the third.
fn start_with_a_malformed_record(trial: &Trial<'_>) -> Node {
    let primary = trial.primary();
    let absent = trial.secondary();
    operator::while_stopped(trial, || {
        operator::shut_down(absent);
        cib::set(primary, ledger::PROPERTY, "v1 epoch=1");
    });
    wait_for_warning(trial, primary, "malformed");
    absent
}

pub(super) fn another_history(trial: &Trial<'_>) -> Vec<Hit> {
    let node = trial.secondary();
    set_standby(trial, node, "on");
    node.sh(&format!("sed -i 's/origin=[0-9a-f]*/origin=1/' {LEDGER}"));
    set_standby(trial, node, "off");
    wait_for_warning(trial, node, "another history");
    trial.wait_until_acknowledged_by(1);
    node.sh("quorate-confd-ocf discard app");
    vec![Hit::Service(node)]
}

pub(super) fn damaged_state_file(trial: &Trial<'_>) -> Vec<Hit> {
    let node = trial.secondary();
    set_standby(trial, node, "on");
    node.sh(&format!("echo damaged >{LEDGER}"));
    set_standby(trial, node, "off");
    wait_until("the start has failed", || trial.cluster.failures().concat().contains(LEDGER));
    node.sh("crm_resource --wait; quorate-confd-ocf discard app; crm_resource --cleanup");
    vec![Hit::Service(node)]
}

/// The other in-sync node boots too late to be notified of the stop that follows the failed start.
pub(super) fn damaged_in_a_power_cut(trial: &Trial<'_>) -> Vec<Hit> {
    let damaged = trial.primary();
    let [in_sync, stale] = trial.secondaries();
    set_standby(trial, stale, "on");
    let stays_off = Switch::on("bmc/stay-off");
    damaged.sh(&format!("echo damaged >{LEDGER}"));
    for node in [damaged, in_sync, stale] {
        node.power_off();
    }
    damaged.power_on();
    stale.power_on();
    wait_until("the start has failed", || {
        damaged.run(&["crm_mon", "--one-shot"]).is_some_and(|status| status.contains(LEDGER))
    });
    damaged.sh("crm_resource --wait");
    drop(stays_off);
    in_sync.power_on();
    trial.wait_for_a_write();
    assert_eq!(trial.primary(), in_sync);
    set_standby(trial, stale, "off");
    damaged.sh("quorate-confd-ocf discard app; crm_resource --cleanup");
    vec![Hit::Machine(damaged), Hit::Machine(in_sync), Hit::Machine(stale)]
}

pub(super) fn stale_node_restores_the_majority(trial: &Trial<'_>) -> Vec<Hit> {
    without_a_majority(trial, |_, stale| {
        set_standby(trial, stale, "off");
        trial.wait_for_a_write();
    })
}

pub(super) fn forced_without_a_majority(trial: &Trial<'_>) -> Vec<Hit> {
    without_a_majority(trial, |primary, stale| {
        force(trial, primary);
        set_standby(trial, stale, "off");
    })
}

/// With strict durability, one secondary is in standby and the other is lost. `remedy` gets the
/// blocked primary and the node in standby.
fn without_a_majority(trial: &Trial<'_>, remedy: impl FnOnce(Node, Node)) -> Vec<Hit> {
    let primary = trial.primary();
    let [stale, lost] = trial.secondaries();
    set_standby(trial, stale, "on");
    let stays_off = Switch::on("bmc/stay-off");
    lost.power_off();
    trial.wait_until_fenced(lost);
    wait_for_warning(trial, primary, "it runs on 1");
    remedy(primary, stale);
    drop(stays_off);
    lost.power_on();
    vec![Hit::Machine(lost), Hit::Service(stale)]
}

/// The last step of removing the agent, for a daemon that every means has closed.
pub(super) fn service_reopened(trial: &Trial<'_>) -> Vec<Hit> {
    const WRITE: &str =
        "exec 3<>/dev/tcp/127.0.0.1/2022; echo write by-hand >&3; read -r answer <&3
        [[ $answer == ok* ]]";
    let is_writable = |node: Node| node.run(&["timeout", "5", "bash", "-ec", WRITE]).is_some();
    let primary = trial.primary();
    let set_target_role = |role| {
        operator::set_meta(primary, "target-role", role);
        primary.sh("crm_resource --wait");
    };
    trial.without_clients(|| {
        set_target_role("Stopped");
        primary.sh("crm_resource -r app -p read_only -v true
            crm_resource -r app -p north_up -v '/usr/local/sbin/north up'
            crm_resource -r app -p north_down -v '/usr/local/sbin/north down'");
        set_target_role("Started");
        set_target_role("Stopped");
        for &node in &trial.cluster.nodes {
            assert!(!is_writable(node), "{node}");
            node.sh("/usr/local/sbin/north up; nft delete table inet quorate_app
                quorate confd read-only off");
            assert!(is_writable(node), "{node}");
        }
        set_target_role("Started");
    });
    trial.service_hits()
}
