//! Any user can listen at NSO's default socket in `/tmp`. The agent is called by hand.

use quorate_fixtures::live::available;

use crate::cluster::wait_until;
use crate::conventions::AGENT;
use crate::lab;
use crate::listeners::{
    FILL_QUEUE, RECORD, assert_listener_is_untouched, assert_nothing_was_received, listen,
    listen_at_port, start_impostor,
};
use crate::nso_node::{
    Agent, CUSTOM, MANAGED, NODE, ON_SOCKET, ON_TCP, ORDER_AT_SOCKET, OWNER, ROLES, RUN_DIRECTORY,
    SOCKET, STRANGER, as_user, assert_names_remedy, configure, reset, share_database,
    start_service, try_all, write_configuration,
};

#[test]
fn only_the_daemon_is_trusted() {
    if available(&["corosync", "pacemakerd", "nft", "perl"]) {
        lab::run_inside("default_socket::only_the_daemon_is_trusted", false, || {
            try_all(SITUATIONS);
        });
    }
}

const SITUATIONS: &[fn()] = &[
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
];

/// The database that the agent knows of then does not show the user of `start_command`'s daemon.
fn launch_with_another_database() {
    write_configuration("other.conf", "other", ON_SOCKET);
    NODE.sh("sed -i s/ncs.conf/other.conf/ /opt/nso/launch");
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
    agent.assert_returns("stop", 0);
    assert!(NODE.run(&["pidof", "ncs"]).is_some());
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
    start_service("root");
    NODE.sh(&format!("{ORDER_AT_SOCKET} be-primary n1; chown {STRANGER} /tmp/nso"));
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
