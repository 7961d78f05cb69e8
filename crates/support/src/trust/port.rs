//! The users behind a TCP port of this host.

use std::io;
use std::io::ErrorKind::{AddrNotAvailable, InvalidInput, NetworkUnreachable};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use futures_timer::Delay;
use tokio::net::TcpStream;
use tokio::task::yield_now;

use super::{Refusal, route};
use crate::tcp::{self, State};

/// How often to look without a pause. An idle daemon accepts sooner than a timer could expire.
const QUICK_LOOKS: u64 = 8;

const LONGEST_PAUSE: Duration = Duration::from_millis(20);

/// How often a connection without another end is replaced, after pauses that double from 1 ms.
const RECONNECTS: u32 = 8;

/// Passes the user that listens to `require`, and then the one that accepts, unless they are remote.
///
/// A listener with a full backlog can answer with a SYN cookie, and then drop the last ACK. It keeps no
/// trace of that connection, and only data would revive it. So this replaces `stream` with a new one.
pub(super) async fn check(
    stream: &mut TcpStream,
    require: impl Fn(u32) -> Result<(), Refusal>,
) -> Result<(), Refusal> {
    let peer = peer_of(stream)?;
    if !is_local(stream.local_addr().map_err(Refusal::Unknown)?, peer)? {
        return Ok(());
    }
    let mut pauses = (0..RECONNECTS).map(|attempt| Duration::from_millis(1 << attempt));
    loop {
        let listener = tcp::listener(peer).map_err(Refusal::NoNetlink)?;
        listener.and_then(|listener| listener.owner).map_or(Ok(()), &require)?;
        if let Some(uid) = accepting_user(stream).await? {
            return require(uid);
        }
        // The lookup above misses a listener that is bound to a device.
        let is_listening =
            !tcp::listeners(Some(peer.port())).map_err(Refusal::NoNetlink)?.is_empty();
        let Some(pause) = pauses.next().filter(|_| is_listening) else {
            return Err(Refusal::Unknown(io::Error::other(
                "no socket in this network namespace is the other end of the connection",
            )));
        };
        Delay::new(pause).await;
        *stream = TcpStream::connect(peer).await.map_err(Refusal::Unknown)?;
    }
}

/// Waits until the connection is accepted, and returns by whom. `None` if it has no other end here.
async fn accepting_user(stream: &TcpStream) -> Result<Option<u32>, Refusal> {
    let local = stream.local_addr().map_err(Refusal::Unknown)?;
    let peer = peer_of(stream)?;
    let mut looks = 0;
    loop {
        let Some(other_end) = tcp::other_end(local, peer).map_err(Refusal::NoNetlink)? else {
            return peer_of(stream).map(|_| None);
        };
        match (other_end.owner, other_end.state) {
            (Some(uid), _) => return Ok(Some(uid)),
            (None, State::SynReceived | State::Established) => looks += 1,
            (None, _) => return Err(Refusal::Closed),
        }
        if looks <= QUICK_LOOKS {
            yield_now().await;
        } else {
            // The kernel signals no acceptance. Like any I/O, it takes real time, even if the
            // runtime's clock is paused.
            Delay::new(Duration::from_millis(looks - QUICK_LOOKS).min(LONGEST_PAUSE)).await;
        }
    }
}

/// A connection that was reset has no peer.
fn peer_of(stream: &TcpStream) -> Result<SocketAddr, Refusal> {
    stream.peer_addr().map_err(|_| Refusal::Closed)
}

/// Whether the connection from `local` to `peer` goes to an address of this host.
///
/// Only the address decides, because a listener can keep the other end from existing. For IPv4 this
/// does without netlink, so that a sandbox can still reach a remote daemon.
fn is_local(local: SocketAddr, peer: SocketAddr) -> Result<bool, Refusal> {
    match peer.ip().to_canonical() {
        ip if ip.is_loopback() || ip == local.ip().to_canonical() => Ok(true),
        ip @ IpAddr::V4(_) => can_send_from(ip, peer.port()).map_err(Refusal::Unknown),
        IpAddr::V6(ip) => route::is_local(ip).map_err(Refusal::NoNetlink),
    }
}

/// Whether IPv4 takes `ip` for its own. With `ip_nonlocal_bind`, only connecting tells. Sends nothing.
fn can_send_from(ip: IpAddr, port: u16) -> io::Result<bool> {
    match UdpSocket::bind((ip, 0)).and_then(|socket| socket.connect((ip, port))) {
        Ok(()) => Ok(true),
        Err(error)
            if matches!(error.kind(), AddrNotAvailable | NetworkUnreachable | InvalidInput) =>
        {
            Ok(false)
        }
        Err(error) => Err(io::Error::other(format!("cannot tell whether it is local: {error}"))),
    }
}
