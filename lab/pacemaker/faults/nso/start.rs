//! How the agent starts the daemon.

use super::{
    bring_back, clear_failures, has_variable, is_running, operator, process, sh, standby,
    stop_resource,
};
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::node::Node;
use crate::trial::Trial;

/// The daemon runs as its systemd unit would run it.
pub(super) fn system_install(trial: &Trial<'_>) -> Vec<Hit> {
    for &node in &trial.cluster.nodes {
        let process = process(node);
        for (script, expected) in [
            ("stat -c %U:%G .", "nso:nso"),
            ("readlink cwd", "/var/opt/ncs"),
            ("awk '/open files/ { print $4 }' limits", "4000"),
            ("awk '/Umask/ { print $2 }' status", "0022"),
            ("grep -zcx -e --nolog -e --ignore-initial-validation cmdline", "2"),
            ("ss -Htl sport 4569", ""),
            // The user has to be able to take a backup.
            ("runuser -u nso -- find /var/opt/ncs /var/log/ncs ! -readable", ""),
        ] {
            assert_eq!(sh(node, &format!("cd {process}; {script}")), expected, "{node}: {script}");
        }
        assert!(has_variable(node, "NCS_DIR=/opt/ncs/ncs-6.7"));
    }
    trial.primary().sh("ss -Htl sport 4570 | grep -q LISTEN");
    Vec::new()
}

pub(super) fn failures(trial: &Trial<'_>) -> Vec<Hit> {
    let node = trial.secondary();
    let rename = |from, to| format!("sed -i s/{from}/{to}/ /etc/ncs/ncs.conf");
    let (damage, repair) = (rename("NCS_LOG_DIR", "UNDEFINED"), rename("UNDEFINED", "NCS_LOG_DIR"));
    fail_start(trial, node, &damage, "UNDEFINED", &repair);
    let file = "/var/opt/ncs/cdb/database";
    fail_start(
        trial,
        node,
        &format!("echo corrupt >{file}"),
        "cannot be used",
        &format!("rm {file}"),
    );
    vec![Hit::Service(node)]
}

/// The start fails with the reason in `crm_mon`, leaves no daemon, and succeeds after the repair.
fn fail_start(trial: &Trial<'_>, node: Node, damage: &str, reason: &str, repair: &str) {
    standby(node);
    clear_failures(trial);
    node.sh(damage);
    bring_back(trial, node);
    let mut failure = None;
    wait_until("the start has failed", || {
        failure = trial.cluster.failures().into_iter().find(|it| it.contains("app_start_0"));
        failure.is_some()
    });
    assert!(failure.as_ref().is_some_and(|it| it.contains(reason)), "{failure:?}");
    node.sh("crm_resource --wait");
    assert!(!is_running(node), "a daemon is left");
    node.sh(repair);
    clear_failures(trial);
    trial.wait_until_healthy();
}

/// Records the phase, and leaves an application running as a real hook would.
const HOOK: &str = r#"#!/bin/sh
[ ! -e "/run/fail-$1" ] || { echo "no licence for $1" >&2; exit 1; }
echo "$1 $(/opt/ncs/current/bin/ncs --status | grep status)" >>/run/hooks
sleep 600 &
echo $! >>/run/applications
"#;

pub(super) fn hooks(trial: &Trial<'_>) -> Vec<Hit> {
    const NAMES: [&str; 2] = ["after_phase0", "after_phase1"];
    stop_resource(trial);
    for node in &trial.cluster.nodes {
        node.sh(&format!("install /dev/stdin /usr/sbin/hook <<'END'\n{HOOK}END"));
    }
    for name in NAMES {
        trial.order(&[
            "crm_resource",
            "-r",
            "app",
            "-p",
            name,
            "-v",
            &format!("/usr/sbin/hook {name}"),
        ]);
    }
    operator::set_meta(trial.primary(), "target-role", "Started");
    trial.wait_until_healthy();
    let once = "after_phase0 status: phase0\nafter_phase1 status: phase1\n";
    for node in &trial.cluster.nodes {
        assert_eq!(node.sh("cat /run/hooks"), once, "{node}");
        node.sh("for pid in $(</run/applications); do kill -0 $pid; done");
    }
    // Without a firewall, a demotion restarts the daemon.
    let demoted = trial.primary();
    operator::move_to(trial, trial.secondary());
    assert_eq!(demoted.sh("cat /run/hooks"), once.repeat(2));
    for name in NAMES {
        let (damage, repair) = (format!("touch /run/fail-{name}"), format!("rm /run/fail-{name}"));
        fail_start(trial, demoted, &damage, &format!("no licence for {name}"), &repair);
    }
    trial.service_hits()
}

/// A second controller is reported until it is disabled.
pub(super) fn rule_based_ha(trial: &Trial<'_>) -> Vec<Hit> {
    let node = trial.secondary();
    sh(node, "ncs_cli <<<'high-availability enable'");
    standby(node);
    bring_back(trial, node);
    trial.wait_until_healthy();
    operator::move_to(trial, node);
    let is_reported = || trial.cluster.warning(node).contains("high-availability disable");
    wait_until("rule-based HA is reported", is_reported);
    sh(node, "ncs_cli <<<'high-availability disable'");
    wait_until("the report is gone", || !is_reported());
    trial.service_hits()
}
