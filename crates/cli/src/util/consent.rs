//! Confirmation of an action that can harm the cluster.
//!
//! The command shows why, and asks. Without a terminal it fails instead, unless `--yes` is given.

use std::io::{IsTerminal, stdin};
use std::time::Duration;

use quorate_codec::qb::CsError;

use crate::util::cluster::Cluster;
use crate::util::failure::{Exit, Failure};
use crate::util::{input, log};

#[derive(Debug, clap::Args)]
pub(crate) struct Consent {
    /// Does not ask for confirmation. Without a terminal, the command fails where it would ask.
    #[arg(long, short)]
    yes: bool,
}

impl Consent {
    /// Whether `--yes` has answered in advance.
    pub(crate) fn is_given(&self) -> bool {
        self.yes
    }

    /// How long a prediction waits for an undecided quorum. One that only warns must not delay the change.
    pub(crate) fn patience(&self, cluster: &Cluster) -> Duration {
        if self.yes { Duration::ZERO } else { cluster.timeout }
    }

    /// Warns of the `risks` and asks, if there are any.
    pub(crate) fn ask_about(&self, risks: &[String], action: &str) -> Result<(), Failure> {
        warn(risks);
        if risks.is_empty() { Ok(()) } else { self.ask(action) }
    }

    /// Asks on standard error, and fails unless the next line from the terminal says yes.
    pub(crate) fn ask(&self, action: &str) -> Result<(), Failure> {
        if self.yes {
            return Ok(());
        }
        if !stdin().is_terminal() {
            return Err(Failure::usage(format!("use --yes to {action}")));
        }
        log::stderr(format!("Really {action}? [y/N] ").into_bytes());
        let answer = input::lines(1024).next().transpose()?.unwrap_or_default();
        match answer.to_ascii_lowercase().trim_ascii() {
            b"y" | b"yes" => Ok(()),
            _ => Err(Failure::new(Exit::Failed, CsError::Interrupt, "cancelled")),
        }
    }
}

/// Prints each warning on standard error.
pub(crate) fn warn(warnings: &[String]) {
    for warning in warnings {
        log::warn(format_args!("warning: {warning}"));
    }
}

/// The risk of a change whose consequences cannot be predicted.
pub(crate) fn unpredictable(why: &str) -> String {
    format!(
        "whether this costs the quorum or a member, or leaves two partitions quorate (split brain), is \
         unknown: {why}"
    )
}
