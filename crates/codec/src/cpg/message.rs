//! What messages of the service have in common.

use bytes::{BufMut, Bytes, BytesMut};

use crate::qb::CsError;
use crate::qb::header::{REQUEST_LEN, RESPONSE_LEN, RequestHeader, ResponseHeader};
use crate::wire_enum::wire_enum;
use crate::{DecodeError, Fields, Problem};

wire_enum! {
    /// The id of a request (`MESSAGE_REQ_CPG_*`).
    pub enum RequestId(i32) {
        /// See [`Join`](super::Join).
        Join = 0 => "JOIN",
        /// See [`Leave`](super::Leave).
        Leave = 1 => "LEAVE",
        /// See [`Mcast`](super::Mcast).
        Mcast = 2 => "MCAST",
        /// Lists a group's members.
        Membership = 3 => "MEMBERSHIP",
        /// The id of the daemon's node.
        LocalGet = 4 => "LOCAL_GET",
        /// See [`IterationInitialize`](super::IterationInitialize).
        IterationInitialize = 5 => "ITERATIONINITIALIZE",
        /// The next entry of an iteration.
        IterationNext = 6 => "ITERATIONNEXT",
        /// Ends an iteration.
        IterationFinalize = 7 => "ITERATIONFINALIZE",
        /// Ends events.
        Finalize = 8 => "FINALIZE",
        /// See [`PartialMcast`](super::PartialMcast).
        PartialMcast = 12 => "PARTIAL_MCAST",
    }
}

wire_enum! {
    /// The id of a response (`MESSAGE_RES_CPG_*`, on the response channel).
    pub enum ResponseId(i32) {
        /// The response to JOIN.
        Join = 0 => "JOIN",
        /// The response to LEAVE.
        Leave = 1 => "LEAVE",
        /// The response to MEMBERSHIP.
        Membership = 3 => "MEMBERSHIP",
        /// The response to LOCAL_GET.
        LocalGet = 7 => "LOCAL_GET",
        /// The response to ITERATIONINITIALIZE.
        IterationInitialize = 9 => "ITERATIONINITIALIZE",
        /// The response to ITERATIONNEXT.
        IterationNext = 10 => "ITERATIONNEXT",
        /// The response to ITERATIONFINALIZE.
        IterationFinalize = 11 => "ITERATIONFINALIZE",
        /// The response to FINALIZE.
        Finalize = 12 => "FINALIZE",
        /// The response to PARTIAL_MCAST.
        PartialMcast = 18 => "PARTIAL_MCAST",
    }
}

wire_enum! {
    /// The id of an event (`MESSAGE_RES_CPG_*`, on the event channel).
    pub enum EventId(i32) {
        /// See [`Confchg`](super::Confchg).
        Confchg = 4 => "CONFCHG_CALLBACK",
        /// See [`Deliver`](super::Deliver).
        Deliver = 5 => "DELIVER_CALLBACK",
        /// See [`FlowControl`](super::FlowControl).
        FlowControl = 6 => "FLOW_CONTROL_STATE_SET",
        /// See [`TotemConfchg`](super::TotemConfchg).
        TotemConfchg = 13 => "TOTEM_CONFCHG_CALLBACK",
        /// See [`PartialDeliver`](super::PartialDeliver).
        PartialDeliver = 17 => "PARTIAL_DELIVER_CALLBACK",
    }
}

/// Bytes of a group name on the wire: a length, padding, and room for 128 bytes.
pub(super) const NAME_LEN: usize = 136;

/// Most bytes of a group name on the wire.
const NAME_ROOM: usize = 128;

/// Appends the header of a request with a body of `len` bytes.
pub(super) fn put_request(id: RequestId, len: usize, out: &mut BytesMut) {
    out.reserve(REQUEST_LEN + len);
    out.put_slice(&RequestHeader { id: id.code() }.to_bytes(REQUEST_LEN + len));
}

/// Appends the header of a successful response or an event with a body of `len` bytes.
pub(super) fn put_response(id: i32, len: usize, out: &mut BytesMut) {
    let header = ResponseHeader { id, error: CsError::Ok };
    out.reserve(RESPONSE_LEN + len);
    out.put_slice(&header.to_bytes(RESPONSE_LEN + len));
}

/// Appends a number and its padding.
pub(super) fn put_u32(number: u32, out: &mut impl BufMut) {
    out.put_u32_ne(number);
    out.put_u32_ne(0);
}

/// Appends a length and its padding.
pub(super) fn put_len(len: usize, out: &mut impl BufMut) {
    put_u32(u32::try_from(len).unwrap_or(u32::MAX), out);
}

/// Appends a group name; what is beyond the room for it is cut off.
pub(super) fn put_name(name: &[u8], out: &mut impl BufMut) {
    let name = name.get(..NAME_ROOM).unwrap_or(name);
    put_len(name.len(), out);
    out.put_slice(name);
    out.put_bytes(0, NAME_ROOM - name.len());
}

/// Reads a number and its padding.
#[inline(always)]
pub(super) fn u32(fields: &mut Fields<'_>, field: &'static str) -> Result<u32, DecodeError> {
    let number = fields.u32_ne(field)?;
    fields.skip(4)?;
    Ok(number)
}

/// Reads a group name, which any process of the cluster may have chosen.
#[inline(always)]
pub(super) fn name<'a>(fields: &mut Fields<'a>) -> Result<&'a [u8], DecodeError> {
    let offset = fields.offset();
    let len = u32(fields, "group_name.length")?;
    let room = fields.bytes("group_name", NAME_ROOM)?;
    let name = usize::try_from(len).ok().and_then(|len| room.get(..len));
    name.ok_or_else(|| {
        let problem = Problem::Number { found: len.into(), expected: "at most 128" };
        fields.error_at("group_name.length", offset, problem)
    })
}

/// Reads a payload, which has to be all that is left of the message.
///
/// `fields` reads `message`, and what is returned shares its memory.
#[inline(always)]
pub(super) fn payload(
    fields: Fields<'_>,
    message: &Bytes,
    announced: (&'static str, u32, usize),
) -> Result<Bytes, DecodeError> {
    payload_at(fields, announced).map(|start| message.slice(start..))
}

/// Checks that a payload of the length that was announced, by that field, there, is all that is left
/// of the message. Returns where it begins.
#[inline(always)]
pub(super) fn payload_at(
    mut fields: Fields<'_>,
    (field, len, offset): (&'static str, u32, usize),
) -> Result<usize, DecodeError> {
    let left = fields.rest().len();
    if usize::try_from(len) != Ok(left) {
        let expected = "the length of what follows";
        let problem = Problem::Number { found: len.into(), expected };
        return Err(fields.error_at(field, offset, problem));
    }
    let start = fields.offset();
    fields.skip(left)?;
    fields.finish()?;
    Ok(start)
}
