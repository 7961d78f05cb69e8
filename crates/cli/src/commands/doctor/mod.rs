//! `quorate doctor`: why corosync does not work, or is not reached.
//!
//! `docs/operations/command.md` lists the checks.

mod adviser;
mod agreement;
mod answers;
mod delivery;
mod differences;
mod encryption;
mod expected;
mod file;
mod finding;
#[cfg(test)]
mod generated_tests;
mod ghosts;
mod history;
mod host;
pub(crate) mod nagios;
mod nodes;
mod pings;
mod remedy;
mod services;
mod terminal;
mod votes;

use std::io::{IsTerminal, stdout};
use std::path::{Path, PathBuf};

use qbipc::engine::Error;
use serde_json::json;
use votequorum::{NodeId, Reason};

use self::adviser::Adviser;
use self::answers::Answers;
use self::finding::{Check, Finding, Verdict};
use crate::model::conf::Checked;
use crate::model::consequences::Edit;
use crate::model::state::{Config, Map, Quorum, Running};
use crate::util::cluster::{Cluster, Target};
use crate::util::failure::{Exit, Failure};
use crate::util::node::NodeArg;
use crate::util::output::{print, print_styled};
use crate::util::process::Process;

/// How often the checks are made while the membership changes under them.
const ATTEMPTS: usize = 3;

/// Diagnoses the local corosync and its cluster, and suggests fixes.
///
/// It checks corosync's process, access to it, the quorum and its device, expected votes, the
/// configuration, nodes, links and message delivery. It also reports link downs, token losses, rejoins
/// and pauses that corosync has recorded.
///
/// Exit status: 0 no problem, 1 problems, 3 corosync is unavailable or unresponsive. Any user may run it.
/// To test delivery, it briefly joins a process group of its own.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Acts as a Nagios plugin: 0 OK, 1 WARNING (degraded), 2 CRITICAL (no quorum, delivery or corosync),
    /// 3 UNKNOWN (no access).
    #[arg(long, conflicts_with = "json")]
    nagios: bool,
    /// Accepts that these nodes are not members, and lets fixes assume that they are off. While any other
    /// node is missing, each fix is your decision. A missing node without votes is never a problem.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    allow_offline: Vec<NodeArg>,
    /// Checks this corosync.conf instead of the one that corosync uses.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    let mut answers = Box::pin(Answers::ask(&cluster)).await;
    let mut offline = Vec::new();
    // Without cmap, nodes have no names and are not checked.
    for node in args.allow_offline.iter().filter(|_| answers.cmap.is_ok()) {
        match node.id(&cluster).await.map_err(|failure| failure.about("--allow-offline")) {
            Ok(id) => offline.push(id),
            Err(failure) if args.nagios => return nagios::unknown(failure),
            Err(failure) => return Err(failure),
        }
    }
    let file = args.config.as_deref();
    let findings = Box::pin(examine_until_stable(&cluster, &mut answers, &offline, file)).await;
    if args.nagios {
        return nagios::report(&findings, &answers);
    }
    let has_problem = findings.iter().any(Finding::is_problem);
    if json {
        let findings: Vec<_> = findings.iter().map(Finding::to_json).collect();
        print(json!({ "ok": !has_problem, "findings": findings }))?;
    } else if stdout().is_terminal() {
        print_styled(terminal::report(&findings, textwrap::termwidth()))?;
    } else {
        findings.iter().try_for_each(print)?;
    }
    match has_problem {
        false => Ok(()),
        true if answers.is_there() => Err(Failure::silent(Exit::Failed)),
        true => Err(Failure::silent(Exit::NotThere)),
    }
}

/// The checks take time, and the test message even waits for a new ring. So they are repeated with new
/// `answers` until the quorum is the same before and after them.
async fn examine_until_stable(
    cluster: &Cluster,
    answers: &mut Answers,
    offline: &[NodeId],
    file: Option<&Path>,
) -> Vec<Finding> {
    let mut attempts = 1;
    loop {
        let mut findings = Box::pin(examine(cluster, answers, offline, file)).await;
        let is_current = answers.are_current(cluster).await;
        if is_current && (answers.are_consistent() || attempts == ATTEMPTS) {
            return findings;
        }
        if attempts == ATTEMPTS {
            let what = format!(
                "the quorum is unknown: the membership changed during each of {ATTEMPTS} checks"
            );
            let remedy = "`quorate watch --links` shows which nodes and links come and go";
            withdraw(&mut findings, &Finding::problem(Check::Quorum, what, remedy));
            return findings;
        }
        *answers = Box::pin(Answers::ask(cluster)).await;
        attempts += 1;
    }
}

