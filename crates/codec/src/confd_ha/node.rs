//! An HA node: its id and its address.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use bytes::Bytes;

use super::NodeId;
use super::term::{Head, RawTerm, TermReader, TermWriter};
use crate::DecodeError;

/// The name of an address in errors.
const ADDRESS: &str = "address";

/// An HA node's id and address.
#[doc(alias = "confd_ha_node")]
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Node {
    /// The node's id.
    pub id: NodeId,
    /// The node's address.
    pub address: Address,
}

impl Node {
    /// Creates a node from its id and address.
    ///
    /// Give an IP address without a port. Any other string, such as a host name or `10.0.0.1:4569`,
    /// becomes an [`Address::Text`], which only a daemon with an external IPC driver can reach.
    pub fn new(id: impl Into<NodeId>, address: impl Into<Address>) -> Self {
        Self { id: id.into(), address: address.into() }
    }

    /// Appends the node to a term.
    pub fn write(&self, writer: &mut TermWriter<'_>) {
        writer.tuple(2);
        self.id.write(writer);
        self.address.write(writer);
    }

    /// Reads a node at nesting level `depth`.
    ///
    /// # Errors
    ///
    /// Fails if it is not a tuple that starts with a node id and an address.
    #[inline]
    pub fn read(reader: &mut TermReader<'_>, depth: usize) -> Result<Self, DecodeError> {
        let extra_elements = reader.tuple_of("node", 2)?;
        let id = NodeId::read(reader, depth + 1)?;
        let address = Address::read(reader, depth + 1)?;
        if extra_elements > 0 {
            reader.skip_elements("node", extra_elements, depth + 1)?;
        }
        Ok(Self { id, address })
    }
}

/// Formats the id and the address, as in `node1 at 10.0.0.1`.
impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.id, self.address)
    }
}

/// The address of an HA node. There is no port: nodes use the HA port their daemons are configured
/// with.
///
/// | variant | term | C |
/// |---|---|---|
/// | `V4` | `{A,B,C,D}` | `AF_INET` |
/// | `V6` | `{H1,..,H8}` | `AF_INET6` |
/// | `Text` | `<<bytes>>` | `AF_UNSPEC`, for external IPC |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Address {
    /// IPv4.
    V4(Ipv4Addr),
    /// IPv6.
    V6(Ipv6Addr),
    /// An address that the daemon's external IPC driver interprets.
    Text(Bytes),
    /// Any other term, preserved unchanged. libconfd ignores such an address.
    Other(RawTerm),
}

impl Address {
    /// Appends the address to a term.
    pub fn write(&self, writer: &mut TermWriter<'_>) {
        match self {
            Self::V4(address) => write_ipv4(writer, *address),
            Self::V6(address) => write_ipv6(writer, *address),
            Self::Text(text) => writer.binary(text),
            Self::Other(term) => writer.raw(term),
        }
    }

    /// Reads an address at nesting level `depth`.
    ///
    /// # Errors
    ///
    /// Fails if the input is not a term, or is a tuple whose size is neither 4 nor 8.
    #[inline]
    pub fn read(reader: &mut TermReader<'_>, depth: usize) -> Result<Self, DecodeError> {
        match Self::take(reader) {
            Some(address) => Ok(address),
            None => Self::read_other(reader, depth),
        }
    }

    /// The fast path for the usual encodings. Consumes nothing if the address has another one.
    #[inline(always)]
    pub(super) fn take(reader: &mut TermReader<'_>) -> Option<Self> {
        if let Some(octets) = reader.take_octets() {
            return Some(Self::V4(octets.into()));
        }
        if let Some(text) = reader.take_binary() {
            return Some(Self::Text(reader.slice(text)));
        }
        reader.take_segments().map(|segments| Self::V6(segments.into()))
    }

    /// The slow path: an IP address in an unusual encoding, or an unknown term.
    fn read_other(reader: &mut TermReader<'_>, depth: usize) -> Result<Self, DecodeError> {
        let offset = reader.offset();
        match reader.peek(ADDRESS)? {
            Head::Tuple(4) => read_ipv4(reader, ADDRESS).map(Self::V4),
            Head::Tuple(8) => read_ipv6(reader, ADDRESS).map(Self::V6),
            Head::Tuple(arity) => {
                let expected = "a tuple of 4 or 8 elements";
                Err(reader.number(ADDRESS, offset, arity.into(), expected))
            }
            _ => RawTerm::read(reader, ADDRESS, depth).map(Self::Other),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::V4(address) => address.fmt(f),
            Self::V6(address) => address.fmt(f),
            Self::Text(text) => String::from_utf8_lossy(text).fmt(f),
            Self::Other(term) => term.fmt(f),
        }
    }
}

impl From<IpAddr> for Address {
    fn from(address: IpAddr) -> Self {
        match address {
            IpAddr::V4(address) => Self::V4(address),
            IpAddr::V6(address) => Self::V6(address),
        }
    }
}

impl From<Ipv4Addr> for Address {
    fn from(address: Ipv4Addr) -> Self {
        Self::V4(address)
    }
}

impl From<Ipv6Addr> for Address {
    fn from(address: Ipv6Addr) -> Self {
        Self::V6(address)
    }
}

/// Parses an IP address. Anything else, including a host name or an address with a port, becomes
/// [`Address::Text`].
impl From<&str> for Address {
    fn from(text: &str) -> Self {
        IpAddr::from_str(text)
            .map_or_else(|_| Self::Text(Bytes::copy_from_slice(text.as_bytes())), Self::from)
    }
}

/// Appends `{A,B,C,D}`.
pub(super) fn write_ipv4(writer: &mut TermWriter<'_>, address: Ipv4Addr) {
    writer.tuple(4);
    for octet in address.octets() {
        writer.integer(octet.into());
    }
}

/// Appends `{H1,..,H8}`.
pub(super) fn write_ipv6(writer: &mut TermWriter<'_>, address: Ipv6Addr) {
    writer.tuple(8);
    for segment in address.segments() {
        writer.integer(segment.into());
    }
}

/// Reads `{A,B,C,D}`.
#[inline]
pub(super) fn read_ipv4(
    reader: &mut TermReader<'_>,
    field: &'static str,
) -> Result<Ipv4Addr, DecodeError> {
    expect_arity(reader, field, 4, "a tuple of 4 elements")?;
    let mut octets = [0; 4];
    for octet in &mut octets {
        *octet = reader.octet(field)?;
    }
    Ok(octets.into())
}

/// Reads `{H1,..,H8}`.
#[inline]
pub(super) fn read_ipv6(
    reader: &mut TermReader<'_>,
    field: &'static str,
) -> Result<Ipv6Addr, DecodeError> {
    expect_arity(reader, field, 8, "a tuple of 8 elements")?;
    let mut segments = [0u16; 8];
    for segment in &mut segments {
        *segment = reader.integer(field, "an integer from 0 to 65535")?;
    }
    Ok(segments.into())
}

#[inline]
fn expect_arity(
    reader: &mut TermReader<'_>,
    field: &'static str,
    arity: u32,
    expected: &'static str,
) -> Result<(), DecodeError> {
    let offset = reader.offset();
    let found = reader.tuple(field)?;
    if found == arity {
        return Ok(());
    }
    Err(reader.number(field, offset, found.into(), expected))
}
