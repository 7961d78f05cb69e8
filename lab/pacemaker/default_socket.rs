//! Any user can listen at NSO's default socket in `/tmp`, and at the default TCP ports. The agent is
//! called by hand, on a node that has its own `/tmp` and network.

use std::fmt::Debug;
use std::panic::{UnwindSafe, catch_unwind};
use std::time::Duration;

use quorate_fixtures::live::available;

use crate::application::Application;
use crate::cluster::{Cluster, Kind, wait_until};
use crate::conventions::{AGENT, stop_application};
use crate::lab;
use crate::node::Node;

pub(crate) const NODE: Node = Node(1);
pub(crate) const SOCKET: &str = "/tmp/nso/nso-ipc";
pub(crate) const RUN_DIRECTORY: &str = "/run/resource-agents/quorate-hand";

/// Two users that every Debian has.
const STRANGER: &str = "nobody";
pub(crate) const OWNER: &str = "daemon";

/// Settings that stand for NSO's version. The agent does not read them.
const ON_TCP: &str = "";
pub(crate) const ON_SOCKET: &str =
    r#"<defaults xmlns="urn:quorate:fake-confd"><local-ipc>true</local-ipc></defaults>"#;

/// Runs a command in a network namespace of its own.
pub(crate) const ISOLATED: &str = r#"unshare --net sh -c 'ip link set lo up; exec "$0" "$@"'"#;

/// The agent, by who starts the daemon.
const MANAGED: Agent<'_> = Agent("");
const CUSTOM: Agent<'_> = Agent("start_command=/opt/nso/launch");
const ROLES: Agent<'_> = Agent("mode=roles read_only=true");

#[test]
fn only_the_daemon_is_trusted() {
    if available(&["corosync", "pacemakerd", "nft", "perl"]) {
        lab::run_inside("default_socket::only_the_daemon_is_trusted", false, try_socket);
    }
}

#[test]
fn only_the_daemon_gets_the_token_on_tcp() {
    if available(&["corosync", "pacemakerd", "nft", "perl"]) {
        lab::run_inside("default_socket::only_the_daemon_gets_the_token_on_tcp", false, try_port);
    }
}

fn try_port() {
    try_all(&[
        stranger_at_the_port_gets_nothing,
        stranger_that_takes_the_port_of_a_dead_daemon_gets_nothing,
        file_that_anyone_could_create_earns_no_token,
        primary_of_an_unknown_user_is_not_left_running,
        started_daemon_of_an_unknown_user_is_ended,
        new_node_that_shows_no_user_asks_for_one,
        owner_stays_trusted_after_a_stop_if_its_database_proves_nothing,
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
        directory_that_anyone_could_create_behind_a_link_earns_no_token,
        primary_behind_dnat_is_not_reported_as_stopped,
    ]);
}

fn try_socket() {
    try_all(&[
        impostor_is_not_believed_beside_tcp,
        stranger_is_absent_if_the_agent_starts_the_daemon,
        stranger_with_a_full_queue_is_not_terminated,
        stranger_with_an_unlinked_socket_is_not_terminated,
        stranger_that_replaces_the_daemon_gets_nothing,
        stranger_beside_tcp_does_not_fail_a_stop,
        stranger_beside_a_hung_daemon_does_not_fail_a_stop,
        daemon_of_an_unknown_user_is_not_reported_as_stopped,
        another_program_at_the_port_does_not_hide_the_daemon,
        file_that_anyone_could_create_does_not_choose_the_user,
        daemon_that_was_started_as_an_unknown_user_is_ended,
        daemon_that_cannot_be_traced_fails_its_start,
        chosen_path_needs_the_user_too,
        socket_in_the_daemons_own_directory_needs_no_user,
        daemon_in_the_directory_of_a_stranger_is_not_reported_as_stopped,
        root_and_the_owner_of_the_database_are_trusted,
        daemon_stays_trusted_if_its_database_changes_hands,
        daemon_stays_trusted_if_its_configuration_is_damaged,
        adopted_daemon_stays_trusted_if_nothing_shows_its_user_any_more,
        daemon_is_trusted_once_its_database_shows_its_user,
        named_user_is_trusted_although_the_database_belongs_to_root,
        stale_socket_is_absent,
        confd_ignores_the_socket,
    ]);
}

