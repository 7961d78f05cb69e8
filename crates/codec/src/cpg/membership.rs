use std::sync::Arc;

use bytes::{BufMut, BytesMut};

use super::address::{ENTRY_LEN, entries, put_entry};
use super::message::{self, ResponseId, put_len, put_response};
use super::{Address, MAX_MEMBERS};
use crate::{DecodeError, Fields, Problem};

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
    /// Bytes of the reply.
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
