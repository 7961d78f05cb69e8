//! The node starts a daemon that the agent cannot keep strict or closed, with `mode=roles`.

use super::confd::CONFD;
use super::operator::{list_the_port, set_meta, shut_down};
use super::set_up::{assert_durability, configure_ticks};
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::node::Node;
use crate::trial::Trial;

/// Runs `work` while the resource is stopped. The daemons go on.
pub(super) fn while_stopped(trial: &Trial<'_>, work: impl FnOnce()) {
    set_meta(trial.primary(), "target-role", "Stopped");
    trial.order(&["crm_resource", "--wait"]);
    work();
    set_meta(trial.primary(), "target-role", "Started");
}

pub(super) fn restart_daemon(node: Node) {
    let find = || node.run(&["pidof", CONFD]);
    let before = find();
    node.kill(CONFD);
    wait_until("the daemon is back", || find().is_some_and(|now| Some(now) != before));
}

/// The start fails on `node` alone, and succeeds once `remedy` has run and the daemon was restarted.
fn assert_refused_until(trial: &Trial<'_>, node: Node, reason: &str, remedy: impl FnOnce()) {
    wait_until("the start has failed", || {
        trial.cluster.failures().iter().any(|failure| failure.contains(reason))
    });
    trial.order(&["crm_resource", "--wait"]);
    trial.wait_until_acknowledged_by(1);
    remedy();
    restart_daemon(node);
    trial.order(&["crm_resource", "--cleanup"]);
    trial.wait_until_healthy();
    trial.cluster.assert_no_complaints();
}

/// The operator turns the ticks off, and forgets to restart one daemon.
pub(super) fn strict_without_a_restart(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, [forgotten, other]) = (trial.primary(), trial.secondaries());
    while_stopped(trial, || {
        trial.cluster.nodes.iter().copied().for_each(configure_ticks);
        [primary, other].into_iter().for_each(restart_daemon);
        trial.order(&["crm_resource", "--resource", "app", "--delete-parameter", "durability"]);
    });
    assert_refused_until(trial, forgotten, "a restart of the daemon", || {});
    assert_durability(trial, true);
    trial.service_hits()
}

/// A secondary boots with a unit that lacks `close`. Clients would lose what they write before its start.
pub(super) fn unit_without_close(trial: &Trial<'_>) -> Vec<Hit> {
    let node = trial.secondary();
    trial.without_clients(|| {
        node.sh("sed -i /close/d /etc/rc.local");
        shut_down(node);
        node.power_on();
        wait_until("the start has failed", || !trial.cluster.failures().is_empty());
    });
    assert_refused_until(trial, node, "close in ExecStartPre", || {
        assert!(!node.is_readable(), "{node} is open without a role");
        node.sh("quorate-confd-ocf close app 2022");
    });
    trial.service_hits()
}

/// Only the unit's `close` keeps clients from a node that boots in standby.
pub(super) fn unlisted_port_and_a_reboot(trial: &Trial<'_>) -> Vec<Hit> {
    // The port is open for a moment, until the agent has seen it.
    trial.without_clients(|| {
        while_stopped(trial, || {
            trial.order(&["crm_resource", "-r", "app", "-p", "northbound_ports", "-v", "830"]);
        });
        trial.cluster.settle();
    });
    trial.wait_until_healthy();
    let (primary, node) = (trial.primary(), trial.secondary());
    primary.sh(&format!("crm_standby -N {node} -v on; crm_resource --wait"));
    node.sh("sed -i s/2022/830/ /etc/rc.local");
    shut_down(node);
    node.power_on();
    wait_until("the daemon listens", || {
        node.run(&["ss", "-Htl", "sport", "2022"]).is_some_and(|sockets| !sockets.is_empty())
    });
    assert!(!node.is_readable(), "{node} is open without a role");
    primary.sh(&format!("crm_standby -N {node} -D"));
    trial.wait_until_healthy();
    list_the_port(trial);
    trial.service_hits()
}
