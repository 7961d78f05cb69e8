//! An operator's slip may fail a start, but gets no node fenced.

use super::conditions::{restart_daemon, while_stopped};
use super::confd::CONFD;
use super::operator;
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::node::{CONFIGURATION, Node};
use crate::trial::Trial;

/// Forgets what the agent knows of the daemon and its database, as before a set-up. The in-sync record
/// stays, because a trial requires that the record never goes back.
const FORGET: &str = "rm -rf /var/lib/quorate-ocf/app/database /var/lib/confd/quorate-identity \
                      /run/resource-agents/quorate-app*";

/// Waits until `start` has failed with `cause` on `count` nodes.
fn assert_starts_fail(trial: &Trial<'_>, count: usize, cause: &str) {
    let is_expected = |failure: &String| failure.contains("app_start_0") && failure.contains(cause);
    wait_until("the starts have failed", || {
        assert_eq!(trial.fenced(), []);
        trial.cluster.failures().into_iter().filter(is_expected).count() == count
    });
    trial.order(&["crm_resource", "--wait"]);
    assert_eq!((trial.fenced(), trial.cluster.failures().len()), (Vec::new(), count));
}

fn assert_recovers(trial: &Trial<'_>) -> Vec<Hit> {
    trial.order(&["crm_resource", "--cleanup"]);
    trial.wait_until_healthy();
    trial.cluster.assert_no_complaints();
    trial.service_hits()
}

/// Runs `slip` while the service is down, and starts the service as the user `daemon`.
fn restart_as_another_user(node: Node, slip: &str) {
    node.sh(&format!("kill -KILL $(pidof -x rc.local); kill -KILL $(pidof {CONFD})"));
    wait_until("the daemon has ended", || node.run(&["pidof", CONFD]).is_none());
    node.sh(&format!(
        "chown -R daemon /var/lib/confd
        sed -i 's|^ *{CONFD}|cd /var/lib; setpriv --reuid 1 --regid 1 --clear-groups &|' /etc/rc.local
        {slip}
        setsid /etc/rc.local &>/dev/null &"
    ));
    wait_until("the daemon listens", || !node.sh("ss -Htl sport 4565").is_empty());
}

/// Pacemaker probes and starts the resource, and nothing shows the daemon's user until `remedy` is set.
fn set_up_with(trial: &Trial<'_>, slip: &str, remedy: &str) -> Vec<Hit> {
    let primary = trial.primary();
    trial.without_clients(|| {
        while_stopped(trial, || {
            for node in &trial.cluster.nodes {
                restart_as_another_user(*node, &format!("{FORGET}; {slip}"));
            }
            primary.sh("crm_resource --refresh; crm_resource --wait");
        });
        assert_starts_fail(trial, 3, "uid 1 holds");
        primary.sh(&format!("crm_resource -r app {remedy}"));
    });
    assert_recovers(trial)
}

pub(super) fn relative_database(trial: &Trial<'_>) -> Vec<Hit> {
    let slip = format!("sed -i s,/var/lib/confd,confd, {CONFIGURATION}");
    set_up_with(trial, &slip, "-p ipc_users -v daemon")
}

pub(super) fn forgotten_conf(trial: &Trial<'_>) -> Vec<Hit> {
    let slip = format!(
        "mv {CONFIGURATION} /etc/app.conf; sed -i s,{CONFIGURATION},/etc/app.conf, /etc/rc.local"
    );
    set_up_with(trial, &slip, "-p conf -v /etc/app.conf")
}

/// Runs `slip` on the primary's node in standby, and returns that node once its start has failed.
fn slip_in_a_standby(trial: &Trial<'_>, slip: impl FnOnce(Node), cause: &str) -> Node {
    let node = trial.primary();
    node.sh(&format!("crm_standby -N {node} -v on; crm_resource --wait"));
    slip(node);
    node.sh(&format!("crm_standby -N {node} -D"));
    assert_starts_fail(trial, 1, cause);
    node
}

/// The owner of the database then proves nothing.
pub(super) fn shared_directory(trial: &Trial<'_>) -> Vec<Hit> {
    let slip = |node| restart_as_another_user(node, "chmod g+w /var/lib");
    slip_in_a_standby(trial, slip, "uid 1 holds").sh("chmod g-w /var/lib");
    assert_recovers(trial)
}

/// The agent can no longer read at which port the daemon listens for IPC.
pub(super) fn typo_in_a_standby(trial: &Trial<'_>) -> Vec<Hit> {
    let address = "<confdIpcAddress><port>4600</port></confdIpcAddress>";
    while_stopped(trial, || {
        for node in &trial.cluster.nodes {
            node.sh(&format!("sed -i 's|<cdb>|{address}&|' {CONFIGURATION}"));
            restart_daemon(*node);
        }
    });
    trial.wait_until_healthy();
    let slip = |node: Node| drop(node.sh(&format!("echo '<oops' >>{CONFIGURATION}")));
    slip_in_a_standby(trial, slip, "confd.conf").sh(&format!("sed -i /oops/d {CONFIGURATION}"));
    assert_recovers(trial)
}

/// With `mode=managed`, the link of an init script that was removed starts nothing.
pub(super) fn dangling_link(trial: &Trial<'_>) -> Vec<Hit> {
    trial.primary().sh("mkdir -p /etc/rc3.d; ln -s ../init.d/confd /etc/rc3.d/S01confd");
    let hits = operator::standby(trial);
    trial.wait_until_healthy();
    trial.cluster.assert_no_complaints();
    hits
}
