//! Asks the kernel's routing tables whether an IPv6 address belongs to this host. See rtnetlink(7).

use std::io;
use std::net::Ipv6Addr;

use netlink_packet_core::{
    DecodeError, NLM_F_REQUEST, NetlinkDeserializable, NetlinkHeader, NetlinkMessage,
    NetlinkPayload, NetlinkSerializable,
};
use netlink_packet_sock_diag::AF_INET6;
use rustix::io::Errno;
use rustix::net::{self, RecvFlags};

use crate::netlink;

const RTM_GETROUTE: u16 = 26;
const RTA_DST: u16 = 1;
const RTN_LOCAL: u8 = 2;

/// The length of `rtmsg`, and where it has `rtm_type`.
const RTMSG_LEN: usize = 12;
const TYPE_OFFSET: usize = 7;

/// The length of an attribute that holds an IPv6 address.
const ATTRIBUTE_LEN: u16 = 20;

/// More than one route takes.
const REPLY_LEN: usize = 8 * 1024;

/// The errors by which the kernel says that it has no route, or one that rejects packets.
const NO_ROUTE: [Errno; 4] = [Errno::NETUNREACH, Errno::HOSTUNREACH, Errno::ACCESS, Errno::INVAL];

/// Whether any interface has `address`, or a route of the type `local` covers it.
///
/// The request names no interface, so the zone of a link-local address does not matter.
pub(super) fn is_local(address: Ipv6Addr) -> io::Result<bool> {
    ask(address).map_err(|error| {
        io::Error::other(format!("cannot ask the kernel for a route over netlink: {error}"))
    })
}

fn ask(destination: Ipv6Addr) -> io::Result<bool> {
    let payload = NetlinkPayload::InnerMessage(GetRoute { destination });
    let request = NetlinkMessage::new(NetlinkHeader::default(), payload);
    let kernel = netlink::send(None, NLM_F_REQUEST, request)?;
    let mut reply = vec![0; REPLY_LEN];
    net::recv(&kernel, &mut *reply, RecvFlags::DONTWAIT)?;
    match NetlinkMessage::<Route>::deserialize(&reply).map_err(io::Error::other)?.payload {
        NetlinkPayload::InnerMessage(route) => Ok(route.kind == RTN_LOCAL),
        NetlinkPayload::Error(error) => match Errno::from_io_error(&error.to_io()) {
            Some(errno) if NO_ROUTE.contains(&errno) => Ok(false),
            _ => Err(error.to_io()),
        },
        other => Err(io::Error::other(format!("unexpected answer {other:?}"))),
    }
}

struct GetRoute {
    destination: Ipv6Addr,
}

impl NetlinkSerializable for GetRoute {
    fn message_type(&self) -> u16 {
        RTM_GETROUTE
    }

    fn buffer_len(&self) -> usize {
        RTMSG_LEN + usize::from(ATTRIBUTE_LEN)
    }

    fn serialize(&self, buffer: &mut [u8]) {
        let prefix_len = 128;
        let mut bytes = vec![AF_INET6, prefix_len];
        bytes.resize(RTMSG_LEN, 0);
        bytes.extend(ATTRIBUTE_LEN.to_ne_bytes());
        bytes.extend(RTA_DST.to_ne_bytes());
        bytes.extend(self.destination.octets());
        buffer.copy_from_slice(&bytes);
    }
}

#[derive(Debug)]
struct Route {
    kind: u8,
}

impl NetlinkDeserializable for Route {
    type Error = DecodeError;

    fn deserialize(_: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        Ok(Self { kind: *payload.get(TYPE_OFFSET).ok_or("the answer is too short")? })
    }
}
