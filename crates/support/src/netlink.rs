//! Sends a request to the kernel over netlink.

use std::io;
use std::os::fd::OwnedFd;

use netlink_packet_core::{NetlinkMessage, NetlinkSerializable};
use rustix::net::netlink::SocketAddrNetlink;
use rustix::net::{self, AddressFamily, Protocol, SendFlags, SocketFlags, SocketType};

/// Sends `request` on a new socket, and returns that socket. The protocol `None` is `NETLINK_ROUTE`.
///
/// The kernel answers within this call, so the answer can be read without waiting.
pub(crate) fn send(
    protocol: Option<Protocol>,
    flags: u16,
    mut request: NetlinkMessage<impl NetlinkSerializable>,
) -> io::Result<OwnedFd> {
    request.header.flags = flags;
    request.finalize();
    let mut bytes = vec![0; request.buffer_len()];
    request.serialize(&mut bytes);

    let kernel = net::socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        protocol,
    )?;
    // No process can send to a socket that is connected to the kernel.
    net::connect(&kernel, &SocketAddrNetlink::new(0, 0))?;
    net::send(&kernel, &bytes, SendFlags::empty())?;
    Ok(kernel)
}
