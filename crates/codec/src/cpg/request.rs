//! Requests, except for the bodies of multicasts.

use bitflags::bitflags;
use bytes::{BufMut, Bytes, BytesMut};

use super::message::{self, NAME_LEN, RequestId, put_name, put_request, put_u32};
use super::{Address, FragmentType, GroupName, Guarantee, Mcast, PartialMcast};
use crate::qb::header::{REQUEST_LEN, RequestHeader, ResponseHeader};
use crate::{DecodeError, Fields, Problem};

/// A request from a client.
///
/// These requests have no type of their own. Offsets include the header.
///
/// | request | id | field | response id | field of the response |
/// |---|---|---|---|---|
/// | `MEMBERSHIP` | 3 | `group_name` at 16 | 3 | see `Membership` |
/// | `LOCAL_GET` | 4 | | 7 | `nodeid` u32 at 24 |
/// | `ITERATIONNEXT` | 6 | the handle, u64 at 16 | 10 | see `Iterated` |
/// | `ITERATIONFINALIZE` | 7 | the handle, u64 at 16 | 11 | |
/// | `FINALIZE` | 8 | | 12 | |
///
/// Ids 9 to 11 are the zero-copy requests, which are not supported.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Request {
    /// Joins a group.
    Join(Join),
    /// Leaves the group.
    Leave(Leave),
    /// Sends a message.
    Mcast(Mcast),
    /// Sends a fragment of a message.
    PartialMcast(PartialMcast),
    /// Lists a group's members.
    Membership(GroupName),
    /// Queries the local node's id.
    LocalGet,
    /// Takes a snapshot of groups or members.
    IterationInitialize(IterationInitialize),
    /// Fetches the next entry of a snapshot. The last entry is followed by NO_SECTIONS, and then by
    /// the first again.
    IterationNext(u64),
    /// Releases a snapshot.
    IterationFinalize(u64),
    /// Stops events.
    Finalize,
}

impl Request {
    /// Returns the request's id.
    pub fn id(&self) -> RequestId {
        match self {
            Self::Join(_) => RequestId::Join,
            Self::Leave(_) => RequestId::Leave,
            Self::Mcast(_) => RequestId::Mcast,
            Self::PartialMcast(_) => RequestId::PartialMcast,
            Self::Membership(_) => RequestId::Membership,
            Self::LocalGet => RequestId::LocalGet,
            Self::IterationInitialize(_) => RequestId::IterationInitialize,
            Self::IterationNext(_) => RequestId::IterationNext,
            Self::IterationFinalize(_) => RequestId::IterationFinalize,
            Self::Finalize => RequestId::Finalize,
        }
    }

    /// Appends the message.
    pub fn encode(&self, out: &mut BytesMut) {
        self.encode_head(out);
        out.put_slice(self.body());
    }

    /// Appends all but the [body](Self::body).
    #[inline]
    pub(super) fn encode_head(&self, out: &mut BytesMut) {
        let id = self.id();
        match self {
            Self::Join(request) => request.encode(out),
            Self::Leave(request) => request.encode(out),
            Self::Mcast(request) => request.encode_head(out),
            Self::PartialMcast(request) => request.encode_head(out),
            Self::Membership(group) => {
                put_request(id, NAME_LEN, out);
                put_name(group.as_bytes(), out);
            }
            Self::IterationInitialize(request) => {
                let (kind, name) = request.parts();
                put_request(id, NAME_LEN + 8, out);
                put_name(name, out);
                put_u32(kind, out);
            }
            Self::IterationNext(handle) | Self::IterationFinalize(handle) => {
                put_request(id, 8, out);
                out.put_u64_ne(*handle);
            }
            Self::LocalGet | Self::Finalize => put_request(id, 0, out),
        }
    }

    /// The payload, which comes last.
    #[inline]
    pub(super) fn body(&self) -> &[u8] {
        match self {
            Self::Mcast(request) => request.payload(),
            Self::PartialMcast(request) => request.payload(),
            _ => &[],
        }
    }

