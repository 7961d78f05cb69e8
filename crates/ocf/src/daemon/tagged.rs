//! Finds the processes that have inherited a *tag*, an environment variable, even if other processes are stuck.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};
use std::{fs, thread};

use procfs::process::{self, Stat, all_processes};
use procfs::{Current, Uptime, ticks_per_second};
use rustix::process::getpid;

use crate::error::Error;
use crate::process::Process;
use crate::task::blocking;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A process that has been loading a program for this long counts as stuck.
const EXEC_LIMIT: Duration = Duration::from_millis(100);

/// How long to wait for a process before looking for other evidence about it.
const GRACE_PERIOD: Duration = Duration::from_secs(1);

/// How long to wait for a process that may have the variable.
const READ_LIMIT: Duration = Duration::from_secs(10);

/// How many times the processes are listed. A process can fork and exit once listed, and a daemon does so twice.
const LISTINGS: usize = 3;

/// Returns the processes with this variable. Assumes that no such process is older than the files in `run_directory`.
///
/// # Errors
///
/// If the environment of a process cannot be read for [`READ_LIMIT`], unless the process is older than
/// the resource's start or belongs to another program's session. The error names the process.
pub(super) async fn find(
    name: &str,
    value: &str,
    run_directory: &Path,
) -> Result<Vec<Process>, Error> {
    let (tag, since) = (Tag { name: name.into(), value: value.into() }, first_tick(run_directory));
    blocking(move || scan(&tag, since)).await
}

fn scan(tag: &Tag, since: Option<u64>) -> Result<Vec<Process>, Error> {
    let (mut seen, mut is_tagged) = (BTreeSet::new(), BTreeMap::new());
    for _ in 0..LISTINGS {
        let pids = all_processes()?.flatten().map(|process| process.pid);
        classify(pids.filter(|pid| seen.insert(*pid)).collect(), &mut is_tagged, tag, since)?;
    }
    is_tagged.retain(|_, is_tagged| *is_tagged);
    is_tagged.into_keys().filter_map(|pid| Process::with_id(pid).transpose()).collect()
}

/// Adds each process to `is_tagged`, unless it is unreadable and cannot have inherited the tag.
fn classify(
    mut unknown: Vec<i32>,
    is_tagged: &mut BTreeMap<i32, bool>,
    tag: &Tag,
    since: Option<u64>,
) -> Result<(), Error> {
    let read_tags = |pids: &[i32], limit| {
        let tag = tag.clone();
        read_each(pids, limit, move |pid| tag.is_on(pid))
    };
    is_tagged.extend(read_tags(&unknown, GRACE_PERIOD));
    unknown.retain(|pid| !is_tagged.contains_key(pid));

    // A process descends from the leader of its session. A process that the agent has started either shares a session
    // with Pacemaker's executor, or has a session leader that is tagged too.
    let own_session = session(getpid().as_raw_pid());
    let is_foreign = |leader| {
        own_session.is_some_and(|own| own != leader) && is_tagged.get(&leader) == Some(&false)
    };
    unknown.retain(|pid| !session(*pid).is_some_and(is_foreign));

    let started = read_each(&unknown, GRACE_PERIOD, |pid| {
        Some(process::Process::new(pid).ok()?.stat().ok()?.starttime)
    });
    unknown.retain(|pid| started.get(pid).zip(since).is_none_or(|(tick, since)| *tick >= since));

    is_tagged.extend(read_tags(&unknown, READ_LIMIT));
    unknown.retain(|pid| !is_tagged.contains_key(pid));
    if unknown.is_empty() {
        return Ok(());
    }
    let pids = Vec::from_iter(unknown.iter().map(i32::to_string)).join(", ");
    let what = format!("reading the environment of process {pids}");
    Err(Error::Timeout { what, limit: READ_LIMIT })
}

/// Returns what `read` says about each process. Omits the remaining processes once no answer has come for `limit`.
///
/// A read from /proc blocks while the process holds a lock, so the read runs on a thread that can be abandoned.
/// Another thread takes over the queue whenever answers stop coming.
fn read_each<T: Send + 'static>(
    pids: &[i32],
    limit: Duration,
    read: impl Fn(i32) -> Option<T> + Clone + Send + 'static,
) -> BTreeMap<i32, T> {
    let queue = Arc::new(Mutex::new(pids.to_vec()));
    let (sender, receiver) = channel();
    let (mut answers, mut last_answer) = (Vec::new(), Instant::now());
    while answers.len() < pids.len() && last_answer.elapsed() < limit {
        if queue.lock().is_ok_and(|queue| !queue.is_empty()) {
            let (queue, sender, read) = (Arc::clone(&queue), sender.clone(), read.clone());
            let _tried_again = thread::Builder::new().spawn(move || {
                while let Some(pid) = queue.lock().ok().and_then(|mut queue| queue.pop()) {
                    let _too_late = sender.send((pid, read(pid)));
                }
            });
        }
        while let Ok(answer) = receiver.recv_timeout(POLL_INTERVAL) {
            answers.push(answer);
            last_answer = Instant::now();
        }
    }
    answers.into_iter().filter_map(|(pid, answer)| Some((pid, answer?))).collect()
}

