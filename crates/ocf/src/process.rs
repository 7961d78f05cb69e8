//! Finding and signalling processes.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use procfs::net::{TcpNetEntry, TcpState, UnixState};
use procfs::process::{FDTarget, Stat, all_processes};
use procfs::{Current, ProcError, Uptime, process};
use quorate_support::tcp::{self, State};
use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::error::Error;
use crate::files::Inode;
use crate::firewall::Protocol;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// How long a killed process may take to end.
const KILL_LIMIT: Duration = Duration::from_secs(10);

/// A process. Its start time tells it from a later one with the same id, on any kernel.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Process {
    pid: i32,
    started: u64,
}

impl Process {
    pub(crate) fn with_id(pid: i32) -> Result<Option<Self>, Error> {
        Ok(stat(pid)?.map(|stat| Self { pid, started: stat.starttime }))
    }

    /// Those that have loaded a program.
    pub(crate) fn all() -> Result<impl Iterator<Item = Self>, Error> {
        let processes = all_processes()?.flatten().filter(has_program);
        Ok(processes.filter_map(|process| Self::with_id(process.pid).ok()?))
    }

    /// The one that listens on this TCP address. Of a host name, only the port counts.
    pub(crate) fn listening_at(host: &str, port: u16) -> Result<Option<Self>, Error> {
        let host = host.parse().ok();
        let listeners = tcp::listeners(Some(port)).map_err(Error::Sockets)?;
        let sockets = listeners.into_iter().filter(|socket| accepts(socket.local, host, port));
        Self::with_sockets(sockets.map(|socket| socket.inode).collect())?.next().transpose()
    }

    /// The one that listens on this Unix socket, by whatever path it has bound it.
    pub(crate) fn listening_at_path(path: &Path) -> Result<Option<Self>, Error> {
        Self::all_listening_at_path(path)?.next().transpose()
    }

    /// There can be several: a socket keeps its path when its file is removed.
    pub(crate) fn all_listening_at_path(
        path: &Path,
    ) -> Result<impl Iterator<Item = Result<Self, Error>>, Error> {
        let is_same = |bound: &PathBuf| {
            let directory = |path: &Path| path.parent()?.canonicalize().ok();
            let is_alias = || directory(path).is_some_and(|ours| directory(bound) == Some(ours));
            bound == path || (bound.file_name() == path.file_name() && is_alias())
        };
        let sockets = procfs::net::unix()?.into_iter();
        let sockets =
            sockets.filter(|it| it.state == UnixState::UNCONNECTED && it.path.iter().any(is_same));
        Self::with_sockets(sockets.map(|socket| socket.inode).collect())
    }

    fn with_sockets(inodes: Vec<u64>) -> Result<impl Iterator<Item = Result<Self, Error>>, Error> {
        let listing = if inodes.is_empty() { None } else { Some(all_processes()?) };
        let processes = listing.into_iter().flatten().flatten();
        let owners = processes.filter(has_program).filter(move |process| {
            let mut descriptors = process.fd().into_iter().flatten().flatten();
            descriptors.any(|it| matches!(it.target, FDTarget::Socket(n) if inodes.contains(&n)))
        });
        Ok(owners.filter_map(|owner| Self::with_id(owner.pid).transpose()))
    }

    fn stat(self) -> Result<Option<Stat>, Error> {
        Ok(stat(self.pid)?.filter(|stat| stat.starttime == self.started))
    }

    pub(crate) fn is_running(self) -> Result<bool, Error> {
        Ok(self.stat()?.is_some())
    }

    pub(crate) fn is_stopped(self) -> bool {
        self.stat().is_ok_and(|stat| stat.is_some_and(|stat| stat.state == 'T'))
    }

    /// The real uid, which a set-user-ID program does not change. `None` if it has ended.
    pub(crate) fn user(self) -> Option<u32> {
        let status = process::Process::new(self.pid).and_then(|process| process.status()).ok()?;
        self.is_running().ok()?.then_some(status.ruid)
    }

    /// Whether it is known to be in the network namespace of the agent.
    pub(crate) fn shares_network(self) -> bool {
        self.shares("ns/net")
    }

    /// Whether it runs the agent's executable file.
    pub(crate) fn shares_executable(self) -> bool {
        self.shares("exe")
    }

    fn shares(self, link: &str) -> bool {
        let own = Inode::of(&Path::new("/proc/self").join(link));
        own.is_some() && own == Inode::of(Path::new(&format!("/proc/{}/{link}", self.pid)))
    }

    /// Its command line, which is empty once it has begun to exit.
    pub(crate) fn words(self) -> Vec<String> {
        process::Process::new(self.pid).and_then(|process| process.cmdline()).unwrap_or_default()
    }

