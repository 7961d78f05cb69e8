//! Replies.

use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};

use super::address::{ENTRY_LEN, entries, put_entry};
use super::message::{self, NAME_LEN, ResponseId, put_len, put_name, put_response, put_u32};
use super::{Address, Iterated, MAX_MEMBERS};
use crate::corosync::NodeId;
use crate::qb::CsError;
use crate::qb::header::ResponseHeader;
use crate::{DecodeError, Fields, Problem};

/// The body of a successful response.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Reply {
    /// Success without data, with the response's id.
    Status(ResponseId),
    /// The id of the daemon's node (LOCAL_GET).
    LocalGet(NodeId),
    /// A group's members.
    Membership(Membership),
    /// The handle of the new iteration.
    IterationInitialize(u64),
    /// The next entry.
    IterationNext(Iterated),
}

/// A message on the response channel.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Response {
    /// The response id. An error may have id 0, whatever the request.
    pub id: ResponseId,
    /// The result of the request.
    pub result: Result<Reply, CsError>,
}

impl Response {
    /// Decodes a message. The body of an error is ignored: it is uninitialised memory.
    ///
    /// # Errors
    ///
    /// Fails if it is not exactly one response, or announces success under an unknown id.
    pub fn decode(bytes: &Bytes) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("response", bytes);
        let header = ResponseHeader::decode(&mut fields)?;
        let id = ResponseId::from(header.id);
        if let Err(error) = header.error.into_result() {
            return Ok(Self { id, result: Err(error) });
        }
        Ok(Self { id, result: Ok(Reply::read(id, fields, bytes)?) })
    }
}

impl Reply {
    pub(super) fn read(
        id: ResponseId,
        mut fields: Fields<'_>,
        bytes: &Bytes,
    ) -> Result<Self, DecodeError> {
        let reply = match id {
            ResponseId::Membership => return Membership::read(fields).map(Self::Membership),
            ResponseId::LocalGet => {
                fields.rename("LOCAL_GET response");
                Self::LocalGet(NodeId::new(message::u32(&mut fields, "local_nodeid")?))
            }
            ResponseId::IterationInitialize => {
                fields.rename("ITERATIONINITIALIZE response");
                Self::IterationInitialize(fields.u64_ne("iteration_handle")?)
            }
            ResponseId::IterationNext => {
                fields.rename("ITERATIONNEXT response");
                let group = bytes.slice_ref(message::name(&mut fields)?);
                let node = NodeId::new(fields.u32_ne("nodeid")?);
                let pid = fields.u32_ne("pid")?;
                Self::IterationNext(Iterated { group, member: Address { node, pid } })
            }
            ResponseId::Unknown(id) => {
                let problem =
                    Problem::Number { found: id.into(), expected: "the id of a response" };
                return Err(fields.error_at("id", 0, problem));
            }
            status => Self::Status(status),
        };
        fields.finish()?;
        Ok(reply)
    }

    /// Appends the message.
    pub fn encode(&self, out: &mut BytesMut) {
        match self {
            Self::Status(id) => put_response(id.code(), 0, out),
            Self::LocalGet(node) => {
                put_response(ResponseId::LocalGet.code(), 8, out);
                put_u32(node.get(), out);
            }
            Self::Membership(reply) => reply.encode(out),
            Self::IterationInitialize(handle) => {
                put_response(ResponseId::IterationInitialize.code(), 8, out);
                out.put_u64_ne(*handle);
            }
            Self::IterationNext(Iterated { group, member }) => {
                put_response(ResponseId::IterationNext.code(), NAME_LEN + 8, out);
                put_name(group, out);
                out.put_u32_ne(member.node.get());
                out.put_u32_ne(member.pid);
            }
        }
    }
}

/// The reply to MEMBERSHIP: a group's members. Empty if the group does not exist.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `member_count` u32 |
/// | 32 | 384 × `nodeid`, `pid`, `reason`, which means nothing |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Membership {
    /// The members.
    pub members: Arc<[Address]>,
}

impl Membership {
    /// The reply's length in bytes.
    pub(super) const LEN: u32 = 32 + 24 * 384;

    pub(super) fn encode(&self, out: &mut BytesMut) {
        let members = self.members.get(..MAX_MEMBERS).unwrap_or(&self.members);
        put_response(ResponseId::Membership.code(), 8 + ENTRY_LEN * MAX_MEMBERS, out);
        put_len(members.len(), out);
        members.iter().for_each(|&member| put_entry(member, 0, out));
        out.put_bytes(0, ENTRY_LEN * (MAX_MEMBERS - members.len()));
    }

    pub(super) fn read(mut fields: Fields<'_>) -> Result<Self, DecodeError> {
        fields.rename("MEMBERSHIP response");
        let offset = fields.offset();
        let found = message::u32(&mut fields, "member_count")?;
        let count = usize::try_from(found).ok().filter(|count| *count <= MAX_MEMBERS);
        let Some(count) = count else {
            let problem = Problem::Number { found: found.into(), expected: "at most 384" };
            return Err(fields.error_at("member_count", offset, problem));
        };
        let members = entries(&mut fields, "member_list", count, |address, _| address)?;
        fields.bytes("member_list", ENTRY_LEN * (MAX_MEMBERS - count))?;
        fields.finish()?;
        Ok(Self { members })
    }
}
