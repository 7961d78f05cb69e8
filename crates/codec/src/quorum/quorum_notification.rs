//! V1_QUORUM_NOTIFICATION: whether the partition is quorate.

use std::sync::Arc;

use bytes::BufMut;

use super::EventId;
use super::lists::{Count, TAIL, put_count, put_list};
use crate::corosync::{NodeId, RingId};
use crate::qb::Message;
use crate::qb::layout::Field;
use crate::{DecodeError, Fields};

/// Whether the partition is quorate, and its members.
///
/// This is the last event of every membership change. In the initial state, it can describe an
/// older membership than the [`NodelistNotification`](super::NodelistNotification), if the daemon
/// has not yet decided the new one's quorum.
///
/// # Wire format
///
/// V1_QUORUM_NOTIFICATION, event id 6.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `quorate` i32; anything but 0 is yes |
/// | 28 | padding |
/// | 32 | `ring_id.nodeid` u32 |
/// | 36 | padding |
/// | 40 | `ring_id.seq` u64 |
/// | 48 | `view_list_entries` u32 |
/// | 52 | per member: `nodeid` u32 |
/// | | 4 bytes of padding |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct QuorumNotification {
    /// Whether the partition is quorate.
    pub quorate: bool,
    /// The id of the membership.
    pub ring_id: RingId,
    /// The members, ordered by id.
    pub members: Arc<[NodeId]>,
}

impl QuorumNotification {
    /// Creates a notification.
    pub fn new(quorate: bool, ring_id: RingId, members: impl Into<Arc<[NodeId]>>) -> Self {
        Self { quorate, ring_id, members: members.into() }
    }
}

impl Message for QuorumNotification {
    const ID: i32 = EventId::Quorum.code();
    const NAME: &'static str = "V1_QUORUM_NOTIFICATION";

    fn body_len(&self) -> usize {
        28 + 4 * self.members.len() + TAIL
    }

    fn write(&self, out: &mut impl BufMut) {
        out.put_u32_ne(self.quorate.into());
        out.put_u32_ne(0);
        self.ring_id.put(out);
        put_count(&self.members, out);
        put_list(&self.members, out);
        out.put_bytes(0, TAIL);
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let quorate = fields.u32_ne("quorate")? != 0;
        fields.skip(4)?;
        let ring_id = RingId::take(fields, "ring_id")?;
        let members = Count::read(fields, "view_list_entries")?.list(fields)?;
        fields.skip(TAIL)?;
        Ok(Self { quorate, ring_id, members })
    }
}
