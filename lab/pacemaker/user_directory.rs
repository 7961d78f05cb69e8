//! NSO's user may come from a directory service that is slow, stalls or fails. The agent is called by
//! hand, with an `id` and a `getent` in its `PATH` that log their calls, and wait or fail.

use std::panic::{UnwindSafe, catch_unwind};
use std::time::Duration;

use quorate_fixtures::live::available;

use crate::application::Application;
use crate::cluster::{Cluster, Kind, wait_until};
use crate::conventions::{AGENT, stop_application};
use crate::lab;
use crate::listeners::listen_at_port;
use crate::node::Node;

const NODE: Node = Node(1);
const SOCKET: &str = "/tmp/nso/nso-ipc";
const RUN_DIRECTORY: &str = "/run/resource-agents/quorate-hand";
const UNIT: &str = "/etc/systemd/system/ncs.service";

/// Settings that stand for NSO's version. The agent does not read them.
const ON_TCP: &str = "";
const ON_SOCKET: &str =
    r#"<defaults xmlns="urn:quorate:fake-confd"><local-ipc>true</local-ipc></defaults>"#;

/// Parameters of the agent. Every Debian has the user `daemon`.
const MANAGED: &str = "user=daemon";
const ROLES: &str = "user=daemon mode=roles north_down=true north_up=true";
const FIREWALLED: &str = "user=daemon mode=roles northbound_ports=2022";
const RECURRING: &str = "CRM_meta_interval=10000";
const SHORT_TIMEOUT: &str = "CRM_meta_timeout=10000";

#[test]
fn agent_survives_faults_of_the_directory() {
    if available(&["corosync", "pacemakerd", "nft", "perl"]) {
        let test = "user_directory::agent_survives_faults_of_the_directory";
        lab::run_inside(test, false, try_all);
    }
}

fn try_all() {
    let kind = Kind { application: Application::Confd, nodes: 1, token: Duration::from_secs(1) };
    let cluster = Cluster::start(kind);
    cluster.settle();
    stop_application(&cluster);
    let situations = [
        owner_of_the_database_needs_no_lookup,
        root_at_the_socket_needs_no_lookup,
        remembered_user_needs_no_lookup,
        slow_directory_does_not_fail_a_probe,
        one_failed_lookup_does_not_fail_an_action,
        listener_stays_in_doubt_if_the_directory_stalls,
        stranger_beside_tcp_is_looked_up_once,
        supervisor_answers_during_a_lookup,
        supervisor_kills_the_daemon_before_a_lookup,
        daemon_whose_socket_was_removed_is_ended,
        user_is_trusted_although_it_cannot_be_remembered,
        user_that_never_listened_is_not_trusted_after_a_change,
        managed_start_uses_the_uid_that_the_supervisor_knows,
        attempts_share_one_time_limit,
        start_needs_a_uid_if_the_directory_has_never_answered,
        stranger_at_the_port_gets_nothing_if_lookups_fail,
        || any_one_lookup_may_fail_in_a_start_after_a_stop(MANAGED),
    ];
    let with_either_closing = [
        directory_fails_before_the_daemon_starts,
        directory_fails_before_the_daemon_moves_to_the_socket,
        any_one_lookup_may_fail_in_a_start_after_a_stop,
        directory_stalls_beside_a_primary,
        directory_stalls_at_a_stop,
    ];
    let mut failures = situations.into_iter().filter(|situation| fails(situation)).count();
    for situation in with_either_closing {
        for agent in [ROLES, FIREWALLED] {
            failures += usize::from(fails(|| situation(agent)));
        }
    }
    assert_eq!(failures, 0, "see above");
}

fn fails(situation: impl FnOnce() + UnwindSafe) -> bool {
    reset();
    catch_unwind(situation).is_err()
}

