//! The one way to change corosync.
//!
//! Only this module calls the clients' methods that change anything: the crate's `clippy.toml` forbids
//! them elsewhere. A subcommand either finds its change in [`harmless`], or needs a [`Permit`]. For that
//! it has to know the change to be harmless, or the operator has to consent.

pub(crate) mod harmless;
mod permit;

use std::io::{IsTerminal, stderr, stdin};
use std::iter;
use std::time::Duration;

use quorate_codec::qb::CsError;

pub(crate) use self::permit::Permit;
use crate::util::cluster::Cluster;
use crate::util::failure::{Exit, Failure};
use crate::util::{input, log};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Consent {
    /// Does not ask for confirmation. Unless standard input and standard error are terminals, the
    /// command fails where it would ask.
    #[arg(long, short)]
    yes: bool,
}

/// What is known about a change.
pub(crate) enum Judgement {
    Harmless,
    /// With the warnings that the operator sees before the question.
    Doubtful(Vec<String>),
}

impl Judgement {
    pub(crate) fn doubtful(warning: impl Into<String>) -> Self {
        Self::Doubtful(vec![warning.into()])
    }

    /// Judges by a prediction, which has `risks` wherever it cannot rule out harm.
    pub(crate) fn predicted(risks: Vec<String>) -> Self {
        if risks.is_empty() { Self::Harmless } else { Self::Doubtful(risks) }
    }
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

    /// Fails unless the change is harmless, or the operator consents to `action`.
    pub(crate) fn permit(&self, judgement: Judgement, action: &str) -> Result<Permit, Failure> {
        if let Judgement::Doubtful(warnings) = judgement {
            warn(&warnings);
            self.ask(action)?;
        }
        Ok(Permit(()))
    }

    /// Like [`permit`](Self::permit), for a command that has to handle signals during the question.
    pub(crate) async fn permit_in_background(
        &self,
        judgement: Judgement,
        action: &'static str,
    ) -> Result<Permit, Failure> {
        let consent = self.clone();
        let question = iter::once_with(move || consent.permit(judgement, action));
        input::in_background(question).recv().await.unwrap_or_else(|| Err(cancelled()))
    }

    /// Asks on standard error, and fails unless the next line from the terminal says yes.
    fn ask(&self, action: &str) -> Result<(), Failure> {
        if self.yes {
            return Ok(());
        }
        if !stdin().is_terminal() || !stderr().is_terminal() {
            return Err(Failure::usage(format!("use --yes to {action}")));
        }
        log::stderr(format!("Really {action}? [y/N] ").into_bytes());
        let answer = input::lines(1024).next().transpose()?.unwrap_or_default();
        match answer.to_ascii_lowercase().trim_ascii() {
            b"y" | b"yes" => Ok(()),
            _ => Err(cancelled()),
        }
    }
}

fn cancelled() -> Failure {
    Failure::new(Exit::Failed, CsError::Interrupt, "cancelled")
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