#[derive(Clone)]
struct Tag {
    name: String,
    value: String,
}

impl Tag {
    /// Whether the process has the tag. `false` if the process has ended or may not be read, and `None` on a timeout.
    ///
    /// While a process is in `execve`, /proc shows only a part of its environment, or none.
    fn is_on(&self, pid: i32) -> Option<bool> {
        let Ok(process) = process::Process::new(pid) else { return Some(false) };
        let layout = |stat: &Stat| (stat.startcode, stat.arg_start, stat.env_start, stat.env_end);
        let begun = Instant::now();
        while begun.elapsed() < READ_LIMIT {
            let (Ok(before), Ok(variables)) = (process.stat(), process.environ()) else {
                return Some(false);
            };
            // The kernel sets `startcode` after the environment. Zombies and kernel threads have no memory.
            let is_loading = variables.is_empty() && before.startcode == 0 && before.vsize > 0;
            let answer = if !is_loading {
                Some(variables.get(OsStr::new(&self.name)).is_some_and(|it| *it == *self.value))
            } else if begun.elapsed() >= EXEC_LIMIT {
                self.is_on_stack(&process, &before)
            } else {
                None
            };
            let Ok(after) = process.stat() else { return Some(false) };
            if answer.is_some() && layout(&before) == layout(&after) {
                return answer;
            }
            thread::sleep(POLL_INTERVAL);
        }
        None
    }

    /// Looks for the tag on the stack of a process in `execve`. The kernel copies the arguments and the environment
    /// there before it loads the program. They cannot be told apart yet, so a matching argument counts too.
    fn is_on_stack(&self, process: &process::Process, stat: &Stat) -> Option<bool> {
        let start = stat.arg_start?;
        // A read beyond the stack would wait for a lock that a stuck process can hold.
        let mut mappings = process.maps().ok()?.into_iter().map(|mapping| mapping.address);
        let (_, end) = mappings.find(|(from, to)| (*from..*to).contains(&start))?;
        let mut strings = vec![0; usize::try_from(end - start).ok()?];
        process.mem().ok()?.read_exact_at(&mut strings, start).ok()?;
        let entry = format!("{}={}", self.name, self.value);
        Some(strings.split(|byte| *byte == 0).any(|string| string == entry.as_bytes()))
    }
}

/// The session ID of a process. Read from `/proc/PID/status`, because that read never waits for the process.
fn session(pid: i32) -> Option<i32> {
    process::Process::new(pid).ok()?.status().ok()?.nssid?.first().copied()
}

/// When the oldest file in the directory was written, in clock ticks since boot, like a process's start time.
/// Returns the current time if the directory is empty.
fn first_tick(directory: &Path) -> Option<u64> {
    let uptime = Uptime::current().ok()?.uptime_duration();
    let files = fs::read_dir(directory).ok()?.flatten();
    let oldest = files.filter_map(|file| file.metadata().ok()?.modified().ok()).min();
    let age = oldest.unwrap_or_else(SystemTime::now).elapsed().ok()?;
    let milliseconds = u64::try_from(uptime.checked_sub(age)?.as_millis()).ok()?;
    Some(milliseconds * ticks_per_second() / 1000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command;
    use crate::daemon::tests::lock_processes;

    #[tokio::test]
    async fn an_empty_environment_is_not_waited_for() {
        let mut command = command::new(&["/bin/sleep", "60"]);
        let child = command.env_clear().kill_on_drop(true).spawn().unwrap();
        let tag = Tag { name: "PATH".into(), value: String::new() };
        assert_eq!(tag.is_on(child.id().unwrap().try_into().unwrap()), Some(false));
    }

    #[tokio::test]
    async fn a_process_is_found_while_it_executes_another_program() {
        const EXEC_FOR_EVER: &str = r#"exec sh -c "$0" "$0""#;
        let _lock = lock_processes();
        let (tag, directory) = (std::process::id().to_string(), tempfile::tempdir().unwrap());
        let mut command = command::new(&["sh", "-c", EXEC_FOR_EVER, EXEC_FOR_EVER]);
        let child = command.env("QUORATE_EXECUTING", &tag).kill_on_drop(true).spawn().unwrap();
        let process = Process::with_id(child.id().unwrap().try_into().unwrap()).unwrap().unwrap();
        for _ in 0..100 {
            assert_eq!(find("QUORATE_EXECUTING", &tag, directory.path()).await.unwrap(), [process]);
        }
    }
}
