//! Running other programs.

use std::env;
use std::ffi::OsString;
use std::fs::File;
use std::future::pending;
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::process::Stdio;
use std::time::Duration;

use rustix::io::ioctl_fionbio;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::process::{Child, Command};
use tokio::select;
use tokio::time::timeout;

use crate::error::Error;

/// How much of the end of a program's output is kept.
const OUTPUT_LIMIT: usize = 16 << 20;

/// The most that a pipe holds.
const PIPE_LIMIT: u64 = 1 << 20;

/// pcs calls `validate-all` without `PATH`, and the C library's default lacks `sbin`.
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The directories in which programs are looked for.
pub(crate) fn search_path() -> OsString {
    env::var_os("PATH").filter(|path| !path.is_empty()).unwrap_or_else(|| DEFAULT_PATH.into())
}

/// Builds a command from a program and its arguments.
pub(crate) fn new<S: AsRef<str>>(words: &[S]) -> Command {
    let mut words = words.iter().map(S::as_ref);
    let mut command = Command::new(words.next().unwrap_or_default());
    command.args(words);
    // Setting the variable needlessly would make every spawn a slower fork.
    let path = search_path();
    if env::var_os("PATH").as_ref() != Some(&path) {
        command.env("PATH", path);
    }
    command
}

/// Runs a command to its end, and returns its standard output.
///
/// Its process group is killed if it exceeds `limit` or if the future is dropped. A daemon that it
/// has started is not in that group.
pub(crate) async fn run(mut command: Command, limit: Duration) -> Result<String, Error> {
    let program = command.as_std().get_program().to_string_lossy().into_owned();
    let finished = async {
        let ((mut stdout, out), (mut stderr, err)) = (Capture::new()?, Capture::new()?);
        command.stdin(Stdio::null()).stdout(out).stderr(err);
        let mut group = Group(command.process_group(0).spawn()?);
        // It holds the writing ends.
        drop(command);
        let status = select! {
            status = group.0.wait() => status?,
            error = stdout.collect() => return Err(error),
            error = stderr.collect() => return Err(error),
        };
        io::Result::Ok((status, stdout.finish().await?, stderr.finish().await?))
    };
    match timeout(limit, finished).await {
        Ok(Ok((status, stdout, _))) if status.success() => Ok(stdout),
        Ok(Ok((status, stdout, stderr))) => {
            Err(Error::Exit { program, status, output: format!("{stdout}\n{stderr}") })
        }
        Ok(Err(cause)) => Err(Error::Spawn { program, cause }),
        Err(_) => Err(Error::Timeout { what: program, limit }),
    }
}

/// One output of a command.
struct Capture {
    pipe: pipe::Receiver,
    bytes: Vec<u8>,
}

impl Capture {
    /// Also returns the end that the command writes to.
    fn new() -> io::Result<(Self, OwnedFd)> {
        let (sender, pipe) = pipe::pipe()?;
        Ok((Self { pipe, bytes: Vec::new() }, sender.into_blocking_fd()?))
    }

    /// Reads until it is cancelled.
    async fn collect(&mut self) -> io::Error {
        loop {
            match self.pipe.read_buf(&mut self.bytes).await {
                Ok(0) => pending().await,
                Ok(_) => drop(self.bytes.drain(..self.bytes.len().saturating_sub(OUTPUT_LIMIT))),
                Err(error) => return error,
            }
        }
    }

    /// Reads what is left. If something that the command has started still holds the pipe, `cat`
    /// discards its output from now on: it must neither block nor fail once this process has ended.
    async fn finish(mut self) -> io::Result<String> {
        let pipe = File::from(self.pipe.into_nonblocking_fd()?);
        if (&pipe)
            .take(PIPE_LIMIT)
            .read_to_end(&mut self.bytes)
            .map_or(true, |n| n as u64 == PIPE_LIMIT)
        {
            ioctl_fionbio(&pipe, false)?;
            let mut cat = new(&["/bin/sh", "-c", "exec 3<&0; cat <&3 &"]);
            cat.stdin(pipe).stdout(Stdio::null()).stderr(Stdio::null());
            cat.env_remove("OCF_RESKEY_token").current_dir("/").process_group(0).status().await?;
        }
        Ok(String::from_utf8_lossy(&self.bytes).trim().to_owned())
    }
}

/// Kills a command and its process group when dropped.
struct Group(Child);

impl Drop for Group {
    fn drop(&mut self) {
        // A child that has been reaped has no id.
        if let Some(pid) = self.0.id().and_then(|pid| Pid::from_raw(pid.try_into().ok()?)) {
            let _ended = kill_process_group(pid, Signal::KILL);
        }
    }
}
