//! Asks the kernel's `sock_diag` about the TCP sockets of this thread's network namespace.
//!
//! The kernel selects the sockets, and needs no privilege for that. A lookup takes microseconds. A list
//! of connections blocks while the kernel walks its table, which takes milliseconds on a busy host.
//!
//! An IPv4 address is always given as such, even if its socket is of IPv6.

use std::io;
use std::net::SocketAddr;

use netlink_packet_core::{
    DecodeError, NLM_F_DUMP, NLM_F_REQUEST, NetlinkDeserializable, NetlinkHeader, NetlinkMessage,
    NetlinkPayload, Parseable,
};
use netlink_packet_sock_diag::inet::{
    ExtensionFlags, InetRequest, InetResponseHeader, SocketId, StateFlags,
};
use netlink_packet_sock_diag::{
    AF_INET, AF_INET6, IPPROTO_TCP, SockDiagMessage, TCP_ESTABLISHED, TCP_LISTEN, TCP_SYN_RECV,
    TCP_SYN_SENT,
};
use rustix::net::{self, RecvFlags};

use crate::netlink;

/// The kernel's longest datagram of a list.
const DATAGRAM_LEN: usize = 32 * 1024;

/// Where `inet_diag_msg` has `idiag_retrans`.
const UNANSWERED_OFFSET: usize = 3;

/// The cookie of a request that matches any socket.
const NO_COOKIE: [u8; 8] = [0xff; 8];

/// A TCP socket.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Socket {
    /// Its own address.
    pub local: SocketAddr,
    /// The address of its other end, which is unspecified for a listener.
    pub remote: SocketAddr,
    /// How far its connection has come.
    pub state: State,
    /// The user that has created or accepted it. `None` before it is accepted, and after it is closed.
    pub owner: Option<u32>,
    /// As in `/proc/PID/fd`. Zero if it has no owner.
    pub inode: u64,
    /// The retransmissions, or else the probes, since the last acknowledgement. Probes also count
    /// what a local firewall has dropped.
    pub unanswered: u8,
}

/// The state of a [`Socket`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum State {
    /// `LISTEN`.
    Listen,
    /// `SYN-SENT`.
    SynSent,
    /// `SYN-RECEIVED`.
    SynReceived,
    /// `ESTABLISHED`.
    Established,
    /// Either end has closed the connection.
    Closing,
}

/// Looks up the socket at `local` that is connected to `remote`, unless it is bound to a device.
///
/// # Errors
///
/// Fails if the kernel cannot be asked, as in a sandbox without netlink.
fn connection(local: SocketAddr, remote: SocketAddr) -> io::Result<Option<Socket>> {
    Ok(look_up(local, remote)?.filter(|socket| socket.state != State::Listen))
}

/// Returns the other end of the connection from `local` to `peer`, if this network namespace has it.
///
/// # Errors
///
/// Fails if the kernel cannot be asked.
pub fn other_end(local: SocketAddr, peer: SocketAddr) -> io::Result<Option<Socket>> {
    if let Some(found) = connection(peer, local)? {
        return Ok(Some(found));
    }
    // Only a list has the sockets that are bound to a device, as in a VRF.
    let candidates = list(StateFlags::all() - StateFlags::LISTEN, peer.port(), local.port())?;
    let ends = (canonical(peer), canonical(local));
    Ok(candidates.into_iter().find(|socket| (socket.local, socket.remote) == ends))
}

/// Looks up the listener that would get a connection to `address`, unless it is bound to a device.
///
/// The listeners that share an address with `SO_REUSEPORT` have one owner. This is any of them.
///
/// # Errors
///
/// Fails if the kernel cannot be asked.
pub fn listener(address: SocketAddr) -> io::Result<Option<Socket>> {
    // No connection comes from port 0.
    look_up(address, SocketAddr::new(address.ip(), 0))
}

/// Lists the listeners at `port`, or at all ports.
///
/// # Errors
///
/// Fails if the kernel cannot be asked.
pub fn listeners(port: Option<u16>) -> io::Result<Vec<Socket>> {
    list(StateFlags::LISTEN, port.unwrap_or(0), 0)
}

