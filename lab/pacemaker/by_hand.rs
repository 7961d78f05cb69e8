//! Actions that are called by hand, in situations that a cluster seldom gets into.

use std::assert_matches;
use std::fs;
use std::panic::catch_unwind;

use crate::cib;
use crate::cluster::wait_until;
use crate::conventions::AGENT;
use crate::node::{CONFIGURATION, Node};

/// On a node whose own resource is stopped.
pub(crate) fn all(node: Node) {
    let situations = [
        configuration_that_cannot_be_read,
        interrupted_copy,
        daemon_that_died,
        role_lost_while_opening,
        broken_firewall,
        north_side_that_cannot_be_opened,
        token_that_is_gone,
        full_disk,
        stop_through_a_symbolic_link,
        stop_without_pidfd_open,
        stop_after_a_refused_start,
        stop_of_a_primary_without_the_token,
        interrupted_phase2,
        hook_that_never_opens,
        validation_without_path,
        unusual_configurations,
        unsafe_configurations,
        start_that_fails_at_once,
        database_of_a_service,
        database_in_an_unknown_directory,
        stop_of_a_service_with_a_damaged_configuration,
        stop_of_a_stalled_nso,
        database_on_demand,
        daemon_that_another_has_started,
        port_that_is_not_listed,
        default_durability_without_its_needs,
        primary_that_is_adopted_with_the_default_durability,
        firewall_without_owned_tables,
        database_that_is_not_found,
    ];
    let failures = situations.into_iter().filter(|situation| {
        // Each begins as a new resource.
        node.sh(&format!(
            "kill -KILL $(supervisor-pid) $(pidof {CONFD}) || true
            rm -rf /var/lib/quorate-ocf/* /var/lib/confd /run/resource-agents/quorate-hand* /opt/broken
            cibadmin --delete-all --force --xpath '//cluster_property_set[starts-with(@id, \"quorate_\")]'
            cibadmin --delete-all --force --xpath '//transient_attributes//nvpair[contains(@name, \"hand\")]'
            nft flush ruleset"
        ));
        let parameters = vec![("bootstrap", "n1"), ("durability", "normal")];
        let agent = Agent { node, parameters, launcher: "" };
        let outcome = catch_unwind(|| {
            situation(&agent);
            // A wrong value is no reason to leave a daemon running.
            assert_eq!(agent.with("order_timeout", "5sek").call("stop"), (0, String::new()));
            assert_eq!(node.run(&["pidof", CONFD]), None);
        });
        outcome.is_err()
    });
    assert_eq!(failures.count(), 0, "see above");
}

const CONFD: &str = "/opt/confd/bin/confd";

/// Where the agent keeps its ledger in the cluster's configuration.
const LEDGER: [&str; 2] = ["quorate_hand", "hand-ledger"];

/// An agent that Pacemaker does not know of.
struct Agent<'a> {
    node: Node,
    parameters: Vec<(&'a str, &'a str)>,
    /// A command that runs the agent.
    launcher: &'a str,
}

impl<'a> Agent<'a> {
    fn with(&self, name: &'a str, value: &'a str) -> Self {
        let parameters = self.parameters.iter().copied().chain([(name, value)]).collect();
        Self { parameters, ..*self }
    }

    /// Runs an action. Returns its exit status, and the reason it gives.
    fn call(&self, action: &str) -> (u8, String) {
        let parameters = self.parameters.iter().chain(&[("token_file", "/etc/confd.token")]);
        let variables = parameters.map(|(name, value)| format!("OCF_RESKEY_{name}={value}"));
        let script = format!(
            "PATH=/opt/broken:$PATH OCF_RESOURCE_INSTANCE=hand OCF_RESKEY_CRM_meta_timeout=20000 \
             {} {AGENT} {action} 2>&1; echo $?",
            self.launcher
        );
        let command: Vec<_> = ["env".to_owned()].into_iter().chain(variables).collect();
        let command: Vec<_> =
            command.iter().map(String::as_str).chain(["sh", "-c", &script]).collect();
        let said = self.node.run(&command).expect("there is a shell");
        let said = said.trim_end();
        let (reason, status) = said.rsplit_once('\n').unwrap_or(("", said));
        let reason = reason.trim_start_matches("ocf-exit-reason:").to_owned();
        (status.parse().expect("an exit status"), reason)
    }

    #[track_caller]
    fn start_as_primary(&self) {
        let (status, reason) = self.call("start");
        assert_eq!(status, 0, "{reason}");
        assert_eq!(self.call("promote"), (0, String::new()));
    }

    /// `crm_mon` shows the warning, and the primary's recurring monitor does not.
    #[track_caller]
    fn assert_warns(&self, text: &str) {
        wait_until("crm_mon tells", || {
            let seen = self.node.sh("crm_mon -1A");
            seen.lines().any(|line| line.contains("hand-warning") && line.contains(text))
        });
        assert_eq!(self.call("monitor"), (8, String::new()));
    }

    /// The agent with a copy of `confd.conf` that `sed` has edited.
    fn configured(&self, edit: &str) -> Self {
        self.node.sh(&format!("sed '{edit}' {CONFIGURATION} >/run/edited.conf"));
        self.with("conf", "/run/edited.conf")
    }

    /// What an operator asks it.
    fn ask(&self, words: &str) -> String {
        let script = format!("quorate-confd-ocf {words}; true");
        self.node.run(&["sh", "-c", &script]).expect("there is a shell")
    }

    /// What it remembers on its disk.
    fn memory(&self) -> std::path::PathBuf {
        self.node.dir().join("disk/var/lib/quorate-ocf/hand")
    }

    fn remembers(&self, text: &str) {
        fs::create_dir_all(self.memory()).expect("the disk is writable");
        fs::write(self.memory().join("ledger"), text).expect("the disk is writable");
    }

    /// Puts a program on the node.
    fn install(&self, path: &str, script: &str) {
        let directory = path.rsplit_once('/').map_or("/", |(directory, _)| directory);
        let script = format!(
            "mkdir -p {directory} && cat >{path} <<'END' && chmod +x {path}\n#!/bin/sh\n{script}\nEND"
        );
        self.node.run(&["sh", "-c", &script]).expect("the disk is writable");
    }
}

/// The node knows an old ledger, and nothing newer until it can read the configuration.
fn configuration_that_cannot_be_read(agent: &Agent<'_>) {
    cib::set(agent.node, LEDGER, "v1 epoch=7 seq=3 primary=n2 isr=n2,n3");
    agent.remembers("v1 epoch=5 seq=0 primary=n1 isr=n1\n");
    agent.install(
        "/opt/broken/crm_attribute",
        "[ -e /run/was-asked ] || { : >/run/was-asked; exit 102; }; exec /usr/sbin/crm_attribute \"$@\"",
    );
    assert_eq!(agent.call("start").0, 0);
    let (status, reason) = agent.call("promote");
    assert!(status == 1 && reason.contains("not in the in-sync set"), "{status} {reason}");
    assert!(agent.node.run(&["rm", "-r", "/opt/broken"]).is_some());
}

/// Only an operator can decide that half a copy is better than nothing.
fn interrupted_copy(agent: &Agent<'_>) {
    agent.remembers("v1 epoch=7 seq=3 primary=n2 isr=n2,n3\noutdated\n");
    assert_eq!(agent.call("start").0, 0);
    assert_eq!(agent.call("promote").0, 1);
    assert!(agent.ask("bless hand n9").contains("n9 has not reported"));
    agent.ask("force-primary hand n1");
    assert_eq!(agent.call("promote"), (0, String::new()));
    assert!(agent.ask("bless hand n1").contains("n1 is primary"));
}

/// Nobody has called `stop`.
fn daemon_that_died(agent: &Agent<'_>) {
    assert_eq!(agent.call("start").0, 0);
    agent.node.kill(CONFD);
    assert_eq!(agent.call("start").0, 0);
    assert_eq!(agent.call("monitor").0, 0);
}

/// What opens the north side must not go on after the node has been closed.
fn role_lost_while_opening(agent: &Agent<'_>) {
    agent.install("/opt/open-slowly", "sleep 600");
    let agent = agent.with("north_up", "/opt/open-slowly").with("north_down", "true");
    let agent = agent.with("join_wait", "0").with("demote", "none");
    agent.start_as_primary();
    let is_opening = || agent.node.run(&["pidof", "-x", "open-slowly"]).is_some();
    wait_until("the north side is being opened", is_opening);
    assert_eq!(agent.call("monitor").0, 8, "while it is being opened");
    assert_eq!(agent.call("demote"), (0, String::new()));
    assert!(!is_opening());
}

/// The firewall cannot be closed: ConfD is restarted in its place.
fn broken_firewall(agent: &Agent<'_>) {
    let agent =
        agent.with("north_down", "/opt/missing").with("north_up", "true").with("join_wait", "0");
    agent.start_as_primary();
    wait_until("it is open", || agent.ask("status hand").contains("northbound: open"));
    let before = agent.node.run(&["pidof", CONFD]);
    let agent = agent.with("min_in_sync", "1").with("min_in_sync_action", "close-north");
    assert_eq!(agent.call("reload-agent"), (0, String::new()));
    wait_until("it is closed", || agent.ask("status hand").contains("northbound: closed"));
    assert_ne!(agent.node.run(&["pidof", CONFD]), before);
    wait_until("it has restarted", || agent.ask("status hand").contains("neither primary nor"));
}

/// The role is there, and clients are not let in: somebody has to be told.
fn north_side_that_cannot_be_opened(agent: &Agent<'_>) {
    let agent = agent.with("north_up", "/opt/missing").with("join_wait", "0");
    agent.start_as_primary();
    wait_until("the monitor tells", || {
        let (status, reason) = agent.call("monitor");
        status == 191 && reason.contains("/opt/missing")
    });
}

/// The daemon has its token, and goes on with it whoever asks.
fn token_that_is_gone(agent: &Agent<'_>) {
    agent.start_as_primary();
    assert!(agent.node.run(&["mv", "/etc/confd.token", "/etc/gone"]).is_some());
    agent.ask("pause hand");
    assert_eq!(agent.call("monitor").0, 8, "without a holder");
    assert_eq!(agent.call("demote"), (0, String::new()));
    assert_eq!(agent.call("start").0, 2, "a daemon is not started without it");
    assert!(agent.node.run(&["mv", "/etc/gone", "/etc/confd.token"]).is_some());
}

/// What the node knows cannot be written down: it goes on, and tells.
fn full_disk(agent: &Agent<'_>) {
    let disk = "/var/lib/quorate-ocf";
    let fill = format!(
        "mount -t tmpfs -o size=4k full {disk} && mkdir {disk}/hand && ! cat /dev/zero >{disk}/hand/zeros"
    );
    assert!(agent.node.run(&["sh", "-c", &fill]).is_some());
    agent.start_as_primary();
    wait_until("the monitor tells", || {
        let (status, reason) = agent.call("monitor");
        status == 191 && reason.contains("No space left")
    });
    assert!(agent.node.run(&["umount", disk]).is_some());
    wait_until("all is well", || agent.call("monitor") == (8, String::new()));
}

/// The daemon has bound its socket under another path than the agent knows.
fn stop_through_a_symbolic_link(agent: &Agent<'_>) {
    agent.node.sh("ln -s /var/lib/confd /run/linked");
    let agent = agent.with("unix", "/run/linked/control");
    agent.start_as_primary();
    assert_stops(&agent);
}

/// As on Linux before 5.3, also with a daemon that has to be killed.
fn stop_without_pidfd_open(agent: &Agent<'_>) {
    let launcher = "strace -o /dev/null -e trace=pidfd_open -e inject=pidfd_open:error=ENOSYS";
    for signal in ["CONT", "STOP"] {
        agent.start_as_primary();
        agent.node.sh(&format!("kill -{signal} $(pidof {CONFD})"));
        assert_stops(&Agent { launcher, ..agent.with("order_timeout", "1s") });
    }
}

#[track_caller]
fn assert_stops(agent: &Agent<'_>) {
    assert_eq!(agent.call("stop"), (0, String::new()));
    assert_eq!(agent.node.run(&["pidof", CONFD]), None);
    assert_eq!(agent.node.run(&["supervisor-pid"]), None);
}

/// Pacemaker would fence the node for a failed stop.
fn stop_after_a_refused_start(agent: &Agent<'_>) {
    agent.node.sh(&format!("{CONFD} -c {CONFIGURATION}; mv /etc/confd.token /etc/gone"));
    let agent = agent.with("mode", "roles").with("north_down", "true").with("north_up", "true");
    let results = ["monitor", "start", "stop"].map(|action| agent.call(action));
    agent.node.sh("mv /etc/gone /etc/confd.token");
    assert_matches!(results, [(7, _), (2, _), (0, _)]);
}

/// The agent has never taken it over, and cannot ask for its role.
fn stop_of_a_primary_without_the_token(agent: &Agent<'_>) {
    agent.node.sh(&format!(
        "{CONFD} -c {CONFIGURATION}; quorate confd --token-file /etc/confd.token be-primary n1
        mv /etc/confd.token /etc/gone"
    ));
    let agent = agent.with("mode", "roles").with("north_down", "true").with("north_up", "true");
    let (status, reason) = agent.call("stop");
    agent.node.sh("mv /etc/gone /etc/confd.token");
    assert_eq!((status, reason.contains("does not report its role")), (1, true), "{reason}");
}

/// The daemon completes phase 2 although its command is killed, and refuses to repeat it.
fn interrupted_phase2(agent: &Agent<'_>) {
    agent.install("/opt/phase2", &format!("{CONFD} --start-phase2 && sleep 600"));
    let agent = agent.with("phase2_command", "/opt/phase2").with("join_wait", "0");
    let agent = agent.with("north_down", "true").with("north_up", "touch /run/opened");
    let agent = agent.with("demote", "none");
    agent.start_as_primary();
    agent.node.sh(&format!("{CONFD} --wait-started"));
    assert_eq!(agent.call("demote"), (0, String::new()));
    agent.node.sh("rm -f /run/opened");
    assert_eq!(agent.call("promote"), (0, String::new()));
    wait_until("it is open", || agent.node.run(&["test", "-e", "/run/opened"]).is_some());
    wait_until("it is healthy", || agent.call("monitor").0 == 8);
}

fn hook_that_never_opens(agent: &Agent<'_>) {
    let (status, reason) = agent.with("north_down", "true").call("validate-all");
    assert!(status != 0 && reason.contains("north_up"), "{status} {reason}");
}

/// As pcs calls it.
fn validation_without_path(agent: &Agent<'_>) {
    let agent = Agent { launcher: "env -u PATH", ..agent.with("northbound_ports", "2022") };
    let agent = agent.with("north_down", "ip link");
    assert_eq!(agent.with("north_up", "ip link").call("validate-all"), (0, String::new()));
    let (status, reason) = agent.with("north_up", "no-such-program").call("validate-all");
    assert!(status == 5 && reason.contains("cannot be run"), "{status} {reason}");
}

const ON_THIS_NODE: &str = "env OCF_CHECK_LEVEL=10";

fn unusual_configurations(agent: &Agent<'_>) {
    for edit in [
        "s/>true</>${HA_ENABLED:-true}</",
        "s/>true</><!-- on -->true</",
        r#"1s/^/<?xml version="1.0" encoding="ISO-8859-1"?><!-- \xf6 -->/"#,
    ] {
        let agent = Agent { launcher: ON_THIS_NODE, ..agent.configured(edit) };
        assert_eq!(
            agent.with("fast_fail", "yes").call("validate-all"),
            (0, String::new()),
            "{edit}"
        );
    }
}

/// With these, a node in the in-sync set may lack acknowledged writes.
fn unsafe_configurations(agent: &Agent<'_>) {
    for (edit, cause) in [
        ("s|<cdb>|&<replication>async</replication>|", "replication"),
        ("s|<cdb>|&<persistent>false</persistent>|", "persistent"),
    ] {
        let launcher = "env OCF_RESKEY_CRM_meta_interval=10000 OCF_RESKEY_CRM_meta_notify=true";
        let agent = Agent { launcher, ..agent.configured(&format!("{edit}; s/PT[0-9.]*S/PT0S/")) };
        let agent = agent.with("northbound_ports", "2022");
        let (status, reason) = agent.with("durability", "strict").call("start");
        assert!(status == 5 && reason.contains(cause), "{edit}: {status} {reason}");
        agent.start_as_primary();
        agent.assert_warns(cause);
    }
}

/// Pacemaker shows a node's first failure, and only that of `start` has the reason.
fn start_that_fails_at_once(agent: &Agent<'_>) {
    agent.install("/opt/broken/attrd_updater", "sleep 1");
    agent.install("/opt/broken/crm_resource", r#"echo "$@" >>/opt/broken/calls"#);
    agent.install("/opt/launch", "echo no licence; exit 1");
    let agent = agent.with("start_command", "/opt/launch").with("user", "root");
    let (status, reason) = agent.call("start");
    assert!(status == 1 && reason.contains("no licence"), "{status} {reason}");
    assert_eq!(agent.node.run(&["cat", "/opt/broken/calls"]), None);
}

/// With `mode=roles`, the daemon has recreated its files by the time of `start`.
fn database_of_a_service(agent: &Agent<'_>) {
    let agent = agent.with("mode", "roles").with("northbound_ports", "2022").with("join_wait", "0");
    let launch = format!("{CONFD} -c {CONFIGURATION}");
    agent.node.sh(&format!("quorate-confd-ocf close hand 2022; {launch}"));
    agent.start_as_primary();
    for (damage, is_intact) in [
        ("quorate-confd-ocf close hand 2022", true),
        ("rm confd/database; quorate-confd-ocf close hand 2022", false),
        ("rm confd/database; quorate-confd-ocf check hand", false),
        ("rm confd/*", false),
        ("rm -r confd; mv backup confd", false),
    ] {
        agent.node.sh("cd /var/lib; rm -rf backup; cp -a confd backup");
        assert_eq!(agent.call("stop"), (0, String::new()));
        end_service(agent.node);
        agent.node.sh(&format!("cd /var/lib; {damage}; {launch}"));
        assert_restarts(&agent, is_intact, damage);
    }
    assert_eq!(agent.call("stop"), (0, String::new()));
    end_service(agent.node);
}

fn end_service(node: Node) {
    node.kill(CONFD);
    wait_until("the daemon has ended", || {
        node.run(&["pidof", CONFD]).is_none() && node.sh("ss -Htl sport 4569").is_empty()
    });
}

/// The node is promoted if its database is intact, and otherwise only by force.
#[track_caller]
fn assert_restarts(agent: &Agent<'_>, is_intact: bool, damage: &str) {
    assert_eq!(agent.call("start"), (0, String::new()), "{damage}");
    if !is_intact {
        let (status, reason) = agent.call("promote");
        assert!(status == 1 && reason.contains("blank, replaced"), "{damage}: {status} {reason}");
        agent.ask("force-primary hand n1");
    }
    assert_eq!(agent.call("promote"), (0, String::new()), "{damage}");
}

/// Only the start command knows what the configured path is relative to.
fn database_in_an_unknown_directory(agent: &Agent<'_>) {
    let launch = format!("cd /var/lib; exec {CONFD} --start-phase0 -c /run/edited.conf");
    agent.install("/opt/launch", &launch);
    let agent = agent.configured("s|/var/lib/confd|confd|").with("start_command", "/opt/launch");
    let agent = agent.with("user", "root");
    agent.start_as_primary();
    for (damage, is_intact) in [("true", true), ("rm -r /var/lib/confd", false)] {
        assert_stops(&agent);
        agent.node.sh(damage);
        assert_restarts(&agent, is_intact, damage);
    }
}

/// The configuration no longer tells where the primary listens, be it started or adopted.
fn stop_of_a_service_with_a_damaged_configuration(agent: &Agent<'_>) {
    const ORDER: &str = "quorate confd --addr 127.0.0.1:4600 --token-file /etc/confd.token";
    for is_adopted in [false, true] {
        let agent =
            agent.configured("s|<cdb>|<confdIpcAddress><port>4600</port></confdIpcAddress>&|");
        let agent = agent.with("mode", "roles").with("on_no_primary", "ignore");
        agent.node.sh(&format!("{CONFD} -c /run/edited.conf"));
        if is_adopted {
            agent.node.sh(&format!("{ORDER} be-primary n1"));
            let launcher = "env OCF_RESKEY_CRM_meta_interval=10000";
            Agent { launcher, ..agent.with("join_wait", "0") }.call("monitor");
        } else {
            agent.start_as_primary();
        }
        agent.node.sh("echo '<oops' >>/run/edited.conf");
        assert_eq!(agent.call("stop"), (0, String::new()));
        let status = agent.node.sh(&format!("{ORDER} --json status"));
        assert!(status.contains(r#""none""#), "{status}");
        end_service(agent.node);
    }
}

/// Its clients have filled the queue of the Unix socket, and nothing listens on the TCP port.
fn stop_of_a_stalled_nso(agent: &Agent<'_>) {
    const ORDER: &str = "quorate confd --unix /tmp/nso/nso-ipc --token-file /etc/confd.token";
    let node = agent.node;
    node.sh(&format!(
        r#"mkdir -p /opt/nso; ln -sf {CONFD} /opt/nso/ncs; ln -sf {AGENT} /opt/nso/nso
        echo '<ncs-config xmlns="http://tail-f.com/yang/tailf-ncs-config">
            <cdb><db-dir>/var/lib/confd</db-dir></cdb><ha><enabled>true</enabled></ha>
            <defaults xmlns="urn:quorate:fake-confd"><local-ipc>true</local-ipc></defaults>
        </ncs-config>' >/opt/nso/ncs.conf
        limit=/proc/sys/net/core/somaxconn; before=$(<$limit)
        echo 4 >$limit; /opt/nso/ncs -c /opt/nso/ncs.conf; echo $before >$limit"#
    ));
    agent.install("/opt/nso/run", r#"exec /opt/nso/nso "$2""#);
    let agent = Agent { launcher: "/opt/nso/run", ..agent.with("conf", "/opt/nso/ncs.conf") };
    let agent = agent.with("mode", "roles").with("read_only", "true").with("order_timeout", "1s");
    agent.start_as_primary();
    node.sh(&format!(
        "fake-confd tell /var/lib/confd hang
        for _ in $(seq 8); do timeout 0.3 {ORDER} status || true; done"
    ));
    let results = ["stop", "monitor"].map(|action| agent.call(action));
    node.sh("fake-confd tell /var/lib/confd resume");
    let stopped = agent.call("stop");
    let status = node
        .sh(&format!("{ORDER} --json status; NCS_IPC_PATH=/tmp/nso/nso-ipc /opt/nso/ncs --stop"));
    assert_matches!(results, [(1, _), (1, _)]);
    assert!(stopped.0 == 0 && status.contains(r#""none""#), "{stopped:?} {status}");
}

/// The default format of NSO 6.7, to which its first start converts the database.
fn database_on_demand(agent: &Agent<'_>) {
    let format = |name| format!("s|<cdb>|&<persistence><format>{name}</format></persistence>|");
    let write = "fake-confd tell /var/lib/confd write $RANDOM$RANDOM value";
    agent.configured(&format("in-memory-v1")).start_as_primary();
    let agent = agent.configured(&format("on-demand-v1"));
    for (damage, is_intact) in [
        ("test -s A.cdb", true),
        ("cp A/data /run/older; rmdir S", true),
        ("cp /run/older A/data", false),
        ("rm A/*", false),
    ] {
        agent.node.sh(write);
        assert_stops(&agent);
        agent.node.sh(&format!("cd /var/lib/confd; {damage}"));
        assert_restarts(&agent, is_intact, damage);
    }
}

/// It takes writes, so Pacemaker has to stop it.
fn daemon_that_another_has_started(agent: &Agent<'_>) {
    agent.node.sh(&format!("{CONFD} -c {CONFIGURATION}"));
    let (status, reason) = agent.call("monitor");
    assert!(status == 1 && reason.contains("has not started"), "{status} {reason}");
}

/// The port stays closed when a unit closes the node for the daemon's next start.
fn port_that_is_not_listed(agent: &Agent<'_>) {
    let agent =
        agent.configured("s|<port>2022|<ip>127.0.0.1</ip>&|").with("northbound_ports", "830");
    agent.start_as_primary();
    wait_until("it is open", || agent.node.is_readable());
    assert_eq!(agent.call("demote"), (0, String::new()));
    assert!(!agent.node.is_readable());
    assert_stops(&agent);
    agent.ask("close hand 830");
    let rules = agent.node.sh("nft list ruleset");
    let is_closed =
        ["830", "2022", "4565", "4569"].map(|port| rules.contains(&format!("dport {port} ")));
    assert_eq!(is_closed, [true, true, false, false], "{rules}");
    assert!(rules.contains("ip daddr 127.0.0.1 tcp dport 2022 "), "{rules}");
}

/// Pacemaker stops the resource on all nodes if a start or a probe returns 6.
fn default_durability_without_its_needs(agent: &Agent<'_>) {
    let agent = agent.with("durability", "");
    assert_eq!(agent.call("monitor"), (7, String::new()));
    for (launcher, action, expected) in [
        ("", "start", 5),
        (ON_THIS_NODE, "validate-all", 5),
        ("env OCF_CHECK_LEVEL=0", "validate-all", 6),
    ] {
        let (status, reason) = Agent { launcher, ..agent.with("mode", "managed") }.call(action);
        let names_both =
            reason.contains("northbound_ports") && reason.contains("durability=normal");
        assert!(status == expected && names_both, "{action}: {status} {reason}");
    }
}

/// Its ticks are on, so strict rules would not protect it.
fn primary_that_is_adopted_with_the_default_durability(agent: &Agent<'_>) {
    agent.node.sh(&format!(
        "{CONFD} -c {CONFIGURATION}; quorate confd --token-file /etc/confd.token be-primary n1"
    ));
    let launcher = "env OCF_RESKEY_CRM_meta_interval=10000 OCF_RESKEY_CRM_meta_notify=true";
    let agent = Agent { launcher, ..agent.with("durability", "").with("northbound_ports", "2022") };
    assert_eq!(agent.call("monitor"), (8, String::new()));
    agent.assert_warns("the next start will fail");
    assert!(!agent.node.sh("nft list ruleset").contains("4569"));
}

/// As an older nftables, it does not know the flag.
fn firewall_without_owned_tables(agent: &Agent<'_>) {
    let agent = agent.configured("s/PT[0-9.]*S/PT0S/").with("northbound_ports", "2022");
    let strict = agent.with("durability", "");
    assert_eq!(strict.call("validate-all"), (0, String::new()));
    agent.install(
        "/opt/broken/nft",
        r#"case "$*" in *owner*) exit 1 ;; esac; exec /usr/sbin/nft "$@""#,
    );
    for action in ["validate-all", "start"] {
        let (status, reason) = strict.call(action);
        let names_both = reason.contains("flags owner") && reason.contains("durability=normal");
        assert!(status == 5 && names_both, "{action}: {status} {reason}");
    }
    agent.start_as_primary();
}

/// The daemon's configuration is not the one that the agent reads.
fn database_that_is_not_found(agent: &Agent<'_>) {
    agent.install("/opt/launch", &format!("exec {CONFD} --start-phase0 -c {CONFIGURATION}"));
    let agent = agent.configured("s|/var/lib/confd|/nowhere|").with("start_command", "/opt/launch");
    let agent = agent.with("user", "root");
    let (status, reason) = agent.call("start");
    assert!(status == 1 && reason.contains("set db_dir"), "{status} {reason}");
    assert_stops(&agent);
    agent.with("db_dir", "/var/lib/confd").start_as_primary();
}