    /// How long it has run at least, to within two ticks of the kernel's clock.
    pub(crate) fn age(self) -> Result<Duration, Error> {
        let started = Duration::from_millis((self.started + 1) * 1000 / procfs::ticks_per_second());
        Ok(Uptime::current()?.uptime_duration().saturating_sub(started))
    }

    /// Where the agent finds what has this path for the process, as in a container.
    pub(crate) fn file(self, path: &Path) -> Option<PathBuf> {
        let (base, rest) = path.strip_prefix("/").map_or(("cwd", path), |rest| ("root", rest));
        let file = Path::new(&format!("/proc/{}/{base}", self.pid)).join(rest);
        let is_shared = Inode::of(path) == Some(Inode::of(&file)?);
        Some(if is_shared { path.to_owned() } else { file })
    }

    /// `None` if the directory has another path here, as in a container.
    pub(crate) fn work_dir(self) -> Option<PathBuf> {
        let link = PathBuf::from(format!("/proc/{}/cwd", self.pid));
        let inode = Inode::of(&link)?;
        link.read_link().ok().filter(|path| Inode::of(path) == Some(inode))
    }

    /// Its environment, as far as that is UTF-8.
    pub(crate) fn variables(self) -> impl Iterator<Item = (String, String)> {
        let all = process::Process::new(self.pid).and_then(|process| process.environ());
        all.into_iter()
            .flatten()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
    }

    pub(crate) fn open_files(self) -> Vec<(PathBuf, Inode)> {
        let descriptors = process::Process::new(self.pid).and_then(|process| process.fd());
        let files = descriptors.into_iter().flatten().flatten().filter_map(|descriptor| {
            let FDTarget::Path(path) = descriptor.target else { return None };
            let link = format!("/proc/{}/fd/{}", self.pid, descriptor.fd);
            Some((path, Inode::of(Path::new(&link))?))
        });
        files.collect()
    }

    /// The protocols and addresses at which it takes clients, in the network namespace of the agent.
    pub(crate) fn listeners(self) -> Result<Vec<(Protocol, SocketAddr)>, Error> {
        /// From here on, an unconnected UDP socket is a client's.
        const EPHEMERAL: u16 = 32_768;
        let inodes = self.sockets()?;
        let tcp = tcp::listeners(None)
            .map_err(Error::Sockets)?
            .into_iter()
            .filter(|socket| inodes.contains(&socket.inode))
            .map(|socket| (Protocol::Tcp, socket.local));
        let udp = procfs::net::udp()?.into_iter().chain(procfs::net::udp6().unwrap_or_default());
        let udp = udp
            .filter(|socket| socket.remote_address.port() == 0 && inodes.contains(&socket.inode))
            .filter(|socket| socket.local_address.port() < EPHEMERAL)
            .map(|socket| (Protocol::Udp, socket.local_address));
        Ok(tcp.chain(udp).collect())
    }

    /// The TCP ports at which it listens, in whichever network namespace.
    pub(crate) fn tcp_ports(self) -> Result<Vec<u16>, Error> {
        let inodes = self.sockets()?;
        if inodes.is_empty() {
            return Ok(Vec::new());
        }
        let listeners = tcp_listeners(&process::Process::new(self.pid)?)?;
        let own = listeners.into_iter().filter(|socket| inodes.contains(&socket.inode));
        Ok(own.map(|socket| socket.local_address.port()).collect())
    }

    /// The inodes of its TCP connections to this port, in ascending order.
    pub(crate) fn connections_to(self, port: u16) -> Result<Vec<u64>, Error> {
        let connections = tcp::connections(port)
            .map_err(Error::Sockets)?
            .into_iter()
            .filter(|socket| socket.state == State::Established && socket.remote.port() == port);
        let inodes = BTreeSet::from_iter(connections.map(|socket| socket.inode));
        Ok(inodes.intersection(&self.sockets()?).copied().collect())
    }

    /// The inodes of its sockets. None if it has ended.
    fn sockets(self) -> Result<BTreeSet<u64>, Error> {
        if !self.is_running()? {
            return Ok(BTreeSet::new());
        }
        let descriptors = process::Process::new(self.pid)?.fd()?.flatten();
        let inodes = descriptors.filter_map(|descriptor| match descriptor.target {
            FDTarget::Socket(inode) => Some(inode),
            _ => None,
        });
        Ok(inodes.collect())
    }

    /// Does nothing if the process has ended.
    pub(crate) fn signal(self, signal: Signal) -> Result<(), Error> {
        let Some(pid) = self.stat()?.and_then(|_| Pid::from_raw(self.pid)) else { return Ok(()) };
        match kill_process(pid, signal) {
            Ok(()) | Err(Errno::SRCH) => Ok(()),
            Err(errno) => Err(Error::Signal { pid: self.pid, cause: errno.into() }),
        }
    }

