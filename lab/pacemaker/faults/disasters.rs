//! Several faults at a time, as the agent's ledger is there for.

use super::machines::fenced;
use super::operator;
use crate::cib::{get, set};
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::lab::Switch;
use crate::ledger::{self, Ledger};
use crate::node::Node;
use crate::trial::Trial;

/// The last node has no quorum. It gets it back from a node whose data may be older.
pub(super) fn two_power_losses(trial: &Trial<'_>) -> Vec<Hit> {
    let (secondary, primary) = (trial.secondary(), trial.primary());
    secondary.power_off();
    primary.power_off();
    secondary.power_on();
    let mut hits = fenced(trial, primary);
    hits.push(Hit::Machine(secondary));
    hits
}

/// Nobody may be promoted before the fencing device works again.
pub(super) fn no_fencing(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    let failures = trial.cluster.failed_fencings();
    let broken = Switch::on("bmc/broken");
    primary.power_off();
    wait_until("fencing fails, and again", || trial.cluster.failed_fencings() >= failures + 2);
    assert_eq!(trial.primary(), primary, "another was promoted while {primary} may still write");
    drop(broken);
    fenced(trial, primary)
}

/// Everything goes dark, and the first node that comes back is one that has missed writes. It is also the
/// one that Pacemaker is to prefer.
pub(super) fn cold_start(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    let [outdated, other] = trial.secondaries();
    let stays_off = Switch::on("bmc/stay-off");
    outdated.power_off();
    trial.wait_until_fenced(outdated);
    trial.wait_until_acknowledged_by(1);
    let node = outdated.to_string();
    trial.order(&[
        "crm_resource",
        "--move",
        "--promoted",
        "--resource",
        "app-clone",
        "--node",
        &node,
    ]);
    other.power_off();
    primary.power_off();

    outdated.power_on();
    other.power_on();
    trial.wait_for_another_primary(primary);
    assert_eq!(trial.primary(), other, "{outdated} has missed writes");
    trial.order(&["crm_resource", "--clear", "--resource", "app-clone"]);
    drop(stays_off);
    primary.power_on();
    [primary, outdated, other].map(Hit::Machine).to_vec()
}

/// The primary is cut off, and changes the cluster's configuration so often before it is fenced that its
/// version wins when it comes back. It says that this node alone has all data.
pub(super) fn minority_writes(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, other) = (trial.primary(), trial.secondary());
    let broken = Switch::on("bmc/broken");
    primary.cut();
    let (epoch, sequence) = Ledger::seen_by(primary).expect("the primary has one").version;
    for more in 1..=20 {
        let version = format!("v1 epoch={epoch} seq={}", sequence + more);
        set(primary, ledger::PROPERTY, &format!("{version} primary={primary} isr={primary}"));
    }
    set(primary, ["minority", "has-won"], "yes");
    drop(broken);
    let hits = fenced(trial, primary);
    trial.wait_for_another_primary(primary);
    primary.mend();

    wait_until("the minority's configuration wins", || {
        get(other, ["minority", "has-won"]).is_some()
    });
    wait_until("the ledger is the majority's again", || {
        let configured = get(other, ledger::PROPERTY).and_then(|ledger| Ledger::parse(&ledger));
        configured.is_some() && configured == Ledger::seen_by(other)
    });
    hits
}

/// Fencing is slow, so the primary has to close by itself.
pub(super) fn partition_with_slow_fencing(trial: &Trial<'_>) -> Vec<Hit> {
    fenced_late(trial, Node::cut)
}

/// Nobody tells the primary that it has no quorum.
pub(super) fn partition_without_corosync(trial: &Trial<'_>) -> Vec<Hit> {
    fenced_late(trial, |primary| {
        primary.cut();
        primary.kill("corosync");
    })
}

fn fenced_late(trial: &Trial<'_>, isolate: fn(Node)) -> Vec<Hit> {
    let primary = trial.primary();
    let _unreachable = Switch::on(&format!("bmc/cut-{primary}"));
    let slow = Switch::on("bmc/slow");
    isolate(primary);
    trial.cluster.outlast_ticks();
    drop(slow);
    let hits = fenced(trial, primary);
    trial.wait_for_another_primary(primary);
    primary.mend();
    hits
}

/// A node that has missed several epochs is forced to be primary, and then the lost nodes return.
pub(super) fn lost_nodes_return(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, [survivor, other]) = (trial.primary(), trial.secondaries());
    let stays_off = Switch::on("bmc/stay-off");
    trial.forfeiting(|| {
        operator::shut_down(survivor);
        for node in [other, primary, other] {
            trial.prefer(&[node]);
            wait_until("the role has moved", || trial.primary() == node);
            trial.wait_until_acknowledged_by(1);
        }
        trial.prefer(&[]);
        other.power_off();
        primary.power_off();
    });
    survivor.power_on();
    wait_until("the survivor has quorum", || {
        survivor.run(&["corosync-quorumtool", "-e", "1"]);
        survivor.run(&["corosync-quorumtool", "-s"]).is_some()
    });
    operator::force_primary_if_none(trial, survivor, 1);
    drop(stays_off);
    primary.power_on();
    other.power_on();
    trial.wait_until_healthy();
    assert_eq!(trial.primary(), survivor);
    vec![Hit::Forced(survivor), Hit::Machine(primary), Hit::Machine(other)]
}
