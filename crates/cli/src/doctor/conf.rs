//! Whether corosync would start with its corosync.conf, and runs what that says.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use quorate_codec::cmap::conf::Conf;

use super::adviser::{Adviser, RELOAD};
use super::answers::Answers;
use super::finding::{Check, Finding};
use super::nodes::is_foreign;
use crate::cluster::Cluster;
use crate::conf::{self, Checked, Difference, File, Outcome, Takes};
use crate::consequences::{Change, Edit, predict};
use crate::output::join;
use crate::process::Process;
use crate::state::Map;

/// Reads the daemon's file, or the `given` one. The error says why it is not checked, if that is news.
pub(super) async fn read(
    cluster: &Cluster,
    given: Option<&Path>,
    answers: &Answers,
) -> Result<Checked, Option<String>> {
    let running = answers.cmap.as_ref().ok();
    let daemon = File::of_daemon(cluster);
    let is_stopped = daemon.is_none() && !answers.is_there();
    let file = match (given, daemon) {
        (None, _) if !cluster.is_corosync() => return Err(None),
        // Its file has other rules.
        _ if running.is_some_and(|(_, config)| config.nodes.may_be_corosync_2()) => {
            return Err(None);
        }
        (Some(path), daemon) => File::given(path, daemon, is_stopped && cluster.is_corosync()),
        (None, Some(file)) => file,
        (None, None) if is_stopped => File::standard(),
        (None, None) => return Err(Some("corosync's process is not visible; use --config".into())),
    };
    let bytes = match file.read() {
        Ok(bytes) => bytes,
        Err(error) => {
            // Another user or another container may just not see it.
            let is_expected = match is_stopped {
                true => conf::program().is_some() && Process::corosyncs().is_empty(),
                false => file.is_seen_as_by_daemon(),
            };
            return match given.is_some() || (is_expected && error.kind() == ErrorKind::NotFound) {
                true => Ok(Checked::unreadable(&file, &error)),
                false => Err(Some(format!("{}: {error}", file.name.display()))),
            };
        }
    };
    let mut checked = Checked::tested(cluster, &file, &bytes).await;
    if let Some((map, _)) = running {
        checked.compare(cluster, map, answers.votequorum.as_ref().ok()).await;
    }
    Ok(checked)
}

/// `adviser` is `None` unless cmap answers.
pub(super) fn check(
    cluster: &Cluster,
    file: &Checked,
    adviser: Option<Adviser<'_>>,
) -> Vec<Finding> {
    let name = &file.name;
    if let Some(reason) = file.start_error() {
        let what = format!("corosync would not start with {name}: {reason}");
        let remedy = "fix that before corosync is started again";
        return vec![Finding::problem(Check::Config, what, remedy)];
    }
    let Ok(conf) = &file.conf else { return Vec::new() };
    let mut findings = Vec::new();
    let has_cipher = conf.text("totem.crypto_cipher").is_some_and(|cipher| cipher != "none");
    findings.extend(secauth(name, conf.text("totem.secauth"), has_cipher));
    match adviser {
        Some(adviser) => findings.extend(differences(file, conf, adviser)),
        None if cluster.is_corosync() => findings.extend(foreign_address(name, conf)),
        None => {}
    }
    match &file.test {
        Outcome::NotRun(why) if cluster.is_corosync() => {
            let part = format!("the addresses, key and directories of {name} are");
            findings.push(Finding::not_checked(Check::Config, why).about(&part));
        }
        Outcome::Accepted if findings.is_empty() => {
            findings.push(Finding::ok(Check::Config, format!("`corosync -t` accepts {name}")));
        }
        _ => {}
    }
    findings
}

/// Checks `secauth` where the file cannot be read.
pub(super) fn running_secauth(map: &Map) -> Option<Finding> {
    let has_cipher = map.text("totem.crypto_cipher").is_some_and(|cipher| cipher != "none");
    secauth("the running configuration", map.text("totem.secauth"), has_cipher)
}

/// corosync takes every value but `on` for `off`, and a comment for part of the value.
fn secauth(place: &str, value: Option<&str>, has_cipher: bool) -> Option<Finding> {
    let value = value.filter(|value| !["on", "off"].contains(value))?;
    let effect = if has_cipher { "" } else { ": messages are not encrypted" };
    Some(Finding::problem(
        Check::Config,
        format!("`secauth` is {value:?} in {place}, which corosync takes for `off`{effect}"),
        "write `on` or `off`, with any comment on a line of its own. `on` needs the same authkey on \
         all nodes",
    ))
}

