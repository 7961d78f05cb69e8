//! Every parameter of the agent, once: its default, its type, and what people are told.

use crate::flavour::Flavour;

/// A parameter of the resource.
#[derive(Debug)]
pub(crate) struct Definition {
    pub(crate) name: &'static str,
    pub(crate) content: Content,
    /// What it is where it is not set; empty for none.
    default: &'static str,
    /// Whether a change takes effect without a restart of the daemon.
    pub(crate) is_reloadable: bool,
    pub(crate) short: &'static str,
    pub(crate) long: &'static str,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Content {
    Text,
    Boolean,
    Integer,
    /// With a unit, or in seconds.
    Time,
    Select(&'static [&'static str]),
}

impl Definition {
    pub(crate) fn default(&self, flavour: Flavour) -> &'static str {
        match (self.name, flavour) {
            // Recovering an NSO that was merely busy takes minutes.
            ("order_timeout", Flavour::Nso) => "30s",
            _ => self.default,
        }
    }
}

impl Content {
    pub(crate) fn options(self) -> &'static [&'static str] {
        if let Select(options) = self { options } else { &[] }
    }
}

/// One that needs a restart; see the functions below for the others.
const fn parameter(
    name: &'static str,
    content: Content,
    default: &'static str,
    short: &'static str,
    long: &'static str,
) -> Definition {
    Definition { name, content, default, is_reloadable: false, short, long }
}

const fn reloadable(definition: Definition) -> Definition {
    Definition { is_reloadable: true, ..definition }
}

use Content::{Boolean, Integer, Select, Text, Time};

