use std::io;

use tokio::net::UnixStream;

/// The credentials of the peer process, as reported by the kernel.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct PeerCredentials {
    pid: Option<i32>,
    uid: u32,
    gid: u32,
}

impl PeerCredentials {
    pub(crate) fn of(socket: &UnixStream) -> io::Result<Self> {
        let credentials = socket.peer_cred()?;
        // A process of another pid namespace has no number here; the kernel reports 0.
        let pid = credentials.pid().filter(|&pid| pid > 0);
        Ok(Self { pid, uid: credentials.uid(), gid: credentials.gid() })
    }

    /// Returns the peer's process id, if it is visible in the caller's pid namespace.
    pub fn pid(&self) -> Option<i32> {
        self.pid
    }

    /// Returns the peer's user id, or 65534 if it is not mapped into the caller's user namespace.
    pub fn uid(&self) -> u32 {
        self.uid
    }

    /// Returns the peer's group id.
    pub fn gid(&self) -> u32 {
        self.gid
    }
}
