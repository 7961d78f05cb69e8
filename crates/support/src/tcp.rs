//! Finds the users behind the other end of a TCP connection within one network namespace.

use std::fs::File;
use std::io;
use std::net::SocketAddr;

use procfs::FromReadSI;
use procfs::net::{TcpNetEntries, TcpNetEntry, TcpState};
use tokio::task::spawn_blocking;

const IPV4: &str = "/proc/thread-self/net/tcp";

/// A socket of IPv6 can have an IPv4 connection too. A kernel without IPv6 lacks this table.
const IPV6: &str = "/proc/thread-self/net/tcp6";

/// How often the tables are read. The kernel can skip an entry while others come and go.
const ATTEMPTS: usize = 3;

/// The user ids at the other end of a connection. There is at least one.
#[derive(Debug)]
#[non_exhaustive]
pub struct OtherEnd {
    /// The owner of the socket, unless it is closed or has not been accepted yet.
    pub owner: Option<u32>,
    /// The owners of the sockets that listen at its address.
    pub listeners: Vec<u32>,
}

/// Returns the other end of the connection from `local` to `peer`.
///
/// # Errors
///
/// Fails if `/proc` cannot be read, or no process in this thread's network namespace has that end.
///
/// # Cancel safety
///
/// This function is cancel safe.
pub async fn other_end(local: SocketAddr, peer: SocketAddr) -> io::Result<OtherEnd> {
    for table in [IPV4, IPV6].repeat(ATTEMPTS) {
        // Opening selects this thread's network namespace. Reading is slow on a busy host.
        let file = match File::open(table) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && table == IPV6 => continue,
            file => file.map_err(|error| io::Error::other(format!("{table}: {error}")))?,
        };
        let read = spawn_blocking(|| TcpNetEntries::from_read(file, procfs::current_system_info()));
        let TcpNetEntries(sockets) = read.await?.map_err(io::Error::other)?;
        if let Some(found) = find(&sockets, canonical(local), canonical(peer)) {
            return Ok(found);
        }
    }
    Err(io::Error::other(
        "no process in this network namespace has the other end of the connection",
    ))
}

fn find(sockets: &[TcpNetEntry], local: SocketAddr, peer: SocketAddr) -> Option<OtherEnd> {
    let connected = sockets.iter().find(|socket| {
        canonical(socket.local_address) == peer && canonical(socket.remote_address) == local
    })?;
    // A socket that no process has open has no inode, and can be listed as root's.
    let owner = (connected.inode != 0).then_some(connected.uid);
    let listeners = sockets.iter().filter(|socket| {
        let bound = canonical(socket.local_address);
        let is_wildcard = bound.ip().is_unspecified() && bound.port() == peer.port();
        socket.state == TcpState::Listen && (bound == peer || is_wildcard)
    });
    let listeners: Vec<_> = listeners.map(|socket| socket.uid).collect();
    (owner.is_some() || !listeners.is_empty()).then_some(OtherEnd { owner, listeners })
}

fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}
