//! Processes as `/proc` shows them to every user.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use procfs::process::{self as proc, MountInfos};
use rustix::process::geteuid;
use rustix::time::{ClockId, clock_gettime};

/// Where a corosync, or this program, runs.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Process {
    pub(crate) pid: i32,
    /// Stopped by a signal or a debugger.
    pub(crate) is_stopped: bool,
    pub(crate) network: Network,
    pub(crate) shared_memory: Directory,
}

/// A network namespace. The links in `/proc/PID/ns` would name it, but only to root; every user may see
/// which table of unix sockets a process has, of which each namespace has one.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Network(u64);

/// What a process finds at a path: a directory of a file system.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Directory {
    device: String,
    path: PathBuf,
}

impl Process {
    /// This program, with its shared memory in `shm_root`.
    pub(crate) fn own(shm_root: &Path) -> Option<Self> {
        Self::look(&proc::Process::myself().ok()?, shm_root)
    }

    /// All that run `corosync`.
    pub(crate) fn corosyncs() -> Vec<Self> {
        Self::named("corosync")
    }

    /// The process of this name in the same network namespace, if root or this user runs it.
    ///
    /// Any user can give a process any name, and must not choose what root reads.
    pub(crate) fn neighbour(&self, name: &str) -> Option<Self> {
        let mut here = Self::named(name).into_iter().filter(|other| other.network == self.network);
        here.find(|other| {
            other.real_uid().is_some_and(|uid| [0, geteuid().as_raw()].contains(&uid))
        })
    }

    fn named(name: &str) -> Vec<Self> {
        // The kernel keeps 15 bytes of a name.
        let comm = format!("{name:.15}");
        let all = proc::all_processes().into_iter().flatten().flatten();
        let named = all.filter(|process| process.stat().is_ok_and(|stat| stat.comm == comm));
        named.filter_map(|process| Self::look(&process, Path::new("/dev/shm"))).collect()
    }

    /// Its directory in `/proc`.
    pub(crate) fn path(&self) -> PathBuf {
        format!("/proc/{}", self.pid).into()
    }

    /// What it finds at `path`.
    pub(crate) fn directory(&self, path: &Path) -> Option<Directory> {
        find(self.open()?.mountinfo().ok()?, path)
    }

    /// A time just after it was started. The kernel counts in ticks.
    pub(crate) fn started(&self) -> Option<SystemTime> {
        let ticks = self.open()?.stat().ok()?.starttime;
        let since_boot = Duration::from_millis((ticks + 1) * 1000 / procfs::ticks_per_second());
        let uptime = Duration::try_from(clock_gettime(ClockId::Boottime)).ok()?;
        SystemTime::now().checked_sub(uptime)?.checked_add(since_boot)
    }

    fn real_uid(&self) -> Option<u32> {
        Some(self.open()?.status().ok()?.ruid)
    }

    fn open(&self) -> Option<proc::Process> {
        proc::Process::new(self.pid).ok()
    }

    fn look(process: &proc::Process, shm_root: &Path) -> Option<Self> {
        let state = state(process)?;
        let network = fs::metadata(format!("/proc/{}/net/unix", process.pid)).ok()?.ino();
        Some(Self {
            pid: process.pid,
            is_stopped: matches!(state, 'T' | 't'),
            network: Network(network),
            shared_memory: find(process.mountinfo().ok()?, shm_root)?,
        })
    }
}

/// Whether all processes of the machine are visible: this one is not in a container with process ids of its
/// own. The kernel gives the first namespace this number.
pub(crate) fn all_are_visible() -> bool {
    let namespace = fs::read_link("/proc/self/ns/pid");
    namespace.is_ok_and(|link| link == Path::new("pid:[4026531836]"))
}

/// Whether there is such a process.
pub(crate) fn is_alive(pid: u32) -> bool {
    let process = i32::try_from(pid).ok().and_then(|pid| proc::Process::new(pid).ok());
    process.is_some_and(|process| state(&process).is_some())
}

/// The state of a process: a letter. `None` if it has ended, even if it still waits for its parent.
fn state(process: &proc::Process) -> Option<char> {
    Some(process.stat().ok()?.state).filter(|state| *state != 'Z')
}

/// What the mounts of a process have at a path.
fn find(mounts: MountInfos, path: &Path) -> Option<Directory> {
    let mounts = mounts.into_iter().filter_map(|mount| {
        let below = path.strip_prefix(&mount.mount_point).ok()?;
        let directory =
            Directory { device: mount.majmin, path: Path::new(&mount.root).join(below) };
        Some((mount.mount_point.as_os_str().len(), directory))
    });
    // Of two at the same place the later one hides the other.
    mounts.max_by_key(|(len, _)| *len).map(|(_, directory)| directory)
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    use procfs::FromBufRead;
    use quorate_fixtures::live::wait_until;

    use super::*;

    #[test]
    fn a_process_is_found_by_a_name_that_looks_like_a_state() {
        let directory = tempfile::tempdir().unwrap();
        let name = "a) Z (b) T and more";
        std::os::unix::fs::symlink("/bin/sh", directory.path().join(name)).unwrap();
        let mut command = Command::new(directory.path().join(name));
        command.arg0("sh").stdin(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let own = Process::own(Path::new("/dev/shm")).unwrap();
        let pid = child.id();
        wait_until("it is found", || own.neighbour(name).is_some_and(|found| !found.is_stopped));
        assert!(is_alive(pid));

        drop(child.stdin.take());
        wait_until("its zombie does not count", || !is_alive(pid));
        assert_eq!(own.neighbour(name), None);
        child.wait().unwrap();
    }

    #[test]
    fn directories_are_the_same_by_their_file_system() {
        let host = "22 1 8:1 / / rw - ext4 a rw\n64 22 0:24 / /dev/shm rw - tmpfs tmpfs rw\n";
        let shared = "70 1 0:90 / / rw - overlay o rw\n71 70 0:24 / /dev/shm rw - tmpfs tmpfs rw\n";
        let other = "70 1 0:90 / / rw - overlay o rw\n71 70 0:91 / /dev/shm rw - tmpfs shm rw\n";
        let elsewhere = "70 1 0:90 / / rw - overlay o rw\n71 70 0:24 / /host rw - tmpfs tmpfs rw\n";
        let at = |mounts: &str, path| {
            find(MountInfos::from_buf_read(mounts.as_bytes()).unwrap(), Path::new(path)).unwrap()
        };
        assert_eq!(at(host, "/dev/shm"), at(shared, "/dev/shm"));
        assert_eq!(at(host, "/dev/shm"), at(elsewhere, "/host"));
        assert_ne!(at(host, "/dev/shm"), at(other, "/dev/shm"));
        assert_ne!(at(host, "/dev/shm"), at(elsewhere, "/dev/shm"));
        let hidden = format!("{host}80 64 0:99 / /dev/shm rw - tmpfs tmpfs rw\n");
        assert_ne!(at(&hidden, "/dev/shm"), at(host, "/dev/shm"));
    }
}