    /// Decodes a request.
    ///
    /// A payload that these types cannot hold, such as an empty group name, is treated as malformed.
    /// Trailing bytes of a request without a payload are ignored.
    ///
    /// # Errors
    ///
    /// Fails if the request is truncated, a field is malformed, or the payload's length differs
    /// from the announced one.
    pub fn decode(bytes: &Bytes) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("request", bytes);
        let header = RequestHeader::decode(&mut fields.clone())?;
        let id = RequestId::from(header.id);
        if matches!(id, RequestId::Mcast | RequestId::PartialMcast) {
            ResponseHeader::decode(&mut fields)?;
            return decode_payload(id, fields, bytes);
        }
        fields.skip(REQUEST_LEN)?;
        fields.rename(id.name().unwrap_or("request"));
        let fields = &mut fields;
        let request = match id {
            RequestId::Join => Self::Join(Join {
                group: group(fields, bytes)?,
                pid: message::u32(fields, "pid")?,
                flags: JoinFlags::from_bits_retain(message::u32(fields, "flags")?),
            }),
            RequestId::Leave => Self::Leave(Leave {
                group: group(fields, bytes)?,
                pid: message::u32(fields, "pid")?,
            }),
            RequestId::Membership => Self::Membership(group(fields, bytes)?),
            RequestId::LocalGet => Self::LocalGet,
            RequestId::IterationInitialize => Self::IterationInitialize(IterationInitialize {
                over: read_iteration_type(fields, bytes)?,
            }),
            RequestId::IterationNext => Self::IterationNext(fields.u64_ne("iteration_handle")?),
            RequestId::IterationFinalize => {
                Self::IterationFinalize(fields.u64_ne("iteration_handle")?)
            }
            RequestId::Finalize => Self::Finalize,
            _ => {
                let expected = "the id of a request";
                let problem = Problem::Number { found: header.id.into(), expected };
                return Err(fields.error_at("id", 0, problem));
            }
        };
        Ok(request)
    }
}

fn decode_payload(
    id: RequestId,
    mut fields: Fields<'_>,
    bytes: &Bytes,
) -> Result<Request, DecodeError> {
    fields.rename(id.name().unwrap_or("request"));
    let guarantee = Guarantee::from(message::u32(&mut fields, "guarantee")?);
    let offset = fields.offset();
    let len = message::u32(&mut fields, "msglen")?;
    let at_end = fields.clone();
    let too_long = |_| {
        let expected = "a length that can be sent";
        at_end.error_at("msglen", offset, Problem::Number { found: len.into(), expected })
    };
    if id == RequestId::Mcast {
        let payload = message::payload(fields, bytes, ("msglen", len, offset))?;
        return Ok(Request::Mcast(Mcast::received(payload, guarantee).map_err(too_long)?));
    }
    let offset = fields.offset();
    let fraglen = message::u32(&mut fields, "fraglen")?;
    let kind = FragmentType::from(message::u32(&mut fields, "type")?);
    let payload = message::payload(fields, bytes, ("fraglen", fraglen, offset))?;
    let part = PartialMcast::new(len, kind, payload).map_err(too_long)?;
    Ok(Request::PartialMcast(part.with_guarantee(guarantee)))
}

fn group(fields: &mut Fields<'_>, bytes: &Bytes) -> Result<GroupName, DecodeError> {
    Ok(GroupName::asked(bytes.slice_ref(message::name(fields)?)))
}

/// The name comes first, and counts only for one group. Otherwise libcpg does not write it, so it is
/// whatever was in its memory.
fn read_iteration_type(
    fields: &mut Fields<'_>,
    bytes: &Bytes,
) -> Result<IterationType, DecodeError> {
    let mut named = fields.clone();
    fields.bytes("group_name", NAME_LEN)?;
    let offset = fields.offset();
    Ok(match message::u32(fields, "iteration_type")? {
        1 => IterationType::NameOnly,
        2 => IterationType::OneGroup(group(&mut named, bytes)?),
        3 => IterationType::All,
        found => {
            let problem = Problem::Number { found: found.into(), expected: "1, 2, or 3" };
            return Err(fields.error_at("iteration_type", offset, problem));
        }
    })
}

