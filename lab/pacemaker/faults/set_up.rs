//! The set-up commands of the guide, run as printed.

use std::fs;

use super::operator;
use crate::application::Application;
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::node::{CONFIGURATION, Node};
use crate::trial::Trial;

const GUIDE: &str = "docs/operations/pacemaker.md";

/// The virtual address in the guide.
const ADDRESS: &str = "192.0.2.10/";

/// What Pacemaker logs when it has stopped that address.
const ADDRESS_STOPPED: &str = "Result of stop operation for vip";

pub(super) fn pcs(trial: &Trial<'_>) -> Vec<Hit> {
    set_up(trial, &commands(GUIDE, "pcs resource create"))
}

pub(super) fn crmsh(trial: &Trial<'_>) -> Vec<Hit> {
    set_up(trial, &commands(GUIDE, "crm configure"))
}

/// Runs the guide's last step on a new cluster of the lab.
pub(crate) fn finish(trial: &Trial<'_>) {
    if trial.cluster.application != Application::Stateful {
        finish_resource(trial, "app");
    }
}

fn finish_resource(trial: &Trial<'_>, resource: &str) {
    let script = commands(GUIDE, "--delete-parameter bootstrap");
    trial.primary().sh(&script.replace("confd", resource));
    trial.wait_until_healthy();
}

/// The shell blocks of a page that contain `text`, except those for fence devices: the lab has its own.
pub(super) fn commands(page: &str, text: &str) -> String {
    let markdown = fs::read_to_string(quorate_tests::root().join(page)).unwrap();
    let blocks = markdown.split("```sh\n").skip(1).filter_map(|rest| rest.split("```").next());
    let script: String =
        blocks.filter(|block| block.contains(text) && !block.contains("fence_ipmilan")).collect();
    assert!(!script.is_empty(), "{page} has no block with {text}");
    script
}

/// Gives the daemon the tick timeout of the guide's configuration.
pub(super) fn configure_ticks(node: Node) {
    let guide = fs::read_to_string(quorate_tests::root().join(GUIDE)).unwrap();
    let line = guide.lines().map(str::trim).find(|line| line.starts_with("<tickTimeout>")).unwrap();
    node.sh(&format!("sed -i 's|<tickTimeout>.*</tickTimeout>|{line}|' {CONFIGURATION}"));
}

/// With strict durability, only the primary is open. Otherwise, the secondaries serve reads.
pub(super) fn assert_durability(trial: &Trial<'_>, is_strict: bool) {
    trial.wait_until_healthy();
    for node in trial.secondaries::<2>() {
        wait_until("a secondary is as open as it should be", || node.is_readable() != is_strict);
    }
    let holds_connections = trial.primary().sh("nft list ruleset").contains("dport 4569");
    assert_eq!(holds_connections, is_strict);
}

/// Removes the lab's resource as the guide says, and sets the cluster up around its database.
fn set_up(trial: &Trial<'_>, script: &str) -> Vec<Hit> {
    let first = Node(1);
    trial.without_clients(|| {
        operator::stop_resource(trial);
        first.sh(r#"cibadmin --delete --xpath '//clone'
            crm_attribute -t crm_config -s quorate_app -n app-ledger -D
            crm_resource --refresh; crm_resource --wait"#);
        for node in &trial.cluster.nodes {
            node.sh("attrd_updater -n quorate-app -D
                rm -r /var/lib/quorate-ocf/app /usr/lib/ocf/resource.d/quorate
                rm -f /var/lib/confd/quorate-identity");
            assert_eq!(node.sh("nft list tables"), "", "rules are left on {node}");
            configure_ticks(*node);
            // Stands in for `cargo install`.
            let cargo =
                "cargo() { install -D /opt/agent-under-test ~/.cargo/bin/quorate-confd-ocf; }";
            node.sh(&format!("{cargo}\n{}", commands(GUIDE, "resource.d/quorate/confd")));
        }
    });
    let printed = first.sh(&format!("exec 2>&1\n{script}"));
    assert!(!printed.to_lowercase().contains("warning"), "{printed}");
    trial.wait_until_healthy();
    finish_resource(trial, "confd");
    assert_eq!(trial.primary(), first);
    assert_eq!(first.count_in_log(ADDRESS_STOPPED), 0, "the set-up has restarted the address");
    first.sh("crm_resource --move --promoted --resource confd-clone --node n2");
    wait_until("n2 is primary", || trial.primary() == Node(2));
    trial.wait_until_healthy();
    if script.contains("IPaddr2") {
        assert_eq!(first.count_in_log(ADDRESS_STOPPED), 1, "the move stops the address once");
        for node in &trial.cluster.nodes {
            assert_eq!(node.sh("ip address").contains(ADDRESS), *node == Node(2), "{node}");
        }
    }
    assert_durability(trial, true);
    trial.cluster.assert_no_complaints();
    trial.service_hits()
}
