//! The steps that apply the differences between corosync.conf and what runs.

use std::collections::BTreeSet;

use quorate_codec::cmap::conf::Conf;

use super::adviser::Adviser;
use super::finding::{Check, Finding};
use super::remedy::{Action, Remedy};
use crate::model::conf::{Checked, Difference, PROXMOX_FILE, Proxmox, Takes};
use crate::model::consequences::{Change, Edit, predict};
use crate::util::output::join;

/// Returns a finding for each step, in the order in which they must be taken.
pub(super) fn check(file: &Checked, conf: &Conf, adviser: Adviser<'_>) -> Vec<Finding> {
    let mut findings = match Difference::list(file.differences.iter()) {
        None => mistakes(file).or_else(|| without_differences(file, adviser)).into_iter().collect(),
        Some(all) => match one_remedy(file, conf, adviser) {
            Some(remedy) => vec![Finding::problem(Check::Config, differs(file, &all), remedy)],
            None => steps(file, adviser),
        },
    };
    if let Some(doubt) = file.key_doubt(adviser.running) {
        let remedy = compare_keys(adviser);
        findings
            .push(Finding::not_checked(Check::Config, doubt).about("the key is").remedy(remedy));
    }
    findings.extend(file.host.proxmox.and_then(uninstalled_edit));
    // Until the first reload, cmap has what the device has read.
    let uses_qnetd = conf.has_device() && conf.get("quorum.device.net.host").is_some();
    if uses_qnetd && file.host.device.is_none() && adviser.running.map.was_reloaded() {
        let why = "its status could not be read here; that needs root";
        let part = "the settings that corosync-qdevice uses are";
        findings.push(Finding::not_checked(Check::Config, why).about(part));
    }
    findings
}

/// Reports the file's mistakes, if it has any.
pub(super) fn mistakes(file: &Checked) -> Option<Finding> {
    if file.mistakes.is_empty() {
        return None;
    }
    let what = format!("{} has a mistake that corosync accepts", file.name);
    Some(Finding::problem(Check::Config, what, file.mistakes.join(". Also, ")))
}

/// The remedy for a key file that may differ from the key in use.
fn compare_keys(adviser: Adviser<'_>) -> Remedy {
    const COMPARE: &str = "unless all nodes have reloaded this key, compare `sha256sum` of the key file \
        on all of them: a node with another key is cut off when it reloads or restarts";
    let running = adviser.running;
    let missing = running.config.nodes.iter().filter(|node| !node.is_member()).map(|node| node.id);
    let awaited: Vec<_> = missing.filter(|node| !adviser.offline.contains(node)).collect();
    if awaited.is_empty() {
        return COMPARE.into();
    }
    let names = running.names(&awaited);
    let lead = format!("{COMPARE}. If they are equal, a reload may let {names} join; ");
    match running.is_quorate() {
        Some(true) => format!("{lead}see `quorate reload --dry-run`").into(),
        _ => adviser.reload(Edit::None, "").option_of(&lead),
    }
}

fn uninstalled_edit(proxmox: Proxmox) -> Option<Finding> {
    match proxmox {
        Proxmox::Installed => None,
        Proxmox::Differs => {
            let what = format!("{PROXMOX_FILE} differs from the file that corosync reads");
            Some(Finding::note(Check::Config, what).remedy(format!(
                "Proxmox VE installs an edit of it only with a higher `config_version`. Before you \
                 raise that, see `quorate reload --dry-run --config {PROXMOX_FILE}`"
            )))
        }
        Proxmox::Unreadable => {
            let unread = Finding::not_checked(Check::Config, "this user cannot read it");
            Some(unread.about(&format!("{PROXMOX_FILE} is")))
        }
    }
}

fn differs(file: &Checked, list: &str) -> String {
    format!("{} differs from the running configuration: {list}", file.name)
}

/// A reload copies the node list into cmap even if the daemon's own id is gone, and one that is refused
/// has already deleted keys. Then cmap is no evidence of what runs, and other findings say why.
fn without_differences(file: &Checked, adviser: Adviser<'_>) -> Option<Finding> {
    let name = &file.name;
    let config = adviser.running.config;
    let is_unlisted = adviser.running.local().is_some_and(|local| config.omits(local));
    let what = format!("{name} matches the running configuration, as far as corosync shows it");
    (!is_unlisted && !config.has_reload_failed).then(|| Finding::ok(Check::Config, what))
}

/// The remedy for all differences at once, if the file needs a fix or a reload cannot start the work.
fn one_remedy(file: &Checked, conf: &Conf, adviser: Adviser<'_>) -> Option<Remedy> {
    let relink = (file.has(Takes::Relink) && !file.has(Takes::FullRestart))
        .then(|| relink(file, conf, adviser))
        .flatten();
    let restarts_all =
        relink.is_none() && (file.has(Takes::FullRestart) || file.has(Takes::Relink));
    let change = match restarts_all {
        true => Change::FullRestart(Some(file)),
        false => Change::Reload(Some(file), &Edit::None),
    };
    let remedy = overcome_obstacles(change, adviser)
        .or_else(|| restarts_all.then(|| full_restart(file, adviser)))
        .or(relink)?;
    Some(match file.taking(Takes::Relink).any(|change| !change.is_edit) {
        true => remedy.option_of(
            "unless the node has moved, correct its name in /etc/hosts or DNS. If it has: ",
        ),
        false => remedy,
    })
}

