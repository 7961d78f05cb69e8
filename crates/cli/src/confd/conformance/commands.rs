//! The user's shell commands, for what the HA protocol cannot do.

use std::io;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::time::sleep;

use super::report::Finding;
use crate::hook::{self, Problem};

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Shell commands, run with QUORATE_DAEMON set to 1 or 2")]
pub(super) struct Commands {
    /// Commits $QUORATE_VALUE to the configuration; exits with 0 only if the commit succeeded.
    #[arg(long, value_name = "COMMAND")]
    write: Option<String>,
    /// Exits with 0 only if the configuration holds $QUORATE_VALUE.
    #[arg(long, value_name = "COMMAND", requires = "write")]
    verify: Option<String>,
    /// Suspends the daemon without closing its connections, as SIGSTOP does.
    #[arg(long, value_name = "COMMAND", requires = "resume")]
    pause: Option<String>,
    /// Undoes --pause.
    #[arg(long, value_name = "COMMAND", requires = "pause")]
    resume: Option<String>,
    /// Stops the daemon and starts it again, as far as start phase 1.
    #[arg(long, value_name = "COMMAND", requires = "start_phase2")]
    restart: Option<String>,
    /// Completes the start after --restart.
    #[arg(long, value_name = "COMMAND", requires = "restart")]
    start_phase2: Option<String>,
}

/// One of the commands, with the value that it writes or looks for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action<'a> {
    Write(&'a str),
    Verify(&'a str),
    Pause,
    Resume,
    Restart,
    StartPhase2,
}

impl Commands {
    /// Returns whether the command exited with 0. Its output goes to standard error.
    pub(super) async fn run(
        &self,
        action: Action<'_>,
        daemon: u8,
        limit: Duration,
    ) -> Result<bool, Finding> {
        let (flag, script, value) = match action {
            Action::Write(value) => ("--write", &self.write, value),
            Action::Verify(value) => ("--verify", &self.verify, value),
            Action::Pause => ("--pause", &self.pause, ""),
            Action::Resume => ("--resume", &self.resume, ""),
            Action::Restart => ("--restart", &self.restart, ""),
            Action::StartPhase2 => ("--start-phase2", &self.start_phase2, ""),
        };
        let script = script.as_ref().ok_or_else(|| Finding::Skipped(format!("needs {flag}")))?;
        let mut command = hook::command(&["sh", "-c", script].map(Into::into));
        command.stdout(io::stderr());
        command.env("QUORATE_DAEMON", daemon.to_string()).env("QUORATE_VALUE", value);
        match hook::run(command, sleep(limit)).await {
            Ok(()) => Ok(true),
            // Higher codes come from the shell, from ssh or from a signal, not from the daemon.
            Err(Problem::Exited(status)) if matches!(status.code(), Some(..126)) => Ok(false),
            Err(problem) => {
                Err(Finding::Inconclusive(format!("{flag} on daemon {daemon}: {problem}")))
            }
        }
    }
}

/// A value not written before: a commit that changes nothing need not be replicated.
pub(super) fn fresh_value() -> String {
    format!("q{}", SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos())
}
