//! The parent of a command: this program, started again as the leader of a new session.
//!
//! It outlives a process that is killed with SIGKILL, and so can clean up after it.

use std::env;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::os::unix::net;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitCode, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_current_process_group, setsid};
use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;
use tokio::process::Command;
use tokio::runtime::Builder;
use tokio::time::timeout;

use super::explain::explain;
use super::family::Family;
use super::{GRACE, pid_of};
use crate::ending::interrupted;

/// The first argument of a supervisor. The command follows it.
pub(super) const MARKER: &str = "--internal-supervise";

/// Supervises a command, if this process was started for that. The report is the command's wait status
/// in decimal, or the reason why it did not run.
pub(crate) fn run_if_requested() -> Option<ExitCode> {
    let mut words = env::args_os().skip(1);
    words.next().filter(|first| first == MARKER)?;
    let mut command = Command::new(words.next()?);
    command.args(words).stdin(Stdio::null());
    let mut socket = net::UnixStream::from(io::stdin().as_fd().try_clone_to_owned().ok()?);
    let leader = setsid().ok()?;
    let outcome = Builder::new_current_thread().enable_all().build().and_then(|runtime| {
        let socket = socket.try_clone()?;
        runtime.block_on(async { supervise(command, leader, UnixStream::from_std(socket)?).await })
    });
    let report = outcome.map_or_else(|error| error.to_string(), |end| end.into_raw().to_string());
    let _ = socket.write_all(report.as_bytes());
    // Without /proc, the members of this group have not been found.
    let _ = kill_current_process_group(Signal::KILL);
    Some(ExitCode::FAILURE)
}

async fn supervise(
    mut command: Command,
    leader: Pid,
    mut socket: UnixStream,
) -> io::Result<ExitStatus> {
    // The handlers stay installed, so that signals for the command's group leave this process alone.
    drop(interrupted()?);
    let mut child =
        command.spawn().map_err(|error| explain(error, command.as_std().get_program()))?;
    // The command may start a session too.
    let mut family = Family::led_by([leader, pid_of(&child)]);
    let is_terminated = tokio::select! {
        _ = child.wait() => false,
        byte = socket.read_u8() => byte.is_ok(),
    };
    if is_terminated {
        family.terminate();
        tokio::select! {
            _ = timeout(GRACE, child.wait()) => {}
            _ = socket.read_u8() => {}
        }
    }
    family.kill();
    let _ = child.start_kill();
    // A process in uninterruptible sleep, as on a dead mount, must not delay the next run.
    timeout(GRACE, child.wait()).await?
}
