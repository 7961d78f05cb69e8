//! `quorate doctor`: why corosync does not work, or is not reached.

mod answers;
mod config;
mod delivery;
mod finding;
mod ghosts;
mod leftovers;
mod map;
pub(crate) mod nagios;
mod nodes;
mod pauses;
mod place;
mod process;
mod services;
mod version;
mod votes;

use serde_json::json;
use votequorum::Reason;

use self::answers::Answers;
use self::finding::{Check, Finding};
use self::map::Map;
use self::process::Process;
use crate::cluster::{Cluster, Target};
use crate::failure::{Exit, Failure};
use crate::output::print;
use crate::state::{Config, Quorum};

/// Diagnoses the local corosync and its cluster, and suggests fixes.
///
/// Exit status: 0 no problem, 1 problems, 3 corosync is unavailable or unresponsive. Any user may run it.
/// To test delivery, it briefly joins a process group of its own.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Acts as a Nagios plugin: 0 OK, 1 WARNING (degraded), 2 CRITICAL (no quorum, delivery or corosync),
    /// 3 UNKNOWN (no access).
    #[arg(long, conflicts_with = "json")]
    nagios: bool,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    let answers = Box::pin(Answers::ask(&cluster)).await;
    let findings = examine(&cluster, &answers).await;
    if args.nagios {
        return nagios::report(&findings, &answers);
    }
    let has_problem = findings.iter().any(Finding::is_problem);
    if json {
        let findings: Vec<_> = findings.iter().map(Finding::to_json).collect();
        print(json!({ "ok": !has_problem, "findings": findings }))?;
    } else {
        findings.iter().try_for_each(print)?;
    }
    match has_problem {
        false => Ok(()),
        true if answers.is_there() => Err(Failure::silent(Exit::Failed)),
        true => Err(Failure::silent(Exit::NotThere)),
    }
}

/// All that there is to say, in the order in which one would look.
async fn examine(cluster: &Cluster, answers: &Answers) -> Vec<Finding> {
    let mut findings = Vec::new();
    // A fake has neither a process nor a program of that name, and removes its files.
    let is_corosync = cluster.is_corosync();
    let mut is_here = false;
    if let Some(own) = Process::own(cluster.shm_root()).filter(|_| is_corosync) {
        let corosyncs = Process::corosyncs();
        is_here = corosyncs.iter().any(|process| process.network == own.network);
        findings.extend(place::check(&own, &corosyncs, answers.is_there()));
    }
    findings.extend(services::user(answers));
    // What is wrong so far is the reason why they do not answer.
    if !findings.iter().any(Finding::is_problem) {
        findings.extend(services::services(answers));
    }
    findings.extend(version::check().filter(|_| is_corosync));
    if let Ok(quorum) = &answers.votequorum {
        let unknown = Config::default();
        findings.push(votes::quorum(quorum));
        findings.extend(votes::device(
            quorum,
            answers.cmap.as_ref().map_or(&unknown, |(_, config)| config),
        ));
    }
    match &answers.cmap {
        Ok((map, config)) => {
            findings.extend(configured(cluster, answers, map, config, is_here).await);
        }
        Err(_) => findings.push(Finding::note(
            Check::Services,
            "not checked, because cmap does not answer: settings, nodes, links, delivery, pauses",
        )),
    }
    findings.extend(leftovers::check(cluster.shm_root()).filter(|_| is_corosync));
    findings
}

/// Whether the cluster is as it is configured.
async fn configured(
    cluster: &Cluster,
    answers: &Answers,
    map: &Map,
    config: &Config,
    is_here: bool,
) -> Vec<Finding> {
    let not_checked = |check, error| match answers.is_suspended(error) {
        true => Finding::note(check, "not checked while the quorum is undecided"),
        false => Finding::not_looked_at(check, error),
    };
    let mut findings = Vec::new();
    findings.extend(votes::two_nodes(map, config));
    if let Ok(quorum) = &answers.votequorum {
        findings.extend(votes::expected(map, &config.nodes, &quorum.local));
    }
    let is_corosync_3 = !config.nodes.may_be_corosync_2();
    let undecided = answers.votequorum.as_ref().ok().and_then(Quorum::undecided);
    if is_corosync_3 {
        findings.extend(config::check(config));
    }
    if undecided == Some(Reason::NoToken) {
        // Faults are current, but what looks healthy dates from the last membership.
        let links = answers.links.iter().flat_map(|links| nodes::links(config, links));
        findings.extend(links.filter(Finding::is_problem));
        let stale = |check| Finding::note(check, "not confirmed while this node has no token");
        findings.extend([Check::Nodes, Check::Links, Check::Delivery].map(stale));
    } else {
        if is_corosync_3 {
            findings.extend(nodes::missing(config, answers.links.as_ref().ok(), is_here));
        }
        match &answers.links {
            Ok(links) => findings.extend(nodes::links(config, links)),
            Err(error) => findings.push(not_checked(Check::Links, error)),
        }
    }
    // corosync accepts no messages while the quorum is undecided.
    if is_corosync_3 && undecided.is_none() {
        let delivery = delivery::check(cluster).await;
        if !delivery.is_problem() {
            findings.extend(ghosts::check(cluster).await);
        }
        findings.push(delivery);
    }
    findings.push(match &answers.pauses {
        Ok(pauses) => pauses::check(pauses, map.number(Config::TOKEN)),
        Err(error) => not_checked(Check::Pauses, error),
    });
    findings
}