fn try_all(situations: &[fn()]) {
    try_each(situations, |situation| situation());
}

/// Tries each case on a new resource.
pub(crate) fn try_each<T: Copy + Debug + UnwindSafe>(
    cases: impl IntoIterator<Item = T>,
    test: fn(T),
) {
    let kind = Kind { application: Application::Confd, nodes: 1, token: Duration::from_secs(1) };
    let cluster = Cluster::start(kind);
    cluster.settle();
    stop_application(&cluster);
    let failures = cases.into_iter().filter(|case| {
        reset();
        let case = *case;
        catch_unwind(move || test(case)).is_err()
    });
    let failures = Vec::from_iter(failures);
    assert!(failures.is_empty(), "see above: {failures:#?}");
}

/// Ends the supervisor and every listener, and removes the firewall's rules.
pub(crate) fn end_all() {
    NODE.sh("kill -KILL $(supervisor-pid) $(pidof ncs perl) || true; nft flush ruleset");
    wait_until("all have ended", || NODE.run(&["pidof", "ncs", "perl"]).is_none());
}

/// Leaves a new resource, an installation whose database belongs to root, and no listener.
fn reset() {
    end_all();
    NODE.sh(&format!(
        r#"rm -rf /opt/nso /tmp/nso /var/lib/quorate-ocf/* {RUN_DIRECTORY}*
        cibadmin --delete-all --force --xpath '//cluster_property_set[starts-with(@id, "quorate_")]'
        attrd_updater --name quorate-hand --delete
        mkdir -m 755 /opt/nso /opt/nso/cdb
        mkdir -m 777 /tmp/nso /opt/nso/{{bin,other}}
        cd /opt/nso
        ln -s /usr/bin/fake-confd bin/ncs
        ln -s {AGENT} nso
        install -m 666 /dev/null agent.log
        install -m 666 /dev/null received
        install <(echo '#!/bin/sh'; echo 'exec bin/ncs --start-phase0 -c ncs.conf') launch"#
    ));
    configure(ON_TCP);
}

/// The agent `nso` with these parameters, as `NAME=VALUE`.
#[derive(Clone, Copy)]
pub(crate) struct Agent<'a>(pub(crate) &'a str);

impl Agent<'_> {
    /// Runs an action. Returns its exit status, and the reason it gives.
    pub(crate) fn call(self, action: &str) -> (u8, String) {
        self.call_program("/opt/nso/nso", action)
    }

    pub(crate) fn call_program(self, program: &str, action: &str) -> (u8, String) {
        let common = "ncs_dir=/opt/nso conf=/opt/nso/ncs.conf work_dir=/opt/nso order_timeout=2s \
                      token_file=/etc/confd.token bootstrap=n1 join_wait=0 fast_fail=false \
                      durability=normal CRM_meta_timeout=20000";
        let parameters = common.split(' ').chain(self.0.split_whitespace());
        let variables: Vec<_> = parameters.map(|word| format!("OCF_RESKEY_{word}")).collect();
        let said = NODE.sh(&format!(
            "OCF_RESOURCE_INSTANCE=hand HA_LOGFILE=/opt/nso/agent.log {} {program} {action} 2>&1 \
             && status=0 || status=$?; echo; echo $status",
            variables.join(" ")
        ));
        let said = said.trim_end();
        let (reason, status) = said.rsplit_once('\n').unwrap_or(("", said));
        (status.parse().expect("an exit status"), reason.trim_end().to_owned())
    }

    #[track_caller]
    pub(crate) fn assert_returns(self, action: &str, expected: u8) {
        let (status, reason) = self.call(action);
        assert_eq!(status, expected, "{action} with {:?}: {reason}", self.0);
    }

    #[track_caller]
    fn assert_refuses(self, action: &str) {
        let (status, reason) = self.call(action);
        let is_explained =
            ["65534", SOCKET, "parameter user", "ipc_users"].map(|part| reason.contains(part));
        assert_eq!((status, is_explained), (1, [true; 4]), "{action} with {:?}: {reason}", self.0);
    }

    #[track_caller]
    pub(crate) fn start_as_primary(self) {
        self.start_program_as_primary("/opt/nso/nso");
    }

    #[track_caller]
    pub(crate) fn start_program_as_primary(self, program: &str) {
        for action in ["start", "promote"] {
            let (status, reason) = self.call_program(program, action);
            assert_eq!(status, 0, "{program} {action} with {:?}: {reason}", self.0);
        }
        wait_until("the node is open", || {
            NODE.sh("quorate-confd-ocf status hand").contains("northbound: open")
        });
    }

    /// For a daemon that the agent has to end.
    #[track_caller]
    fn assert_stops(self) {
        self.assert_returns("stop", 0);
        assert_eq!(NODE.run(&["pidof", "ncs"]), None);
    }
}