pub(crate) const PARAMETERS: &[Definition] = &[
    parameter(
        "mode",
        Select(&["managed", "roles"]),
        "managed",
        "who starts the daemon",
        "managed: the agent starts and stops the daemon. Disable its systemd unit. roles: systemd \
         or a container engine does, and the agent only assigns the role. roles is weaker: a \
         daemon that hangs gets its node fenced, and a flush of the firewall opens a stopped node.",
    ),
    reloadable(parameter(
        "bootstrap",
        Text,
        "",
        "node that becomes the first primary",
        "The node whose database the others copy when there is no in-sync record yet. Remove it after the \
         first start.",
    )),
    reloadable(parameter(
        "token_file",
        Text,
        "",
        "file with the HA token",
        "The shared secret, the same on every node and not accessible to other users. Required \
         unless token is set.",
    )),
    reloadable(parameter(
        "token",
        Text,
        "",
        "HA token, for cibsecret only",
        "Replaces token_file. Set it with cibsecret, which keeps the value out of the CIB.",
    )),
    parameter(
        "durability",
        Select(&["strict", "normal"]),
        "strict",
        "whether commits block rather than risk a loss",
        "strict: commits wait for a lost secondary until its removal is stored safely, and only \
         the primary is open. Needs northbound_ports and a tick timeout of PT0S. normal: \
         secondaries serve reads, and a failure can lose acknowledged writes.",
    ),
    parameter(
        "northbound_ports",
        Text,
        "",
        "ports of the northbound interfaces",
        "The ports that the agent closes with nftables, such as 2022 8080-8089 161/udp. Required \
         unless durability is normal. Without this, north_down or read_only, the agent closes a \
         node by suspending or restarting its daemon.",
    ),
    reloadable(parameter(
        "north_down",
        Text,
        "",
        "command that blocks northbound access",
        "It has to block both directions. Must be idempotent and finish \
         within 10 seconds. Runs every 2 seconds while the node is closed. Needs north_up.",
    )),
    reloadable(parameter(
        "north_up",
        Text,
        "",
        "command that allows northbound access",
        "Undoes north_down.",
    )),
    parameter(
        "read_only",
        Boolean,
        "false",
        "keep all but the open primary read-only",
        "Keeps every node but the open primary in read-only mode, which also stops local writers. \
         Not verified against a real daemon.",
    ),
    reloadable(parameter(
        "on_no_primary",
        Select(&["close-north", "ignore"]),
        "close-north",
        "whether a node closes to protect writes",
        "ignore: only a demotion closes a node, so writes to a node without a role or quorum are \
         lost. Required with mode=roles if nothing can close the node.",
    )),
    parameter(
        "demote",
        Select(&["auto", "restart", "none"]),
        "auto",
        "how a primary is demoted",
        "none: the node is closed and drops its role. restart: the daemon is stopped, and started \
         again in the background. auto: none if the node can be closed without a restart. With \
         mode=roles it is always none.",
    ),
    reloadable(parameter(
        "join_wait",
        Time,
        "5s",
        "how long a new primary waits for its secondaries",
        "A new primary opens when all in-sync nodes follow it, or after this time.",
    )),
    reloadable(parameter(
        "min_in_sync",
        Integer,
        "0",
        "expected number of in-sync secondaries",
        "A primary with fewer in-sync secondaries shows a warning.",
    )),
    reloadable(parameter(
        "min_in_sync_action",
        Select(&["report", "close-north"]),
        "report",
        "what a primary does below min_in_sync",
        "close-north: the primary is closed until enough secondaries are in sync. Needs \
         northbound_ports, north_down or read_only.",
    )),
    parameter(
        "ha_address",
        Text,
        "",
        "address of this node for replication",
        "Defaults to a specific ha/ip in the configuration, else to the node's first corosync link. \
         A name is resolved. Set it per node with a rule: params rule #uname eq n1 ha_address=192.0.2.1.",
    ),
    parameter(
        "ha_port",
        Integer,
        "",
        "port on which the daemons replicate",
        "Defaults to ha/port in the configuration, or to 4569 for ConfD and 4570 for NSO. It \
         tells the agent and does not configure the daemon.",
    ),
    reloadable(parameter(
        "order_timeout",
        Time,
        "5s",
        "timeout for one answer of the daemon",
        "A daemon that misses it twice in a row has failed.",
    )),
    reloadable(parameter(
        "fast_fail",
        Boolean,
        "true",
        "report failures at once",
        "Reports a daemon that dies or hangs to Pacemaker without waiting for the next monitor.",
    )),
    parameter(
        "confd_dir",
        Text,
        "",
        "directory of ConfD",
        "The directory that has bin/confd. Defaults to CONFD_DIR, or to /opt/confd.",
    ),
    parameter(
        "ncs_dir",
        Text,
        "",
        "directory of NSO",
        "The directory that has bin/ncs. Defaults to NCS_DIR, or to /opt/ncs/current.",
    ),
    parameter(
        "conf",
        Text,
        "",
        "configuration file",
        "Defaults to etc/confd/confd.conf in confd_dir, or to ncs.conf in NCS_CONFIG_DIR or \
         /etc/ncs.",
    ),
    parameter(
        "env_file",
        Text,
        "",
        "file with environment variables for the daemon",
        "NAME=VALUE lines, as for systemd. For NSO it is read after ncsrc, installdirs and \
         ncs.systemd.conf.",
    ),
    parameter(
        "user",
        Text,
        "",
        "user that runs the daemon",
        "Defaults to the owner of the database, else to User in the systemd unit, else to the owner \
         of ncs.systemd.conf. Required if they disagree. Unless it is set, commands that replace \
         the vendor's run as root, and without the variables of a daemon that has another user.",
    ),
    parameter(
        "work_dir",
        Text,
        "",
        "working directory of the daemon",
        "The base of relative paths in the configuration. Defaults to NCS_RUN_DIR, or to the \
         directory of conf.",
    ),
    reloadable(parameter(
        "db_dir",
        Text,
        "",
        "database directory",
        "Where the agent checks the database's identity. Defaults to the one that the daemon uses.",
    )),
    parameter(
        "max_files",
        Integer,
        "",
        "limit of open files for the daemon",
        "Defaults to LimitNOFILE in the systemd unit, else to 65535 for NSO.",
    ),
    parameter(
        "addr",
        Text,
        "",
        "address of the daemon's IPC port",
        "HOST:PORT. Defaults to that in the configuration, or to 127.0.0.1:4565 for ConfD and \
         127.0.0.1:4569 for NSO.",
    ),
    parameter(
        "unix",
        Text,
        "",
        "the daemon's local IPC socket",
        "A path that is used in place of addr. Defaults to NSO's ncs-local-ipc.",
    ),
    reloadable(parameter(
        "ipc_users",
        Text,
        "",
        "further users that may listen at the IPC endpoint",
        "Names or uids, separated by spaces, such as that of a proxy. The token goes only to them, \
         to root and to the daemon's user. The value any turns that check off at a TCP port, as \
         DNAT needs: any local user who can listen there then gets the token.",
    )),
    reloadable(parameter(
        "access_file",
        Text,
        "",
        "file with the secret of the IPC access check",
        "Defaults to that in the configuration, if the check is enabled.",
    )),
    parameter(
        "start_command",
        Text,
        "",
        "command that starts the daemon in phase 0",
        "Defaults to confd --start-phase0 -c CONF. In all commands, quotes group words, but there \
         is no shell.",
    ),
    parameter(
        "after_phase0",
        Text,
        "",
        "command to run between start phases 0 and 1",
        "Runs as root at every start of the daemon, for example to start validation callbacks. \
         Its failure fails the start. What it leaves running is ended with the daemon.",
    ),
    parameter(
        "phase1_command",
        Text,
        "",
        "command for start phase 1",
        "Defaults to confd --start-phase1.",
    ),
    parameter(
        "after_phase1",
        Text,
        "",
        "command to run after start phase 1",
        "Like after_phase0, for subscribers and data providers. The node has no role yet.",
    ),
    parameter(
        "phase2_command",
        Text,
        "",
        "command for start phase 2",
        "Starts the northbound interfaces. Defaults to confd --start-phase2.",
    ),
    parameter(
        "stop_command",
        Text,
        "",
        "command that stops the daemon",
        "Defaults to confd --stop. A daemon that still runs after two thirds of the action's \
         timeout is killed.",
    ),
];
