//! `--nagios`: the output and exit statuses of a monitoring plugin.

use std::fmt::Display;

use super::answers::Answers;
use super::finding::{Check, Finding, Verdict};
use crate::util::failure::Failure;
use crate::util::output::{join, print};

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
        _ if problem.is_survived => Status::Warning,
        Check::User | Check::SharedMemory => Status::Unknown,
        Check::Process | Check::Network | Check::Services | Check::Quorum | Check::Delivery => {
            Status::Critical
        }
        _ => Status::Warning,
    });
    let status = status.max().unwrap_or(Status::Ok);
    let mut text = match status {
        Status::Ok => plain(without_problems(findings)),
        _ => plain(join(problems().map(|problem| &problem.what), "; ")),
    };
    if let Ok(quorum) = &answers.votequorum {
        let (members, info) = (quorum.members.len(), &quorum.local);
        let needed = quorum.exception().map_or(info.quorum, |_| info.total_votes);
        text += &format!(
            " | members={members} votes={};;{needed}:;0;{}",
            info.total_votes, info.expected_votes
        );
    }
    text.extend(problems().map(|problem| format!("\n{}", plain(problem))));
    exit(status, &text)
}

/// The summary of a cluster that is well now: what has happened to it, and what is not known.
fn without_problems(findings: &[Finding]) -> String {
    let with = |verdict| findings.iter().filter(move |finding| finding.verdict == verdict);
    let past =
        with(Verdict::Note).filter(|note| matches!(note.check, Check::History | Check::Pauses));
    let mut parts = vec!["no problems found".to_owned()];
    parts.extend(past.map(|note| note.what.clone()));
    let mut unchecked: Vec<_> = with(Verdict::Unchecked).map(|note| note.check.name()).collect();
    unchecked.dedup();
    if !unchecked.is_empty() {
        parts.push(format!("not checked: {}", unchecked.join(", ")));
    }
    parts.join("; ")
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
