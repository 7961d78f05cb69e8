//! What an action returns to Pacemaker.

use std::fmt::{self, Display};
use std::process::ExitCode;

/// The exit codes of OCF agents.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u8)]
pub(crate) enum Code {
    /// It is done; a monitor: the daemon runs, and is not primary.
    Success = 0,
    /// It failed, and may succeed when it is tried again.
    Failed = 1,
    /// A parameter is wrong on this node.
    Arguments = 2,
    /// There is no such action.
    Unimplemented = 3,
    /// It was not called by root.
    Permission = 4,
    /// Something is missing on this node.
    Installed = 5,
    /// A parameter is wrong on every node.
    Configured = 6,
    /// The daemon does not run.
    NotRunning = 7,
    /// It runs, and is primary.
    Promoted = 8,
    /// It is primary, and has failed.
    FailedPromoted = 9,
    /// It runs, is not primary, and is not as it should be.
    Degraded = 190,
    /// It is primary, and not all is as it should be.
    DegradedPromoted = 191,
}

/// A code, and why.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Outcome {
    pub(crate) code: Code,
    /// One line for people; empty if there is nothing to say.
    pub(crate) reason: String,
}

impl Code {
    const ALL: [Self; 12] = [
        Self::Success,
        Self::Failed,
        Self::Arguments,
        Self::Unimplemented,
        Self::Permission,
        Self::Installed,
        Self::Configured,
        Self::NotRunning,
        Self::Promoted,
        Self::FailedPromoted,
        Self::Degraded,
        Self::DegradedPromoted,
    ];

    /// Whether a monitor with it says that the daemon runs, and is as it should be or nearly.
    pub(crate) fn is_running(self) -> bool {
        matches!(self, Self::Success | Self::Promoted | Self::Degraded | Self::DegradedPromoted)
    }

    /// With the reason for it.
    pub(crate) fn because(self, reason: impl Display) -> Outcome {
        Outcome { code: self, reason: reason.to_string().replace('\n', " ") }
    }
}

impl Outcome {
    /// Reads what `Display` writes.
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let line = line.trim_end();
        let (number, reason) = line.split_once(' ').unwrap_or((line, ""));
        let number: u8 = number.parse().ok()?;
        let code = Code::ALL.into_iter().find(|code| *code as u8 == number)?;
        Some(code.because(reason))
    }

    /// What a monitor returns if the daemon runs and this is not as it should be. A reason that it has already
    /// is worth more.
    pub(crate) fn with_remark(self, remark: Option<String>) -> Self {
        let degraded = match self.code {
            Code::Success => Code::Degraded,
            Code::Promoted => Code::DegradedPromoted,
            _ => return self,
        };
        remark.map_or(self, |remark| degraded.because(remark))
    }

    /// Undoes [`with_remark`](Self::with_remark).
    pub(crate) fn without_remark(self) -> Self {
        match self.code {
            Code::Degraded => Code::Success.into(),
            Code::DegradedPromoted => Code::Promoted.into(),
            _ => self,
        }
    }

    /// Shows the reason where Pacemaker looks for it, and returns the code.
    pub(crate) fn exit(&self) -> ExitCode {
        if !self.reason.is_empty() {
            eprintln!("ocf-exit-reason:{}", self.reason);
        }
        ExitCode::from(self.code as u8)
    }
}

impl From<Code> for Outcome {
    fn from(code: Code) -> Self {
        code.because("")
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.code as u8, self.reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remark_changes_neither_the_role_nor_a_failure() {
        let remark = |outcome: Outcome| outcome.with_remark(Some("why".to_owned()));
        assert_eq!(remark(Code::Success.into()), Code::Degraded.because("why"));
        assert_eq!(remark(Code::Promoted.into()), Code::DegradedPromoted.because("why"));
        for outcome in [Code::NotRunning.into(), Code::Degraded.because("another")] {
            assert_eq!(remark(outcome.clone()), outcome);
        }
    }

    #[test]
    fn an_outcome_is_read_as_it_was_written() {
        for outcome in [Code::Promoted.into(), Code::Degraded.because("two\nlines")] {
            assert_eq!(Outcome::parse(&format!("{outcome}\n")), Some(outcome));
        }
        assert_eq!(Outcome::parse("77 unknown"), None);
        assert_eq!(Outcome::parse(""), None);
    }
}
