//! The commands that operators run by hand.

use std::env;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use serde_json::{Map, Value};

use crate::daemon::{Mark, Marks, Note, Unlisted, uplink};
use crate::error::{Error, NoAnswer};
use crate::firewall::{self, Ports};
use crate::flavour::Flavour;
use crate::inspection::inspect;
use crate::outcome::Code;
use crate::pacemaker::{self, Pacemaker};
use crate::store::Store;
use crate::supervisor::{Request, SupervisorClient};
use crate::{environment, first_close};

pub(crate) const HELP: &str = "\
ocf:quorate:confd, ConfD and NSO as a promotable resource of Pacemaker.

Pacemaker calls it for its actions. By hand, as root on a cluster node:

Usage: quorate-confd-ocf COMMAND

  status RESOURCE [--json]     Show this node's view of the resource
  force-primary RESOURCE NODE  Make NODE's database authoritative; discards writes held only
                               by other nodes (alias: bless)
  discard RESOURCE             Mark this node's database as outdated, to be overwritten;
                               replaces damaged state files
  pause RESOURCE               Stop the supervisor while the resource is unmanaged
  check RESOURCE               Check the database before a service manager starts the daemon
  close RESOURCE PORT...       Close the northbound ports, as northbound_ports does, and check
  installation confd|nso [PARAMETER=VALUE...]
                               Show what the agent derives from this node's files, and from where
  meta-data                    Print parameters and actions as XML
  man                          Print the manual page: | man -l -

See docs/operations/pacemaker.md.";

const LIMIT: Duration = Duration::from_secs(10);

/// Runs an operator's command; `None` if the words are an action of Pacemaker's.
pub(crate) async fn run(words: &[String]) -> Option<ExitCode> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    Some(match words.as_slice() {
        ["status", "--json", resource] | ["status", resource, "--json"] => {
            status(resource, true).await
        }
        ["status", resource] if !resource.starts_with('-') => status(resource, false).await,
        ["force-primary" | "bless", resource, node] => {
            ask(resource, Request::Force((*node).to_owned())).await
        }
        ["discard", resource] if !is_started(resource) => exit(Store::new(resource).discard()),
        ["discard", resource] => ask(resource, Request::Discard).await,
        ["installation", agent @ ("confd" | "nso"), parameters @ ..] => {
            let inspected = inspect(Flavour::of(Path::new(agent)), parameters).await;
            exit(inspected.and_then(|(table, problem)| {
                print!("{table}");
                problem.map_or(Ok(()), |reason| Err(format!("a start would fail: {reason}")))
            }))
        }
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
        ["force-primary" | "bless" | "discard" | "pause" | "check" | "close", ..]
        | ["installation", ..]
        | ["status", _, ..] => {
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
        Err(why) => exit(Err(no_answer(resource, why))),
    }
}

/// Prints the supervisor's view, and the notes, which a stopped resource has too.
async fn status(resource: &str, as_json: bool) -> ExitCode {
    let directory = run_directory(resource);
    let request = if as_json { Request::Describe } else { Request::Show };
    let answer = SupervisorClient::new(&directory).ask(&request, LIMIT).await;
    let answer = answer.map(|outcome| outcome.reason).map_err(|why| no_answer(resource, why));
    let notes = [("warning", Note::Warning), ("last failure", Note::Failure)];
    let notes = notes.map(|(name, note)| (name, Marks::new(&directory).noted(note)));
    if as_json {
        let parsed =
            answer.and_then(|text| serde_json::from_str(&text).map_err(|it| it.to_string()));
        let mut object: Map<String, Value> =
            parsed.unwrap_or_else(|error| Map::from_iter([("error".to_owned(), error.into())]));
        object.extend(notes.map(|(name, text)| (name.replace(' ', "_"), text.into())));
        let code = if object.contains_key("error") { ExitCode::FAILURE } else { ExitCode::SUCCESS };
        println!("{}", Value::Object(object));
        return code;
    }
    let code = exit(answer.map(|text| text.split("; ").for_each(|line| println!("{line}"))));
    for (name, text) in notes {
        if let Some(text) = text {
            println!("{name}: {text}");
        }
    }
    code
}

fn no_answer(resource: &str, why: NoAnswer) -> String {
    match why {
        NoAnswer::Missing if !is_started(resource) => {
            format!("{resource} does not run on this node: see crm_mon")
        }
        why => why.to_string(),
    }
}

async fn pause(resource: &str) -> Result<(), Error> {
    let directory = run_directory(resource);
    let supervisor = SupervisorClient::new(&directory);
    if !is_started(resource) {
        return supervisor.kill().await;
    }
    let node = node_name(&supervisor).await;
    let marks = Marks::new(&directory);
    if !marks.has(Mark::Paused) {
        uplink::record(&directory);
    }
    marks.set(Mark::Paused)?;
    supervisor.kill().await?;
    // Pacemaker may be stopped for the maintenance. Its next probe then does the rest.
    let store = Store::new(resource);
    let told = match node {
        Ok(node) => {
            store.record_pause(&node)?;
            let report = store.load()?.unchecked_report(&node, store.position());
            Pacemaker::on_node(resource, &node).publish(report).await
        }
        Err(error) => Err(error),
    };
    if let Err(error) = told {
        eprintln!(
            "warning: the other nodes may wait for this one, since they were not told: {error}"
        );
    }
    Ok(())
}

/// Asks Pacemaker, or the supervisor if Pacemaker is stopped.
async fn node_name(supervisor: &SupervisorClient) -> Result<String, Error> {
    let error = match pacemaker::node_name().await {
        Ok(name) => return Ok(name),
        Err(error) => error,
    };
    let answer = supervisor.ask(&Request::Describe, LIMIT).await.ok();
    let status = answer.and_then(|outcome| serde_json::from_str::<Value>(&outcome.reason).ok());
    status.and_then(|status| Some(status["node"].as_str()?.to_owned())).ok_or(error)
}

async fn close(resource: &str, ports: &Ports) -> Result<(), Error> {
    let directory = run_directory(resource);
    let ports = ports.union(&Unlisted::new(&directory, Store::new(resource)).remembered());
    let marks = Marks::new(&directory);
    first_close::migrate(&marks, resource).await;
    firewall::apply(resource, Some(&ports), None).await?;
    Store::new(resource).inspect()?;
    first_close::record(&marks)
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