/// Replaces the verdict on the quorum, and drops the other good findings about that membership.
fn withdraw(findings: &mut Vec<Finding>, quorum: &Finding) {
    if let Some(verdict) = findings.iter_mut().find(|finding| finding.check == Check::Quorum) {
        verdict.clone_from(quorum);
    }
    findings.retain(|finding| {
        let is_of_membership = matches!(
            finding.check,
            Check::QuorumDevice | Check::Nodes | Check::Links | Check::Delivery
        );
        !is_of_membership || finding.verdict != Verdict::Ok
    });
}

/// Returns all findings, in the order in which an operator would check them.
async fn examine(
    cluster: &Cluster,
    answers: &mut Answers,
    offline: &[NodeId],
    file: Option<&Path>,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    // The checks of the host apply only to corosync itself, not to a fake.
    let is_corosync = cluster.is_corosync();
    let mut is_here = false;
    if let Some(own) = Process::own(cluster.shm_root()).filter(|_| is_corosync) {
        let corosyncs = Process::corosyncs();
        is_here = corosyncs.iter().any(|process| process.network == own.network);
        findings.extend(host::process(&own, &corosyncs, answers.is_there()));
    }
    findings.extend(services::user(answers));
    // An earlier problem explains why the services do not answer.
    if !findings.iter().any(Finding::is_problem) {
        findings.extend(services::services(answers, is_here));
    }
    findings.extend(host::version().filter(|_| is_corosync));
    let mut file = Box::pin(file::read(cluster, file, answers)).await;
    answers.restore_nodes(cluster, file.iter().find_map(|file| file.conf.as_ref().ok())).await;
    let answers = &*answers;
    if let (Ok(file), Some(running)) = (&mut file, answers.running()) {
        file.compare(cluster, running).await;
    }
    let adviser =
        answers.running().map(|running| Adviser { running, file: file.as_ref().ok(), offline });
    if let Ok(quorum) = &answers.votequorum {
        let unknown = Default::default();
        let (map, config) = answers.cmap.as_ref().unwrap_or(&unknown);
        findings.push(votes::quorum(quorum, map, config));
        findings.extend(votes::ignored_options(map, quorum));
        let has_device = has_device(file.as_ref().ok(), answers);
        findings.extend(votes::device(quorum, config, has_device));
        findings.extend(adviser.into_iter().flat_map(|adviser| vote_settings(quorum, adviser)));
    }
    match adviser {
        Some(adviser) => {
            findings.extend(configured(cluster, answers, adviser, is_here).await);
        }
        None => findings.push(Finding::not_checked(
            Check::Services,
            "settings, nodes, links, delivery, history and pauses, because cmap does not answer",
        )),
    }
    // The file comes first, because the fixes for the members' configuration wait for it.
    let (of_members, mut findings): (Vec<_>, Vec<_>) =
        findings.into_iter().partition(|found| found.check == Check::Config && found.is_problem());
    match &file {
        Ok(file) => findings.extend(file::check(cluster, file, adviser)),
        Err(why) => {
            if let Some(running) = answers.running() {
                findings.extend(encryption::check_running(cluster, running).await);
            }
            let unread = |why| Finding::not_checked(Check::Config, why).about("corosync.conf is");
            findings.extend(why.as_ref().map(unread));
        }
    }
    findings.extend(of_members);
    findings.extend(host::leftovers(cluster.shm_root()).filter(|_| is_corosync));
    doubt_quorum_without_delivery(&mut findings);
    if let Some(adviser) = adviser {
        adviser.sequence(&mut findings);
    }
    findings
}

/// Whether corosync.conf may have a quorum device. cmap stands in for a file that was not read.
fn has_device(file: Option<&Checked>, answers: &Answers) -> bool {
    match (file.and_then(|file| file.conf.as_ref().ok()), &answers.cmap) {
        (Some(conf), _) => conf.has_device(),
        (None, Ok((map, _))) => map.text("quorum.device.model").is_some(),
        (None, Err(_)) => true,
    }
}

