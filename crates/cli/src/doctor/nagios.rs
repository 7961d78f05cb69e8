//! `--nagios`: the output and exit statuses of a monitoring plugin.

use std::fmt::Display;

use super::answers::Answers;
use super::finding::{Check, Finding};
use crate::failure::Failure;
use crate::output::{join, print};

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Status {
    Ok = 0,
    Warning = 1,
    Critical = 2,
    Unknown = 3,
}

/// Prints a summary with performance data, then each problem with its remedy.
pub(super) fn report(findings: &[Finding], answers: &Answers) -> Result<(), Failure> {
    let problems = || findings.iter().filter(|finding| finding.is_problem());
    let status = problems().map(|problem| match problem.check {
        Check::User | Check::SharedMemory => Status::Unknown,
        Check::Process | Check::Network | Check::Services | Check::Quorum | Check::Delivery => {
            Status::Critical
        }
        _ => Status::Warning,
    });
    let status = status.max().unwrap_or(Status::Ok);
    let mut text = match status {
        Status::Ok => "no problems found".into(),
        _ => plain(join(problems().map(|problem| &problem.what), "; ")),
    };
    if let Ok(quorum) = &answers.votequorum {
        let (members, info) = (quorum.members.len(), &quorum.local);
        text += &format!(
            " | members={members} votes={};;{}:;0;{}",
            info.total_votes, info.quorum, info.expected_votes
        );
    }
    text.extend(problems().map(|problem| format!("\n{}", plain(problem))));
    exit(status, &text)
}

/// Reports that the check could not run.
pub(crate) fn unknown(reason: impl Display) -> Result<(), Failure> {
    exit(Status::Unknown, &plain(reason))
}

/// A `|` would start performance data.
fn plain(text: impl Display) -> String {
    text.to_string().replace('|', r"\x7c")
}

fn exit(status: Status, text: &str) -> Result<(), Failure> {
    let name = ["OK", "WARNING", "CRITICAL", "UNKNOWN"][status as usize];
    // The status counts even if nothing reads the text.
    let _ = print(format_args!("COROSYNC {name} - {text}"));
    if status == Status::Ok { Ok(()) } else { Err(Failure::with_status(status as u8)) }
}
