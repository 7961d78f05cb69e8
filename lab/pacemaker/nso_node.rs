//! One node with an installation of NSO, on which tests call the agent by hand. The node has its own
//! `/tmp` and network.

use std::fmt::Debug;
use std::panic::{UnwindSafe, catch_unwind};
use std::time::Duration;

use crate::application::Application;
use crate::cluster::{Cluster, Kind, wait_until};
use crate::conventions::{AGENT, stop_application};
use crate::node::Node;

pub(crate) const NODE: Node = Node(1);
pub(crate) const SOCKET: &str = "/tmp/nso/nso-ipc";
pub(crate) const RUN_DIRECTORY: &str = "/run/resource-agents/quorate-hand";

/// Two users that every Debian has.
pub(crate) const STRANGER: &str = "nobody";
pub(crate) const OWNER: &str = "daemon";

/// Settings that stand for NSO's version. The agent does not read them.
pub(crate) const ON_TCP: &str = "";
pub(crate) const ON_SOCKET: &str =
    r#"<defaults xmlns="urn:quorate:fake-confd"><local-ipc>true</local-ipc></defaults>"#;

/// Runs a command in a network namespace of its own.
pub(crate) const ISOLATED: &str = r#"unshare --net sh -c 'ip link set lo up; exec "$0" "$@"'"#;

/// The agent, by who starts the daemon.
pub(crate) const MANAGED: Agent<'_> = Agent("");
pub(crate) const CUSTOM: Agent<'_> = Agent("start_command=/opt/nso/launch");
pub(crate) const ROLES: Agent<'_> = Agent("mode=roles read_only=true");

/// The command `quorate confd` for the daemon, on TCP and at the socket.
pub(crate) const ORDER: &str = "quorate confd --addr 127.0.0.1:4569 --token-file /etc/confd.token";
pub(crate) const ORDER_AT_SOCKET: &str =
    "quorate confd --unix /tmp/nso/nso-ipc --token-file /etc/confd.token";

pub(crate) fn try_all(situations: &[fn()]) {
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
pub(crate) fn reset() {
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
        let variables: Vec<_> =
            self.parameters().map(|word| format!("OCF_RESKEY_{word}")).collect();
        status_of(&format!(
            "OCF_RESOURCE_INSTANCE=hand HA_LOGFILE=/opt/nso/agent.log {} {program} {action}",
            variables.join(" ")
        ))
    }

    /// Runs the command `installation` with the same parameters.
    pub(crate) fn installation(self) -> (u8, String) {
        let parameters = self.parameters().filter(|word| !word.starts_with("CRM_meta_"));
        status_of(&format!("{AGENT} installation nso {}", Vec::from_iter(parameters).join(" ")))
    }

    fn parameters(&self) -> impl Iterator<Item = &str> {
        let common = "ncs_dir=/opt/nso conf=/opt/nso/ncs.conf work_dir=/opt/nso order_timeout=2s \
                      token_file=/etc/confd.token bootstrap=n1 join_wait=0 fast_fail=false \
                      durability=normal CRM_meta_timeout=20000";
        common.split(' ').chain(self.0.split_whitespace())
    }

    #[track_caller]
    pub(crate) fn assert_returns(self, action: &str, expected: u8) {
        let (status, reason) = self.call(action);
        assert_eq!(status, expected, "{action} with {:?}: {reason}", self.0);
    }

    #[track_caller]
    pub(crate) fn assert_refuses(self, action: &str) {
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

    /// `installation` and `start` fail for this reason, and the stop that follows does not get the node fenced.
    #[track_caller]
    pub(crate) fn assert_cannot_start(self, cause: &str) {
        let (status, report) = self.installation();
        assert!(status == 1 && report.contains(cause), "{:?}: {status} {report}", self.0);
        self.assert_start_fails(cause);
    }

    /// The same for a cause that arises only during the start.
    #[track_caller]
    pub(crate) fn assert_start_fails(self, cause: &str) {
        let (status, reason) = self.call("start");
        assert!(
            matches!(status, 1 | 2 | 5) && reason.contains(cause),
            "{:?}: {status} {reason}",
            self.0
        );
        self.assert_returns("stop", 0);
    }

    /// `installation` expects the start to succeed, and it does.
    #[track_caller]
    pub(crate) fn assert_can_start(self) {
        let (status, report) = self.installation();
        assert_eq!(status, 0, "{:?}: {report}", self.0);
        self.start_as_primary();
    }

    /// For a daemon that the agent has to end.
    #[track_caller]
    pub(crate) fn assert_stops(self) {
        self.assert_returns("stop", 0);
        assert_eq!(NODE.run(&["pidof", "ncs"]), None);
    }
}

/// The exit status of a command on the node, and what the command prints.
fn status_of(command: &str) -> (u8, String) {
    let said = NODE.sh(&format!("{command} 2>&1 && status=0 || status=$?; echo; echo $status"));
    let said = said.trim_end();
    let (reason, status) = said.rsplit_once('\n').unwrap_or(("", said));
    (status.parse().expect("an exit status"), reason.trim_end().to_owned())
}

pub(crate) fn write_configuration(file: &str, database: &str, settings: &str) {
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
pub(crate) fn share_database() {
    NODE.sh("chmod 777 /opt/nso/cdb");
}

pub(crate) fn as_user(user: &str) -> String {
    format!("setpriv --reuid {user} --regid $(id -g {user}) --clear-groups")
}

/// Starts the installation's daemon, as a service manager would.
pub(crate) fn start_service(user: &str) {
    NODE.sh(&format!("{} /opt/nso/bin/ncs -c /opt/nso/ncs.conf", as_user(user)));
}

#[track_caller]
pub(crate) fn assert_names_remedy((status, reason): (u8, String), expected: u8) {
    let is_explained = ["uid 65534 ", "parameter user"].map(|part| reason.contains(part));
    assert_eq!((status, is_explained), (expected, [true; 2]), "{reason}");
}
