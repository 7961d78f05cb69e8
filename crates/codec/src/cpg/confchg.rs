use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use super::address::{ENTRY_LEN, entries, put_entry};
use super::message::{self, EventId, NAME_LEN, put_len, put_name, put_response};
use super::{Address, Reason};
use crate::{DecodeError, Fields, Problem};

/// CONFCHG_CALLBACK, event id 4: processes have joined or left the group.
///
/// The lists are not in the same order as their counts.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `group_name` |
/// | 160 | `member_list_entries` u32 |
/// | 168 | `joined_list_entries` u32 |
/// | 176 | `left_list_entries` u32 |
/// | 184 | members, then those that left, then those that joined: `nodeid`, `pid`, `reason` |
#[derive(Clone, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_confchg_fn_t")]
pub struct Confchg {
    /// The group's name, 0 to 128 bytes.
    pub group: Bytes,
    /// The current members, ordered by node and process id.
    pub members: Arc<[Address]>,
    /// The processes that joined, with the reasons.
    pub joined: Arc<[(Address, Reason)]>,
    /// The processes that left, with the reasons.
    pub left: Arc<[(Address, Reason)]>,
}

impl Confchg {
    pub(super) fn encode(&self, out: &mut BytesMut) {
        let Self { group, members, joined, left } = self;
        let entries = members.len() + joined.len() + left.len();
        put_response(EventId::Confchg.code(), NAME_LEN + 24 + ENTRY_LEN * entries, out);
        put_name(group, out);
        [members.len(), joined.len(), left.len()].into_iter().for_each(|len| put_len(len, out));
        members.iter().for_each(|&member| put_entry(member, 0, out));
        for &(address, reason) in left.iter().chain(&**joined) {
            put_entry(address, reason.code(), out);
        }
    }

    pub(super) fn read(mut fields: Fields<'_>, bytes: &Bytes) -> Result<Self, DecodeError> {
        fields.rename("CONFCHG_CALLBACK");
        let group = bytes.slice_ref(message::name(&mut fields)?);
        let offset = fields.offset();
        let mut count = |field| message::u32(&mut fields, field);
        let members = count("member_list_entries")?;
        let joined = count("joined_list_entries")?;
        let left = count("left_list_entries")?;
        let announced = u64::from(members) + u64::from(joined) + u64::from(left);
        if announced.checked_mul(ENTRY_LEN as u64) != Some(fields.rest().len() as u64) {
            let expected = "as many entries as the message has room for";
            let problem = Problem::Number { found: announced.into(), expected };
            return Err(fields.error_at("member_list_entries", offset, problem));
        }
        let [members, joined, left] =
            [members, joined, left].map(|n| usize::try_from(n).unwrap_or(usize::MAX));
        let pair = |address, reason| (address, reason);
        let members = entries(&mut fields, "member_list", members, |address, _| address)?;
        let left = entries(&mut fields, "left_list", left, pair)?;
        let joined = entries(&mut fields, "joined_list", joined, pair)?;
        fields.finish()?;
        Ok(Self { group, members, joined, left })
    }
}
