//! The handshake: nine bytes each way.

use std::fmt;

use bytes::{Buf, BufMut, BytesMut};

use super::access::AccessCheck;
use crate::wire_enum::wire_enum;
use crate::{DecodeError, Fields, Problem};

/// Length of a [`HandshakeRequest`] and of a [`HandshakeReply`], in bytes.
pub const HANDSHAKE_LEN: usize = 9;

/// The single byte that a starting daemon sends instead of a reply.
///
/// It has been observed on CLI sockets. It is not known whether HA and event sockets receive it.
pub const UNAVAILABLE: u8 = 13;

/// The bit of the first byte that asks for an access check.
const WANT_CHALLENGE: u8 = 0x80;
/// The bit that, beside it, asks for version 2.
const WANT_CHALLENGE_V2: u8 = 0x40;
/// The bits of the client's kind.
const KIND: u8 = 0x3f;

wire_enum! {
    /// The kind of client, sent in the low six bits of the handshake's first byte.
    pub enum ClientKind(u8) {
        /// A data provider.
        Capi = 3 => "CAPI",
        /// The command line interface, which has a protocol of its own.
        Cli = 4 => "CLI",
        /// The configuration database.
        Cdb = 5 => "CDB",
        /// The management agent API.
        Maapi = 7 => "MAAPI",
        /// A stream.
        Stream = 8 => "STREAM",
        /// A subscriber to events.
        EventManager = 11 => "EVENT_MGR",
        /// A controller of the HA role.
        Ha = 17 => "HA",
    }
}

wire_enum! {
    /// The daemon's answer to a handshake.
    pub enum HandshakeStatus(u8) {
        /// Accepted.
        Ok = 0 => "OK",
        /// The protocol versions are incompatible.
        BadVersion = 1 => "BAD_VSN",
        /// The client's sizes are too small for the daemon's data model.
        BadSizes = 2 => "BAD_SIZES",
    }
}

/// The library's protocol version: ten times the major version plus the minor one.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct ProtocolVersion(pub u16);

/// A library's or daemon's version.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct LibraryVersion {
    /// The major version, as in **7**.8.2.
    pub major: u8,
    /// The minor version, as in 7.**8**.2.
    pub minor: u8,
    /// The patch version, as in 7.8.**2**.
    pub patch: u8,
    /// Zero in every version seen.
    pub rest: u8,
}

/// The limits on the data model's keypaths. HA does not use them, but the daemon checks them.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Sizes {
    /// MAXDEPTH: largest depth of a keypath.
    pub max_depth: u8,
    /// MAXKEYLEN: largest number of keys, plus one.
    pub max_keys: u8,
}

/// The client's 9-byte handshake request.
///
/// | offset | field |
/// |---|---|
/// | 0 | client kind, and to be checked for a secret 0x80 (version 1) or 0xC0 (version 2) |
/// | 1 | protocol version, u16 |
/// | 3 | library version, u32 |
/// | 7 | MAXDEPTH |
/// | 8 | MAXKEYLEN |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct HandshakeRequest {
    /// The kind of client.
    pub kind: ClientKind,
    /// The access check to request, if the client has a secret.
    pub access: Option<AccessCheck>,
    /// The client's protocol version.
    pub protocol: ProtocolVersion,
    /// The client's library version.
    pub library: LibraryVersion,
    /// The largest keypaths that the client supports.
    pub sizes: Sizes,
}

/// The daemon's 9-byte handshake reply.
///
/// | offset | field |
/// |---|---|
/// | 0 | status |
/// | 1 | the daemon's protocol version, u16 |
/// | 3 | the daemon's version, u32 |
/// | 7 | depth the data model needs |
/// | 8 | keys the data model needs |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct HandshakeReply {
    /// Whether the client is admitted.
    pub status: HandshakeStatus,
    /// The protocol the daemon speaks. Not compared if the client is admitted.
    pub protocol: ProtocolVersion,
    /// The daemon's version.
    pub daemon: LibraryVersion,
    /// The sizes the daemon's data model needs.
    pub sizes: Sizes,
}

