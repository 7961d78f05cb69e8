//! The commands that operators run by hand.

use std::env;
use std::fmt::Display;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use crate::daemon::{Mark, Marks};
use crate::environment;
use crate::error::{Error, NoAnswer};
use crate::firewall::{self, Ports};
use crate::outcome::Code;
use crate::store::{Store, Stored};
use crate::supervisor::{Request, SupervisorClient};

pub(crate) const HELP: &str = "\
ocf:quorate:confd, ConfD and NSO as a promotable resource of Pacemaker.

Pacemaker calls it for its actions. By hand, as root on a cluster node:

Usage: quorate-confd-ocf COMMAND

  status RESOURCE              Show this node's view of the resource
  force-primary RESOURCE NODE  Make NODE's database authoritative; discards writes held only
                               by other nodes (alias: bless)
  discard RESOURCE             Mark this node's database as outdated, to be overwritten
  pause RESOURCE               Stop the supervisor while the resource is unmanaged
  check RESOURCE               Check the database before a service manager starts the daemon
  close RESOURCE PORT...       Close the northbound ports, as northbound_ports does, and check
  meta-data                    Print parameters and actions as XML
  man                          Print the manual page: | man -l -

See docs/pacemaker.md.";

const LIMIT: Duration = Duration::from_secs(10);

/// Runs an operator's command; `None` if the words are an action of Pacemaker's.
pub(crate) async fn run(words: &[String]) -> Option<ExitCode> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    Some(match words.as_slice() {
        ["status", resource] => ask(resource, Request::Show).await,
        ["force-primary" | "bless", resource, node] => {
            ask(resource, Request::Force((*node).to_owned())).await
        }
        ["discard", resource] if !is_started(resource) => exit(discard(resource)),
        ["discard", resource] => ask(resource, Request::Discard).await,
        ["pause", resource] => exit(pause(resource).await),
        ["check", resource] => exit(Store::new(resource).inspect()),
        ["close", resource, ports @ ..] => match ports.join(" ").parse::<Ports>() {
            Ok(ports) => exit(close(resource, &ports).await),
            Err(error) => exit(Err(error)),
        },
        [] | ["help" | "--help" | "-h"] => {
            println!("{HELP}");
            ExitCode::SUCCESS
        }
        ["force-primary" | "bless" | "discard" | "pause" | "check" | "close", ..] => {
            eprintln!("{HELP}");
            ExitCode::from(Code::Arguments as u8)
        }
        _ => return None,
    })
}

async fn ask(resource: &str, request: Request) -> ExitCode {
    match SupervisorClient::new(&run_directory(resource)).ask(&request, LIMIT).await {
        Ok(outcome) => {
            outcome.reason.split("; ").for_each(|line| println!("{line}"));
            if outcome.code == Code::Success { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(NoAnswer::Missing) => {
            exit(Err(format!("{resource} does not run on this node: see crm_mon")))
        }
        Err(late) => exit(Err(late)),
    }
}

async fn pause(resource: &str) -> Result<(), Error> {
    let directory = run_directory(resource);
    if is_started(resource) {
        Marks::new(&directory).set(Mark::Paused)?;
    }
    SupervisorClient::new(&directory).kill().await
}

async fn close(resource: &str, ports: &Ports) -> Result<(), Error> {
    firewall::apply(resource, Some(ports), None).await?;
    Store::new(resource).inspect()
}

fn discard(resource: &str) -> Result<(), Error> {
    let store = Store::new(resource);
    match store.load()? {
        Stored { ledger: None, .. } => Err(Error::NoState(resource.to_owned())),
        stored => store.save(&Stored { outdated: true, diverged: false, ..stored }),
    }
}

fn is_started(resource: &str) -> bool {
    Marks::new(&run_directory(resource)).has(Mark::Active)
}

fn run_directory(resource: &str) -> PathBuf {
    environment::run_directory(resource, |name| env::var(name).ok())
}

fn exit(result: Result<(), impl Display>) -> ExitCode {
    result
        .inspect_err(|error| eprintln!("{error}"))
        .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}