fn write_configuration(file: &str, database: &str, settings: &str) {
    NODE.sh(&format!(
        r#"echo '<ncs-config xmlns="http://tail-f.com/yang/tailf-ncs-config">
            <cdb><db-dir>/opt/nso/{database}</db-dir></cdb><ha><enabled>true</enabled></ha>
            {settings}</ncs-config>' >/opt/nso/{file}"#
    ));
}

pub(crate) fn configure(settings: &str) {
    write_configuration("ncs.conf", "cdb", settings);
}

/// Lets any user create files in the database directory.
fn share_database() {
    NODE.sh("chmod 777 /opt/nso/cdb");
}

/// The database that the agent knows of then does not show the user of `start_command`'s daemon.
fn launch_with_another_database() {
    write_configuration("other.conf", "other", ON_SOCKET);
    NODE.sh("sed -i s/ncs.conf/other.conf/ /opt/nso/launch");
}

pub(crate) fn as_user(user: &str) -> String {
    format!("setpriv --reuid {user} --regid $(id -g {user}) --clear-groups")
}

/// Starts the installation's daemon, as a service manager would.
pub(crate) fn start_service(user: &str) {
    NODE.sh(&format!("{} /opt/nso/bin/ncs -c /opt/nso/ncs.conf", as_user(user)));
}

/// Starts a primary of the stranger at the socket. It logs the orders that it gets from now on.
fn start_impostor() {
    let settings = format!(
        "{ON_SOCKET}<ha><port>4571</port></ha><logs><ncs-log><enabled>true</enabled>
        <file><enabled>true</enabled><name>/opt/nso/received</name></file></ncs-log></logs>"
    );
    write_configuration("other.conf", "other", &settings);
    NODE.sh(&format!(
        "{} /opt/nso/bin/ncs -c /opt/nso/other.conf
        quorate confd --unix {SOCKET} --token-file /etc/confd.token --server-uid 65534 be-primary n1
        grep -q order /opt/nso/received
        : >/opt/nso/received",
        as_user(STRANGER)
    ));
}

/// What a listener does, in Perl.
const RECORD: &str = "while ($client = $server->accept) { sysread $client, $_, 1; print }";
const FILL_QUEUE: &str = r#"do {
        push @clients, IO::Socket::UNIX->new(Type => SOCK_STREAM); $clients[-1]->blocking(0)
    } while connect $clients[-1], pack_sockaddr_un $path"#;

/// Starts a process of the stranger that binds the socket, runs `before`, and then runs `after`.
fn listen(before: &str, after: &str) {
    listen_at(SOCKET, before, after);
}

/// Starts a process of the stranger that records what it gets at this path.
pub(crate) fn listen_at_path(path: &str) {
    listen_at(path, "", RECORD);
}