impl ProtocolVersion {
    /// The version of ConfD 7.8, which this library speaks by default.
    pub const DEFAULT: Self = Self(78);
}

impl LibraryVersion {
    /// 7.8.2, which this library sends by default.
    pub const DEFAULT: Self = Self::new(7, 8, 2);

    /// Creates a version from its three components.
    pub const fn new(major: u8, minor: u8, patch: u8) -> Self {
        Self { major, minor, patch, rest: 0 }
    }
}

impl Sizes {
    /// Zero for both limits, which daemons do not check. The Erlang and Java clients send this.
    pub const UNCHECKED: Self = Self { max_depth: 0, max_keys: 0 };
    /// The limits of libconfd built for ConfD: 20 and 9.
    pub const CONFD: Self = Self { max_depth: 20, max_keys: 9 };
    /// The limits of libconfd built for NSO: 60 and 18.
    pub const NSO: Self = Self { max_depth: 60, max_keys: 18 };
}

impl HandshakeRequest {
    /// Appends the request to `out`.
    pub fn encode(self, out: &mut BytesMut) {
        let access = match self.access {
            None => 0,
            Some(AccessCheck::Md5) => WANT_CHALLENGE,
            Some(AccessCheck::Sha256) => WANT_CHALLENGE | WANT_CHALLENGE_V2,
        };
        let first = self.kind.code() & KIND | access;
        write(out, first, self.protocol, self.library, self.sizes);
    }

    /// Decodes a request of exactly [`HANDSHAKE_LEN`] bytes.
    ///
    /// # Errors
    ///
    /// Fails if the length is wrong, or the version 2 flag is set without an access check.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("handshake request", bytes);
        let first = fields.get("client id", Buf::try_get_u8)?;
        let (protocol, library, sizes) = read(&mut fields)?;
        let access = match (first & WANT_CHALLENGE != 0, first & WANT_CHALLENGE_V2 != 0) {
            (false, false) => None,
            (true, false) => Some(AccessCheck::Md5),
            (true, true) => Some(AccessCheck::Sha256),
            (false, true) => {
                let expected = "the bit 0x40 (access check version 2) beside 0x80 only";
                let problem = Problem::Number { found: first.into(), expected };
                return Err(fields.error_at("client id", 0, problem));
            }
        };
        fields.finish()?;
        let kind = ClientKind::from(first & KIND);
        Ok(Self { kind, access, protocol, library, sizes })
    }
}

impl HandshakeReply {
    /// Appends the reply to `out`.
    pub fn encode(self, out: &mut BytesMut) {
        write(out, self.status.code(), self.protocol, self.daemon, self.sizes);
    }

    /// Decodes a reply of exactly [`HANDSHAKE_LEN`] bytes.
    ///
    /// # Errors
    ///
    /// Fails if the length is wrong or the status is unknown.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("handshake reply", bytes);
        let status = match HandshakeStatus::from(fields.get("status", Buf::try_get_u8)?) {
            HandshakeStatus::Unknown(found) => {
                let expected = "0 (OK), 1 (BAD_VSN) or 2 (BAD_SIZES)";
                let problem = Problem::Number { found: found.into(), expected };
                return Err(fields.error_at("status", 0, problem));
            }
            status => status,
        };
        let (protocol, daemon, sizes) = read(&mut fields)?;
        fields.finish()?;
        Ok(Self { status, protocol, daemon, sizes })
    }
}

impl fmt::Display for ProtocolVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for LibraryVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { major, minor, patch, .. } = self;
        write!(f, "{major}.{minor}.{patch}")
    }
}

fn write(
    out: &mut BytesMut,
    first: u8,
    protocol: ProtocolVersion,
    version: LibraryVersion,
    sizes: Sizes,
) {
    let LibraryVersion { major, minor, patch, rest } = version;
    out.put_u8(first);
    out.put_u16(protocol.0);
    out.put_slice(&[major, minor, patch, rest]);
    out.put_slice(&[sizes.max_depth, sizes.max_keys]);
}

