//! `ocf:quorate:confd` and `ocf:quorate:nso`: ConfD and NSO as a promotable resource of Pacemaker.
//!
//! Pacemaker decides which node is primary, corosync tells who is there, and this agent makes the daemons
//! follow: [`agent`] has the actions, and [`supervisor`] is the process that manages the daemon
//! between them.
//!
//! `docs/operations/agent.md` describes the actions for operators, and
//! `docs/operations/pacemaker-guarantees.md` the rules of promotion.

#![forbid(unsafe_code)]

mod agent;
mod command;
mod conditions;
mod daemon;
mod database;
mod durability;
mod environment;
mod error;
mod files;
mod firewall;
mod first_close;
mod flavour;
mod inspection;
mod installation;
mod ledger;
mod log;
mod lookup;
mod man;
mod meta_data;
mod notification;
mod operator;
mod outcome;
mod pacemaker;
mod parameters;
mod process;
mod program;
#[cfg(test)]
mod released;
mod remark;
mod report;
mod store;
mod supervisor;
mod task;
mod validate;

use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::ExitCode;

use crate::agent::Agent;
use crate::daemon::{Daemon, Marks, left_running};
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
    let mut parameters = Parameters::read(flavour, variable, wrong_values)?;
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
    let marks = Marks::new(&environment.run_directory);
    match action {
        "validate-all" => {
            return validate::validate(&parameters).await.map(|()| Code::Success.into());
        }
        "start" => validate::start(&parameters).await?,
        _ => durability::keep(&mut parameters, &marks),
    }
    if !rustix::process::geteuid().is_root() {
        return Err(Code::Permission.because("only root can do this"));
    }
    left_running::restore(&mut parameters, &marks);
    let daemon = Daemon::new(parameters, &environment, &log);
    let outcome = match action {
        "hold" => supervise(&environment, &daemon, &log).await,
        remark::INSPECT | remark::INSPECT_PRIMARY => {
            let as_primary = action == remark::INSPECT_PRIMARY;
            let remark = remark::inspect(environment, daemon, as_primary).await;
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
    daemon.prefetch_users();
    match supervisor::run(environment, daemon, listener, log).await? {}
}
