//! Runs the commands of `--exec` with a time limit, and kills what they leave behind.
//!
//! Each run has a [`supervisor`] process, whose standard input is a socket to this one. A byte on it
//! means that time is up, and its end that this process is gone. The supervisor answers with a report.

mod family;
pub(crate) mod supervisor;

use std::env;
use std::ffi::OsString;
use std::fmt;
use std::future::Future;
use std::io;
use std::ops::{Deref, DerefMut};
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::{Pid, Signal};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::net::unix::pipe;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use self::family::Family;

/// How long a command may take to clean up when its time is up.
const GRACE: Duration = Duration::from_secs(1);

/// Why a command failed.
#[derive(Debug)]
pub(crate) enum Problem {
    NotRun(io::Error),
    Exited(ExitStatus),
    TimedOut,
}

impl Problem {
    /// Whether the command died of SIGSYS, which seccomp sends, or is a shell that says so of its child.
    pub(crate) fn is_sigsys(&self) -> bool {
        let Self::Exited(status) = self else { return false };
        let signal = Signal::SYS.as_raw();
        status.signal() == Some(signal) || status.code() == Some(128 + signal)
    }
}

/// A command with a supervisor in front of it. Its environment and output are set as usual.
pub(crate) struct Supervised(Command);

impl Deref for Supervised {
    type Target = Command;

    fn deref(&self) -> &Command {
        &self.0
    }
}

impl DerefMut for Supervised {
    fn deref_mut(&mut self) -> &mut Command {
        &mut self.0
    }
}

/// The command of these words, of which there is at least one, for [`run`].
pub(crate) fn command(words: &[OsString]) -> Supervised {
    // Unlike the program's path, this link survives an upgrade of the package.
    let mut program = OsString::from("/proc/self/exe");
    if !Path::new(&program).exists() {
        program = env::args_os().next().unwrap_or(program);
    }
    let mut command = Command::new(program);
    command.arg(supervisor::MARKER).args(words);
    Supervised(command)
}

/// Sends the standard output and standard error of a command to a pipe.
pub(crate) fn capture(command: &mut Command) -> io::Result<pipe::Receiver> {
    let (sender, receiver) = pipe::pipe()?;
    let sender = sender.into_blocking_fd()?;
    command.stdout(sender.try_clone()?).stderr(sender);
    Ok(receiver)
}

/// Runs a command until it exits or its time is up; then it is terminated, and killed a second later.
/// Its whole [`Family`] is killed in either case, and also if the future is dropped.
pub(crate) async fn run(
    Supervised(command): Supervised,
    time_is_up: impl Future<Output = ()>,
) -> Result<(), Problem> {
    let (mut supervisor, mut socket) = spawn(command).map_err(Problem::NotRun)?;
    let mut report = Vec::new();
    let has_timed_out = tokio::select! {
        biased;
        _ = socket.read_to_end(&mut report) => false,
        () = time_is_up => true,
    };
    if has_timed_out {
        let _ = socket.write_all(b"\n").await;
        let _ = timeout(3 * GRACE, socket.read_to_end(&mut report)).await;
    }
    if report.is_empty() {
        // The supervisor was killed or stopped. Its id cannot be reused before it is reaped.
        Family::led_by([pid_of(&supervisor)]).kill();
    }
    let _ = supervisor.start_kill();
    let status = timeout(GRACE, supervisor.wait()).await;
    if has_timed_out {
        return Err(Problem::TimedOut);
    }
    let report = String::from_utf8_lossy(&report);
    match (report.parse().map(ExitStatus::from_raw), status) {
        (Ok(status), _) if status.success() => Ok(()),
        (Ok(status), _) => Err(Problem::Exited(status)),
        (Err(_), Ok(Ok(status))) if report.is_empty() => Err(Problem::Exited(status)),
        (Err(_), _) => Err(Problem::NotRun(io::Error::other(report))),
    }
}

/// Consumes the command, which holds copies of the supervisor's descriptors.
fn spawn(mut command: Command) -> io::Result<(Child, UnixStream)> {
    let (ours, theirs) = UnixStream::pair()?;
    Ok((command.stdin(OwnedFd::from(theirs.into_std()?)).spawn()?, ours))
}

fn pid_of(child: &Child) -> Pid {
    let id = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
    id.expect("a process has an id until it has been waited for")
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotRun(error) => write!(f, "cannot be run: {error}"),
            Self::Exited(status) if self.is_sigsys() => {
                status.fmt(f)?;
                if status.code().is_some() {
                    f.write_str(", a shell's status for SIGSYS")?;
                }
                f.write_str(
                    "; a possible cause is a system call filter, such as systemd's \
                     SystemCallFilter=",
                )
            }
            Self::Exited(status) => status.fmt(f),
            Self::TimedOut => f.write_str("timed out"),
        }
    }
}
