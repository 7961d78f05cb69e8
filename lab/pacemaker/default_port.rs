//! Any user can listen at the default TCP ports. The agent is called by hand.

use quorate_fixtures::live::available;

use crate::cluster::wait_until;
use crate::conventions::AGENT;
use crate::lab;
use crate::listeners::{assert_listener_is_untouched, listen_at_port, redirect_port_4600};
use crate::nso_node::{
    Agent, CUSTOM, MANAGED, NODE, ON_TCP, ORDER, OWNER, ROLES, STRANGER, as_user,
    assert_names_remedy, reset, share_database, start_service, try_all, write_configuration,
};

#[test]
fn only_the_daemon_gets_the_token() {
    if available(&["corosync", "pacemakerd", "nft", "perl"]) {
        lab::run_inside("default_port::only_the_daemon_gets_the_token", false, || {
            try_all(SITUATIONS);
        });
    }
}

const SITUATIONS: &[fn()] = &[
    stranger_at_the_port_gets_nothing,
    stranger_that_takes_the_port_of_a_dead_daemon_gets_nothing,
    file_that_anyone_could_create_earns_no_token,
    primary_of_an_unknown_user_is_not_left_running,
    started_daemon_of_an_unknown_user_is_ended,
    new_node_that_shows_no_user_asks_for_one,
    owner_stays_trusted_after_a_stop_if_its_database_proves_nothing,
    directory_that_anyone_could_create_behind_a_link_earns_no_token,
    primary_behind_dnat_is_not_reported_as_stopped,
];

/// Starts a daemon of the stranger on TCP, with a database that the installation does not show.
fn start_service_from_another_file() {
    write_configuration("other.conf", "other", ON_TCP);
    NODE.sh(&format!("{} /opt/nso/bin/ncs -c /opt/nso/other.conf", as_user(STRANGER)));
}

fn stranger_at_the_port_gets_nothing() {
    NODE.sh(&format!("chown {OWNER} /opt/nso/cdb"));
    listen_at_port(4565);
    listen_at_port(4569);
    let probes = [AGENT, "/opt/nso/nso"].map(|program| MANAGED.call_program(program, "monitor"));
    assert_listener_is_untouched();
    for probe in probes {
        assert_names_remedy(probe, 1);
    }
    MANAGED.assert_stops();
}

fn stranger_that_takes_the_port_of_a_dead_daemon_gets_nothing() {
    NODE.sh(&format!("chown {OWNER} /opt/nso/cdb"));
    MANAGED.start_as_primary();
    NODE.kill("ncs");
    wait_until("the port is free", || NODE.sh("ss -Htl sport 4569").is_empty());
    listen_at_port(4569);
    let recurring = Agent("CRM_meta_interval=10000");
    wait_until("the monitor tells", || recurring.call("monitor").1.contains("uid 65534 "));
    assert_listener_is_untouched();
}

fn file_that_anyone_could_create_earns_no_token() {
    share_database();
    NODE.sh(&format!("{} touch /opt/nso/cdb/0", as_user(STRANGER)));
    listen_at_port(4569);
    for agent in [ROLES, CUSTOM] {
        let probe = agent.call("monitor");
        assert_listener_is_untouched();
        assert_names_remedy(probe, 1);
    }
}

fn primary_of_an_unknown_user_is_not_left_running() {
    for (agent, slip) in [
        (ROLES, "true"),
        (CUSTOM, "true"),
        (MANAGED, "echo '<oops' >>ncs.conf"),
        (Agent("user=no-such-user"), "true"),
    ] {
        reset();
        NODE.sh(&format!("chown {OWNER} /opt/nso/cdb"));
        start_service_from_another_file();
        NODE.sh(&format!("{ORDER} --server-uid 65534 be-primary n1; cd /opt/nso; {slip}"));
        assert_names_remedy(agent.call("monitor"), 1);
        if agent.0 == ROLES.0 {
            assert_names_remedy(agent.call("stop"), 1);
        } else {
            agent.assert_stops();
        }
    }
}

/// As with a unit, the daemon inherits nothing from the agent.
fn started_daemon_of_an_unknown_user_is_ended() {
    write_configuration("other.conf", "other", ON_TCP);
    NODE.sh(&format!(
        r#"cd /opt/nso; chown {OWNER} cdb
        sed -i "s/ncs.conf/other.conf/; s/exec/& {} env -i/" launch"#,
        as_user(STRANGER)
    ));
    let agent = Agent("start_command=/opt/nso/launch db_dir=/opt/nso/cdb");
    assert_names_remedy(agent.call("start"), 1);
    agent.assert_stops();
    let agent = Agent("start_command=/opt/nso/launch db_dir=/opt/nso/cdb ipc_users=nobody");
    agent.start_as_primary();
    agent.assert_stops();
}

/// Only a daemon of root needs no parameter then.
fn new_node_that_shows_no_user_asks_for_one() {
    for prepare in ["chmod 775", "chmod 757"] {
        reset();
        NODE.sh(&format!("{prepare} /opt/nso/cdb"));
        start_service("root");
        ROLES.start_as_primary();

        reset();
        NODE.sh(&format!("{prepare} /opt/nso/cdb"));
        start_service_from_another_file();
        assert_names_remedy(ROLES.call("start"), 1);
        ROLES.assert_returns("stop", 0);
    }
}

/// The service goes on, and each failed stop would get the node fenced.
fn owner_stays_trusted_after_a_stop_if_its_database_proves_nothing() {
    for slip in ["mv cdb moved", "rm -r cdb", "chmod g+w ."] {
        reset();
        NODE.sh(&format!("chown {OWNER} /opt/nso/cdb"));
        start_service(OWNER);
        ROLES.start_as_primary();
        NODE.sh(&format!("cd /opt/nso; {slip}"));
        ROLES.assert_returns("stop", 0);
        ROLES.assert_returns("monitor", 7);
        ROLES.assert_returns("stop", 0);
    }
}

fn directory_that_anyone_could_create_behind_a_link_earns_no_token() {
    NODE.sh("cd /opt/nso; rmdir cdb; ln -s other/cdb cdb");
    listen_at_port(4569);
    for create in ["mkdir other/cdb", "touch other/cdb/0"] {
        NODE.sh(&format!("cd /opt/nso; {} {create}", as_user(STRANGER)));
        let probe = ROLES.call("monitor");
        assert_listener_is_untouched();
        assert_names_remedy(probe, 1);
    }
}

fn primary_behind_dnat_is_not_reported_as_stopped() {
    start_service("root");
    NODE.sh(&format!("{ORDER} be-primary n1"));
    redirect_port_4600();
    let parameters = format!("{} addr=127.0.0.1:4600", ROLES.0);
    for action in ["monitor", "stop"] {
        let (status, reason) = Agent(&parameters).call(action);
        assert_eq!((status, reason.contains("ipc_users=any")), (1, true), "{reason}");
    }
    Agent(&format!("{parameters} ipc_users=any")).assert_returns("monitor", 8);
}
