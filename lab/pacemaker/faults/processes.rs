//! Other processes on a node, which must not disturb the resource.

use quorate_tests::stalled::Stalled;

use super::confd::CONFD;
use super::operator;
use crate::history::Hit;
use crate::trial::Trial;

/// `start` looks for a daemon that an earlier start has left.
pub(super) fn stuck(trial: &Trial<'_>) -> Vec<Hit> {
    trial.order(&["crm_resource", "--cleanup", "--resource", "app"]);
    trial.cluster.settle();
    let node = trial.secondary();
    let name = node.to_string();
    let stalled = Stalled::start(&["node", &name, "run"]);
    let order = |arguments: &[&str]| {
        trial.order(&[&["crm_standby", "--node", &name], arguments].concat());
        trial.order(&["crm_resource", "--wait"]);
        assert_eq!((trial.fenced(), trial.cluster.failures()), (vec![], vec![]));
    };
    order(&["--update", "on"]);
    assert_eq!(node.run(&["pidof", CONFD, "application"]), None);
    order(&["--delete"]);
    trial.wait_until_healthy();
    trial.cluster.assert_no_complaints();
    // This fails if the agent has killed it.
    node.sh(&format!("kill -KILL {}", stalled.pid));
    vec![Hit::Service(node)]
}

/// `stop` also looks for the applications that a hook has left.
pub(super) fn stuck_beside_an_application(trial: &Trial<'_>) -> Vec<Hit> {
    operator::while_stopped(trial, || {
        for node in &trial.cluster.nodes {
            node.sh("cp /bin/sleep /usr/sbin/application");
        }
        let hook = "setsid --fork /usr/sbin/application 600";
        trial.order(&["crm_resource", "-r", "app", "-p", "after_phase1", "-v", hook]);
    });
    trial.wait_until_healthy();
    trial.secondary().sh("pidof application");
    stuck(trial);
    trial.service_hits()
}
