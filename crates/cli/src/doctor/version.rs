//! Which corosync it is.

use std::process::Command;

use super::finding::{Check, Finding};

/// Where it is installed is not in the search path of every user.
const PROGRAMS: [&str; 2] = ["corosync", "/usr/sbin/corosync"];

/// What `corosync -v` says, if it is installed here. corosync does not tell its clients.
pub(crate) fn check() -> Option<Finding> {
    let mut outputs =
        PROGRAMS.iter().filter_map(|program| Command::new(program).arg("-v").output().ok());
    let text = String::from_utf8(outputs.next()?.stdout).ok()?;
    let version = text.split('\'').nth(1)?;
    Some(Finding::ok(Check::Version, format!("corosync {version} is installed")))
}
