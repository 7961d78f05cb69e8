//! Decides whether a change needs the operator's consent.
//!
//! A reload does if there is anything to warn about, or anything that cannot be told of its file. An
//! unknown quorum counts only if the change touches something that the quorum depends on.

use votequorum::{NodeId, NodeInfo};

use super::report::UNRAISED_VERSION;
use super::{Change, Consequences, Edit, Refusal, predict};
use crate::model::conf::{Checked, Key};
use crate::model::state::{Quorum, Rules, Running};

impl Consequences {
    /// Whether the command asks before it makes `change`, whose consequences these are.
    pub(crate) fn needs_consent(&self, running: Running<'_>, change: Change<'_>) -> bool {
        match change {
            Change::Reload(..) => {
                self.concerns(running, change).iter().any(|text| text != UNRAISED_VERSION)
            }
            _ => !self.risks(running, change).is_empty(),
        }
    }

    /// Returns all that the command says about a reload.
    pub(crate) fn concerns(&self, running: Running<'_>, change: Change<'_>) -> Vec<String> {
        let risks = self.risks(running, change);
        let mut concerns = self.warnings(running, change.file());
        // A cost that is no risk is one that this reload cannot bring about.
        for cost in self.costs(running).iter().filter(|cost| !risks.contains(cost)) {
            concerns.retain(|concern| concern != cost);
        }
        for risk in risks {
            if !concerns.iter().any(|concern| concern.ends_with(&risk)) {
                concerns.push(risk);
            }
        }
        if let Refusal::Possible(reason) = &self.refusal {
            concerns.push(format!("unknown: whether corosync accepts the file: {reason}"));
        }
        let doubts = change.file().into_iter().flat_map(|file| file.doubts(running));
        concerns.extend(doubts.map(|doubt| format!("unknown: {doubt}")));
        concerns
    }

    /// Like [`needs_consent`](Self::needs_consent), after whatever makes corosync refuse the file is gone.
    pub(crate) fn needs_consent_once_accepted(
        &self,
        running: Running<'_>,
        change: Change<'_>,
    ) -> bool {
        self.if_accepted.as_deref().unwrap_or(self).needs_consent(running, change)
    }

    /// Describes the risks to the quorum and the quorum device that need consent.
    pub(crate) fn risks(&self, running: Running<'_>, change: Change<'_>) -> Vec<String> {
        let mut risks = Vec::from_iter(self.device_exit_text());
        let adds_split = self.adds_split && !self.split_ends_with_join;
        if self.is_quorate.is_some() || adds_split || can_disturb(running, change) {
            risks.extend(self.loss_text());
            risks.extend(self.split_text(running).filter(|_| !self.split_ends_with_join));
        }
        if change.file().is_some() {
            risks.extend(self.risks_of_other_files(running));
        }
        risks
    }

    /// Describes what the other members' reloads risk, if only this node has the file that it refuses.
    pub(super) fn risks_of_other_files(&self, running: Running<'_>) -> Vec<String> {
        if !matches!(self.refusal, Refusal::Certain(_)) || running.members().len() < 2 {
            return Vec::new();
        }
        let unchanged = Change::Reload(None, &Edit::None);
        let risks = predict(running, unchanged).risks(running, unchanged).into_iter();
        risks.map(|risk| format!("if another member reloads an unchanged file, {risk}")).collect()
    }
}

/// Whether corosync is configured to have a quorum, even if votequorum does not answer.
pub(crate) fn has_votequorum(running: Running<'_>) -> bool {
    running.map.text("quorum.provider") == Some("corosync_votequorum")
}

/// A key file that has changed since the daemon's start counts, although a reload may have read it.
fn has_new_encryption(file: &Checked) -> bool {
    file.changes_crypto || matches!(file.host.key, Key::Modified | Key::Touched)
}

/// Whether `change` can take the quorum from this partition, or give it one.
fn can_disturb(running: Running<'_>, change: Change<'_>) -> bool {
    let Some(quorum) = running.quorum else { return has_votequorum(running) };
    let is_quorate = running.is_quorate() == Some(true);
    match change {
        // corosync refuses a value that would cost the quorum.
        Change::ExpectedVotes(_) => !is_quorate,
        Change::Votes(NodeId::QDEVICE, votes) => votes != quorum.local.qdevice_votes,
        Change::Votes(node, votes) => {
            let has_more = |member: &NodeInfo| member.node_id == node && member.votes > votes;
            !is_quorate || quorum.members().any(has_more)
        }
        Change::Reload(
            file,
            Edit::None | Edit::RaiseToken | Edit::RemovePingTimers | Edit::RemoveLinks(_),
        ) => reload_can_disturb(running, quorum, file),
        _ => true,
    }
}

/// Even an unchanged file undoes changes of votes.
fn reload_can_disturb(running: Running<'_>, quorum: &Quorum, file: Option<&Checked>) -> bool {
    let old = Rules::running(running.map, running.config, Some(quorum));
    let new = match file.map(|file| &file.conf) {
        Some(Ok(conf)) => Rules::of_file(conf, running.config),
        Some(Err(_)) => return false,
        None => old.clone(),
    };
    let mut differences = file.iter().flat_map(|file| &file.differences);
    differences.any(|change| change.key.starts_with("quorum.device."))
        || file.is_some_and(has_new_encryption)
        || changes_nodes(running, &old, &new)
        || changes_votes(running, quorum, &new)
        || new.two_node != old.two_node
}

/// Whether a change of the node list can matter.
fn changes_nodes(running: Running<'_>, old: &Rules, new: &Rules) -> bool {
    // Tracked votes do not rise until an added node joins.
    let ignores_added = running.map.is_tracking()
        && running.is_quorate() == Some(true)
        && !new.has_device
        && old.tie_breaker.is_none();
    match ignores_added {
        true => old.votes.keys().any(|node| !new.votes.contains_key(node)),
        false => old.votes.keys().ne(new.votes.keys()),
    }
}

/// Whether any votes that corosync has now differ from those that it takes from `new`.
fn changes_votes(running: Running<'_>, quorum: &Quorum, new: &Rules) -> bool {
    let differs = |node: &NodeInfo| {
        new.votes.get(&node.node_id).is_some_and(|votes| *votes != u64::from(node.votes))
    };
    let device_votes = u64::from(quorum.local.qdevice_votes);
    let tracked = running.map.get("runtime.votequorum.ev_tracking_barrier");
    let configured = tracked.unwrap_or_else(|| new.expected_votes_with(false));
    let expected = configured.max(new.votes_of(&quorum.members) + device_votes);
    quorum.nodes.iter().any(differs)
        || new.device_votes() != Some(device_votes)
        || quorum.members().any(|member| u64::from(member.expected_votes) != expected)
}
