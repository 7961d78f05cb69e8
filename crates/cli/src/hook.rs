//! Runs the commands of `--exec` with a time limit, and kills what they leave behind.

use std::collections::{HashMap, HashSet};
use std::env;
use std::ffi::{OsStr, OsString};
use std::fmt;
use std::fs::File;
use std::future::Future;
use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use procfs::process::all_processes;
use rustix::process::{Pid, Signal, getpgrp, kill_process_group};
use tokio::io::AsyncWriteExt;
use tokio::net::unix::pipe;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::bytes::quoted;
use crate::guard;

/// How long a command may take to clean up when its time is up.
const GRACE: Duration = Duration::from_secs(1);

/// Kills the command, the process group it may have created, and the group it was started in.
const CLEANUP: &str =
    r#"[ -z "$last" ] || { kill -s KILL -- "-$last"; kill -s KILL "$last"; }; kill -s KILL 0"#;

/// Why a command was no success.
#[derive(Debug)]
pub(crate) enum Problem {
    NotRun(io::Error),
    Exited(ExitStatus),
    TimeIsUp,
}

/// The command of these words, of which there is at least one.
pub(crate) fn command(words: &[OsString]) -> Command {
    let mut command = Command::new(&words[0]);
    command.args(&words[1..]);
    command
}

/// Sends the standard output and standard error of a command to a pipe.
pub(crate) fn capture(command: &mut Command) -> io::Result<pipe::Receiver> {
    let (sender, receiver) = pipe::pipe()?;
    let sender = sender.into_blocking_fd()?;
    command.stdout(sender.try_clone()?).stderr(sender);
    Ok(receiver)
}

/// Runs a command until it exits or its time is up; then it is terminated, and killed a second later.
/// Its process group is always killed. On a timeout, so are the groups of all its descendants.
///
/// If the future is dropped, all of it is killed.
pub(crate) async fn run(
    command: Command,
    time_is_up: impl Future<Output = ()>,
) -> Result<(), Problem> {
    match run_group(command, time_is_up).await {
        Ok(Some(status)) if status.success() => Ok(()),
        Ok(Some(status)) => Err(Problem::Exited(status)),
        Ok(None) => Err(Problem::TimeIsUp),
        Err(error) => Err(Problem::NotRun(error)),
    }
}

/// The command's exit status; `None` if its time was up.
async fn run_group(
    mut command: Command,
    time_is_up: impl Future<Output = ()>,
) -> io::Result<Option<ExitStatus>> {
    let (mut guard, group) = start_guard()?;
    command.stdin(Stdio::null()).process_group(group.as_raw_nonzero().get()).kill_on_drop(true);
    let mut child =
        command.spawn().map_err(|error| explain(error, command.as_std().get_program()))?;
    // It has our copies of the command's pipes.
    drop(command);
    let pid = pid_of(&child);
    if let Some(input) = &mut guard.stdin {
        // Fails only if the command has killed the guard already.
        let _ = input.write_all(format!("{}\n", pid.as_raw_nonzero()).as_bytes()).await;
    }
    // Programs such as timeout(1) and setsid(1) move to a process group of their own.
    let mut groups = HashSet::from([group, pid]);
    let status = tokio::select! {
        status = child.wait() => Some(status?),
        () = time_is_up => {
            groups.extend(descendant_groups(pid));
            signal(&groups, Signal::TERM);
            if timeout(GRACE, child.wait()).await.is_err() {
                groups.extend(descendant_groups(pid));
            }
            None
        }
    };
    signal(&groups, Signal::KILL);
    // A process in uninterruptible sleep, as on a dead mount, must not delay the next run.
    let _ = timeout(GRACE, child.kill()).await;
    guard.wait().await?;
    Ok(status)
}

fn signal(groups: &HashSet<Pid>, signal: Signal) {
    for group in groups.iter().filter(|group| **group != getpgrp()) {
        // The group may be empty.
        let _ = kill_process_group(*group, signal);
    }
}

/// The process groups that descendants of `root` lead.
fn descendant_groups(root: Pid) -> Vec<Pid> {
    let processes = all_processes().into_iter().flatten().flatten();
    let mut children: HashMap<_, Vec<_>> = HashMap::new();
    for stat in processes.filter_map(|process| process.stat().ok()) {
        children.entry(stat.ppid).or_default().push((stat.pid, stat.pgrp));
    }
    let (mut parents, mut groups) = (vec![root.as_raw_nonzero().get()], Vec::new());
    while let Some(parent) = parents.pop() {
        for (pid, group) in children.remove(&parent).unwrap_or_default() {
            parents.push(pid);
            groups.extend(Pid::from_raw(pid).filter(|_| pid == group));
        }
    }
    groups
}

/// Starts a process group, and the guard that leads it.
fn start_guard() -> io::Result<(Child, Pid)> {
    let guard = guard::command(CLEANUP).spawn();
    let guard = guard.map_err(|error| io::Error::new(error.kind(), format!("sh: {error}")))?;
    let group = pid_of(&guard);
    Ok((guard, group))
}

fn pid_of(child: &Child) -> Pid {
    let id = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
    id.expect("a process has an id until it has been waited for")
}

/// Names the cause where the kernel's error is misleading.
fn explain(error: io::Error, program: &OsStr) -> io::Error {
    let is_missing = error.kind() == io::ErrorKind::NotFound;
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

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotRun(error) => write!(f, "cannot be run: {error}"),
            Self::Exited(status) => status.fmt(f),
            Self::TimeIsUp => f.write_str("was ended before it was done"),
        }
    }
}