fn read(fields: &mut Fields<'_>) -> Result<(ProtocolVersion, LibraryVersion, Sizes), DecodeError> {
    let protocol = ProtocolVersion(fields.get("protocol version", Buf::try_get_u16)?);
    let [major, minor, patch, rest] = fields.array("version")?;
    let [max_depth, max_keys] = fields.array("sizes")?;
    let version = LibraryVersion { major, minor, patch, rest };
    Ok((protocol, version, Sizes { max_depth, max_keys }))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HA: [u8; 9] = [0x11, 0, 0x4e, 7, 8, 2, 0, 0x14, 9];

    fn request(kind: ClientKind, access: Option<AccessCheck>) -> HandshakeRequest {
        HandshakeRequest {
            kind,
            access,
            protocol: ProtocolVersion::DEFAULT,
            library: LibraryVersion::DEFAULT,
            sizes: Sizes::CONFD,
        }
    }

    #[test]
    fn requests_are_libconfds() {
        let mut out = BytesMut::new();
        request(ClientKind::Ha, None).encode(&mut out);
        assert_eq!(out, &HA[..]);
        request(ClientKind::EventManager, Some(AccessCheck::Md5)).encode(&mut out);
        assert_eq!(out[9..], [0x8b, 0, 0x4e, 7, 8, 2, 0, 0x14, 9]);
        for bytes in out.chunks(9) {
            let mut again = BytesMut::new();
            HandshakeRequest::decode(bytes).unwrap().encode(&mut again);
            assert_eq!(again, bytes[..]);
        }
    }

    #[test]
    fn version_2_of_the_access_check_is_javas() {
        let mut out = BytesMut::new();
        let java = HandshakeRequest {
            kind: ClientKind::Ha,
            access: Some(AccessCheck::Sha256),
            protocol: ProtocolVersion(77),
            library: LibraryVersion::new(7, 7, 1),
            sizes: Sizes::UNCHECKED,
        };
        java.encode(&mut out);
        assert_eq!(out, [0xd1, 0, 0x4d, 7, 7, 1, 0, 0, 0][..]);
        assert_eq!(HandshakeRequest::decode(&out), Ok(java));
        out[0] = 0x51;
        assert_eq!(HandshakeRequest::decode(&out).unwrap_err().field(), "client id");
        // A kind has no room for the bits above it.
        out.clear();
        request(ClientKind::Unknown(0xff), None).encode(&mut out);
        assert_eq!(HandshakeRequest::decode(&out).unwrap().kind, ClientKind::Unknown(0x3f));
    }

    #[test]
    fn replies_round_trip_and_other_statuses_are_refused() {
        for status in [0, 1, 2] {
            let bytes = [status, 0, 66, 6, 6, 0, 0, 60, 18];
            let reply = HandshakeReply::decode(&bytes).unwrap();
            assert_eq!((reply.protocol, reply.sizes), (ProtocolVersion(66), Sizes::NSO));
            assert_eq!(reply.daemon.to_string(), "6.6.0");
            let mut again = BytesMut::new();
            reply.encode(&mut again);
            assert_eq!(again, bytes[..]);
        }
        let error = HandshakeReply::decode(&[13, 0, 66, 6, 6, 0, 0, 60, 18]).unwrap_err();
        assert_eq!((error.field(), error.offset()), ("status", 0));
    }

    #[test]
    fn every_other_length_is_refused() {
        for len in 0..HA.len() {
            assert!(HandshakeRequest::decode(&HA[..len]).is_err(), "{len}");
            assert!(HandshakeReply::decode(&[0; 9][..len]).is_err(), "{len}");
        }
        assert!(HandshakeRequest::decode(&[0; 10]).is_err());
        assert!(HandshakeReply::decode(&[0; 10]).is_err());
    }
}
