use std::fmt;

use qbipc::engine::Error;
use serde_json::{Value, json};

use crate::advice;
use crate::bytes::printable;

/// What a check has found: a line of the report.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Finding {
    pub(crate) check: Check,
    verdict: Verdict,
    pub(crate) what: String,
    remedy: Option<String>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Verdict {
    Ok,
    /// Nothing is wrong with it now, but it is good to know.
    Note,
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
    Pauses,
    Leftovers,
}

impl Finding {
    pub(crate) fn ok(check: Check, what: impl Into<String>) -> Self {
        Self { check, verdict: Verdict::Ok, what: printable(what.into()), remedy: None }
    }

    pub(crate) fn note(check: Check, what: impl Into<String>) -> Self {
        Self { verdict: Verdict::Note, ..Self::ok(check, what) }
    }

    pub(crate) fn problem(
        check: Check,
        what: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self { verdict: Verdict::Problem, ..Self::ok(check, what) }.remedy(remedy)
    }

    /// A check that corosync would not answer.
    pub(crate) fn not_looked_at(check: Check, error: &Error) -> Self {
        Self::note(check, format!("not checked: {}", advice::text(error)))
    }

    /// Adds what can be done about it.
    pub(crate) fn remedy(self, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(printable(remedy.into())), ..self }
    }

    pub(crate) fn is_problem(&self) -> bool {
        self.verdict == Verdict::Problem
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({
            "check": self.check.name(),
            "verdict": self.verdict.name(),
            "what": self.what,
            "remedy": self.remedy,
        })
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verdict, check) = (self.verdict.name(), self.check.name());
        write!(f, "{verdict:<8} {check:<14} {}", self.what)?;
        self.remedy.as_ref().map_or(Ok(()), |remedy| write!(f, " -> {remedy}"))
    }
}

impl Verdict {
    fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Note => "note",
            Self::Problem => "problem",
        }
    }
}

impl Check {
    fn name(self) -> &'static str {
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
            Self::Pauses => "pauses",
            Self::Leftovers => "leftovers",
        }
    }
}
