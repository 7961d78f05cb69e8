//! `stop` succeeds beside a daemon that the agent cannot ask, unless that daemon may be primary. The agent
//! is called by hand.

use quorate_fixtures::live::available;

use crate::cluster::wait_until;
use crate::lab;
use crate::listeners::{LOG_ORDERS, listen, listen_at_port, redirect_port_4600, start_proxy};
use crate::nso_node::{
    Agent, CUSTOM, ISOLATED, NODE, ON_SOCKET, ON_TCP, ORDER, ORDER_AT_SOCKET, ROLES, SOCKET,
    STRANGER, as_user, assert_names_remedy, configure, end_all, reset, start_service, try_all,
    write_configuration,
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
    service_that_cannot_be_asked_is_stopped_unless_it_is_primary,
    hung_service_is_stopped_unless_it_is_primary,
    daemon_that_the_agent_cannot_end_is_stopped_unless_it_is_primary,
    daemon_of_a_stranger_does_not_hide_a_primary,
    former_primary_is_asked_although_a_typo_hides_its_ipc_port,
    user_of_a_former_primary_is_trusted_until_that_process_ends,
    stop_of_a_daemon_that_cannot_be_reached_needs_a_free_ha_port,
    stop_without_the_token_needs_to_know_the_ha_port,
    wrong_ha_port_does_not_hide_a_primary,
    second_daemon_that_names_no_file_does_not_fail_the_stop,
    revoked_user_of_a_daemon_that_was_never_primary_gets_nothing,
    revoked_user_gets_nothing_although_an_edit_hides_the_ha_port,
    user_of_a_former_primary_stays_trusted_after_an_edit_of_its_ha_port,
    stop_without_the_token_fails_beside_another_network_namespace,
    stop_without_the_token_looks_behind_a_proxy,
    stop_without_the_token_looks_at_the_ha_port_of_the_daemon_that_runs,
    stop_fails_beside_a_primary_whose_proxy_has_ended,
    stop_fails_beside_a_primary_that_was_started_from_a_copy_of_the_file,
    stop_fails_beside_a_primary_whose_database_only_its_environment_tells,
    stop_succeeds_beside_another_daemon_that_is_primary,
    stop_without_the_token_succeeds_after_an_edit_of_the_file,
];

/// The probe, `demote` and `stop` agree. Pacemaker also demotes after a failed start.
#[track_caller]
fn assert_is_stopped(agent: Agent<'_>, is_stopped: bool) {
    agent.assert_returns("monitor", if is_stopped { 7 } else { 1 });
    for action in ["demote", "stop"] {
        agent.assert_returns(action, u8::from(!is_stopped));
    }
}

/// The daemon has an HA port of its own, and logs the orders that it gets.
fn service_that_cannot_be_asked_is_stopped_unless_it_is_primary() {
    let relative_database = "sed -i 's|>/opt/nso/cdb<|>cdb<|' ncs.conf";
    let cases = [
        (ON_TCP, relative_database, "work_dir=", "uid 65534"),
        (ON_SOCKET, relative_database, "work_dir=", "uid 65534"),
        (ON_TCP, "chmod g+w .", "", "uid 65534"),
        (
            ON_TCP,
            "sed s/4580/4581/\\;s,/opt/nso/cdb,/opt, ncs.conf >wrong.conf",
            "conf=/opt/nso/wrong.conf",
            "uid 65534",
        ),
        (ON_TCP, "true", "conf=/opt/nso/missing.conf", "uid 65534"),
        (ON_TCP, "true", "token_file=/etc/missing", "/etc/missing"),
        (ON_TCP, "true", "addr=127.0.0.1:4600", "ipc_users=any"),
    ];
    for (settings, slip, parameters, cause) in cases {
        reset();
        configure(&format!("{settings}<ha><port>4580</port></ha>{LOG_ORDERS}"));
        NODE.sh(&format!(
            "cd /opt/nso; chown {STRANGER} cdb; {slip}; sleep 0.05; {} bin/ncs -c /opt/nso/ncs.conf",
            as_user(STRANGER)
        ));
        redirect_port_4600();
        let parameters = format!("{} {parameters}", ROLES.0);
        let agent = Agent(&parameters);
        assert_is_stopped(agent, true);
        agent.assert_cannot_start(cause);
        let orders = || NODE.sh("cat /opt/nso/received").matches("order").count();
        assert_eq!(orders(), 0, "{parameters}");

        let order = if settings == ON_TCP { ORDER } else { ORDER_AT_SOCKET };
        NODE.sh(&format!("{order} --server-uid 65534 be-primary n1"));
        assert_ne!(orders(), 0, "the log shows no order");
        assert_is_stopped(agent, false);
    }
}

fn hung_service_is_stopped_unless_it_is_primary() {
    start_service("root");
    let parameters = format!("{} order_timeout=300ms", ROLES.0);
    for (role, is_stopped) in [("be-none", true), ("be-primary n1", false)] {
        NODE.sh(&format!("kill -CONT $(pidof ncs); {ORDER} {role}; kill -STOP $(pidof ncs)"));
        assert_is_stopped(Agent(&parameters), is_stopped);
    }
}

