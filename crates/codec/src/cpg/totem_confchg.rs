use std::sync::Arc;

use bytes::{Buf, BufMut, BytesMut};

use super::message::{self, EventId, put_response, put_u32};
use crate::corosync::{NodeId, RingId};
use crate::{DecodeError, Fields, Problem};

/// A change of the ring, which is corosync's node membership.
///
/// It follows the group configuration changes that it caused, and is also sent to connections that
/// have not joined a group.
///
/// # Wire format
///
/// TOTEM_CONFCHG_CALLBACK, event id 13.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `ring_id.nodeid` u32 |
/// | 32 | `ring_id.seq` u64 |
/// | 40 | `member_list_entries` u32 |
/// | 44 | per node: `nodeid` u32 |
/// | | 4 bytes of padding |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
#[doc(alias = "cpg_totem_confchg_fn_t")]
pub struct TotemConfchg {
    /// The new ring.
    pub ring_id: RingId,
    /// The nodes in it.
    pub nodes: Arc<[NodeId]>,
}

impl TotemConfchg {
    /// Creates a change.
    pub fn new(ring_id: RingId, nodes: impl Into<Arc<[NodeId]>>) -> Self {
        Self { ring_id, nodes: nodes.into() }
    }

    pub(super) fn encode(&self, out: &mut BytesMut) {
        put_response(EventId::TotemConfchg.code(), 24 + 4 * self.nodes.len(), out);
        put_u32(self.ring_id.node.get(), out);
        out.put_u64_ne(self.ring_id.seq);
        out.put_u32_ne(u32::try_from(self.nodes.len()).unwrap_or(u32::MAX));
        self.nodes.iter().for_each(|node| out.put_u32_ne(node.get()));
        out.put_u32_ne(0);
    }

    pub(super) fn read(mut fields: Fields<'_>) -> Result<Self, DecodeError> {
        fields.rename("TOTEM_CONFCHG_CALLBACK");
        let node = NodeId::new(message::u32(&mut fields, "ring_id.nodeid")?);
        let seq = fields.u64_ne("ring_id.seq")?;
        let offset = fields.offset();
        let count = fields.u32_ne("member_list_entries")?;
        let left = fields.rest().len();
        let len = usize::try_from(count).ok().and_then(|count| count.checked_mul(4));
        let Some(len) = len.filter(|len| len.checked_add(4) == Some(left)) else {
            let expected = "as many entries as the message has room for";
            let problem = Problem::Number { found: count.into(), expected };
            return Err(fields.error_at("member_list_entries", offset, problem));
        };
        let nodes = fields.bytes("member_list", len)?.chunks_exact(4);
        let nodes = nodes.map(|mut node| NodeId::new(node.try_get_u32_ne().unwrap_or_default()));
        let nodes = nodes.collect();
        fields.skip(4)?;
        fields.finish()?;
        Ok(Self { ring_id: RingId::new(node, seq), nodes })
    }
}