/// Such a file needs a fix, not the steps that would apply it.
fn overcome_obstacles(change: Change<'_>, adviser: Adviser<'_>) -> Option<Remedy> {
    let consequences = predict(adviser.running, change);
    let obstacles = consequences.obstacles(adviser.running);
    let text = obstacles.join(". Also, ");
    match obstacles.len() {
        0 => None,
        1 if !consequences.unlisted.is_empty() => {
            Some(adviser.apply_file(Action::Stop(consequences.unlisted), &text))
        }
        _ => Some(text.into()),
    }
}

/// A restart applies the whole file on one node, and so comes after what all nodes must change together.
fn steps(file: &Checked, adviser: Adviser<'_>) -> Vec<Finding> {
    let mut findings: Vec<Finding> = Vec::new();
    for takes in
        [Takes::Unknown, Takes::Reload, Takes::DeviceRestart, Takes::Restart, Takes::Nothing]
    {
        let Some(list) = Difference::list(file.taking(takes)) else { continue };
        let is_step =
            |finding: &Finding| finding.remedy.as_ref().is_some_and(Remedy::changes_cluster);
        let is_blocked = findings.iter().any(|earlier| earlier.is_problem() && !is_step(earlier));
        let remedy = match takes {
            Takes::Nothing => "corosync ignores that".into(),
            _ if is_blocked => Remedy::later("the differences above", Check::Config),
            _ => step(takes, findings.iter().any(is_step), adviser),
        };
        let what = differs(file, &list);
        findings.push(match file.taking(takes).all(Difference::is_harmless) {
            true => Finding::note(Check::Config, what).remedy(remedy),
            false => Finding::problem(Check::Config, what, remedy),
        });
    }
    findings
}

fn step(takes: Takes, follows: bool, adviser: Adviser<'_>) -> Remedy {
    let reload = adviser.how_to_reload(&Edit::None);
    let (action, text) = match takes {
        Takes::Reload => (Action::Reload(Edit::None), format!("that needs a reload: {reload}")),
        Takes::DeviceRestart => (
            Action::DeviceRestart,
            format!(
                "that needs a restart of the quorum device: {reload}; then stop corosync-qdevice on all \
                 nodes, and only then start it on each"
            ),
        ),
        Takes::Restart if follows => (
            Action::Restart,
            format!("that needs {}, but only after the steps above", takes.text()),
        ),
        Takes::Restart => (
            Action::Restart,
            format!("that needs {}, after copying the file to all nodes", takes.text()),
        ),
        _ => {
            return "quorate does not know how that takes effect. Restore it, or look it up in \
                corosync.conf(5) and apply the file yourself; a restart of all nodes together applies \
                every setting"
                .into();
        }
    };
    adviser.apply_file(action, &text)
}

fn full_restart(file: &Checked, adviser: Adviser<'_>) -> Remedy {
    let text = match adviser.running.members().len() {
        _ if file.restarts_all_for_quorum() => {
            "that needs a restart of all nodes together, with the same file and key, and so an outage: \
            while only some nodes have the change, two partitions can both be quorate (split brain)"
        }
        1 => {
            "this node is the only member: restart corosync here. It may not be able to join nodes \
            that run another file, so follow `quorate doctor` on any other node first"
        }
        _ => {
            "that needs a restart of all nodes together, with the same file and key, and so an outage: \
            a node that restarts alone may not be able to join"
        }
    };
    adviser.apply_file(Action::FullRestart, text)
}

/// The steps that change a link while the cluster runs, if there are any.
fn relink(file: &Checked, conf: &Conf, adviser: Adviser<'_>) -> Option<Remedy> {
    let changes: Vec<_> = file.taking(Takes::Relink).collect();
    let refused = match changes.iter().all(|change| change.is_uncertain) {
        true => {
            "unless the names resolve to the same address, a reload cannot change a link in use"
        }
        false => "a reload cannot change a link in use",
    };
    let in_two_steps = |edit: Edit, removal: String| {
        let reload = adviser.how_to_reload(&edit);
        let text = format!(
            "{refused}, so this takes two reloads. {removal}, {reload}. Then add it as it should be, \
             and reload in the same way"
        );
        adviser.apply_file(Action::Relink(edit), &text)
    };
    let links: BTreeSet<_> = changes.iter().filter_map(|change| change.link).collect();
    let has_other_link =
        conf.nodes().iter().flat_map(|node| node.links()).any(|link| !links.contains(&link));
    if has_other_link {
        let removal = format!(
            "If `quorate nodes` on every node shows that the other links are up, remove link {} from \
             every node",
            join(&links, " and ")
        );
        let steps = in_two_steps(Edit::RemoveLinks(links), removal);
        if steps.changes_cluster() {
            return Some(steps);
        }
    }
    let nodes: BTreeSet<_> = changes.iter().map(|change| change.node).collect::<Option<_>>()?;
    let running = adviser.running;
    let members = running.members();
    let moved: Vec<_> = members.iter().copied().filter(|member| nodes.contains(member)).collect();
    if moved.is_empty() {
        let names = running.names(&Vec::from_iter(nodes.iter().copied()));
        let mut steps =
            in_two_steps(Edit::RemoveNodes(nodes), format!("Remove {names} from the file"));
        if steps.changes_cluster() {
            steps.text += &format!(". After the second reload, start corosync on {names}");
        }
        return Some(steps);
    }
    (moved.len() == 1 && members.len() > 1).then(|| {
        let text = format!(
            "{refused}: stop corosync on {}, then run `quorate doctor` on another member that has this file",
            running.names(&moved)
        );
        adviser.apply_file(Action::Stop(moved), &text)
    })
}
