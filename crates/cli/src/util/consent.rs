//! Confirmation of an action that can harm the cluster.

use quorate_codec::qb::CsError;

use crate::util::failure::{Exit, Failure};
use crate::util::{input, log};

/// Asks on standard error, and fails unless the next line of standard input says yes.
pub(crate) fn ask(action: &str) -> Result<(), Failure> {
    log::stderr(format!("Really {action}? [y/N] ").into_bytes());
    let answer = input::lines(1024).next().transpose()?.unwrap_or_default();
    match answer.to_ascii_lowercase().trim_ascii() {
        b"y" | b"yes" => Ok(()),
        _ => Err(Failure::new(Exit::Failed, CsError::Interrupt, "cancelled")),
    }
}