    /// Stops it, and waits until that has taken effect.
    pub(crate) async fn suspend(self) -> Result<(), Error> {
        self.signal(Signal::STOP)?;
        self.wait_while(|stat| stat.state != 'T', KILL_LIMIT).await
    }

    /// Kills it, and waits for its end.
    pub(crate) async fn kill(self) -> Result<(), Error> {
        self.signal(Signal::KILL)?;
        self.ended(KILL_LIMIT).await
    }

    /// Kills it and the commands it runs, each of which is a process group.
    pub(crate) async fn kill_with_commands(self) -> Result<(), Error> {
        // It must not start another meanwhile.
        self.signal(Signal::STOP)?;
        // Unlike `stat`, `status` never waits for a process that is stuck in `execve`.
        let may_be_child = |it: &process::Process| !it.status().is_ok_and(|it| it.ppid != self.pid);
        let children = all_processes()?.flatten().filter(may_be_child).flat_map(|it| it.stat());
        for child in children.filter(|stat| stat.ppid == self.pid) {
            let _ended = Pid::from_raw(child.pgrp).map(|it| kill_process_group(it, Signal::KILL));
        }
        self.kill().await
    }

    pub(crate) async fn ended(self, limit: Duration) -> Result<(), Error> {
        self.wait_while(|_| true, limit).await
    }

    async fn wait_while(self, condition: fn(Stat) -> bool, limit: Duration) -> Result<(), Error> {
        let deadline = Instant::now() + limit;
        while self.stat()?.is_some_and(condition) {
            if Instant::now() >= deadline {
                return Err(Error::Timeout {
                    what: format!("stopping process {}", self.pid),
                    limit,
                });
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

/// Whether anything listens at this TCP port, in the network namespace of the agent.
pub(crate) fn is_port_taken(port: u16) -> Result<bool, Error> {
    let listeners = tcp_listeners(&process::Process::myself()?)?;
    Ok(listeners.iter().any(|socket| socket.local_address.port() == port))
}

/// The listeners in the network namespace of `member`. Slower than netlink, which may be unavailable.
fn tcp_listeners(member: &process::Process) -> Result<Vec<TcpNetEntry>, Error> {
    let mut sockets = match member.tcp6() {
        Err(ProcError::NotFound(_)) => Vec::new(),
        sockets => sockets?,
    };
    sockets.extend(member.tcp()?);
    sockets.retain(|socket| socket.state == TcpState::Listen);
    Ok(sockets)
}

/// `None` only if the process has certainly ended.
fn stat(pid: i32) -> Result<Option<Stat>, Error> {
    match process::Process::new(pid).and_then(|process| process.stat()) {
        // Other threads can outlive the first, with all descriptors.
        Ok(stat) if matches!(stat.state, 'Z' | 'X') && stat.num_threads <= 1 => Ok(None),
        Ok(stat) => Ok(Some(stat)),
        Err(ProcError::NotFound(_)) => Ok(None),
        Err(_)
            if Pid::from_raw(pid).map(rustix::process::test_kill_process)
                == Some(Err(Errno::SRCH)) =>
        {
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

/// `false` while the process is loading one, when a look at its descriptors can block.
fn has_program(process: &process::Process) -> bool {
    !process.status().is_ok_and(|status| status.vmexe == Some(0))
}

/// Whether a listening socket takes connections to this host, if that is an address, and port.
fn accepts(local: SocketAddr, host: Option<IpAddr>, port: u16) -> bool {
    let ip = local.ip().to_canonical();
    local.port() == port && (ip.is_unspecified() || host.is_none_or(|host| host == ip))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn daemons_with_the_same_port_are_told_apart() {
        let accepts = |local: &str, host: Option<&str>| {
            accepts(local.parse().unwrap(), host.map(|host| host.parse().unwrap()), 4565)
        };
        assert!(accepts("127.0.0.1:4565", Some("127.0.0.1")));
        assert!(accepts("[::ffff:127.0.0.1]:4565", Some("127.0.0.1")));
        assert!(accepts("0.0.0.0:4565", Some("127.0.0.1")) && accepts("[::1]:4565", None));
        assert!(!accepts("127.0.0.2:4565", Some("127.0.0.1")));
        assert!(!accepts("127.0.0.1:4566", None));
    }

    #[test]
    fn a_socket_is_found_through_a_symbolic_link() {
        let root = tempfile::tempdir().unwrap();
        let _listener = std::os::unix::net::UnixListener::bind(root.path().join("ipc")).unwrap();
        std::os::unix::fs::symlink(&root, root.path().join("alias")).unwrap();
        let found = Process::listening_at_path(&root.path().join("alias/ipc")).unwrap().unwrap();
        assert!(found.is_running().unwrap());
        assert!(!Process { started: found.started + 1, ..found }.is_running().unwrap());
    }
}
