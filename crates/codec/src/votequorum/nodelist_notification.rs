//! NODELIST_NOTIFICATION: the new membership.

use std::sync::Arc;

use bytes::BufMut;

use super::EventId;
use super::{NodeId, RingId};
use crate::qb::Message;
use crate::qb::layout::Field;
use crate::{DecodeError, Fields, Problem};

/// A membership change, with the new members.
///
/// This is the first event of every membership change. Until the
/// [QUORUM_NOTIFICATION](super::QuorumNotification) that ends it, a quorum device has to poll with
/// the new ring id.
///
/// # Wire format
///
/// NODELIST_NOTIFICATION, id 5.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `context` u64 |
/// | 32 | `ring_id.nodeid` u32 |
/// | 36 | padding |
/// | 40 | `ring_id.seq` u64 |
/// | 48 | `node_list_entries` u32 |
/// | 52 | padding |
/// | 56 | per node: `nodeid` u32 |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct NodelistNotification {
    /// The context given in TRACKSTART.
    pub context: u64,
    /// The new membership's id.
    pub ring_id: RingId,
    /// The members, ordered by id.
    pub nodes: Arc<[NodeId]>,
}

impl NodelistNotification {
    /// Creates a notification.
    pub fn new(context: u64, ring_id: RingId, nodes: impl Into<Arc<[NodeId]>>) -> Self {
        Self { context, ring_id, nodes: nodes.into() }
    }
}

impl Message for NodelistNotification {
    const ID: i32 = EventId::Nodelist.code();
    const NAME: &'static str = "NODELIST_NOTIFICATION";

    #[inline]
    fn body_len(&self) -> usize {
        32 + 4 * self.nodes.len()
    }

    #[inline]
    fn write(&self, out: &mut impl BufMut) {
        out.put_u64_ne(self.context);
        self.ring_id.put(out);
        out.put_u32_ne(u32::try_from(self.nodes.len()).unwrap_or(u32::MAX));
        out.put_u32_ne(0);
        for node in &*self.nodes {
            out.put_u32_ne(node.get());
        }
    }

    #[inline]
    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let mut body = fields.fixed::<32>("body")?;
        let context = body.u64_ne("context")?;
        let ring_id = RingId::take(&mut body, "ring_id")?;
        let entries = Entries::announced(&mut body)?;
        let nodes = entries.read(fields, |&bytes| NodeId::new(u32::from_ne_bytes(bytes)))?;
        Ok(Self { context, ring_id, nodes: nodes.collect() })
    }
}

/// The field `node_list_entries`, before it is checked.
pub(super) struct Entries {
    announced: u32,
    offset: usize,
}

impl Entries {
    /// Reads the field and the padding behind it.
    #[inline(always)]
    pub(super) fn announced(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let offset = fields.offset();
        let announced = fields.u32_ne("node_list_entries")?;
        fields.skip(4)?;
        Ok(Self { announced, offset })
    }

    /// Reads the entries, of `LEN` bytes each; the rest of the message has to be exactly those that
    /// were announced.
    #[inline]
    pub(super) fn read<'a, T, const LEN: usize>(
        self,
        fields: &mut Fields<'a>,
        entry: impl Fn(&[u8; LEN]) -> T + 'a,
    ) -> Result<impl ExactSizeIterator<Item = T> + 'a, DecodeError> {
        let len = fields.rest().len();
        let count = usize::try_from(self.announced).unwrap_or(usize::MAX);
        if count.checked_mul(LEN) != Some(len) {
            let expected = "as many entries as the message has room for";
            let problem = Problem::Number { found: self.announced.into(), expected };
            return Err(fields.error_at("node_list_entries", self.offset, problem));
        }
        // The entries are there, so collecting them allocates no more than the message holds; and does
        // so once, because the length of the iterator is exact.
        let entries = fields.bytes("node_list", len)?.chunks_exact(LEN);
        Ok(entries.map(move |bytes| entry(bytes.try_into().unwrap_or(&[0; LEN]))))
    }
}