/// Leaves a new resource, a directory that answers at once, and no listener.
fn reset() {
    NODE.sh("kill -KILL $(supervisor-pid) $(pidof nso ncs perl stall) || true");
    wait_until("all have ended", || NODE.run(&["pidof", "ncs", "perl", "stall"]).is_none());
    NODE.sh(&format!(
        r#"rm -rf /opt/nso /tmp/nso /var/lib/quorate-ocf/* {RUN_DIRECTORY}* {UNIT}
        cibadmin --delete-all --force --xpath '//cluster_property_set[starts-with(@id, "quorate_")]'
        attrd_updater --name quorate-hand --delete
        mkdir /opt/nso
        mkdir -m 777 /tmp/nso /opt/nso/{{bin,cdb,path}}
        cd /opt/nso
        ln -s /usr/bin/fake-confd bin/ncs
        ln -s {AGENT} nso
        cp /bin/sleep stall
        install -m 666 /dev/null received
        install <(echo '#!/bin/sh
            cd /opt/nso
            program=${{0##*/}}
            count=$(flock lookups sh -c "echo $PPID >>lookups; wc -l <lookups")
            ./stall $(cat delay) || exit
            echo $count $program | grep -qEf failing && exit 1
            exec /usr/bin/$program "$@"') path/id
        ln path/id path/getent
        touch failing
        quorate-confd-ocf close hand 2022"#
    ));
    delay_lookups("0");
}

/// Also empties the log of lookups.
fn delay_lookups(seconds: &str) {
    NODE.sh(&format!("echo {seconds} >/opt/nso/delay; : >/opt/nso/lookups"));
}

fn stall_lookups() {
    delay_lookups("infinity");
}

/// Fails the lookups that match `pattern`, which is compared with their number and program, as in
/// `1 id`. Also empties the log of lookups.
fn fail_lookups(pattern: &str) {
    NODE.sh(&format!("echo '{pattern}' >/opt/nso/failing; : >/opt/nso/lookups"));
}

/// The processes that have looked a name up, once for each lookup.
fn lookups() -> Vec<String> {
    NODE.sh("cat /opt/nso/lookups").lines().map(str::to_owned).collect()
}

/// Runs an action with these parameters, and returns the reason it gives. An action that hangs
/// returns 124.
#[track_caller]
fn assert_returns(parameters: &[&str], action: &str, expected: u8) -> String {
    let common = "ncs_dir=/opt/nso conf=/opt/nso/ncs.conf work_dir=/opt/nso bootstrap=n1 \
                  token_file=/etc/confd.token join_wait=0 fast_fail=false durability=normal \
                  CRM_meta_timeout=30000";
    let words =
        [common].into_iter().chain(parameters.iter().copied()).flat_map(str::split_whitespace);
    let variables: Vec<_> = words.map(|word| format!("OCF_RESKEY_{word}")).collect();
    let said = NODE.sh(&format!(
        "PATH=/opt/nso/path:$PATH OCF_RESOURCE_INSTANCE=hand {} timeout 30 /opt/nso/nso {action} \
         2>&1 && echo 0 || echo $?",
        variables.join(" ")
    ));
    let said = said.trim_end();
    let (reason, status) = said.rsplit_once('\n').unwrap_or(("", said));
    assert_eq!(status, expected.to_string(), "{action} with {parameters:?}: {reason}");
    reason.to_owned()
}

#[track_caller]
fn start_as_primary(parameters: &[&str]) {
    assert_returns(parameters, "start", 0);
    assert_returns(parameters, "promote", 0);
    wait_until("the node is open", || {
        NODE.sh("quorate-confd-ocf status hand").contains("northbound: open")
    });
}

fn supervisor() -> String {
    NODE.sh("supervisor-pid").trim().to_owned()
}

/// The remaining actions of a primary with `mode=roles`.
#[track_caller]
fn monitor_and_stop(agent: &str) {
    assert_returns(&[agent, RECURRING], "monitor", 8);
    assert_returns(&[agent], "demote", 0);
    assert_returns(&[agent], "stop", 0);
}

/// Runs the remaining actions of a primary whose supervisor's first lookup stalls. Returns the number
/// of all other lookups.
#[track_caller]
fn monitor_and_stop_in_a_stall() -> usize {
    assert_returns(&[ROLES, RECURRING], "monitor", 8);
    let supervisor = supervisor();
    wait_until("the supervisor's lookup stalls", || {
        lookups().contains(&supervisor) && NODE.run(&["pidof", "stall"]).is_some()
    });
    monitor_and_stop(ROLES);
    wait_until_no_lookup_is_left();
    lookups().len() - 1
}

fn configure(settings: &str) {
    NODE.sh(&format!(
        r#"echo '<ncs-config xmlns="http://tail-f.com/yang/tailf-ncs-config">
            <cdb><db-dir>/opt/nso/cdb</db-dir></cdb><ha><enabled>true</enabled></ha>
            {settings}</ncs-config>' >/opt/nso/ncs.conf"#
    ));
}

fn as_user(user: &str) -> String {
    format!("setpriv --reuid {user} --regid $(id -g {user}) --clear-groups")
}

/// Starts the daemon, as a service manager would.
fn start_service(user: &str, settings: &str) {
    configure(settings);
    NODE.sh(&format!("{} /opt/nso/bin/ncs -c /opt/nso/ncs.conf", as_user(user)));
}

/// Starts a listener of `nobody` at the socket, which records what it receives.
fn start_stranger() {
    NODE.sh(&format!(
        r#"{} perl -MIO::Socket::UNIX -e '$| = 1;
            $server = IO::Socket::UNIX->new(Local => "{SOCKET}", Listen => 16) or die;
            exit if fork; close STDERR;
            while ($client = $server->accept) {{ sysread $client, $_, 1; print }}' >>/opt/nso/received"#,
        as_user("nobody")
    ));
}

#[track_caller]
fn assert_stranger_is_untouched() {
    assert!(NODE.run(&["pidof", "perl"]).is_some(), "the stranger was terminated");
    assert_eq!(NODE.sh("cat /opt/nso/received"), "");
}

fn wait_until_no_lookup_is_left() {
    wait_until("no lookup is left", || NODE.run(&["pidof", "-x", "stall", "id"]).is_none());
}

fn owner_of_the_database_needs_no_lookup() {
    NODE.sh("chown daemon /opt/nso/cdb");
    start_service("daemon", ON_TCP);
    stall_lookups();
    assert_returns(&[ROLES], "monitor", 7);
    start_as_primary(&[ROLES]);
    assert_eq!(monitor_and_stop_in_a_stall(), 0);
}

fn root_at_the_socket_needs_no_lookup() {
    start_service("root", ON_SOCKET);
    stall_lookups();
    start_as_primary(&[ROLES]);
    assert_eq!(monitor_and_stop_in_a_stall(), 0);
}

fn remembered_user_needs_no_lookup() {
    start_service("daemon", ON_SOCKET);
    start_as_primary(&[ROLES]);
    wait_until_no_lookup_is_left();
    stall_lookups();
    NODE.signal_supervisor("KILL");
    assert_eq!(monitor_and_stop_in_a_stall(), 0);
}

/// The lookup takes longer than the daemon may take to answer.
fn slow_directory_does_not_fail_a_probe() {
    start_service("daemon", ON_SOCKET);
    delay_lookups("14");
    assert_returns(&[ROLES], "monitor", 7);
    assert_eq!(lookups().len(), 1);
}

/// A directory service fails at once while it restarts.
fn one_failed_lookup_does_not_fail_an_action() {
    start_service("daemon", ON_SOCKET);
    for (action, expected) in [("monitor", 7), ("stop", 0), ("start", 0)] {
        NODE.sh(&format!("rm -f {RUN_DIRECTORY}/users"));
        fail_lookups("^1 ");
        assert_returns(&[ROLES], action, expected);
        assert!(lookups().len() > 1);
    }
}

fn listener_stays_in_doubt_if_the_directory_stalls() {
    configure(ON_TCP);
    start_stranger();
    assert_returns(&[MANAGED], "monitor", 7);
    for (agent, action) in [(MANAGED, "monitor"), (ROLES, "stop")] {
        stall_lookups();
        let reason = assert_returns(&[agent, SHORT_TIMEOUT], action, 1);
        assert!(reason.contains("uid 65534"), "{reason}");
        assert_eq!(lookups().len(), 1);
        wait_until_no_lookup_is_left();
    }
    assert_stranger_is_untouched();
}

/// Once the daemon has answered on TCP, not even a hook waits for a lookup.
fn stranger_beside_tcp_is_looked_up_once() {
    NODE.sh("chown daemon /opt/nso/cdb");
    start_service("daemon", ON_TCP);
    start_stranger();
    stall_lookups();
    assert_returns(&[ROLES, SHORT_TIMEOUT], "monitor", 7);
    start_as_primary(&[ROLES]);
    assert_eq!(monitor_and_stop_in_a_stall(), 1);
    assert_stranger_is_untouched();
}

/// Starts a primary on TCP whose user the unit names, and then a stranger. The directory stalls.
/// Returns the supervisor's process id.
fn stall_beside_a_primary() -> String {
    configure(ON_TCP);
    NODE.sh(&format!("chown daemon /opt/nso/cdb; echo User=daemon >{UNIT}"));
    start_as_primary(&[]);
    // Only the lookups for the stranger count here, not those for the daemon's commands.
    NODE.sh("rm /opt/nso/path/getent");
    stall_lookups();
    start_stranger();
    supervisor()
}

fn supervisor_answers_during_a_lookup() {
    let supervisor = stall_beside_a_primary();
    NODE.kill("ncs");
    wait_until("the supervisor looks the user up", || lookups().contains(&supervisor));
    NODE.sh("quorate-confd-ocf status hand");
    assert_stranger_is_untouched();
}

/// Without a firewall, a demotion closes the node by ending its daemon.
fn supervisor_kills_the_daemon_before_a_lookup() {
    let supervisor = stall_beside_a_primary();
    let daemon = NODE.sh("pidof ncs");
    // With a uid as `user`, only the supervisor needs the directory.
    NODE.sh("OCF_RESOURCE_INSTANCE=hand OCF_RESKEY_user=1 OCF_RESKEY_CRM_meta_timeout=600000 \
         OCF_RESKEY_ncs_dir=/opt/nso /opt/nso/nso demote >/dev/null 2>&1 &");
    wait_until("the supervisor looks the user up", || lookups().contains(&supervisor));
    assert_ne!(NODE.run(&["pidof", "ncs"]), Some(daemon));
}

/// No connection shows its user.
fn daemon_whose_socket_was_removed_is_ended() {
    start_service("daemon", ON_SOCKET);
    NODE.sh(&format!("rm {SOCKET}"));
    assert_returns(&[MANAGED, SHORT_TIMEOUT], "stop", 0);
    assert_eq!(NODE.run(&["pidof", "ncs"]), None);
}

fn user_is_trusted_although_it_cannot_be_remembered() {
    start_service("daemon", ON_SOCKET);
    NODE.sh(&format!("mkdir -p {RUN_DIRECTORY}/users"));
    start_as_primary(&[ROLES]);
    monitor_and_stop(ROLES);
}

/// The unit named `nobody` when the first supervisor started, but that user never ran the daemon.
fn user_that_never_listened_is_not_trusted_after_a_change() {
    let agent = "mode=roles northbound_ports=2022 db_dir=/opt/nso/empty";
    NODE.sh(&format!("echo User=nobody >{UNIT}; install -d -o nobody /opt/nso/empty"));
    start_service("root", ON_TCP);
    assert_returns(&[agent], "start", 0);
    wait_until_no_lookup_is_left();
    NODE.sh(&format!("echo User=daemon >{UNIT}; chown daemon /opt/nso/empty"));
    assert_returns(&[agent], "reload-agent", 0);
    start_stranger();
    NODE.kill("ncs");
    let reason = assert_returns(&[agent, SHORT_TIMEOUT], "stop", 1);
    assert!(reason.contains("uid 65534") && reason.contains("parameter user"), "{reason}");
    assert_stranger_is_untouched();
}

/// The vendor's command needs `getent`, but the listener needs no second `id`.
fn managed_start_uses_the_uid_that_the_supervisor_knows() {
    configure(ON_SOCKET);
    NODE.sh(r#"install <(echo '#!/bin/sh
        while pidof -x id; do sleep 0.1; done
        echo id >/opt/nso/failing
        exec /opt/nso/ncs "$@"') /opt/nso/wrapper
        cd /opt/nso; chmod 666 failing; mv bin/ncs ncs; mv wrapper bin/ncs"#);
    start_as_primary(&[MANAGED]);
    monitor_and_stop(MANAGED);
}

/// The second attempt would succeed, and rule the stranger out, if it had a limit of its own.
fn attempts_share_one_time_limit() {
    configure(ON_TCP);
    start_stranger();
    delay_lookups("4");
    fail_lookups("^1 ");
    let reason = assert_returns(&[MANAGED, SHORT_TIMEOUT], "monitor", 1);
    assert!(reason.contains("uid 65534"), "{reason}");
    assert_eq!(lookups().len(), 2);
}

fn start_needs_a_uid_if_the_directory_has_never_answered() {
    start_service("daemon", ON_SOCKET);
    fail_lookups(".");
    assert_returns(&[ROLES, SHORT_TIMEOUT], "monitor", 7);
    let reason = assert_returns(&[ROLES, SHORT_TIMEOUT], "start", 1);
    assert!(reason.contains("uid 1 holds"), "{reason}");
    assert_returns(&[ROLES, SHORT_TIMEOUT], "stop", 0);
    for remedy in ["ipc_users=1", "user=1"] {
        assert_returns(&[ROLES, remedy], "start", 0);
        assert_returns(&[ROLES, remedy], "stop", 0);
    }
}

fn stranger_at_the_port_gets_nothing_if_lookups_fail() {
    configure(ON_TCP);
    listen_at_port(4569);
    for (fault, agent) in [(stall_lookups as fn(), MANAGED), (|| fail_lookups("."), ROLES)] {
        fault();
        let reason = assert_returns(&[agent, SHORT_TIMEOUT], "monitor", 1);
        assert_stranger_is_untouched();
        assert!(reason.contains("uid 65534"), "{reason}");
        delay_lookups("0");
    }
}

fn directory_fails_before_the_daemon_starts(agent: &str) {
    configure(ON_SOCKET);
    std::thread::scope(|scope| {
        scope.spawn(|| start_as_primary(&[agent]));
        wait_until("the supervisor answers", || {
            let status = NODE.run(&["quorate-confd-ocf", "status", "hand"]);
            status.is_some_and(|status| status.contains("northbound:"))
        });
        wait_until_no_lookup_is_left();
        fail_lookups(".");
        start_service("daemon", ON_SOCKET);
    });
    monitor_and_stop(agent);
}

fn directory_fails_before_the_daemon_moves_to_the_socket(agent: &str) {
    start_service("daemon", ON_TCP);
    start_as_primary(&[agent]);
    wait_until_no_lookup_is_left();
    fail_lookups(".");
    NODE.kill("ncs");
    wait_until("the daemon has ended", || NODE.run(&["pidof", "ncs"]).is_none());
    start_service("daemon", ON_SOCKET);
    assert_returns(&[agent], "demote", 0);
    assert_returns(&[agent], "stop", 0);
}

fn any_one_lookup_may_fail_in_a_start_after_a_stop(agent: &str) {
    start_service("daemon", ON_SOCKET);
    for number in 1.. {
        fail_lookups("none");
        assert_returns(&[agent], "stop", 0);
        fail_lookups(&format!("^{number} "));
        assert_returns(&[agent], "start", 0);
        wait_until_no_lookup_is_left();
        if lookups().len() < number {
            assert!(number > 1, "no lookup has failed");
            break;
        }
    }
}

fn directory_stalls_beside_a_primary(agent: &str) {
    start_service("daemon", ON_SOCKET);
    start_as_primary(&[agent]);
    wait_until_no_lookup_is_left();
    stall_lookups();
    monitor_and_stop(agent);
    assert_eq!(lookups().len(), 0);
}

fn directory_stalls_at_a_stop(agent: &str) {
    start_service("daemon", ON_SOCKET);
    start_as_primary(&[agent]);
    wait_until_no_lookup_is_left();
    stall_lookups();
    assert_returns(&[agent], "stop", 0);
    assert_eq!(lookups().len(), 0);
}
