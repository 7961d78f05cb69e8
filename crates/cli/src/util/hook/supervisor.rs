//! The parent of a command: this program, started again as the leader of a new session.
//!
//! It outlives a process that is killed with SIGKILL, and so can clean up after it.

use std::env;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{ExitCode, ExitStatus, Stdio};

use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_current_process_group, setsid};
use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;
use tokio::process::Command;
use tokio::runtime::Builder;
use tokio::time::timeout;

use super::family::Family;
use super::{GRACE, pid_of};
use crate::util::bytes::quoted;
use crate::util::ending::interrupted;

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
    let mut child = command
        .spawn()
        .map_err(|error| explain_spawn_error(error, command.as_std().get_program()))?;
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

/// Names the cause of a failed spawn where the kernel's error is misleading.
fn explain_spawn_error(error: io::Error, program: &OsStr) -> io::Error {
    let is_missing = error.kind() == io::ErrorKind::NotFound;
    let is_unknown_format = Errno::from_io_error(&error) == Some(Errno::NOEXEC);
    let cause = match first_line(program) {
        Some(line) if line.starts_with("\u{feff}#!".as_bytes()) => {
            "a byte order mark precedes its interpreter line".to_owned()
        }
        Some(line) if is_missing && line.starts_with(b"#!") => {
            let fault = match line.ends_with(b"\r") {
                true => "ends in CRLF; convert the file to LF",
                false => "names a program that does not exist",
            };
            format!("its interpreter line {} {fault}", quoted(&line))
        }
        Some(line) if line.starts_with(b"#!") || line.starts_with(b"\x7fELF") => return error,
        _ if is_unknown_format => "it has no interpreter line; start it with #!/bin/sh".into(),
        None if is_missing && program.as_bytes().contains(&b' ') => {
            "no such program; --exec does not use a shell, so pass separate words or use sh -c"
                .into()
        }
        _ => return error,
    };
    io::Error::new(error.kind(), cause)
}

fn first_line(program: &OsStr) -> Option<Vec<u8>> {
    let path = match program.as_bytes().contains(&b'/') {
        true => Some(PathBuf::from(program)).filter(|path| path.is_file()),
        false => env::split_paths(&env::var_os("PATH")?)
            .map(|dir| dir.join(program))
            .find(|path| path.is_file()),
    };
    BufReader::new(File::open(path?).ok()?.take(256)).split(b'\n').next()?.ok()
}
