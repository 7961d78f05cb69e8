use std::ops::Deref;
use std::{fmt, slice};

use super::Writer;
use crate::corosync::NodeId;
use crate::qb::header::{RequestHeader, ResponseHeader};
use crate::qb::session::LossReason;
use crate::votequorum::{Event, EventId, Node, NodeStorage, QuorumNotification};
use crate::{DecodeError, Fields, qb};

#[doc(hidden)]
#[deprecated(note = "use `Event`")]
pub type Notification = Event;

#[doc(hidden)]
#[deprecated(note = "use `EventId`")]
pub type NotificationId = EventId;

#[doc(hidden)]
#[deprecated(note = "use `UnknownEvent`")]
pub type UnknownNotification = qb::UnknownEvent;

#[expect(non_upper_case_globals, reason = "these stand in for variants")]
impl LossReason {
    #[doc(hidden)]
    #[deprecated(note = "use `Disconnected`")]
    pub const DaemonGone: Self = Self::Disconnected;
    #[doc(hidden)]
    #[deprecated(note = "use `Protocol`")]
    pub const Broken: Self = Self::Protocol;
}

impl NodeId {
    /// Selects the local node in `get_info`, which rejects 0 as the quorum device's id. corosync derives
    /// no id with this value, since it is not a usable IPv4 address.
    #[doc(hidden)]
    #[deprecated(note = "use `Client::local_info`")]
    pub const LOCAL: Self = Self::new(u32::MAX - 1);
}

impl RequestHeader {
    #[doc(hidden)]
    #[deprecated(note = "use `to_bytes`")]
    pub fn encode(self, writer: &mut Writer<'_>) {
        writer.bytes(&self.to_bytes(0));
    }
}

impl ResponseHeader {
    #[doc(hidden)]
    #[deprecated(note = "use `to_bytes`")]
    pub fn encode(self, writer: &mut Writer<'_>) {
        writer.bytes(&self.to_bytes(0));
    }
}

#[doc(hidden)]
#[deprecated(note = "pass the length to the header's `to_bytes`")]
pub fn finish(writer: &mut Writer<'_>) {
    const SIZE_OFFSET: usize = 8;
    let size = u32::try_from(writer.offset()).unwrap_or(u32::MAX);
    writer.patch(SIZE_OFFSET, &size.to_ne_bytes());
}

#[doc(hidden)]
#[deprecated(note = "use `qb::Message`")]
pub trait Message: Sized {
    const ID: i32;
    const NAME: &'static str;

    fn write(&self, writer: &mut Writer<'_>);
    fn read(reader: &mut Fields<'_>) -> Result<Self, DecodeError>;
}

impl<M: qb::Message> Message for M {
    const ID: i32 = <M as qb::Message>::ID;
    const NAME: &'static str = <M as qb::Message>::NAME;

    fn write(&self, writer: &mut Writer<'_>) {
        qb::Message::write(self, writer.out);
    }

    fn read(reader: &mut Fields<'_>) -> Result<Self, DecodeError> {
        qb::Message::read(reader)
    }
}

/// Lets `QuorumNotification::node_list` be read as `nodes`, without a second copy.
#[doc(hidden)]
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct NodesField {
    #[deprecated(note = "use `node_list`, or `nodes()` and `device()`")]
    pub nodes: NodeStorage,
}

#[doc(hidden)]
impl Deref for QuorumNotification {
    type Target = NodesField;

    fn deref(&self) -> &NodesField {
        &self.node_list.0
    }
}

impl<'a> IntoIterator for &'a NodeStorage {
    type Item = &'a Node;
    type IntoIter = slice::Iter<'a, Node>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl fmt::Debug for NodeStorage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self).finish()
    }
}
