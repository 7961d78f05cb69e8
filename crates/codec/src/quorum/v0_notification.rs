//! NOTIFICATION: the event of model 0.

use std::sync::Arc;

use bytes::BufMut;

use super::EventId;
use super::lists::{Count, TAIL, put_count, put_list};
use crate::corosync::NodeId;
use crate::qb::Message;
use crate::{DecodeError, Fields};

/// The members, and whether they are quorate, as corosync before 3.1 reports it.
///
/// # Wire format
///
/// NOTIFICATION, event id 3.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `quorate` i32; anything but 0 is yes |
/// | 28 | padding |
/// | 32 | `ring_seq` u64 |
/// | 40 | `view_list_entries` u32 |
/// | 44 | per member: `nodeid` u32 |
/// | | 4 bytes of padding |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct V0Notification {
    /// Whether the partition is quorate.
    pub quorate: bool,
    /// The sequence number of the ring. Partitions of a split cluster can share it.
    pub ring_seq: u64,
    /// The members, ordered by id.
    pub members: Arc<[NodeId]>,
}

impl V0Notification {
    /// Creates a notification.
    pub fn new(quorate: bool, ring_seq: u64, members: impl Into<Arc<[NodeId]>>) -> Self {
        Self { quorate, ring_seq, members: members.into() }
    }
}

impl Message for V0Notification {
    const ID: i32 = EventId::V0.code();
    const NAME: &'static str = "NOTIFICATION";

    fn body_len(&self) -> usize {
        20 + 4 * self.members.len() + TAIL
    }

    fn write(&self, out: &mut impl BufMut) {
        out.put_u32_ne(self.quorate.into());
        out.put_u32_ne(0);
        out.put_u64_ne(self.ring_seq);
        put_count(&self.members, out);
        put_list(&self.members, out);
        out.put_bytes(0, TAIL);
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let quorate = fields.u32_ne("quorate")? != 0;
        fields.skip(4)?;
        let ring_seq = fields.u64_ne("ring_seq")?;
        let members = Count::read(fields, "view_list_entries")?.list(fields)?;
        fields.skip(TAIL)?;
        Ok(Self { quorate, ring_seq, members })
    }
}
