//! `stop` succeeds beside a daemon that the agent cannot ask, unless that daemon may be primary. The agent
//! is called by hand.

use quorate_fixtures::live::available;

use crate::lab;
use crate::listeners::{listen, start_proxy};
use crate::nso_node::{
    Agent, ISOLATED, NODE, ON_SOCKET, ON_TCP, ORDER, ORDER_AT_SOCKET, ROLES, SOCKET, configure,
    reset, start_service, try_all,
};

#[test]
fn stop_fails_only_beside_a_possible_primary() {
    if available(&["corosync", "pacemakerd", "nft", "perl"]) {
        lab::run_inside("stop::stop_fails_only_beside_a_possible_primary", false, || {
            try_all(SITUATIONS);
        });
    }
}

const SITUATIONS: &[fn()] = &[
    stop_of_a_daemon_that_cannot_be_reached_needs_a_free_ha_port,
    stop_without_the_token_needs_to_know_the_ha_port,
    stop_without_the_token_fails_beside_another_network_namespace,
    stop_without_the_token_looks_behind_a_proxy,
    stop_without_the_token_looks_at_the_ha_port_of_the_daemon_that_runs,
    stop_fails_beside_a_primary_whose_proxy_has_ended,
    stop_fails_beside_a_primary_that_was_started_from_a_copy_of_the_file,
    stop_fails_beside_a_primary_whose_database_only_its_environment_tells,
    stop_succeeds_beside_another_daemon_that_is_primary,
    stop_without_the_token_succeeds_after_an_edit_of_the_file,
];

/// The agent has never taken it over.
fn stop_of_a_daemon_that_cannot_be_reached_needs_a_free_ha_port() {
    let reject =
        "nft 'add table ip lab; add chain ip lab input { type filter hook input priority 0; }
        add rule ip lab input tcp dport 4569 reject with tcp reset'";
    let unlink = format!("rm {SOCKET}");
    let parameters = format!("{} CRM_meta_timeout=2000", ROLES.0);
    for (settings, order, slip) in [(ON_TCP, ORDER, reject), (ON_SOCKET, ORDER_AT_SOCKET, &unlink)]
    {
        for (role, expected) in [("be-none", 0), ("be-primary n1", 1)] {
            reset();
            configure(settings);
            start_service("root");
            NODE.sh(&format!("{order} {role}; {slip}"));
            Agent(&parameters).assert_returns("stop", expected);
        }
    }
}

/// The default port is free, but the daemon has another one.
fn stop_without_the_token_needs_to_know_the_ha_port() {
    configure("<ha><port>4580</port></ha>");
    start_service("root");
    let parameters = format!("{} token_file=/etc/missing conf=/opt/nso/missing.conf", ROLES.0);
    Agent(&format!("{parameters} ha_port=4580 ipc_users=any")).assert_returns("stop", 0);
    NODE.sh(&format!("{ORDER} be-primary n1"));
    Agent(&parameters).assert_returns("stop", 1);
}

fn stop_without_the_token_fails_beside_another_network_namespace() {
    configure(ON_SOCKET);
    NODE.sh(&format!(
        "{ISOLATED} /opt/nso/bin/ncs -c /opt/nso/ncs.conf; {ORDER_AT_SOCKET} be-primary n1"
    ));
    Agent(&format!("{} token_file=/etc/missing unix={SOCKET}", ROLES.0)).assert_returns("stop", 1);
}

