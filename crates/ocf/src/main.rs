//! `ocf:quorate:confd` and `ocf:quorate:nso`: ConfD and NSO as a promotable resource of Pacemaker.
//!
//! Pacemaker decides which node is primary, corosync tells who is there, and this agent makes the daemons
//! follow: [`agent`] has the actions, and [`supervisor`] is the process that manages the daemon
//! between them.
//!
//! # Actions
//!
//! | action | timeout for ConfD | timeout for NSO | what it does |
//! |---|---|---|---|
//! | `start` | 120 s | 600 s | Checks the database, closes the node, starts the daemon, and waits until the daemon has its role. With `mode=roles`, the action waits for the service manager to start the daemon. |
//! | `stop` | 60 s | 180 s | Asks the primary to remove this node from the in-sync record, and stops the daemon. |
//! | `promote` | 120 s | 600 s | Stores an in-sync record with a new epoch, and makes the daemon primary. The node opens when the other in-sync nodes follow it, or after `join_wait`. |
//! | `demote` | 120 s | 180 s | Closes the primary, closes its secondaries, and then drops the primary role. The action also succeeds if the daemon has crashed or lost its role. |
//! | `monitor` | 20 s | 20 s | Reports the daemon's role, or its failure. |
//! | `validate-all` | 10 s | 10 s | Checks the parameters. Unless `OCF_CHECK_LEVEL` is 0, it also checks the installation on this node. |
//! | `notify` | 60 s | 60 s | Tells the primary which nodes were stopped or fenced. |
//!
//! Some actions have further rules:
//!
//! - **`start`** returns early if a failover is waiting for it, and the daemon goes on starting in
//!   the background. The timeout of `start` also limits start phase 2 and every later restart of
//!   the daemon.
//! - **A recurring `monitor`** waits at most 1 s for an answer from a daemon that was running. It
//!   does not report warnings, because the supervisor publishes them.
//! - **A probe**, which is a `monitor` that does not recur, does report a warning about the node's
//!   state. It then returns 190, or 191 on the primary.
//! - **A probe fails** if the daemon does not answer. With `mode=managed`, a probe also fails if
//!   the agent did not start the daemon, unless that daemon is primary.
//! - **`validate-all`** works without `PATH`. It then looks for programs in the directories `bin`
//!   and `sbin` under `/usr/local`, `/usr` and `/`.
//! - **`notify`** makes a primary give up its role if Pacemaker is about to promote another node.
//!   This case arises when Pacemaker has forgotten which node is primary, as it can after
//!   `reload-agent`.
//!
//! With `mode=roles`, `stop` leaves a daemon alone if the agent never took control of it. The
//! exceptions are a daemon that reports a role and a daemon that does not answer.
//!
//! # The supervisor
//!
//! On each node, a supervisor process manages the daemon between Pacemaker's actions. An action
//! replaces the supervisor if the supervisor has died or does not answer within 3 s.
//!
//! Other programs can change what the supervisor has set. The supervisor therefore repeats these
//! steps:
//!
//! | step | when |
//! |---|---|
//! | Check the promotion score, which Pacemaker forgets when it restarts. | At each probe and monitor, and every 10 s. |
//! | Check the settings, and set the node's warning again. | Every 10 s. |
//! | Read the CIB's copy of the in-sync record. The primary overwrites a copy that is old or malformed. | Every 30 s. |
//! | Read the daemon's role. | At each event and monitor. Every second while the supervisor has no subscription to the daemon's events. |
//! | Tell the daemon again to follow the primary. | When the primary has not listed the node within 10 to 20 s, depending on the tick timeout. The wait doubles with each attempt. |
//! | Apply the firewall rules again. | Every 2 s. On an open node with normal durability, every 10 s. |
//!
//! When corosync loses its token, the supervisor may set the promotion score repeatedly, until it
//! considers the quorum unknown.
//!
//! If the primary's daemon ends, hangs or loses its role, the supervisor withdraws the node's
//! promotion score. Pacemaker then moves the primary role at once.
//!
//! On any node, the supervisor reports a failed daemon with `crm_resource --fail`, and keeps the
//! cause for the command `status`. With `fast_fail=false`, the supervisor does not report the
//! failure. The primary role still moves at once, but the failed daemon is restarted only after the
//! next monitor.
//!
//! | failure | what the agent does |
//! |---|---|
//! | A primary cannot open for 8 s. | If another in-sync node can take over, the primary is replaced. Other nodes are then preferred for 10 minutes, or until the failed node opens. |
//! | An open primary cannot reapply its firewall rules. | The node stays primary, and shows a warning. |
//! | A copy of the database to a secondary fails or stalls. | The agent retries with a backoff from 10 s to 2 minutes, because a copy can hold up commits. To retry at once, restart the resource on the secondary. |
//! | The primary's daemon crashes. | `demote` succeeds. The `on-fail` setting of `demote` therefore does not apply to a crash. |
//!
//! With strict durability, the primary's daemon never drops a secondary itself. Ticks are off, and
//! a firewall rule keeps the daemon from seeing that a replication connection has closed. Commits
//! wait for a lost secondary until the agent has stored its removal from the in-sync record. If
//! only the replication link fails, the agent detects the failure from TCP retransmissions, in
//! about 4 s.
//!
//! # Promotion
//!
//! **A node whose daemon kept running is preferred.** A restarted daemon may have come back with an
//! older database. These rules apply to every restart, including one that no supervisor saw:
//!
//! - A restarted secondary is not promoted over an in-sync node that kept running and followed for
//!   equally long.
//! - A restarted primary is not promoted over any of its in-sync secondaries that kept running.
//!   This rule does not apply if the resource was stopped cleanly on the primary.
//! - **If constraints forbid promoting all the nodes that kept running, the cluster waits for an
//!   operator.**
//!
//! To find out which node followed for longer, the agent compares times from the nodes' clocks. The
//! comparison is accurate to 250 ms. After a reboot, it is accurate to about a second. A secondary
//! counts as having followed only until its supervisor died.
//!
//! Suppose that one node is banned from promotion and all other nodes fail at once, as in a power
//! cut at the main site. The banned node is the last to notice the failure, so it counts as having
//! followed for longest. It keeps this lead even if Pacemaker then stops its resource for lack of
//! quorum. When the other nodes return, none of them is promoted. The cluster shows a warning and
//! waits for an operator.
//!
//! A paused node may have missed a change of the in-sync record. The node can therefore be promoted
//! only in one of these cases:
//!
//! - It has heard from enough other nodes to form a majority with them.
//! - It has heard from a node that kept running and was not paused.
//! - It has heard from all other nodes that are in sync.
//! - It was the only node in sync.
//!
//! With strict durability and three or more nodes, only the first and the last case apply.
//!
//! # How the in-sync record changes
//!
//! Writing a new record to the CIB is not enough, because the nodes of a minority partition can
//! write to their CIB too. A change of the record takes effect when one of these conditions holds:
//!
//! - A majority of the nodes has the change on disk.
//! - The CIB has the change, and so does every node that runs the resource and is not paused. This
//!   condition does not apply to a cluster of three or more nodes with strict durability.
//!
//! With normal durability, a node whose disk has failed still counts as having the change. That
//! node shows a warning.
//!
//! A node that was restarted or paused may have missed a change. It is promoted only after it has
//! heard from enough nodes to know the latest record.
//!
//! Each promotion raises the record's *epoch*. `force-primary` derives the new epoch from the
//! current time, which makes the epoch higher than any that the lost nodes can have.
//!
//! # The installation
//!
//! | daemon | source | what the agent takes from it |
//! |---|---|---|
//! | both | The daemon's unit in `/etc/systemd/system` | `User`, `LimitNOFILE`, `Environment` and `EnvironmentFile` |
//! | both | The configuration file, and the fragments in its `.d/*.conf` | The daemon's settings. The root element of a fragment may be a single section. |
//! | NSO | `ncsrc` and `/opt/ncs/installdirs` | Environment variables. The agent sources both files in a shell. |
//! | NSO | `ncs.systemd.conf` | Environment variables |
//!
//! Each file may be at most 4 MiB.
//!
//! The agent expands `${NAME}` and `${NAME:-default}` in the configuration. A setting is unknown if
//! the agent cannot expand it, or if two files give it different values. An unknown setting is an
//! error only if strict durability depends on that setting. If `ha/port` is unknown, set the
//! parameter `ha_port`.
//!
//! The daemon runs with the umask 022. The agent starts `ncs` with `--cd` and the arguments in
//! `NCS_EXTRA_ARGS`, but never with `--heart`.
//!
//! If `ncs.conf` does not choose between NSO's Unix socket and TCP, the agent tries both. If
//! `NCS_IPC_PORT` is set, the agent tries that port first, and then the port in the configuration.
//!
//! The identity covers the file `A.cdb`, or the directory `A` in the format `on-demand-v1`. The
//! daemon may convert one format into the other without failing the check. The agent checks the
//! identity and gives it a new serial number at each start and stop. If the database is empty, the
//! agent also records the identity within a second of the first data.