/// `corosync -t` finds this node's entry by the host name, and does not check its addresses.
fn foreign_address(name: &str, conf: &Conf) -> Option<Finding> {
    let host = fs::read_to_string("/proc/sys/kernel/hostname").ok()?;
    let nodes = conf.nodes();
    let named =
        |matches: &dyn Fn(&str) -> bool| nodes.iter().find(|node| node.name().is_some_and(matches));
    let host = host.trim_end();
    let own = named(&|name| name == host)
        .or_else(|| named(&|name| name.split('.').next() == host.split('.').next()))?;
    let mut addresses = own.links().into_iter().filter_map(|link| Some((link, own.address(link)?)));
    let (link, address) = addresses.find(|(_, address)| is_foreign(address))?;
    Some(Finding::problem(
        Check::Config,
        format!(
            "{address}, this node's `ring{link}_addr` in {name}, is not an address of this host"
        ),
        "give an interface that address, or correct the file on all nodes: see `ip address`",
    ))
}

fn differences(file: &Checked, conf: &Conf, adviser: Adviser<'_>) -> Vec<Finding> {
    let name = &file.name;
    let differs = |list| format!("{name} differs from the running configuration: {list}");
    let Some(all) = Difference::list(file.differences.iter()) else {
        return matches(name, adviser).into_iter().collect();
    };
    // Such a file needs a fix, not the steps that would apply it.
    let running = adviser.running;
    let obstacles = predict(running, Change::Reload(Some(file), &Edit::None)).obstacles(running);
    if !obstacles.is_empty() {
        return vec![Finding::problem(Check::Config, differs(all), obstacles.join(". Also, "))];
    }
    let finding = |takes| {
        let what = differs(Difference::list(file.taking(takes))?);
        let remedy = remedy(takes, file, conf, adviser);
        Some(match file.taking(takes).all(Difference::is_harmless) {
            true => Finding::note(Check::Config, what).remedy(remedy),
            false => Finding::problem(Check::Config, what, remedy),
        })
    };
    Takes::ALL.into_iter().filter_map(finding).collect()
}

/// A reload copies the node list into cmap even if the daemon's own id is gone, and one that is refused
/// has already deleted keys. Then cmap is no evidence of what runs, and other findings say why.
fn matches(name: &str, adviser: Adviser<'_>) -> Option<Finding> {
    let config = adviser.running.config;
    let is_unlisted = adviser.running.local().is_some_and(|local| config.omits(local));
    (!is_unlisted && !config.has_reload_failed)
        .then(|| Finding::ok(Check::Config, format!("{name} matches the running configuration")))
}

fn remedy(takes: Takes, file: &Checked, conf: &Conf, adviser: Adviser<'_>) -> String {
    let has = |takes| file.taking(takes).next().is_some();
    match takes {
        Takes::FullRestart => full_restart(adviser),
        Takes::Relink if has(Takes::FullRestart) => full_restart(adviser),
        Takes::Relink => relink(file, conf, adviser).unwrap_or_else(|| full_restart(adviser)),
        // A node that restarts with another address cannot join, and a reload is refused.
        Takes::Restart | Takes::Reload if has(Takes::Relink) => {
            "first apply the change of the link, which blocks this one".into()
        }
        Takes::Restart => adviser
            .restart(&format!("that needs {}, after copying the file to all nodes", takes.text())),
        Takes::Reload => adviser.reload(&Edit::None, &format!("that needs a reload: {RELOAD}")),
    }
}

fn full_restart(adviser: Adviser<'_>) -> String {
    adviser.restart(
        "that needs a restart of all nodes together, with the same file, and so an outage: a node that \
         restarts alone may not be able to join",
    )
}

/// The steps that change a link while the cluster runs, if there are any.
fn relink(file: &Checked, conf: &Conf, adviser: Adviser<'_>) -> Option<String> {
    let changes: Vec<_> = file.taking(Takes::Relink).collect();
    let refused = match changes.iter().all(|change| change.involves_name) {
        true => "unless the names resolve to the same address, corosync refuses to reload that",
        false => "corosync refuses to reload that",
    };
    let in_two_steps = |edit: Edit, part: String| {
        let action = format!(
            "{refused}: remove {part}, {RELOAD}; then add it as it should be, and do the same again"
        );
        adviser.check(Change::Reload(Some(file), &edit), &action).ok()
    };
    let links: BTreeSet<_> = changes.iter().filter_map(|change| change.link).collect();
    let has_other_link =
        conf.nodes().iter().flat_map(|node| node.links()).any(|link| !links.contains(&link));
    if has_other_link {
        let part = format!("link {} from every node", join(&links, " and "));
        if let Some(steps) = in_two_steps(Edit::RemoveLinks(links), part) {
            return Some(steps);
        }
    }
    let nodes: BTreeSet<_> = changes.iter().map(|change| change.node).collect::<Option<_>>()?;
    let running = adviser.running;
    let members = running.members();
    let moved: Vec<_> = members.iter().copied().filter(|member| nodes.contains(member)).collect();
    if moved.is_empty() {
        let part = format!("node {}", join(&nodes, " and "));
        return in_two_steps(Edit::RemoveNodes(nodes), part);
    }
    // Whether the others keep their quorum is predicted only for the loss of one member.
    (moved.len() == 1 && members.len() > 1).then(|| {
        adviser.restart(&format!(
            "{refused}: stop corosync on {}, then run `quorate doctor` on another member that has this file",
            running.names(&moved)
        ))
    })
}
