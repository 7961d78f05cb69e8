//! The procedures of `docs/operations/pacemaker-recovery.md`, step by step.

use super::{
    assert_no_failures, bring_back, has_variable, operator, sh, standby, stop_resource, tell,
};
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::node::Node;
use crate::trial::Trial;

/// The replaced node was the primary, and Pacemaker still prefers it.
pub(super) fn replace_node(trial: &Trial<'_>) -> Vec<Hit> {
    let node = trial.primary();
    trial.prefer(&[node]);
    standby(node);
    trial.wait_for_another_primary(node);
    operator::shut_down(node);
    for directory in ["var/opt/ncs/cdb", "var/lib/quorate-ocf", "var/lib/pacemaker/cib"] {
        node.erase(directory);
    }
    node.power_on();
    bring_back(trial, node);
    wait_until("the new node is primary", || trial.primary() == node);
    trial.service_hits()
}

/// Onto the last primary, then onto another node.
pub(super) fn restore_backup(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, [second, third]) = (trial.primary(), trial.secondaries());
    tell(primary, "write state saved");
    trial.forfeiting(|| {
        for node in [primary, second] {
            node.sh("cp -a /var/opt/ncs/cdb /var/backup");
        }
        for (node, other) in [(primary, second), (second, primary)] {
            tell(primary, "write state spoilt");
            [third, second, primary].into_iter().for_each(standby);
            node.sh("rm -r /var/opt/ncs/cdb; mv /var/backup /var/opt/ncs/cdb");
            bring_back(trial, node);
            operator::force_primary_if_none(trial, node, 1);
            bring_back(trial, other);
            bring_back(trial, third);
            trial.wait_until_healthy();
            for &node in &trial.cluster.nodes {
                assert_eq!(tell(node, "read state"), "saved", "{node}");
            }
        }
    });
    vec![Hit::Forced(primary), Hit::Forced(second)]
}

pub(super) fn upgrade_daemon(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, [first, second]) = (trial.primary(), trial.secondaries());
    for node in [first, second, primary] {
        standby(node);
        node.sh("cd /opt/ncs; mv ncs-6.7 ncs-6.7.1; ln -sfn ncs-6.7.1 current
            sed -i s/ncs-6.7/ncs-6.7.1/ current/ncsrc");
        bring_back(trial, node);
        trial.wait_until_healthy();
        assert!(has_variable(node, "NCS_DIR=/opt/ncs/ncs-6.7.1"));
    }
    trial.service_hits()
}

/// The double has no models. Another HA version stands in: it does not replicate with the old one either.
pub(super) fn upgrade_models(trial: &Trial<'_>) -> Vec<Hit> {
    const RELOAD: &str = "NCS_RELOAD_PACKAGES=true";
    let (primary, [first, second]) = (trial.primary(), trial.secondaries());
    [first, second, primary].into_iter().for_each(standby);
    for node in &trial.cluster.nodes {
        node.sh("sed -i 's/<version>1/<version>2/' /etc/ncs/ncs.conf");
        node.sh(&format!("echo {RELOAD} >>/etc/ncs/ncs.systemd.conf"));
    }
    bring_back(trial, primary);
    trial.wait_for_a_write();
    bring_back(trial, first);
    bring_back(trial, second);
    trial.wait_until_healthy();
    for &node in &trial.cluster.nodes {
        assert!(has_variable(node, RELOAD), "{node}");
        node.sh(&format!("sed -i /{RELOAD}/d /etc/ncs/ncs.systemd.conf"));
    }
    // A demotion restarts the daemon, which must not reload the packages again.
    operator::move_to(trial, first);
    assert!(!has_variable(primary, RELOAD), "the removed setting is still in use");
    trial.service_hits()
}

/// Afterwards a new resource obeys `bootstrap`, even for a node that the old ledger excluded.
pub(super) fn remove_agent(trial: &Trial<'_>) -> Vec<Hit> {
    let node = trial.secondary();
    trial.without_clients(|| {
        standby(node);
        remove(trial);
        bring_back(trial, node);
    });
    create(trial, node)
}

/// The double has no rule-based HA: `quorate confd` gives the orders in its place.
pub(super) fn leave_rule_based_ha(trial: &Trial<'_>) -> Vec<Hit> {
    const START: &str = "set -a; . /opt/ncs/installdirs; NORTHBOUND_PORT=2022
        setpriv --reuid nso --regid nso --init-groups ncs --cd $NCS_RUN_DIR -c /etc/ncs/ncs.conf
        ncs_cli <<<'high-availability enable'";
    const ORDER: &str = "CONFD_HA_TOKEN=rules quorate confd --nso --server-uid $(id -u nso)";
    let (first, [primary, second]) = (trial.primary(), trial.secondaries());
    trial.without_clients(|| {
        remove(trial);
        sh(primary, &format!("{START}; {ORDER} be-primary {primary}"));
        for node in [first, second] {
            let address = primary.address();
            sh(node, &format!("{START}; {ORDER} be-secondary {node} {primary} {address}"));
        }
        tell(primary, "write controller rules");
        for node in [first, second, primary] {
            sh(
                node,
                &format!("ncs_cli <<<'high-availability disable'; {ORDER} be-none; ncs --stop"),
            );
        }
    });
    let hits = create(trial, primary);
    assert_eq!(tell(first, "read controller"), "rules");
    hits
}

/// Removes the agent, and checks that nothing of it remains.
fn remove(trial: &Trial<'_>) {
    stop_resource(trial);
    trial.primary().sh("crm_resource --resource app --set-parameter bootstrap --parameter-value n1
        cibadmin --query --xpath //clone >/run/resource.xml
        crm_resource --cleanup; crm configure delete app-clone app; crm_resource --wait
        crm_attribute -t crm_config -s quorate_app -n app-ledger -D");
    for node in &trial.cluster.nodes {
        node.sh("attrd_updater -n quorate-app -D
            rm -r /var/lib/quorate-ocf/app /var/opt/ncs/cdb/quorate-identity");
        let left =
            "find /var/lib/quorate-ocf /var/opt/ncs -type f -path '*quorate*'; nft list tables";
        assert_eq!((node.sh(left), node.run(&["supervisor-pid"])), (String::new(), None), "{node}");
    }
    wait_until("the CIB has no attribute of the agent", || {
        let cib = trial.primary().sh("cibadmin --query");
        !cib.contains("app-ledger") && !cib.contains("quorate-app")
    });
}

/// Creates the resource that was removed, under the name `nso`.
fn create(trial: &Trial<'_>, bootstrap: Node) -> Vec<Hit> {
    trial.primary().sh(&format!(
        r#"sed 's/"app/"nso/; /target-role/d; s/"n1"/"{bootstrap}"/' /run/resource.xml |
            cibadmin --create --scope resources --xml-pipe"#
    ));
    trial.wait_until_healthy();
    assert_eq!(trial.primary(), bootstrap);
    assert_no_failures(trial);
    trial.service_hits()
}