#![forbid(unsafe_code)]

mod agent;
mod command;
mod daemon;
mod database;
mod environment;
mod error;
mod files;
mod firewall;
mod flavour;
mod inspection;
mod installation;
mod ledger;
mod log;
mod man;
mod meta_data;
mod notification;
mod operator;
mod outcome;
mod pacemaker;
mod parameters;
mod process;
#[cfg(test)]
mod released;
mod remark;
mod report;
mod store;
mod supervisor;
mod validate;

use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::ExitCode;

use crate::agent::Agent;
use crate::daemon::Daemon;
use crate::environment::Environment;
use crate::error::Error;
use crate::flavour::Flavour;
use crate::log::Log;
use crate::outcome::{Code, Outcome};
use crate::parameters::{Parameters, WrongValues};

fn main() -> ExitCode {
    let mut words = std::env::args();
    let flavour = Flavour::of(Path::new(&words.next().unwrap_or_default()));
    let words: Vec<String> = words.collect();
    // What needs neither Pacemaker nor root.
    let text = match words.first().map(String::as_str) {
        Some("meta-data") => Some(meta_data::meta_data(flavour)),
        Some("man") => Some(man::man(flavour)),
        _ => None,
    };
    if let Some(text) = text {
        print!("{text}");
        return ExitCode::SUCCESS;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let outcome = match runtime {
        Ok(runtime) => runtime.block_on(async {
            if let Some(code) = operator::run(&words).await {
                return Err(code);
            }
            let action = words.first().map_or("", String::as_str);
            Ok(Box::pin(act(flavour, action)).await.unwrap_or_else(|refusal| refusal))
        }),
        Err(error) => Ok(Code::Failed.because(error)),
    };
    outcome.map_or_else(|code| code, |outcome| outcome.exit())
}

/// Does what Pacemaker wants, by the environment it gives.
async fn act(flavour: Flavour, action: &str) -> Result<Outcome, Outcome> {
    let variable = |name: &str| std::env::var(name).ok();
    // A node whose resource cannot be stopped is fenced, and a wrong parameter is no reason for that.
    let wrong_values = match action {
        "stop" | "demote" | "notify" | "hold" => WrongValues::Ignored,
        remark::INSPECT | remark::INSPECT_PRIMARY => WrongValues::Ignored,
        _ => WrongValues::Refused,
    };
    let environment = Environment::read(variable)?;
    let parameters = Parameters::read(flavour, variable, wrong_values)?;
    let log = Log::open(&environment);
    // At this level, the result must not depend on the node.
    if action == "validate-all" && variable("OCF_CHECK_LEVEL").as_deref() == Some("0") {
        return validate::consistency(&parameters).map(|()| Code::Success.into());
    }
    // A daemon that runs goes on with the token it has, and the monitor tells.
    if matches!(action, "start" | "validate-all") {
        let token = daemon::token(&parameters).map_err(|error| match error {
            Error::NoToken => Code::Configured.because(error),
            error => Code::Arguments.because(error),
        })?;
        if let Some(warning) = token.warning() {
            eprintln!("warning: {warning}");
        }
    }
    match action {
        "validate-all" => {
            return validate::validate(&parameters).await.map(|()| Code::Success.into());
        }
        "start" => validate::installation(&parameters)?,
        _ => {}
    }
    if !rustix::process::geteuid().is_root() {
        return Err(Code::Permission.because("only root can do this"));
    }
    let daemon = Daemon::new(parameters, &environment);
    let outcome = match action {
        "hold" => supervise(&environment, &daemon, &log).await,
        remark::INSPECT | remark::INSPECT_PRIMARY => {
            let as_primary = action == remark::INSPECT_PRIMARY;
            let remark = remark::inspect(environment, &daemon, as_primary).await;
            print!("{}", remark.unwrap_or_default());
            Ok(Code::Success.into())
        }
        _ => Agent::new(environment, daemon, log.clone()).run(action).await,
    };
    let outcome = outcome.inspect_err(|error| log.error(format_args!("{action}: {error}")));
    log.flush();
    outcome.map_err(|error| Code::Failed.because(error))
}

/// Runs the supervisor, whose socket is its standard input.
async fn supervise(
    environment: &Environment,
    daemon: &Daemon,
    log: &Log,
) -> Result<Outcome, Error> {
    let listen = || {
        let listener = io::stdin().as_fd().try_clone_to_owned().map(UnixListener::from)?;
        listener.set_nonblocking(true)?;
        tokio::net::UnixListener::from_std(listener)
    };
    let listener = listen().map_err(Error::file(Path::new("/dev/stdin")))?;
    match supervisor::run(environment, daemon, listener, log).await? {}
}
