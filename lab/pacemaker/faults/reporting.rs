//! What the agent tells Pacemaker, and that a failover does not wait for it.

use std::thread::sleep;
use std::time::{Duration, Instant};

use super::confd::CONFD;
use super::{machines, operator};
use crate::cib;
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::ledger::{self, Ledger};
use crate::node::Node;
use crate::trial::Trial;

/// Far more than a failover takes on a busy machine, and less than the timeouts that must not pass.
const STALL: Duration = Duration::from_secs(60);

/// The secondaries warn, and then the primary, which is the DC, loses power.
pub(super) fn warning_then_power_loss(trial: &Trial<'_>) -> Vec<Hit> {
    let moved = make_the_dc_primary(trial);
    let secondaries = trial.secondaries::<2>();
    for node in secondaries {
        node.sh("mkdir -p /etc/rc3.d; touch /etc/rc3.d/S99confd");
    }
    wait_until("crm_mon shows both warnings", || {
        trial.primary().sh("crm_mon -1A").matches("S99confd").count() == 2
    });
    let mut hits = fail_over(trial);
    hits.extend(moved);
    for node in secondaries {
        node.sh("rm /etc/rc3.d/S99confd");
    }
    hits
}

/// A secondary's monitor runs between the crash of its daemon and the recovery.
pub(super) fn secondary_crash_then_power_loss(trial: &Trial<'_>) -> Vec<Hit> {
    let set_monitor = |interval: &str, timeout: &str| {
        trial.primary().sh(&format!(
            r#"cibadmin --modify --xml-text '<op id="app-monitor-unpromoted" interval="{interval}" timeout="{timeout}"/>'
            crm_resource --wait"#
        ));
    };
    let moved = make_the_dc_primary(trial);
    set_monitor("2s", "90s");
    let crashed = trial.secondary();
    crashed.kill(CONFD);
    sleep(Duration::from_millis(100));
    let mut hits = fail_over(trial);
    set_monitor("11s", "20s");
    hits.push(Hit::Service(crashed));
    hits.extend(moved);
    hits
}

/// Its loss then also takes an election, and leaves monitors that another DC has started.
///
/// Returns the switchover, if one was needed.
fn make_the_dc_primary(trial: &Trial<'_>) -> Option<Hit> {
    let name = trial.primary().sh(r"crm_mon -1 | grep -oP 'Current DC: \K\w+'");
    let dc = trial.cluster.nodes.iter().find(|node| node.to_string() == name.trim());
    let dc = *dc.expect("a settled cluster has a DC");
    let primary = trial.primary();
    if primary == dc {
        return None;
    }
    operator::move_to(trial, dc);
    Some(Hit::Service(primary))
}

fn fail_over(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    let begun = Instant::now();
    let hits = machines::power_loss(trial);
    trial.wait_for_another_primary(primary);
    assert!(begun.elapsed() < STALL, "no primary for {:?}", begun.elapsed());
    hits
}

/// The primary's daemon crashes, or is ordered to drop its role, several times. Pacemaker may count
/// one report twice.
pub(super) fn failures_counted(trial: &Trial<'_>) -> Vec<Hit> {
    let crash = format!("kill -KILL $(pidof {CONFD})");
    let crash = (&*crash, "the daemon has ended");
    let drop_role =
        ("quorate confd --token-file /etc/confd.token be-none", "lost the primary role");
    trial.order(&["crm_resource", "--cleanup", "--resource", "app"]);
    trial.wait_until_healthy();
    for (fault, cause) in [crash, crash, drop_role, crash, crash, drop_role] {
        let primary = trial.primary();
        let before = fail_count(primary);
        primary.sh(fault);
        wait_until("the failure is counted", || fail_count(primary) > before);
        trial.wait_until_healthy();
        assert!(fail_count(primary) <= before + 2);
        let status = primary.sh("quorate-confd-ocf status app");
        assert!(status.contains(cause), "{status}");
        let failures = trial.cluster.failures().concat();
        assert!(!failures.contains("demote"), "{failures}");
    }
    trial.service_hits()
}

