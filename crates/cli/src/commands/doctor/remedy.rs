//! What to do about a finding, in words and as a key.

use std::fmt;

use votequorum::NodeId;

use super::finding::Check;
use crate::model::consequences::Edit;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Remedy {
    pub(super) text: String,
    /// The possible causes, which `text` introduces.
    pub(super) causes: Vec<String>,
    /// `None` if the operator has to investigate, or to choose between several.
    pub(super) action: Option<Action>,
    /// Whether the operator has to decide if `action` is safe.
    pub(super) is_decision: bool,
    /// The nodes on which corosync must be stopped first.
    pub(super) stop: Vec<NodeId>,
}

/// A step that changes the cluster. Each is predicted before it is advised.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Action {
    /// Makes the edit, copies the file and the key to all nodes, and reloads.
    Reload(Edit),
    /// Reloads the file with the edit, and then without it.
    Relink(Edit),
    /// Reloads, stops the quorum device on all nodes, and starts it again.
    DeviceRestart,
    /// Restarts one node after the other.
    Restart,
    /// Removes `wait_for_all: 0`, and restarts one node after the other.
    RestartWaitingForAll,
    RestartHere,
    FullRestart,
    SetExpected(u32),
    /// Only stops these nodes.
    Stop(Vec<NodeId>),
    /// Does nothing, because the remedy of a finding of this check comes first.
    Later(Check),
}

impl Remedy {
    /// Defers to `what`, which a finding of `check` has.
    pub(super) fn later(what: &str, check: Check) -> Self {
        let name = check.name();
        let text = format!("first see to {what} under `{name}`, then run `quorate doctor` again");
        Self { action: Some(Action::Later(check)), ..text.into() }
    }

    /// Lists possible causes after `lead`.
    pub(super) fn causes(lead: &str, causes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { causes: causes.into_iter().map(Into::into).collect(), ..format!("{lead}:").into() }
    }

    /// Puts `lead` before the text.
    pub(super) fn after(self, lead: &str) -> Self {
        Self { text: format!("{lead}{}", self.text), ..self }
    }

    /// Makes this one option of a decision that `lead` states.
    pub(super) fn option_of(self, lead: &str) -> Self {
        self.after(lead).to_string().into()
    }

    pub(super) fn changes_cluster(&self) -> bool {
        self.action.as_ref().is_some_and(|action| !matches!(action, Action::Later(_)))
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.causes.is_empty() {
            true => f.write_str(&self.text),
            false => write!(f, "{} {}", self.text, self.causes.join("; ")),
        }
    }
}

impl From<String> for Remedy {
    fn from(text: String) -> Self {
        Self { text, ..Self::default() }
    }
}

impl From<&str> for Remedy {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl Action {
    /// The value of `action` in JSON.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Reload(Edit::RaiseToken) => "raise_token",
            Self::Reload(Edit::RemovePingTimers) => "remove_ping_timers",
            Self::Reload(Edit::RemoveExpectedVotes) => "remove_expected_votes",
            Self::Reload(Edit::TwoNode(true)) => "set_two_node",
            Self::Reload(Edit::TwoNode(false)) => "remove_two_node",
            Self::Reload(_) => "reload",
            Self::Relink(_) => "relink",
            Self::DeviceRestart => "device_restart",
            Self::Restart => "restart",
            Self::RestartWaitingForAll => "remove_wait_for_all",
            Self::RestartHere => "restart_here",
            Self::FullRestart => "full_restart",
            Self::SetExpected(_) => "set_expected",
            Self::Stop(_) => "stop",
            Self::Later(_) => "later",
        }
    }
}