fn stop_without_the_token_looks_behind_a_proxy() {
    fn start_daemon(launcher: &str, role: &str) {
        NODE.sh(&format!(
            "{launcher} /opt/nso/bin/ncs -c /opt/nso/ncs.conf; {ORDER_AT_SOCKET} {role}"
        ));
    }
    let cases: [(&str, fn(), u8); _] = [
        ("a primary in another namespace", || start_daemon(ISOLATED, "be-primary n1"), 1),
        ("a program that may lead to another machine", || listen("", ""), 1),
        ("a primary", || start_daemon("", "be-primary n1"), 1),
        ("a daemon without a role", || start_daemon("", "be-none"), 0),
        ("nothing", || {}, 0),
    ];
    let parameters = format!("{} token_file=/etc/missing addr=127.0.0.1:4600", ROLES.0);
    let wrong = cases.into_iter().filter(|(_, start, expected)| {
        reset();
        configure(ON_SOCKET);
        start();
        start_proxy("root", &[4600], &format!(r#"IO::Socket::UNIX->new("{SOCKET}")"#));
        Agent(&parameters).call("stop").0 != *expected
    });
    assert_eq!(Vec::from_iter(wrong.map(|(behind, ..)| behind)), [""; 0]);
}

fn stop_without_the_token_looks_at_the_ha_port_of_the_daemon_that_runs() {
    const OTHER_PORT: &str = "<ha><port>4580</port></ha>";
    let starts: [fn(); _] = [
        || {
            configure("<ha><port>${HA_PORT:-4570}</port></ha>");
            NODE.sh("HA_PORT=4580 /opt/nso/bin/ncs -c /opt/nso/ncs.conf");
        },
        || {
            configure(OTHER_PORT);
            NODE.sh("/opt/nso/bin/ncs -c /opt/nso/ncs.conf; sleep 0.05");
            configure(ON_TCP);
        },
        || {
            configure(OTHER_PORT);
            NODE.sh("cp /opt/nso/ncs.conf /opt/nso/other.conf");
            configure(ON_TCP);
            NODE.sh("cd /opt/nso; bin/ncs -c other.conf");
        },
    ];
    let parameters = format!("{} token_file=/etc/missing", ROLES.0);
    for start in starts {
        reset();
        start();
        Agent(&parameters).assert_returns("stop", 0);
        NODE.sh(&format!("{ORDER} be-primary n1"));
        Agent(&parameters).assert_returns("stop", 1);
    }
}

fn stop_fails_beside_a_primary_whose_proxy_has_ended() {
    configure("<ha><port>${HA_PORT:-4570}</port></ha>");
    NODE.sh("sleep 0.05; HA_PORT=4580 /opt/nso/bin/ncs -c /opt/nso/ncs.conf");
    let parameters = format!("{} addr=127.0.0.1:4600 CRM_meta_timeout=4000", ROLES.0);
    Agent(&parameters).assert_returns("stop", 0);
    NODE.sh(&format!("{ORDER} be-primary n1"));
    Agent(&parameters).assert_returns("stop", 1);
    NODE.sh("sed -i 's/HA_PORT/OTHER_PORT/' /opt/nso/ncs.conf");
    Agent(&parameters).assert_returns("stop", 1);
}

/// The daemon has the resource's database, whatever its file is called.
fn stop_fails_beside_a_primary_that_was_started_from_a_copy_of_the_file() {
    configure(ON_TCP);
    NODE.sh(&format!(
        "cd /opt/nso; cp ncs.conf copy.conf; bin/ncs -c /opt/nso/copy.conf; {ORDER} be-primary n1"
    ));
    let parameters = format!("{} addr=127.0.0.1:4600 CRM_meta_timeout=4000", ROLES.0);
    Agent(&parameters).assert_returns("stop", 1);
}

/// The agent takes another directory for the database, and then knows none.
fn stop_fails_beside_a_primary_whose_database_only_its_environment_tells() {
    configure(ON_TCP);
    let set_database = |to: &str| {
        NODE.sh(&format!("sed -i 's|<db-dir>.*</db-dir>|<db-dir>{to}</db-dir>|' /opt/nso/ncs.conf"))
    };
    set_database("${DB:-/opt/nso}");
    NODE.sh(&format!(
        "DB=/opt/nso/cdb /opt/nso/bin/ncs -c /opt/nso/ncs.conf; {ORDER} be-primary n1"
    ));
    let parameters = format!("{} addr=127.0.0.1:4600 CRM_meta_timeout=4000", ROLES.0);
    Agent(&parameters).assert_returns("stop", 1);
    set_database("${DB}");
    Agent(&parameters).assert_returns("stop", 1);
}

fn stop_succeeds_beside_another_daemon_that_is_primary() {
    configure(ON_TCP);
    NODE.sh(&format!(
        "cd /opt/nso; mkdir other-cdb; sed 's|<db-dir>.*</db-dir>|<db-dir>other-cdb</db-dir>|' ncs.conf >other.conf
        bin/ncs -c other.conf
        {ORDER} be-primary n1"
    ));
    Agent(&format!("{} addr=127.0.0.1:4600", ROLES.0)).assert_returns("stop", 0);
}

fn stop_without_the_token_succeeds_after_an_edit_of_the_file() {
    configure(r#"<north xmlns="urn:quorate:fake-confd"><port>2099</port></north>"#);
    start_service("root");
    NODE.sh("sleep 0.05; touch /opt/nso/ncs.conf; ss -Htl sport 2099 | grep -q .");
    Agent(&format!("{} token_file=/etc/missing", ROLES.0)).assert_returns("stop", 0);
}