fn vote_settings(quorum: &Quorum, adviser: Adviser<'_>) -> Vec<Finding> {
    // The votes of a node list without this node are not those that it counts.
    if adviser.running.config.omits(quorum.local.node_id) {
        return Vec::new();
    }
    let expected = expected::check(quorum, adviser);
    // A good verdict on two nodes does not hold if too few votes are expected.
    let holds = !expected.as_ref().is_some_and(Finding::is_problem);
    let two_nodes =
        votes::two_nodes(quorum, adviser).filter(|finding| holds || finding.is_problem());
    two_nodes.into_iter().chain(expected).collect()
}

/// A node that was cut off reports its last quorum until the token times out, but delivers nothing.
fn doubt_quorum_without_delivery(findings: &mut Vec<Finding>) {
    let is_stalled = findings.iter().any(|finding| {
        finding.check == Check::Delivery && finding.is_problem() && !finding.is_survived
    });
    let quorum = findings.iter().find(|finding| finding.check == Check::Quorum);
    if let Some(quorum) = quorum.filter(|quorum| is_stalled && quorum.verdict == Verdict::Ok) {
        let doubted = Finding::note(Check::Quorum, &quorum.what)
            .remedy("`delivery` has a problem, so this may be out of date");
        withdraw(findings, &doubted);
    }
}

/// Whether the cluster is as it is configured.
async fn configured(
    cluster: &Cluster,
    answers: &Answers,
    adviser: Adviser<'_>,
    is_here: bool,
) -> Vec<Finding> {
    let Running { map, config, .. } = adviser.running;
    let not_checked = |check, error: &Error| match answers.is_suspended(error) {
        true => Finding::not_checked(check, "the quorum is undecided"),
        false => Finding::not_looked_at(check, error),
    };
    let mut findings = Vec::new();
    if config.nodes.may_be_corosync_2() {
        let why = "this is corosync 2, or it has not formed its first ring";
        let checks = [
            Check::Config,
            Check::Nodes,
            Check::Links,
            Check::Delivery,
            Check::History,
            Check::Pauses,
        ];
        return checks.map(|check| Finding::not_checked(check, why)).into();
    }
    let undecided = answers.votequorum.as_ref().ok().and_then(Quorum::undecided);
    findings.extend(agreement::check(adviser));
    if !answers.is_recent() && map.number("config.reload_status").is_none() {
        findings.retain(|finding| finding.verdict != Verdict::Ok);
        let why = answers.doubt_about("3.1.0");
        findings.push(
            Finding::not_checked(Check::Config, why).about("the outcome of the last reload was"),
        );
    }
    if undecided == Some(Reason::NoToken) {
        // Faults are current, but what looks healthy dates from the last membership.
        let links = answers.links.iter().flat_map(|links| nodes::links(config, links, is_here));
        findings.extend(links.filter(Finding::is_problem));
        let stale = |check| Finding::not_checked(check, "this node has no token");
        findings.extend([Check::Nodes, Check::Links, Check::Delivery].map(stale));
    } else {
        findings.extend(nodes::missing(adviser, is_here));
        match &answers.links {
            Ok(links) => findings.extend(nodes::links(config, links, is_here)),
            Err(error) => findings.push(not_checked(Check::Links, error)),
        }
    }
    if let Some(pings) = pings::check(adviser) {
        if pings.is_problem() {
            findings.retain(|found| (found.check, found.verdict) != (Check::Links, Verdict::Ok));
        }
        findings.push(pings);
    }
    // corosync accepts no messages while the quorum is undecided.
    if undecided.is_none() {
        let delivery = delivery::check(cluster).await;
        if !delivery.is_problem() || delivery.is_survived {
            findings.extend(ghosts::check(cluster, adviser).await);
        }
        findings.push(delivery);
    } else if undecided != Some(Reason::NoToken) {
        findings.push(Finding::not_checked(Check::Delivery, "the quorum is undecided"));
    }
    findings.extend(history::check(config, answers, not_checked));
    findings.push(match &answers.pauses {
        Ok(pauses) if pauses.is_empty() && !answers.is_recent() => {
            Finding::not_checked(Check::Pauses, answers.doubt_about("3.0.4"))
        }
        Ok(pauses) => history::pauses(pauses, detection_time(map), || {
            adviser.reload(Edit::RaiseToken, "raise `totem.token`, ")
        }),
        Err(error) => not_checked(Check::Pauses, error),
    });
    findings
}

/// How many milliseconds the other nodes wait for this one before they form a ring without it.
fn detection_time(map: &Map) -> Option<i128> {
    Some(map.number(Config::TOKEN)? + map.number("runtime.config.totem.consensus")?)
}