/// A failed `demote` would stop the resource on all nodes.
pub(super) fn crash_with_fatal_demote(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    let set_on_fail = |policy: &str| {
        primary.sh(&format!(
            r#"cibadmin --modify --xml-text '<op id="app-demote" on-fail="{policy}"/>'
            crm_resource --wait"#
        ));
    };
    set_on_fail("stop");
    primary.kill(CONFD);
    trial.wait_until_healthy();
    set_on_fail("restart");
    vec![Hit::Service(primary)]
}

/// The change clears the primary's earlier failure. That aborts the transition between the reload
/// and the monitor, and Pacemaker forgets which node is primary.
pub(super) fn reload_after_a_crash(trial: &Trial<'_>) -> Vec<Hit> {
    // Among equals, Pacemaker promotes the first node.
    let last = Node(3);
    trial.order(&["crm_resource", "--cleanup", "--resource", "app"]);
    operator::move_to(trial, last);
    last.kill(CONFD);
    trial.wait_until_healthy();
    operator::move_to(trial, last);
    for change in ["-p join_wait -v 6s", "-d join_wait"] {
        last.sh(&format!("crm_resource -r app {change}; crm_resource --wait --timeout=40s"));
        trial.wait_until_healthy();
    }
    let failures = trial.cluster.failures().concat();
    assert!(!failures.contains("cannot promote"), "{failures}");
    trial.service_hits()
}

/// The sum over all nodes.
fn fail_count(node: Node) -> usize {
    let counts =
        node.sh(r#"cibadmin -Q | grep -oP 'name="fail-count-app[^"]*" value="\K\d+' || true"#);
    counts.lines().map(|count| count.parse::<usize>().expect("a number")).sum()
}

/// The CIB's record is overwritten by hand: once under a working primary, once before its crash.
pub(super) fn malformed_record(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    cib::set(primary, ledger::PROPERTY, "v1 epoch=1");
    wait_until("the primary has repaired the record", || {
        cib::get(primary, ledger::PROPERTY).and_then(|text| Ledger::parse(&text)).is_some()
    });
    cib::set(primary, ledger::PROPERTY, "v1 epoch=1");
    primary.kill(CONFD);
    trial.wait_until_in_sync();
    vec![Hit::Service(primary)]
}

/// The primary goes on taking writes.
pub(super) fn nft_missing(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    primary.sh("mv /usr/sbin/nft /usr/sbin/nft.gone");
    wait_until("the primary warns", || {
        trial.cluster.warning(primary).contains("rules cannot be applied again")
    });
    // A primary that cannot open is replaced sooner.
    sleep(Duration::from_secs(10));
    trial.wait_for_a_write();
    assert_eq!(trial.primary(), primary);
    primary.sh("mv /usr/sbin/nft.gone /usr/sbin/nft");
    Vec::new()
}

/// The primary stops while `crm_mon` fails on the secondaries. Each logs the cause once.
pub(super) fn crm_mon_fails(trial: &Trial<'_>) -> Vec<Hit> {
    const CAUSE: &str = "crm_mon failed (exit status: 1): out of order";
    let primary = trial.primary();
    let secondaries = trial.secondaries::<2>();
    let logged_before = secondaries.map(|node| node.count_in_log(CAUSE));
    for node in secondaries {
        node.sh(r"cd /usr/sbin; mv crm_mon crm_mon.real; : >/run/crm_mon-calls
            printf '#!/bin/sh\necho >>/run/crm_mon-calls; echo out of order >&2; exit 1\n' >crm_mon
            chmod +x crm_mon");
    }
    primary.sh(&format!("crm_standby -N {primary} -v on"));
    for (node, before) in secondaries.into_iter().zip(logged_before) {
        wait_until("crm_mon has failed several times", || {
            node.sh("cat /run/crm_mon-calls").lines().count() >= 5
        });
        assert_eq!(node.count_in_log(CAUSE), before + 1, "{node}");
    }
    for node in secondaries {
        node.sh("mv /usr/sbin/crm_mon.real /usr/sbin/crm_mon");
    }
    trial.wait_for_another_primary(primary);
    primary.sh(&format!("crm_standby -N {primary} -v off"));
    vec![Hit::Service(primary)]
}
