//! Processes as `/proc` shows them to every user.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rustix::process::geteuid;
use rustix::time::{ClockId, clock_gettime};

/// Where a corosync, or this program, runs.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Process {
    /// The number, or `self`.
    pub(crate) pid: String,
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
        Self::look("self", shm_root)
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
        let comm = format!("{name:.15}\n");
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let pids = entries.filter_map(|entry| entry.file_name().into_string().ok());
        let pids = pids.filter(|pid| {
            fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|other| other == comm)
        });
        pids.filter_map(|pid| Self::look(&pid, Path::new("/dev/shm"))).collect()
    }

    /// Its directory in `/proc`.
    pub(crate) fn path(&self) -> PathBuf {
        Path::new("/proc").join(&self.pid)
    }

    /// What it finds at `path`.
    pub(crate) fn directory(&self, path: &Path) -> Option<Directory> {
        find(&fs::read_to_string(self.path().join("mountinfo")).ok()?, path)
    }

    /// A time just after it was started. The kernel counts in ticks.
    pub(crate) fn started(&self) -> Option<SystemTime> {
        let ticks =
            procfs::process::Process::new_with_root(self.path()).ok()?.stat().ok()?.starttime;
        let since_boot = Duration::from_millis((ticks + 1) * 1000 / procfs::ticks_per_second());
        let uptime = Duration::try_from(clock_gettime(ClockId::Boottime)).ok()?;
        SystemTime::now().checked_sub(uptime)?.checked_add(since_boot)
    }

    fn real_uid(&self) -> Option<u32> {
        let status = fs::read_to_string(self.path().join("status")).ok()?;
        let uids = status.lines().find_map(|line| line.strip_prefix("Uid:"))?;
        uids.split_whitespace().next()?.parse().ok()
    }

    fn look(pid: &str, shm_root: &Path) -> Option<Self> {
        let state = state_of(pid)?;
        let network = fs::metadata(format!("/proc/{pid}/net/unix")).ok()?.ino();
        let mounts = fs::read_to_string(format!("/proc/{pid}/mountinfo")).ok()?;
        Some(Self {
            pid: pid.into(),
            is_stopped: matches!(state, 'T' | 't'),
            network: Network(network),
            shared_memory: find(&mounts, shm_root)?,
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
    state_of(&pid.to_string()).is_some()
}

/// The state of a process: a letter. `None` if there is none, or it has ended and waits for its parent.
fn state_of(pid: &str) -> Option<char> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    state(&stat).filter(|state| *state != 'Z')
}

/// The state in `/proc/PID/stat`: a letter after the name, which may have anything in it.
fn state(stat: &str) -> Option<char> {
    stat.rsplit_once(") ")?.1.chars().next()
}

/// What the mounts of a process have at a path.
fn find(mountinfo: &str, path: &Path) -> Option<Directory> {
    let mounts = mountinfo.lines().filter_map(|line| {
        let mut fields = line.split(' ').skip(2);
        let (device, root, point) = (fields.next()?, fields.next()?, fields.next()?);
        let below = path.strip_prefix(point).ok()?;
        let directory = Directory { device: device.into(), path: Path::new(root).join(below) };
        Some((point.len(), directory))
    });
    // Of two at the same place the later one hides the other.
    mounts.max_by_key(|(len, _)| *len).map(|(_, directory)| directory)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_may_look_like_a_state() {
        assert_eq!(state("12 (corosync) S 1 12"), Some('S'));
        assert_eq!(state("12 (a) Z (b) T 1 12"), Some('T'));
    }

    #[test]
    fn directories_are_the_same_by_their_file_system() {
        let host = "22 1 8:1 / / rw - ext4 a rw\n64 22 0:24 / /dev/shm rw - tmpfs tmpfs rw\n";
        let shared = "70 1 0:90 / / rw - overlay o rw\n71 70 0:24 / /dev/shm rw - tmpfs tmpfs rw\n";
        let other = "70 1 0:90 / / rw - overlay o rw\n71 70 0:91 / /dev/shm rw - tmpfs shm rw\n";
        let elsewhere = "70 1 0:90 / / rw - overlay o rw\n71 70 0:24 / /host rw - tmpfs tmpfs rw\n";
        let at = |mounts, path| find(mounts, Path::new(path)).unwrap();
        assert_eq!(at(host, "/dev/shm"), at(shared, "/dev/shm"));
        assert_eq!(at(host, "/dev/shm"), at(elsewhere, "/host"));
        assert_ne!(at(host, "/dev/shm"), at(other, "/dev/shm"));
        assert_ne!(at(host, "/dev/shm"), at(elsewhere, "/dev/shm"));
        let hidden = format!("{host}80 64 0:99 / /dev/shm rw - tmpfs tmpfs rw\n");
        assert_ne!(at(&hidden, "/dev/shm"), at(host, "/dev/shm"));
    }
}