bitflags! {
    /// Selects optional events for a member.
    #[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
    pub struct JoinFlags: u32 {
        /// Report the current ring after the member's own join. Later rings are always reported.
        #[doc(alias = "CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF")]
        const INITIAL_TOTEM_CONFCHG = 1;
    }
}

/// JOIN, request id 0. The reply is immediate, but the process is a member only once a
/// configuration change lists it.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `group_name` |
/// | 152 | `pid` u32 |
/// | 160 | `flags` u32 |
#[derive(Clone, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_join")]
pub struct Join {
    /// The group name.
    pub group: GroupName,
    /// The process id to report. It must be unique among a node's members of the group.
    pub pid: u32,
    /// The optional events to send.
    pub flags: JoinFlags,
}

/// LEAVE, request id 1. After it the connection is unusable: it can neither send nor join again.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `group_name`, which has to be that of the JOIN |
/// | 152 | `pid` u32 |
#[derive(Clone, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_leave")]
pub struct Leave {
    /// The group name.
    pub group: GroupName,
    /// The process id given in JOIN.
    pub pid: u32,
}

impl Join {
    pub(super) fn encode(&self, out: &mut BytesMut) {
        put_request(RequestId::Join, NAME_LEN + 16, out);
        put_name(self.group.as_bytes(), out);
        put_u32(self.pid, out);
        put_u32(self.flags.bits(), out);
    }
}

impl Leave {
    pub(super) fn encode(&self, out: &mut BytesMut) {
        put_request(RequestId::Leave, NAME_LEN + 8, out);
        put_name(self.group.as_bytes(), out);
        put_u32(self.pid, out);
    }
}

/// Selects whether an iteration lists groups or their members.
#[derive(Clone, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_iteration_type_t")]
pub enum IterationType {
    /// All groups, without members.
    #[doc(alias = "CPG_ITERATION_NAME_ONLY")]
    NameOnly,
    /// The members of one group.
    #[doc(alias = "CPG_ITERATION_ONE_GROUP")]
    OneGroup(GroupName),
    /// The members of all groups.
    #[doc(alias = "CPG_ITERATION_ALL")]
    All,
}

/// ITERATIONINITIALIZE, request id 5. The reply is a handle to a snapshot: a u64 at offset 24.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `group_name` |
/// | 152 | `iteration_type` u32: 1, 2, or 3 |
#[derive(Clone, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_iteration_initialize")]
pub struct IterationInitialize {
    /// The scope of the iteration.
    pub over: IterationType,
}

/// A group, or one of its members, as an iteration lists it.
///
/// # Wire format
///
/// The reply to ITERATIONNEXT.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `group_name` |
/// | 160 | `nodeid` u32 |
/// | 164 | `pid` u32 |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
#[doc(alias = "cpg_iteration_description_t")]
pub struct Iterated {
    /// The group's name, 0 to 128 bytes.
    pub group: Bytes,
    /// The member, or node 0 and pid 0 if only names were requested.
    pub member: Address,
}

impl Iterated {
    /// Creates an entry.
    pub fn new(group: impl Into<Bytes>, member: Address) -> Self {
        Self { group: group.into(), member }
    }
}

impl IterationInitialize {
    /// Returns the iteration type as it is encoded, and the group name.
    pub(super) fn parts(&self) -> (u32, &[u8]) {
        match &self.over {
            IterationType::NameOnly => (1, &[]),
            IterationType::OneGroup(group) => (2, group.as_bytes()),
            IterationType::All => (3, &[]),
        }
    }
}