fn listen_at(path: &str, before: &str, after: &str) {
    NODE.sh(&format!(
        r#"{} perl -MIO::Socket::UNIX -e '$| = 1; $path = "{path}"; unlink $path;
            $server = IO::Socket::UNIX->new(Local => $path, Listen => 16) or die; {before};
            exit if fork; close STDERR; {after}; sleep' >>/opt/nso/received"#,
        as_user(STRANGER)
    ));
}

#[track_caller]
pub(crate) fn assert_nothing_was_received() {
    assert_eq!(NODE.sh("cat /opt/nso/received"), "");
}

#[track_caller]
pub(crate) fn assert_listener_is_untouched() {
    assert!(NODE.run(&["pidof", "perl"]).is_some(), "the stranger was terminated");
    assert_nothing_was_received();
}

fn times_logged() -> usize {
    NODE.sh("cat /opt/nso/agent.log").matches("uid 65534").count()
}

fn impostor_is_not_believed_beside_tcp() {
    start_service("root");
    start_impostor();
    ROLES.assert_returns("monitor", 7);
    ROLES.assert_returns("validate-all", 0);
    ROLES.start_as_primary();
    ROLES.assert_returns("monitor", 8);
    ROLES.assert_returns("stop", 0);
    assert_nothing_was_received();
    assert_eq!(times_logged(), 1);
}

fn stranger_is_absent_if_the_agent_starts_the_daemon() {
    listen("", RECORD);
    for _ in 0..3 {
        MANAGED.assert_returns("monitor", 7);
    }
    assert_eq!(times_logged(), 1);
    MANAGED.assert_stops();
    MANAGED.start_as_primary();
    MANAGED.assert_returns("demote", 0);
    MANAGED.assert_stops();
    assert_listener_is_untouched();
}

/// No connection shows whose it is.
fn stranger_with_a_full_queue_is_not_terminated() {
    listen(FILL_QUEUE, "");
    MANAGED.assert_stops();
    assert_listener_is_untouched();
    MANAGED.assert_returns("monitor", 7);
    ROLES.assert_refuses("stop");
    MANAGED.start_as_primary();
    MANAGED.assert_stops();
    assert_listener_is_untouched();
}

/// The kernel lists both sockets under the same path.
fn stranger_with_an_unlinked_socket_is_not_terminated() {
    listen("unlink $path", "");
    configure(ON_SOCKET);
    MANAGED.start_as_primary();
    MANAGED.assert_stops();
    assert_listener_is_untouched();
}

/// The supervisor has found the daemon at the socket before.
fn stranger_that_replaces_the_daemon_gets_nothing() {
    configure(ON_SOCKET);
    start_service("root");
    ROLES.start_as_primary();
    NODE.sh(&format!("rm {SOCKET}"));
    listen("", RECORD);
    NODE.kill("ncs");
    let recurring = format!("{} CRM_meta_interval=10000", ROLES.0);
    wait_until("the monitor tells", || {
        let (status, reason) = Agent(&recurring).call("monitor");
        assert_ne!(status, 7, "the daemon is said to have stopped");
        status == 9 && reason.contains("65534")
    });
    ROLES.assert_refuses("stop");
    assert_listener_is_untouched();
}

/// The stranger cannot be the daemon, also once the agent has ended that.
fn stranger_beside_tcp_does_not_fail_a_stop() {
    for is_demoted in [false, true] {
        reset();
        CUSTOM.start_as_primary();
        listen("", RECORD);
        if is_demoted {
            CUSTOM.assert_returns("demote", 0);
        }
        CUSTOM.assert_stops();
        assert_listener_is_untouched();
    }
}

fn stranger_beside_a_hung_daemon_does_not_fail_a_stop() {
    CUSTOM.start_as_primary();
    NODE.sh("kill -STOP $(pidof ncs)");
    listen("", RECORD);
    CUSTOM.assert_stops();
    assert_listener_is_untouched();
}

fn another_program_at_the_port_does_not_hide_the_daemon() {
    start_impostor();
    listen_at_port(4569);
    for agent in [ROLES, CUSTOM] {
        agent.assert_refuses("monitor");
        agent.assert_refuses("stop");
    }
    assert!(NODE.run(&["pidof", "perl"]).is_some(), "the other program was terminated");
}

