use bytes::{BufMut, Bytes, BytesMut};

use super::mcast::{Guarantee, PayloadTooLong, check, put_head};
use super::message::{
    self, EventId, NAME_LEN, RequestId, put_len, put_name, put_response, put_u32,
};
use super::{Address, MAX_PAYLOAD};
use crate::corosync::NodeId;
use crate::wire_enum::wire_enum;
use crate::{DecodeError, Fields};

wire_enum! {
    /// The position of a fragment in its message.
    pub enum FragmentType(u32) {
        /// The first fragment.
        First = 1 => "LIBCPG_PARTIAL_FIRST",
        /// An intermediate fragment.
        Continued = 2 => "LIBCPG_PARTIAL_CONTINUED",
        /// The last fragment.
        Last = 3 => "LIBCPG_PARTIAL_LAST",
    }
}

/// PARTIAL_MCAST, request id 12: a fragment of a message that is too long for
/// [`Mcast`](super::Mcast). Answered by INTERRUPT if the membership has changed since the first
/// part was sent.
///
/// | offset | field |
/// |---|---|
/// | 0 | header *of a response* |
/// | 24 | `guarantee` u32 |
/// | 32 | `msglen` u32, of the whole message |
/// | 40 | `fraglen` u32 |
/// | 48 | `type` u32 |
/// | 56 | payload |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PartialMcast {
    guarantee: Guarantee,
    total: u32,
    kind: FragmentType,
    payload: Bytes,
}

impl PartialMcast {
    /// Creates a fragment of a message of `total` bytes.
    ///
    /// # Errors
    ///
    /// Fails if it is longer than [`MAX_PAYLOAD`] or the whole message.
    pub fn new(total: u32, kind: FragmentType, payload: Bytes) -> Result<Self, PayloadTooLong> {
        let total_len = usize::try_from(total).unwrap_or(usize::MAX);
        check(payload.len(), MAX_PAYLOAD.min(total_len))?;
        Ok(Self { guarantee: Guarantee::Agreed, total, kind, payload })
    }

    /// Sets the guarantee, which the daemon ignores.
    #[must_use]
    pub fn with_guarantee(self, guarantee: Guarantee) -> Self {
        Self { guarantee, ..self }
    }

    /// Returns the requested delivery order.
    pub fn guarantee(&self) -> Guarantee {
        self.guarantee
    }

    /// Returns the length of the whole message, in bytes.
    pub fn total(&self) -> u32 {
        self.total
    }

    /// Returns the position of the fragment.
    pub fn kind(&self) -> FragmentType {
        self.kind
    }

    /// Returns the payload.
    pub fn payload(&self) -> &Bytes {
        &self.payload
    }

    pub(super) fn encode_head(&self, out: &mut BytesMut) {
        encode_head(self.guarantee, self.total, self.payload.len(), self.kind, out);
    }
}

/// Appends all but the payload of a fragment of `len` bytes.
pub(super) fn encode_head(
    guarantee: Guarantee,
    total: u32,
    len: usize,
    kind: FragmentType,
    out: &mut BytesMut,
) {
    put_head(RequestId::PartialMcast, 32 + len, out);
    put_u32(guarantee.code(), out);
    put_u32(total, out);
    put_len(len, out);
    put_u32(kind.code(), out);
}

/// PARTIAL_DELIVER_CALLBACK, event id 17: a member has sent a fragment of a message.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `group_name` |
/// | 160 | `msglen` u32, of the whole message |
/// | 168 | `fraglen` u32 |
/// | 176 | `nodeid` u32 |
/// | 184 | `pid` u32 |
/// | 192 | `type` u32 |
/// | 200 | payload |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PartialDeliver {
    /// The group's name, 0 to 128 bytes.
    pub group: Bytes,
    /// The length of the whole message, in bytes.
    pub total: u32,
    /// The process that sent it.
    pub from: Address,
    /// The position of the fragment.
    pub kind: FragmentType,
    /// The fragment's bytes.
    pub payload: Bytes,
}

impl PartialDeliver {
    pub(super) fn encode(&self, out: &mut BytesMut) {
        put_response(EventId::PartialDeliver.code(), NAME_LEN + 40 + self.payload.len(), out);
        put_name(&self.group, out);
        put_u32(self.total, out);
        put_len(self.payload.len(), out);
        put_u32(self.from.node.get(), out);
        put_u32(self.from.pid, out);
        put_u32(self.kind.code(), out);
        out.put_slice(&self.payload);
    }

    pub(super) fn read(mut fields: Fields<'_>, bytes: &Bytes) -> Result<Self, DecodeError> {
        fields.rename("PARTIAL_DELIVER_CALLBACK");
        let group = bytes.slice_ref(message::name(&mut fields)?);
        let total = message::u32(&mut fields, "msglen")?;
        let offset = fields.offset();
        let len = message::u32(&mut fields, "fraglen")?;
        let node = NodeId::new(message::u32(&mut fields, "nodeid")?);
        let pid = message::u32(&mut fields, "pid")?;
        let kind = FragmentType::from(message::u32(&mut fields, "type")?);
        let payload = message::payload(fields, bytes, ("fraglen", len, offset))?;
        Ok(Self { group, total, from: Address { node, pid }, kind, payload })
    }
}