/// Lists the sockets that have `port` at either end, and are established or have sent a SYN.
///
/// # Errors
///
/// Fails if the kernel cannot be asked.
pub fn connections(port: u16) -> io::Result<Vec<Socket>> {
    let states = || StateFlags::ESTABLISHED | StateFlags::SYN_SENT;
    let mut sockets = list(states(), port, 0)?;
    let outgoing = list(states(), 0, port)?;
    sockets.extend(outgoing.into_iter().filter(|socket| socket.local.port() != port));
    Ok(sockets)
}

/// Returns the socket at `local` that would get a segment from `remote`.
fn look_up(local: SocketAddr, remote: SocketAddr) -> io::Result<Option<Socket>> {
    let local = canonical(local);
    let remote = canonical(remote);
    let id = SocketId {
        source_port: local.port(),
        destination_port: remote.port(),
        source_address: local.ip(),
        destination_address: remote.ip(),
        interface_id: 0,
        cookie: NO_COOKIE,
    };
    match ask(NLM_F_REQUEST, StateFlags::all(), id) {
        Ok(mut sockets) => Ok(sockets.pop()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(failed(&error)),
    }
}

/// Lists the sockets of both families. Port 0 matches any.
fn list(states: StateFlags, local_port: u16, remote_port: u16) -> io::Result<Vec<Socket>> {
    let mut sockets = Vec::new();
    for any in [SocketId::new_v4(), SocketId::new_v6()] {
        let id = SocketId { source_port: local_port, destination_port: remote_port, ..any };
        let found = ask(NLM_F_REQUEST | NLM_F_DUMP, states.clone(), id);
        sockets.extend(found.map_err(|error| failed(&error))?);
    }
    Ok(sockets)
}

/// Sends one request, and reads its whole answer.
fn ask(flags: u16, states: StateFlags, socket_id: SocketId) -> io::Result<Vec<Socket>> {
    let family = if socket_id.source_address.is_ipv4() { AF_INET } else { AF_INET6 };
    let extensions = ExtensionFlags::empty();
    let request = InetRequest { family, protocol: IPPROTO_TCP, extensions, states, socket_id };
    let request = NetlinkMessage::from(SockDiagMessage::InetRequest(request));
    let kernel = netlink::send(Some(net::netlink::SOCK_DIAG), flags, request)?;

    let mut sockets = Vec::new();
    let mut datagram = vec![0; DATAGRAM_LEN];
    loop {
        // The kernel has answered within the previous call.
        let (len, _) = net::recv(&kernel, &mut *datagram, RecvFlags::DONTWAIT)?;
        let mut rest = datagram.split_at(len).0;
        while !rest.is_empty() {
            let message = NetlinkMessage::<Socket>::deserialize(rest).map_err(io::Error::other)?;
            rest = rest.get(message.header.length.next_multiple_of(4) as usize..).unwrap_or(&[]);
            match message.payload {
                NetlinkPayload::InnerMessage(socket) => sockets.push(socket),
                NetlinkPayload::Done(done) if done.code == 0 => return Ok(sockets),
                NetlinkPayload::Done(done) => return Err(io::Error::from_raw_os_error(-done.code)),
                NetlinkPayload::Error(error) => return Err(error.to_io()),
                other => return Err(io::Error::other(format!("unexpected answer {other:?}"))),
            }
        }
        if flags & NLM_F_DUMP == 0 {
            return Ok(sockets);
        }
    }
}

fn failed(error: &io::Error) -> io::Error {
    io::Error::other(format!("cannot ask the kernel's sock_diag over netlink: {error}"))
}

fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

impl NetlinkDeserializable for Socket {
    type Error = DecodeError;

    fn deserialize(_: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        let InetResponseHeader { state, socket_id: id, uid, inode, .. } =
            InetResponseHeader::parse(payload)?;
        Ok(Self {
            local: canonical(SocketAddr::new(id.source_address, id.source_port)),
            remote: canonical(SocketAddr::new(id.destination_address, id.destination_port)),
            state: match state {
                TCP_LISTEN => State::Listen,
                TCP_SYN_SENT => State::SynSent,
                TCP_SYN_RECV => State::SynReceived,
                TCP_ESTABLISHED => State::Established,
                _ => State::Closing,
            },
            // A socket that no process has open can be listed as root's.
            owner: (inode != 0).then_some(uid),
            inode: inode.into(),
            // The parsed header has this count for retransmissions only.
            unanswered: *payload.get(UNANSWERED_OFFSET).ok_or("the answer is too short")?,
        })
    }
}