fn file_that_anyone_could_create_does_not_choose_the_user() {
    for create in ["touch cdb/0", "mkdir other/cdb"] {
        reset();
        share_database();
        NODE.sh(&format!("cd /opt/nso; {} {create}", as_user(STRANGER)));
        if create.contains("other") {
            write_configuration("ncs.conf", "other/cdb", ON_TCP);
        }
        assert_names_remedy(MANAGED.call("start"), 5);
        assert_eq!(NODE.run(&["pidof", "ncs"]), None);
        listen("", RECORD);
        MANAGED.call("monitor");
        assert_listener_is_untouched();

        let agent = Agent("user=root");
        NODE.kill("perl");
        agent.start_as_primary();
        agent.assert_stops();
    }
}

fn daemon_of_an_unknown_user_is_not_reported_as_stopped() {
    start_impostor();
    for agent in [ROLES, CUSTOM] {
        for action in ["monitor", "start", "demote", "stop"] {
            agent.assert_refuses(action);
        }
    }
    // The sources disagree about the user.
    NODE.sh(&format!("install -o {OWNER} /dev/null /opt/nso/ncs.systemd.conf"));
    MANAGED.assert_refuses("stop");
    assert!(NODE.run(&["pidof", "ncs"]).is_some());
    assert_nothing_was_received();
    let published = NODE.sh("attrd_updater --name quorate-hand --query || true");
    assert!(!published.contains("no-ledger"), "the node is said to take no writes");
}

