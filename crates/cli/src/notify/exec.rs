//! The command of `--exec`, which finds what is new in its environment.

use std::ffi::OsString;
use std::time::Duration;

use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe::Receiver;
use tokio::time::{sleep, timeout};

use super::state::News;
use super::systemd;
use crate::hook::{self, Problem};
use crate::log;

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

async fn forward(mut output: Receiver) {
    let mut buffer = vec![0; 4096];
    while let Ok(read @ 1..) = output.read(&mut buffer).await {
        log::stderr(buffer[..read].to_vec());
    }
}
