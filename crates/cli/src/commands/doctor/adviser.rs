//! Checks each remedy before it is given, and makes one plan of them.
//!
//! A prediction starts from the present state, and a reload or a restart applies the whole file. So the
//! file's own differences come first. Without any, the first problem's remedy does, and the others wait.
//!
//! A remedy is a step only in a quorate partition whose missing nodes the operator has declared to be
//! off. Anywhere else its outcome depends on nodes that cannot be seen, so it is a decision.

use votequorum::NodeId;

use super::finding::{Check, Finding};
use super::remedy::{Action, Remedy};
use crate::model::conf::{Checked, Difference, PROXMOX_FILE, Takes};
use crate::model::consequences::{Change, Consequences, Edit, Refusal, leaves_version, predict};
use crate::model::state::Running;

/// The warning that starts a decision.
const DECISION: &str = "your decision: if corosync runs on a node outside this partition, this fix can \
    cost the quorum, or leave two partitions quorate (split brain). Check those nodes, and name the \
    ones that are off with --allow-offline. To go ahead: ";

/// What starts a decision instead, if the nodes outside need not have the change.
pub(super) const DRY_RUN_FIRST: &str = "check `quorate reload --dry-run` first; ";

/// A reload copies settings to cmap even if only a restart applies them.
const HIDDEN_RESTART: &str =
    "After the reload, `doctor` may not show which nodes still need the restart";

/// Turns an action into a remedy that is safe to follow.
#[derive(Clone, Copy)]
pub(super) struct Adviser<'a> {
    pub(super) running: Running<'a>,
    /// `None` if this user cannot read corosync.conf.
    pub(super) file: Option<&'a Checked>,
    /// The nodes that the operator has declared to be off.
    pub(super) offline: &'a [NodeId],
}