/// The failed start leaves no daemon, so the stop after it succeeds. `user` is the remedy.
fn daemon_that_was_started_as_an_unknown_user_is_ended() {
    configure(ON_SOCKET);
    NODE.sh(&format!(r#"sed -i "s/exec/& {}/" /opt/nso/launch"#, as_user(STRANGER)));
    launch_with_another_database();
    for agent in [CUSTOM, Agent("start_command=/opt/nso/launch phase1_command=true")] {
        agent.assert_refuses("start");
        agent.assert_stops();
    }
    let agent = Agent("start_command=/opt/nso/start user=nobody db_dir=/opt/nso/other");
    NODE.sh("cd /opt/nso; install <(sed 's/setpriv.*groups//' launch) start");
    agent.start_as_primary();
    agent.assert_stops();
}

/// As after `su -`, nothing shows that the agent has started it. Only `stop_command` can end it.
fn daemon_that_cannot_be_traced_fails_its_start() {
    configure(ON_SOCKET);
    launch_with_another_database();
    NODE.sh(&format!(
        r#"cd /opt/nso; sed -i "s/exec/& {} env -i/" launch
        install <(echo '#!/bin/sh'; echo 'exec env -i bin/ncs --stop') halt"#,
        as_user(STRANGER)
    ));
    let agent = Agent("start_command=/opt/nso/launch phase1_command=true");
    agent.assert_refuses("start");
    agent.assert_refuses("stop");
    Agent("start_command=/opt/nso/launch stop_command=/opt/nso/halt").assert_stops();
}

fn chosen_path_needs_the_user_too() {
    start_impostor();
    NODE.sh(&format!("echo NCS_IPC_PATH={SOCKET} >/opt/nso/variables"));
    let path = format!("<path>{SOCKET}</path>");
    for (parameter, setting) in [
        (&*format!("unix={SOCKET}"), ""),
        ("env_file=/opt/nso/variables", ""),
        ("", "<enabled>true</enabled>"),
        ("", &path),
    ] {
        configure(&format!("<ncs-local-ipc>{setting}</ncs-local-ipc>"));
        Agent(&format!("{} {parameter}", ROLES.0)).assert_refuses("monitor");
        Agent(&format!("{} {parameter} ipc_users=any", ROLES.0)).assert_refuses("monitor");
    }
    assert_nothing_was_received();
    for remedy in ["user=nobody", "ipc_users=nobody", "ipc_users=65534"] {
        NODE.sh(&format!("rm -r {RUN_DIRECTORY}"));
        Agent(&format!("{} {remedy}", ROLES.0)).assert_returns("monitor", 8);
    }
}

/// Nobody else could have made the path.
fn socket_in_the_daemons_own_directory_needs_no_user() {
    NODE.sh(&format!("install -d -o {STRANGER} /opt/nso/own"));
    let settings =
        "<ncs-local-ipc><enabled>true</enabled><path>/opt/nso/own/ipc</path></ncs-local-ipc>";
    configure(settings);
    share_database();
    start_service(STRANGER);
    NODE.sh("quorate confd --unix /opt/nso/own/ipc --token-file /etc/confd.token be-primary n1");
    ROLES.assert_returns("monitor", 8);
    ROLES.assert_returns("stop", 0);
}

/// Its owner could replace the daemon's socket with a link to another one.
fn daemon_in_the_directory_of_a_stranger_is_not_reported_as_stopped() {
    configure(ON_SOCKET);
    NODE.sh(&format!("chown {STRANGER} /tmp/nso"));
    start_service("root");
    MANAGED.assert_refuses("monitor");
    ROLES.assert_refuses("stop");
    MANAGED.assert_stops();
}

fn root_and_the_owner_of_the_database_are_trusted() {
    for user in ["root", OWNER] {
        reset();
        configure(ON_SOCKET);
        NODE.sh(&format!("chown {OWNER} /opt/nso/cdb"));
        start_service(user);
        ROLES.start_as_primary();
        ROLES.assert_returns("stop", 0);
        MANAGED.assert_stops();
    }
}

/// The installation then shows another user than the one that the agent has started.
fn daemon_stays_trusted_if_its_database_changes_hands() {
    configure(ON_SOCKET);
    MANAGED.start_as_primary();
    NODE.sh(&format!("chown -R {OWNER} /opt/nso/cdb /tmp/nso"));
    MANAGED.assert_returns("demote", 0);
    wait_until("it has restarted", || {
        NODE.sh("quorate-confd-ocf status hand").contains("neither primary nor")
    });
    assert_eq!(NODE.sh("stat -c %U /proc/$(pidof ncs)").trim(), OWNER);
    NODE.sh("chown -R root /opt/nso/cdb; kill -KILL $(supervisor-pid)");
    MANAGED.assert_returns("monitor", 0);
    MANAGED.assert_stops();
}

/// Without the configuration, the agent does not find the database and its owner.
fn daemon_stays_trusted_if_its_configuration_is_damaged() {
    configure(ON_SOCKET);
    NODE.sh(&format!("chown {OWNER} /opt/nso/cdb"));
    start_service(OWNER);
    ROLES.start_as_primary();
    NODE.sh("echo '<oops' >>/opt/nso/ncs.conf");
    ROLES.assert_returns("stop", 0);
    let status = format!(
        "quorate confd --unix {SOCKET} --token-file /etc/confd.token --server-uid 1 --json status"
    );
    assert!(NODE.sh(&status).contains(r#""none""#));
}

fn adopted_daemon_stays_trusted_if_nothing_shows_its_user_any_more() {
    for (agent, slip) in
        [(ROLES, "mv cdb moved"), (ROLES, "rm ncs.conf"), (MANAGED, "mv cdb moved")]
    {
        reset();
        configure(ON_SOCKET);
        NODE.sh(&format!("chown {OWNER} /opt/nso/cdb"));
        start_service(OWNER);
        let command = format!(
            "quorate confd --unix {SOCKET} --token-file /etc/confd.token --server-uid 1 --json"
        );
        NODE.sh(&format!("{command} be-primary n1"));
        agent.assert_returns("monitor", 8);
        NODE.sh(&format!("cd /opt/nso; {slip}"));
        agent.assert_returns("stop", 0);
        let status = NODE.sh(&format!("{command} status || true"));
        assert!(!status.contains(r#""primary""#), "{:?}, {slip}: {status}", agent.0);
    }
}

/// On a new node, the directory is empty and belongs to root.
fn daemon_is_trusted_once_its_database_shows_its_user() {
    configure(ON_SOCKET);
    NODE.sh(&format!(
        r#"sed -i "s/exec/chown {OWNER} cdb; & {} env -i/" /opt/nso/launch"#,
        as_user(OWNER)
    ));
    CUSTOM.start_as_primary();
    CUSTOM.assert_stops();
}

fn named_user_is_trusted_although_the_database_belongs_to_root() {
    configure(ON_SOCKET);
    NODE.sh(&format!("install -o {OWNER} /dev/null /opt/nso/ncs.systemd.conf"));
    share_database();
    start_service(OWNER);
    NODE.sh("chown -R root /opt/nso/cdb");
    ROLES.assert_returns("monitor", 7);
}

fn stale_socket_is_absent() {
    listen("exit", "");
    for agent in [MANAGED, CUSTOM, ROLES] {
        agent.assert_returns("monitor", 7);
        agent.assert_stops();
    }
    CUSTOM.start_as_primary();
    CUSTOM.assert_stops();
    assert_eq!(times_logged(), 0);
}

fn confd_ignores_the_socket() {
    listen("", RECORD);
    assert_eq!(ROLES.call_program(AGENT, "monitor"), (7, String::new()));
    assert_eq!(ROLES.call_program(AGENT, "stop"), (0, String::new()));
    assert_listener_is_untouched();
    assert_eq!(times_logged(), 0);
}

/// Starts a process of the stranger that records what it gets at this port.
pub(crate) fn listen_at_port(port: u16) {
    NODE.sh(&format!(
        r#"{} perl -MIO::Socket::INET -e '$| = 1; $server = IO::Socket::INET->new(
            LocalAddr => "127.0.0.1:{port}", Listen => 16, ReuseAddr => 1) or die;
            exit if fork; close STDERR; {RECORD}' >>/opt/nso/received"#,
        as_user(STRANGER)
    ));
}

#[track_caller]
fn assert_names_remedy((status, reason): (u8, String), expected: u8) {
    let is_explained = ["uid 65534 ", "parameter user"].map(|part| reason.contains(part));
    assert_eq!((status, is_explained), (expected, [true; 2]), "{reason}");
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

/// Starts a daemon of the stranger on TCP, with a database that the installation does not show.
fn start_service_from_another_file() {
    write_configuration("other.conf", "other", ON_TCP);
    NODE.sh(&format!("{} /opt/nso/bin/ncs -c /opt/nso/other.conf", as_user(STRANGER)));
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

const ORDER: &str = "quorate confd --addr 127.0.0.1:4569 --token-file /etc/confd.token";
const ORDER_AT_SOCKET: &str = "quorate confd --unix /tmp/nso/nso-ipc --token-file /etc/confd.token";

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

/// Starts a process that listens at these ports, and passes connections to the first on to `daemon`,
/// which is a socket in Perl.
pub(crate) fn start_proxy(user: &str, ports: &[u16], daemon: &str) {
    NODE.sh(&format!(
        r#"{} perl -MIO::Socket -MIO::Select -e '($server, @others) = map {{ IO::Socket::INET->new(
            LocalAddr => "127.0.0.1:$_", Listen => 16, ReuseAddr => 1) or die }} @{{{ports:?}}};
            exit if fork; open STDERR, ">/dev/null"; $SIG{{CHLD}} = "IGNORE";
            do {{ undef $client; $client = $server->accept }} while fork;
            close $server; $daemon = {daemon} or exit;
            while (($from) = IO::Select->new($client, $daemon)->can_read) {{
                sysread $from, $_, 65536 or exit; syswrite $from == $client ? $daemon : $client, $_
            }}' >/dev/null"#,
        as_user(user)
    ));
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

/// To NSO's default port.
pub(crate) fn redirect_port_4600() {
    NODE.sh(
        "nft 'add table ip lab; add chain ip lab output { type nat hook output priority -100; }
        add rule ip lab output tcp dport 4600 redirect to 4569'",
    );
}
