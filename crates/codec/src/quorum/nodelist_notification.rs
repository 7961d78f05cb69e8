//! V1_NODELIST_NOTIFICATION: the membership has changed, and how.

use std::sync::Arc;

use bytes::BufMut;

use super::EventId;
use super::lists::{Count, TAIL, put_count, put_list};
use crate::corosync::{NodeId, RingId};
use crate::qb::Message;
use crate::qb::layout::Field;
use crate::{DecodeError, Fields};

/// A membership change: the new members, and the nodes that joined and left.
///
/// This is the first event of every membership change. In the initial state, both lists are empty.
///
/// A node that is in [`joined`](Self::joined) *and* in [`left`](Self::left) has restarted, or was
/// partitioned from this node. If all other nodes are in both lists, this node was the one
/// isolated.
///
/// # Wire format
///
/// V1_NODELIST_NOTIFICATION, event id 7.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `ring_id.nodeid` u32 |
/// | 28 | padding |
/// | 32 | `ring_id.seq` u64 |
/// | 40 | `member_list_entries` u32 |
/// | 44 | padding |
/// | 48 | `joined_list_entries` u32 |
/// | 52 | padding |
/// | 56 | `left_list_entries` u32 |
/// | 60 | members, joined, left, each: `nodeid` u32 |
/// | | 4 bytes of padding |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct NodelistNotification {
    /// The new membership's id.
    pub ring_id: RingId,
    /// The members, ordered by id.
    pub members: Arc<[NodeId]>,
    /// The nodes that joined.
    pub joined: Arc<[NodeId]>,
    /// The nodes that left.
    pub left: Arc<[NodeId]>,
}

impl NodelistNotification {
    /// Creates a notification.
    pub fn new(
        ring_id: RingId,
        members: impl Into<Arc<[NodeId]>>,
        joined: impl Into<Arc<[NodeId]>>,
        left: impl Into<Arc<[NodeId]>>,
    ) -> Self {
        Self { ring_id, members: members.into(), joined: joined.into(), left: left.into() }
    }
}

impl Message for NodelistNotification {
    const ID: i32 = EventId::Nodelist.code();
    const NAME: &'static str = "V1_NODELIST_NOTIFICATION";

    fn body_len(&self) -> usize {
        36 + 4 * (self.members.len() + self.joined.len() + self.left.len()) + TAIL
    }

    fn write(&self, out: &mut impl BufMut) {
        self.ring_id.put(out);
        put_count(&self.members, out);
        out.put_u32_ne(0);
        put_count(&self.joined, out);
        out.put_u32_ne(0);
        put_count(&self.left, out);
        put_list(&self.members, out);
        put_list(&self.joined, out);
        put_list(&self.left, out);
        out.put_bytes(0, TAIL);
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let ring_id = RingId::take(fields, "ring_id")?;
        let members = Count::read(fields, "member_list_entries")?;
        fields.skip(4)?;
        let joined = Count::read(fields, "joined_list_entries")?;
        fields.skip(4)?;
        let left = Count::read(fields, "left_list_entries")?;
        let members = members.list(fields)?;
        let joined = joined.list(fields)?;
        let left = left.list(fields)?;
        fields.skip(TAIL)?;
        Ok(Self { ring_id, members, joined, left })
    }
}