/// With `mode=managed`, at the socket that the agent only guesses.
fn daemon_that_the_agent_cannot_end_is_stopped_unless_it_is_primary() {
    write_configuration("other.conf", "other", ON_SOCKET);
    NODE.sh(&format!("{} /opt/nso/bin/ncs -c /opt/nso/other.conf", as_user(STRANGER)));
    assert_is_stopped(CUSTOM, true);
    CUSTOM.assert_cannot_start("uid 65534");
    NODE.sh(&format!("{ORDER_AT_SOCKET} --server-uid 65534 be-primary n1"));
    assert_is_stopped(CUSTOM, false);
}

/// The stranger's daemon has no role, and the resource does not know the HA port of the primary.
fn daemon_of_a_stranger_does_not_hide_a_primary() {
    configure("<ha><port>${HA_PORT:-4570}</port></ha>");
    write_configuration("other.conf", "other", ON_SOCKET);
    NODE.sh(&format!(
        "HA_PORT=4580 /opt/nso/bin/ncs -c /opt/nso/ncs.conf; {ORDER} be-primary n1
        {} /opt/nso/bin/ncs -c /opt/nso/other.conf",
        as_user(STRANGER)
    ));
    assert_is_stopped(Agent(&format!("{} unix={SOCKET}", ROLES.0)), false);
}

/// As in a standby, the resource is stopped while the file is damaged.
fn former_primary_is_asked_although_a_typo_hides_its_ipc_port() {
    configure("<ncs-ipc-address><port>4600</port></ncs-ipc-address><ha><port>4580</port></ha>");
    start_service("root");
    ROLES.start_as_primary();
    ROLES.assert_returns("stop", 0);
    NODE.sh("echo '<oops' >>/opt/nso/ncs.conf");
    assert_is_stopped(ROLES, true);
    ROLES.assert_cannot_start("ncs.conf");
    NODE.sh(&format!("{} be-primary n1", ORDER.replace("4569", "4600")));
    ROLES.assert_returns("monitor", 8);
}

fn user_of_a_former_primary_is_trusted_until_that_process_ends() {
    NODE.sh(&format!("cd /opt/nso; chown {STRANGER} cdb; chmod g+w ."));
    start_service(STRANGER);
    Agent(&format!("{} ipc_users={STRANGER}", ROLES.0)).start_as_primary();
    ROLES.assert_returns("stop", 0);
    assert_is_stopped(ROLES, true);
    ROLES.assert_can_start();
    ROLES.assert_returns("stop", 0);
    end_all();
    wait_until("the port is free", || NODE.sh("ss -Htl sport 4569").is_empty());
    start_service(STRANGER);
    ROLES.assert_cannot_start("uid 65534");
}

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

fn wrong_ha_port_does_not_hide_a_primary() {
    configure("<ha><port>4580</port></ha>");
    start_service("root");
    NODE.sh(&format!("{ORDER} be-primary n1; sleep 0.05"));
    configure("<ha><port>4590</port></ha>");
    assert_is_stopped(Agent(&format!("{} token_file=/etc/missing ha_port=4590", ROLES.0)), false);
}

fn second_daemon_that_names_no_file_does_not_fail_the_stop() {
    let ports = "<ncs-ipc-address><port>4700</port></ncs-ipc-address><ha><port>4701</port></ha>";
    NODE.sh("mkdir -p /opt/nso/other/db");
    write_configuration("other/ncs.conf", "other/db", ports);
    NODE.sh("sleep 0.05; cd /opt/nso/other; ../bin/ncs; ss -Htl sport 4700 | grep -q .");
    Agent(&format!("{} CRM_meta_timeout=4000", ROLES.0)).assert_returns("stop", 0);
}

fn revoked_user_of_a_daemon_that_was_never_primary_gets_nothing() {
    NODE.sh(&format!("cd /opt/nso; chown {STRANGER} cdb; chmod g+w ."));
    start_service(STRANGER);
    let trusting = format!("{} ipc_users={STRANGER}", ROLES.0);
    Agent(&trusting).assert_returns("start", 0);
    Agent(&trusting).assert_returns("stop", 0);
    ROLES.assert_cannot_start("uid 65534");
}

fn revoked_user_gets_nothing_although_an_edit_hides_the_ha_port() {
    configure(r#"<north xmlns="urn:quorate:fake-confd"><port>2099</port></north>"#);
    NODE.sh(&format!("cd /opt/nso; chown {STRANGER} cdb; chmod g+w ."));
    start_service(STRANGER);
    let trusting = format!("{} ipc_users={STRANGER}", ROLES.0);
    Agent(&trusting).assert_returns("start", 0);
    NODE.sh("sed -i s/2099/2098/ /opt/nso/ncs.conf");
    // Another program at the HA port does not make the daemon a former primary.
    listen_at_port(4570);
    Agent(&trusting).assert_returns("stop", 0);
    assert_names_remedy(ROLES.call("start"), 1);
}

fn user_of_a_former_primary_stays_trusted_after_an_edit_of_its_ha_port() {
    NODE.sh(&format!("cd /opt/nso; chown {STRANGER} cdb; chmod g+w ."));
    start_service(STRANGER);
    Agent(&format!("{} ipc_users={STRANGER}", ROLES.0)).start_as_primary();
    ROLES.assert_returns("stop", 0);
    configure("<ha><port>4580</port></ha>");
    ROLES.assert_returns("start", 0);
    ROLES.assert_returns("stop", 0);
    assert_is_stopped(ROLES, true);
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
