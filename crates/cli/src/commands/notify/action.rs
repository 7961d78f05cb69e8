//! The two actions of `notify`: running the command of `--exec`, and updating the file of `--file`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe::Receiver;
use tokio::process::Child;
use tokio::time::{sleep, timeout};

use super::state::News;
use super::systemd;
use crate::util::failure::Failure;
use crate::util::hook::{self, Problem};
use crate::util::replace::replace;
use crate::util::{guard, log};

/// The content that leaves keepalived's priority unchanged.
const QUORATE: &str = "0\n";

/// The content that keepalived treats as a fault, with `weight 0` and with any positive weight.
/// Removing the file would not do: a missing file counts as 0.
const FAULT: &str = "-254\n";

/// The command of `--exec`, which reads the new state from its environment.
#[derive(Debug)]
pub(super) struct Exec {
    pub(super) words: Vec<OsString>,
    pub(super) timeout: Duration,
}

impl Exec {
    /// Runs the command, until its time is up or it is `cancelled`.
    pub(super) async fn run(
        &self,
        news: &News<'_>,
        cancelled: impl Future<Output = ()>,
    ) -> Result<(), Problem> {
        let mut command = hook::command(&self.words);
        // With our own standard error, a stalled or closed log would block or kill the command.
        let output = hook::capture(&mut command).map_err(Problem::NotRun)?;
        let forwarding = tokio::spawn(forward(output));
        for variable in systemd::VARIABLES {
            command.env_remove(variable);
        }
        news.tell(&mut command);
        let time_is_up = async {
            tokio::select! {
                () = sleep(self.timeout) => {}
                () = cancelled => {}
            }
        };
        let outcome = hook::run(command, time_is_up).await;
        // A daemon that the command has started may keep the pipe open.
        let _ = timeout(Duration::from_millis(50), forwarding).await;
        outcome
    }
}

/// Copies a command's output to the log.
async fn forward(mut output: Receiver) {
    let mut buffer = vec![0; 4096];
    while let Ok(read @ 1..) = output.read(&mut buffer).await {
        log::stderr(buffer[..read].to_vec());
    }
}

/// A `track_file` of keepalived. It holds a fault initially, and after this value is dropped.
#[derive(Debug)]
pub(super) struct TrackFile {
    path: PathBuf,
    /// Writes the fault if this process is killed. It holds the file open instead of using its path,
    /// so it cannot overwrite a later version.
    guard: Option<Child>,
}

impl TrackFile {
    pub(super) fn new(path: PathBuf) -> Result<Self, Failure> {
        replace(&path, FAULT, |_| Ok(()))?;
        Ok(Self { path, guard: None })
    }

    pub(super) fn set(&mut self, is_quorate: bool) -> Result<(), Failure> {
        if !is_quorate {
            let replaced = replace(&self.path, FAULT, |_| Ok(()));
            // If that failed, as on a full disk, the guard now overwrites the file in place.
            self.guard = None;
            return replaced;
        }
        self.guard = replace(&self.path, QUORATE, |file| {
            let guard =
                guard::command(r#"printf %s "$1""#).arg(FAULT).stdout(file.try_clone()?).spawn();
            let warn =
                |error| log::warn(format_args!("SIGKILL would leave the file stale: sh: {error}"));
            Ok(guard.map_err(warn).ok())
        })?;
        Ok(())
    }
}

impl Drop for TrackFile {
    fn drop(&mut self) {
        if let Err(failure) = self.set(false) {
            log::warn(failure);
        }
    }
}
