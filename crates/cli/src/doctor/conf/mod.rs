//! Whether corosync would start with its corosync.conf, and runs what that says.

mod diff;
mod dry_run;
mod file;

use std::io::ErrorKind;
use std::path::Path;

use quorate_codec::cmap::conf::{Conf, Error};

use self::diff::{Difference, Takes};
use self::dry_run::Outcome;
use self::file::File;
use super::answers::Answers;
use super::finding::{Check, Finding};
use super::map::Map;
use super::process::Process;
use crate::cluster::Cluster;
use crate::output::join;

/// How many differences a finding lists.
const LISTED: usize = 8;

/// Checks the daemon's file, or the `given` one.
pub(super) async fn check(
    cluster: &Cluster,
    given: Option<&Path>,
    answers: &Answers,
) -> Vec<Finding> {
    let not_checked =
        |why: String| vec![Finding::not_checked(Check::Config, why).about("corosync.conf is")];
    let running = answers.cmap.as_ref().ok();
    let daemon = File::of_daemon(cluster);
    let is_stopped = daemon.is_none() && !answers.is_there();
    let file = match (given, daemon) {
        (None, _) if !cluster.is_corosync() => return Vec::new(),
        // Its file has other rules. That it is not checked has been said.
        _ if running.is_some_and(|(_, config)| config.nodes.may_be_corosync_2()) => {
            return Vec::new();
        }
        (Some(path), daemon) => {
            let is_native = is_stopped && cluster.is_corosync();
            let file = daemon.unwrap_or_else(|| File { is_native, ..File::standard() });
            File { name: path.into(), path: path.into(), ..file }
        }
        (None, Some(file)) => file,
        (None, None) if is_stopped => File::standard(),
        (None, None) => {
            return not_checked("corosync's process is not visible; use --config".into());
        }
    };
    let name = file.name.display();
    let fails = |reason: String| {
        let what = format!("corosync would not start with {name}: {reason}");
        vec![Finding::problem(Check::Config, what, "fix that before corosync is started again")]
    };
    let bytes = match file.read() {
        Ok(bytes) => bytes,
        Err(error) => {
            // Another user or another container may just not see it.
            let is_expected = match is_stopped {
                true => dry_run::program().is_some() && Process::corosyncs().is_empty(),
                false => file.root.is_some() && file.name.is_absolute(),
            };
            return match given.is_some() || (is_expected && error.kind() == ErrorKind::NotFound) {
                true => fails(error.to_string()),
                false => not_checked(format!("{name}: {error}")),
            };
        }
    };
    let conf = match read(&bytes) {
        Ok(conf) => conf,
        Err(error) => return fails(error.to_string()),
    };
    let mut findings = Vec::new();
    let outcome = dry_run::run(&file, &bytes, &conf, cluster.timeout).await;
    if let Outcome::Rejected(message) = &outcome {
        return fails(message.clone());
    }
    if let Some((map, _)) = running {
        let mut differences = diff::with_cmap(&conf, map);
        if let Ok(quorum) = &answers.votequorum {
            diff::add_flags(&mut differences, &conf, quorum.local.flags);
        }
        if conf.transport() == "knet" && hides_transport(cluster, map).await {
            differences.push(Difference::of_transport());
        }
        findings.extend(report(&file, &differences));
    }
    match outcome {
        Outcome::NotRun(why) if cluster.is_corosync() => {
            let part = format!("the addresses, key and directories of {name} are");
            findings.push(Finding::not_checked(Check::Config, why).about(&part));
        }
        Outcome::Accepted if running.is_none() => {
            findings.push(Finding::ok(Check::Config, format!("`corosync -t` accepts {name}")));
        }
        _ => {}
    }
    findings
}

/// Returns what a reload of the local daemon's file will not achieve, as far as this user can tell.
pub(crate) async fn before_reload(cluster: &Cluster) -> Option<Vec<String>> {
    let file = File::of_daemon(cluster)?;
    let cmap = cluster.cmap().connect().await.ok()?;
    if cmap.nodes().await.ok()?.may_be_corosync_2() {
        return None;
    }
    let name = file.name.display();
    let conf = match read(&file.read().ok()?) {
        Ok(conf) => conf,
        Err(error) => return Some(vec![format!("corosync would not start with {name}: {error}")]),
    };
    let differences = diff::with_cmap(&conf, &Map::new(cmap.entries("").await.ok()?));
    let warnings = [Takes::FullRestart, Takes::Restart].into_iter().filter_map(|takes| {
        Some(format!("a reload does not apply {}; {}", list(&differences, takes)?, remedy(takes)))
    });
    Some(warnings.collect())
}

fn read(bytes: &[u8]) -> Result<Conf, Error> {
    let conf = Conf::parse(bytes)?;
    conf.check().map(|()| conf)
}

/// Returns `true` if cmap implies knet, but knet does not run: a reload deletes `totem.transport`
/// along with its line.
async fn hides_transport(cluster: &Cluster, map: &Map) -> bool {
    let is_possible =
        map.text("totem.transport").is_none() && map.number("config.reload_in_progress").is_some();
    let local = map.number("runtime.votequorum.this_node_id");
    let Some(local) = local.filter(|_| is_possible) else { return false };
    let Ok(stats) = cluster.stats().connect().await else { return false };
    stats.entries(format!("stats.knet.node{local}.")).await.is_ok_and(|links| links.is_empty())
}

fn report(file: &File, differences: &[Difference]) -> Vec<Finding> {
    let name = file.name.display();
    if differences.is_empty() {
        let what = format!("{name} matches the running configuration");
        return vec![Finding::ok(Check::Config, what)];
    }
    let finding = |takes| {
        let what =
            format!("{name} differs from the running configuration: {}", list(differences, takes)?);
        let mut listed = differences.iter().filter(|difference| difference.takes == takes);
        Some(match listed.all(Difference::is_harmless) {
            true => Finding::note(Check::Config, what).remedy(remedy(takes)),
            false => Finding::problem(Check::Config, what, remedy(takes)),
        })
    };
    [Takes::FullRestart, Takes::Restart, Takes::Reload].into_iter().filter_map(finding).collect()
}

fn list(differences: &[Difference], takes: Takes) -> Option<String> {
    let all: Vec<_> = differences.iter().filter(|difference| difference.takes == takes).collect();
    let listed = join(all.iter().take(LISTED), ", ");
    match all.len() {
        0 => None,
        1..=LISTED => Some(listed),
        count => Some(format!("{listed}, and {} more", count - LISTED)),
    }
}

fn remedy(takes: Takes) -> &'static str {
    match takes {
        Takes::FullRestart => {
            "that needs a restart of all nodes together, with the same file: a node that restarts \
             alone may not be able to join"
        }
        Takes::Restart => "that needs a restart of corosync, on one node after the other",
        Takes::Reload => "that needs a reload: copy the file to all nodes and run `quorate reload`",
    }
}
