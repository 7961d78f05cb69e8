use std::fmt;

use qbipc::engine::Error;
use serde_json::{Value, json};

use super::remedy::{Action, Remedy};
use crate::util::bytes::printable;
use crate::util::explain;

/// What a check has found: a line of the report.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Finding {
    pub(crate) check: Check,
    pub(super) verdict: Verdict,
    pub(crate) what: String,
    pub(super) remedy: Option<Remedy>,
    /// The node, if all that it says is that this node is missing.
    pub(super) missing: Option<String>,
    /// Whether the cluster still works, although other problems of this check stop it.
    pub(super) is_survived: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Verdict {
    Ok,
    /// Nothing is wrong with it now, but it is good to know.
    Note,
    /// A note that says what could not be checked.
    Unchecked,
    Problem,
}

/// What was looked at. In this order an operator would.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Check {
    Process,
    Network,
    SharedMemory,
    User,
    Services,
    Version,
    Quorum,
    QuorumDevice,
    TwoNodes,
    ExpectedVotes,
    Config,
    Nodes,
    Links,
    Delivery,
    History,
    Pauses,
    Leftovers,
}

impl Finding {
    pub(crate) fn ok(check: Check, what: impl Into<String>) -> Self {
        let what = printable(what.into());
        Self { check, verdict: Verdict::Ok, what, remedy: None, missing: None, is_survived: false }
    }

    pub(crate) fn note(check: Check, what: impl Into<String>) -> Self {
        Self { verdict: Verdict::Note, ..Self::ok(check, what) }
    }

    pub(crate) fn problem(
        check: Check,
        what: impl Into<String>,
        remedy: impl Into<Remedy>,
    ) -> Self {
        Self { verdict: Verdict::Problem, ..Self::ok(check, what) }.remedy(remedy)
    }

    pub(crate) fn not_checked(check: Check, why: impl fmt::Display) -> Self {
        Self { verdict: Verdict::Unchecked, ..Self::ok(check, format!("not checked: {why}")) }
    }

    /// A check that corosync would not answer.
    pub(crate) fn not_looked_at(check: Check, error: &Error) -> Self {
        Self::not_checked(check, explain::text(error))
    }

    /// Names the part of the check that was not made.
    pub(crate) fn about(self, part: &str) -> Self {
        Self { what: format!("{part} {}", self.what), ..self }
    }

    /// Whether one remedy covers both. The possible causes may differ in the address that they name.
    pub(super) fn has_cause_of(&self, other: &Self) -> bool {
        let (Some(own), Some(theirs)) = (&self.remedy, &other.remedy) else { return false };
        (self.check, self.verdict, &own.text, own.causes.len())
            == (other.check, other.verdict, &theirs.text, theirs.causes.len())
    }

    /// Adds what can be done about it.
    pub(crate) fn remedy(self, remedy: impl Into<Remedy>) -> Self {
        let remedy = remedy.into();
        let causes = remedy.causes.iter().map(printable).collect();
        Self { remedy: Some(Remedy { text: printable(&remedy.text), causes, ..remedy }), ..self }
    }

    pub(crate) fn is_problem(&self) -> bool {
        self.verdict == Verdict::Problem
    }

    pub(crate) fn to_json(&self) -> Value {
        let remedy = self.remedy.as_ref();
        // A script must not act on a decision.
        let step = remedy.filter(|remedy| !remedy.is_decision);
        let stop = step.iter().flat_map(|step| &step.stop).map(|node| node.get());
        json!({
            "check": self.check.name(),
            "verdict": self.verdict.name(),
            "what": self.what,
            "remedy": remedy.map(Remedy::to_string),
            "action": step.and_then(|step| step.action.as_ref()).map(Action::name),
            "stop": stop.collect::<Vec<_>>(),
        })
    }
}

/// A number with its noun: "1 vote", "2 votes".
pub(super) fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verdict, check) = (self.verdict.name(), self.check.name());
        write!(f, "{verdict:<8} {check:<14} {}", self.what)?;
        self.remedy.as_ref().map_or(Ok(()), |remedy| write!(f, " -> {remedy}"))
    }
}

impl Verdict {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Note | Self::Unchecked => "note",
            Self::Problem => "problem",
        }
    }
}

impl Check {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Process => "process",
            Self::Network => "network",
            Self::SharedMemory => "shared_memory",
            Self::User => "user",
            Self::Services => "services",
            Self::Version => "version",
            Self::Quorum => "quorum",
            Self::QuorumDevice => "quorum_device",
            Self::TwoNodes => "two_nodes",
            Self::ExpectedVotes => "expected_votes",
            Self::Config => "config",
            Self::Delivery => "delivery",
            Self::Nodes => "nodes",
            Self::Links => "links",
            Self::History => "history",
            Self::Pauses => "pauses",
            Self::Leftovers => "leftovers",
        }
    }
}
