use bytes::{BufMut, Bytes, BytesMut};

use super::message::{self, NAME_LEN, RequestId, put_name, put_request, put_u32};
use super::{
    FragmentType, GroupName, Guarantee, IterationInitialize, IterationType, Join, JoinFlags, Leave,
    Mcast, PartialMcast,
};
use crate::qb::header::{REQUEST_LEN, RequestHeader, ResponseHeader};
use crate::{DecodeError, Fields, Problem};

/// A request from a client.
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
    /// A payload that would harm the daemon is treated as malformed. Trailing bytes of a request
    /// without a payload are ignored.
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
            RequestId::IterationInitialize => {
                Self::IterationInitialize(IterationInitialize { over: over(fields, bytes)? })
            }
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
fn over(fields: &mut Fields<'_>, bytes: &Bytes) -> Result<IterationType, DecodeError> {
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
