//! The process that holds a node's network namespace: this program, started again by `unshare`.
//!
//! An unprivileged fake cannot enter that namespace and come back, but it can use sockets that were
//! created there. The holder creates them on request, and exits when the fake does.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::{Mutex, PoisonError};
use std::{env, fmt};

use qbipc::server::SocketSource;
use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};
use rustix::process::geteuid;

use super::message;
use crate::util::log;

/// The only argument of a holder.
const MARKER: &str = "--internal-hold-namespace";

/// What it takes to create a network namespace, and to enable its loopback interface.
const CAPABILITIES: &str = "both CAP_SYS_ADMIN and CAP_NET_ADMIN";

/// A running holder, which is killed on drop.
#[derive(Debug)]
pub(super) struct Holder {
    child: Child,
    channel: Mutex<UnixStream>,
    /// The user namespace and the network namespace.
    namespaces: Vec<OwnedFd>,
}

/// Why a namespace cannot be created.
#[derive(Debug)]
pub(super) enum StartError {
    /// What `unshare` or the holder printed.
    Refused(String),
    NoUnshare,
    Io(io::Error),
}

impl Holder {
    /// Starts a holder. It gets a user namespace only if it needs one, since that has a single user,
    /// and programs such as Pacemaker switch to another.
    pub(super) fn start() -> Result<Self, StartError> {
        let refusal = match Self::start_with(&["--net"]) {
            Err(StartError::Refused(refusal)) => refusal,
            started => return started,
        };
        let holder = Self::start_with(&["--map-root-user", "--net"])?;
        // Root expects to be able to switch users, but lacks a capability in most containers.
        if geteuid().is_root() {
            log::warn(format_args!(
                "programs on this node cannot switch users: without {CAPABILITIES}, they run in a \
                 user namespace ({refusal})"
            ));
        }
        Ok(holder)
    }

    fn start_with(options: &[&str]) -> Result<Self, StartError> {
        let (channel, theirs) = UnixStream::pair()?;
        let spawned = Command::new("unshare")
            .args(options)
            .arg(env::current_exe()?)
            .arg(MARKER)
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            // Signals from the terminal are for the fake.
            .process_group(0)
            .spawn();
        let mut child = match spawned {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(StartError::NoUnshare);
            }
            spawned => spawned?,
        };
        let stderr = child.stderr.take();
        let greeting = message::receive(&channel);
        let mut holder = Self { child, channel: Mutex::new(channel), namespaces: Vec::new() };
        match (greeting, stderr) {
            (Err(error), Some(stderr)) if error.kind() == io::ErrorKind::UnexpectedEof => {
                let text = io::read_to_string(stderr.take(1024))?;
                return Err(StartError::Refused(text.trim().to_owned()));
            }
            (greeting, _) => holder.namespaces = greeting?.1,
        }
        Ok(holder)
    }

    /// Returns the user namespace and the network namespace.
    pub(super) fn namespaces(&self) -> Vec<BorrowedFd<'_>> {
        self.namespaces.iter().map(AsFd::as_fd).collect()
    }
}

impl SocketSource for Holder {
    fn socket(&self, kind: SocketType) -> io::Result<OwnedFd> {
        let channel = self.channel.lock().unwrap_or_else(PoisonError::into_inner);
        message::send(&*channel, if kind == SocketType::DGRAM { "dgram" } else { "stream" }, &[])?;
        message::receive(&*channel)?.1.pop().ok_or_else(|| io::ErrorKind::InvalidData.into())
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl From<io::Error> for StartError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the fake cannot create a network namespace: ")?;
        match self {
            Self::Refused(text) => write!(
                f,
                "{text}; it needs {CAPABILITIES}, or unprivileged user namespaces. Check the \
                 sysctls user.max_user_namespaces, kernel.unprivileged_userns_clone and \
                 kernel.apparmor_restrict_unprivileged_userns, and a container's seccomp profile"
            ),
            Self::NoUnshare => f.write_str("unshare is not in its PATH; install util-linux"),
            Self::Io(error) => error.fmt(f),
        }
    }
}

/// Runs a holder, if this process was started as one.
pub(crate) fn run_if_requested() -> Option<ExitCode> {
    env::args_os().nth(1).filter(|first| first == MARKER)?;
    match hold(io::stdin().as_fd()) {
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => {
            log::stderr(format!("{error}\n").into_bytes());
            Some(ExitCode::FAILURE)
        }
        _ => Some(ExitCode::SUCCESS),
    }
}

fn hold(channel: BorrowedFd<'_>) -> io::Result<()> {
    let (user, network) = (File::open("/proc/self/ns/user")?, File::open("/proc/self/ns/net")?);
    enable_loopback().map_err(|error| {
        io::Error::other(format!("cannot enable the loopback interface: {error}"))
    })?;
    message::send(channel, "namespaces", &[user.as_fd(), network.as_fd()])?;
    loop {
        let (request, _) = message::receive(channel)?;
        let kind = if request == "dgram" { SocketType::DGRAM } else { SocketType::STREAM };
        let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
        let socket = net::socket_with(AddressFamily::UNIX, kind, flags, None)?;
        message::send(channel, "socket", &[socket.as_fd()])?;
    }
}

/// Does `ip link set lo up`, which minimal images lack. See rtnetlink(7).
fn enable_loopback() -> io::Result<()> {
    const RTM_SETLINK: u16 = 19;
    const NLM_F_REQUEST_ACK: u16 = 1 | 4;
    const LOOPBACK_INDEX: u32 = 1;
    const IFF_UP: u32 = 1;
    let request = [
        // nlmsghdr: length, type, flags, sequence number and port.
        &32u32.to_ne_bytes()[..],
        &RTM_SETLINK.to_ne_bytes(),
        &NLM_F_REQUEST_ACK.to_ne_bytes(),
        &[0; 8],
        // ifinfomsg: family and type, index, flags, and the mask of flags to change.
        &[0; 4],
        &LOOPBACK_INDEX.to_ne_bytes(),
        &IFF_UP.to_ne_bytes(),
        &IFF_UP.to_ne_bytes(),
    ];
    let socket = net::socket(AddressFamily::NETLINK, SocketType::RAW, None)?;
    net::send(&socket, &request.concat(), SendFlags::empty())?;
    // nlmsghdr, then 0 or a negative errno.
    let mut reply = [0; 20];
    net::recv(&socket, &mut reply, RecvFlags::empty())?;
    let [.., a, b, c, d] = reply;
    match i32::from_ne_bytes([a, b, c, d]) {
        0 => Ok(()),
        errno => Err(io::Error::from_raw_os_error(-errno)),
    }
}