impl Adviser<'_> {
    /// The remedy that makes `edit` in corosync.conf and reloads it. `lead` starts its text.
    pub(super) fn reload(&self, edit: Edit, lead: &str) -> Remedy {
        let text = format!("{lead}{}", self.how_to_reload(&edit));
        self.advise(Action::Reload(edit), &text)
    }

    /// Returns `action` with its costs, or what has to happen instead.
    pub(super) fn advise(&self, action: Action, text: &str) -> Remedy {
        match self.is_file_pending() {
            true => Remedy::later("the problem with corosync.conf", Check::Config),
            false => self.apply_file(action, text),
        }
    }

    /// Like [`advise`](Self::advise), for the steps that apply the file's differences.
    pub(super) fn apply_file(&self, action: Action, text: &str) -> Remedy {
        let change = self.change(&action);
        let consequences = predict(self.running, change);
        if let Some(instead) = self.objection(&consequences) {
            return instead.into();
        }
        let mut stop = consequences.missing.clone();
        stop.retain(|node| self.offline.contains(node));
        let depends_on_absent_nodes =
            consequences.was_quorate != Some(true) || stop != consequences.missing;
        stop.extend(&consequences.removed);
        let mut text = text.to_owned();
        if !stop.is_empty() {
            let nodes = self.running.names(&stop);
            text = format!(
                "first make sure that corosync is stopped on {nodes}, and stays off unless it can \
                 join this partition; {text}"
            );
        }
        let may_start_with_new_key = matches!(change, Change::Restart(_))
            && self.file.is_some_and(|file| file.key_doubt(self.running).is_some());
        if may_start_with_new_key {
            text += &format!(
                ". A node that restarts with a new key is cut off, which can cost the quorum or leave \
                 both sides quorate. Unless all nodes already use this key, first {}",
                self.how_to_reload(&Edit::None)
            );
        }
        let reloaded = self.reloaded_before(&action);
        // The reload of harmless differences is only a note, which a script skips.
        let depends_on_key =
            may_start_with_new_key && reloaded.iter().all(|change| change.is_harmless());
        if depends_on_key || !reloaded.is_empty() {
            text += &format!(". {HIDDEN_RESTART}");
        }
        let mut costs = self.costs(&action, &consequences);
        if depends_on_key {
            let loss = self.loss_text(&Action::Reload(Edit::None));
            costs.extend(loss.map(|loss| format!("if you reload, {loss}")));
        }
        if !costs.is_empty() {
            text += &format!(". Cost: {}", costs.join("; "));
        }
        if let Some(file) = change.file().filter(|_| !matches!(action, Action::FullRestart)) {
            text.extend(file.key_caveat(self.running));
            let doubts = file.value_doubts(self.running);
            text.extend(doubts.iter().map(|doubt| format!(". It is unknown {doubt}")));
        }
        match &action {
            Action::Stop(nodes) => stop.extend(nodes),
            Action::SetExpected(_) => {}
            _ if self.file.is_none() => {
                text += ". That also applies any other change in the file, which was not read: \
                    `quorate reload --dry-run` shows them";
            }
            _ => {}
        }
        let is_decision = depends_on_absent_nodes || depends_on_key;
        let lead = if self.is_harmless(&action, &consequences) { DRY_RUN_FIRST } else { DECISION };
        let remedy = Remedy { action: Some(action), is_decision, stop, ..text.into() };
        if depends_on_absent_nodes { remedy.after(lead) } else { remedy }
    }

    /// Describes how `action` can cost this partition its quorum.
    pub(super) fn loss_text(&self, action: &Action) -> Option<String> {
        let consequences = predict(self.running, self.change(action));
        let later = self.later_loss_text(action, &consequences);
        match (consequences.loss_text(), later) {
            // Keeping the device's vote does not prevent the later loss.
            (Some(loss), Some(later)) if consequences.may_lose_device_vote() => {
                Some(format!("{loss}. Also, {later}"))
            }
            (loss, later) => loss.or(later),
        }
    }

    /// Describes how the quorum can be lost after the moment that `consequences` predicts.
    fn later_loss_text(&self, action: &Action, consequences: &Consequences) -> Option<String> {
        // The second reload applies the whole file, with the votes of these nodes.
        if matches!(action, Action::Relink(Edit::RemoveNodes(_))) {
            let second = predict(self.running, Change::Reload(self.file, &Edit::None));
            if second.may_lose_quorum_if_accepted() {
                return Some("this partition may lose its quorum in the second reload".into());
            }
        }
        (consequences.was_quorate == Some(true) && !consequences.added.is_empty()).then(|| {
            format!(
                "this partition may lose its quorum if corosync already runs on {} with another file",
                self.running.names(&consequences.added)
            )
        })
    }

    /// Describes how every member comes to reload the file with `edit`.
    pub(super) fn how_to_reload(&self, edit: &Edit) -> String {
        let has_new_key = self.file.is_some_and(|file| file.needs_same_key(self.running));
        if self.file.is_some_and(|file| file.host.proxmox.is_some()) {
            let key = match has_new_key {
                true => "copy the key to all nodes, which Proxmox VE does not do, and only then ",
                false => "",
            };
            return format!(
                "{key}make the change in {PROXMOX_FILE} with a higher `config_version`, so that \
                 Proxmox VE copies and reloads it"
            );
        }
        let is_versioned = self.running.config.version.is_some_and(|version| version > 0);
        let must_raise = match self.file {
            Some(file) if *edit == Edit::None => leaves_version(self.running, file),
            _ => is_versioned && *edit != Edit::None,
        };
        let raise = if must_raise { "raise `config_version`, " } else { "" };
        let key = if has_new_key { " and the key" } else { "" };
        // The file does not have these edits yet, so no prediction includes their warnings.
        let is_unpredicted =
            matches!(edit, Edit::RemoveLinks(_) | Edit::RemoveNodes(_) | Edit::RemovePingTimers);
        let leaves_node_behind =
            must_raise && self.running.config.nodes.iter().any(|node| !node.is_member());
        let yes = match is_unpredicted || leaves_node_behind {
            true => " --yes",
            false => self.consent_option(Change::Reload(self.file, edit)),
        };
        format!("{raise}copy the file{key} to all nodes and run `quorate reload{yes}`")
    }

    /// Returns ` --yes` if the command would ask before this change. The remedy states the cost.
    pub(super) fn consent_option(&self, change: Change<'_>) -> &'static str {
        let asks = predict(self.running, change).needs_consent_once_accepted(self.running, change);
        if asks { " --yes" } else { "" }
    }

    /// Whether corosync.conf is fit to be copied to another node, as far as this user can tell.
    pub(super) fn is_file_sound(&self) -> bool {
        let consequences = predict(self.running, Change::Restart(self.file));
        consequences.start_error.is_none() && consequences.obstacles(self.running).is_empty()
    }

    /// Lets the first problem's remedy be the only one that changes the cluster.
    pub(super) fn sequence(&self, findings: &mut [Finding]) {
        let changing = |finding: &Finding| finding.remedy.clone().filter(Remedy::changes_cluster);
        let mut problems = findings.iter().filter(|finding| finding.is_problem());
        let first = problems.find_map(|problem| Some((problem.check, changing(problem)?)));
        // The steps that apply the file are in order already, and all others wait for them.
        let Some((check, first)) = first.filter(|_| !self.is_file_pending()) else { return };
        for finding in findings {
            if changing(finding).is_some_and(|remedy| remedy.action != first.action) {
                finding.remedy = Some(Remedy::later("the problem", check));
            }
        }
    }

    fn is_file_pending(&self) -> bool {
        self.file.is_some_and(|file| !file.differences.iter().all(Difference::is_harmless))
    }

    /// Whether `action` only reloads differences that leave the votes and the key alone.
    fn is_harmless(&self, action: &Action, consequences: &Consequences) -> bool {
        let Some(file) = self.file.filter(|file| file.has(Takes::Reload)) else { return false };
        let is_harmless =
            |change: &Difference| !change.is_shared() || change.key == "totem.config_version";
        *action == Action::Reload(Edit::None)
            && file.taking(Takes::Reload).all(is_harmless)
            && consequences.split_text(self.running).is_none()
    }

    /// The differences that earlier steps reload, if `action` is the restart that applies the file.
    fn reloaded_before(&self, action: &Action) -> Vec<&Difference> {
        let Some(file) = self.file.filter(|_| *action == Action::Restart) else {
            return Vec::new();
        };
        file.taking(Takes::Reload).chain(file.taking(Takes::DeviceRestart)).collect()
    }

    fn change<'a>(&'a self, action: &'a Action) -> Change<'a> {
        match action {
            Action::Reload(edit) | Action::Relink(edit) => Change::Reload(self.file, edit),
            Action::DeviceRestart => Change::DeviceRestart(self.file),
            Action::Restart | Action::RestartWaitingForAll | Action::RestartHere => {
                Change::Restart(self.file)
            }
            Action::FullRestart => Change::FullRestart(self.file),
            Action::SetExpected(votes) => Change::ExpectedVotes(*votes),
            Action::Stop(nodes) => Change::Stop(nodes),
            Action::Later(_) => Change::Stop(&[]),
        }
    }

    /// What has to happen before a change can be advised.
    fn objection(&self, consequences: &Consequences) -> Option<String> {
        if let Some(obstacle) = consequences.obstacles(self.running).first() {
            return Some(format!("do not apply this corosync.conf: {obstacle}"));
        }
        let refusal = match &consequences.refusal {
            Refusal::Certain(reason) | Refusal::Possible(reason) => Some(reason),
            Refusal::No => None,
        };
        if let Some(reason) = consequences.start_error.as_ref().or(refusal) {
            return Some(format!("first fix corosync.conf: {reason}"));
        }
        let mut awaited = consequences.missing.clone();
        awaited.retain(|node| !self.offline.contains(node));
        (consequences.adds_split && !awaited.is_empty()).then(|| {
            format!(
                "first let {} join, or switch what cannot join off and name it with --allow-offline: \
                 until then, the fix could leave two partitions quorate",
                self.running.names(&awaited)
            )
        })
    }

    fn costs(&self, action: &Action, consequences: &Consequences) -> Vec<String> {
        let mut costs = Vec::from_iter(self.loss_text(action));
        costs.extend(consequences.device_exit_text());
        costs.extend(consequences.split_text(self.running));
        if let Some(file) = self.change(action).file() {
            if matches!(action, Action::Reload(_) | Action::Relink(_) | Action::DeviceRestart) {
                costs.extend(file.crypto_warnings(self.running));
            }
            costs.extend(consequences.left_behind_text(self.running, file));
            costs.extend(file.moved_name.clone());
        }
        costs
    }
}
