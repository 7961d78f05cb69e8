use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::{Address, Bytes, Error, RingId};

/// An event yielded by a [`Group`](super::Group).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Event {
    /// A view has begun. It proceeds once every member has [shared](super::Group::share) a state.
    View(View),
    /// The state of every member, including this one. Messages can be sent from now on.
    States(View, BTreeMap<Address, Bytes>),
    /// A message from a member, possibly this one. It is tentative until it is
    /// [stable](super::Group::stable).
    Message(Message),
    /// Every member has received the oldest unconfirmed message of this member, and the same messages
    /// before it.
    #[non_exhaustive]
    Confirmed {
        /// The message's [`position`](Message::position).
        position: u64,
    },
    /// The view has ended: the members, the ring or the quorum status changed, a message was lost,
    /// or the daemon is unresponsive or gone. An unconfirmed message may have reached all, some or
    /// none of the members.
    Ended,
    /// The view has been waiting for these members for two seconds or more, although the ring delivers
    /// messages. [`Group::stalled`](super::Group::stalled) reports when the stall ends.
    ///
    /// Each join or leave restarts the two seconds, so more frequent ones hide a stall.
    Stalled(Vec<Address>),
    /// The membership was lost, or an attempt to rejoin failed. Another attempt follows.
    Disconnected(Error),
    /// The view has made no progress for two seconds or more, and this member's own messages do not come
    /// back. No member is at fault: a node has failed and the new ring has not formed yet, or the local
    /// daemon hangs or is congested.
    ///
    /// Meanwhile an earlier [`Stalled`](Self::Stalled) is suspended.
    /// [`Group::is_ring_broken`](super::Group::is_ring_broken) reports when it ends.
    RingBroken,
}

/// The members of a group and their quorum status. Equal on all members.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct View {
    /// Identifies the view.
    pub id: ViewId,
    /// The members in ascending order, including this one and without
    /// [ghosts](crate::Configuration::ghosts).
    pub members: Arc<[Address]>,
    /// Whether the daemon of every member reported quorum for the ring of this view. Always `true`
    /// without a quorum provider, even on both sides of a partition.
    pub quorate: bool,
}

impl View {
    /// Creates a view, for testing code that handles events.
    pub fn new(id: ViewId, members: impl Into<Arc<[Address]>>, quorate: bool) -> Self {
        Self { id, members: members.into(), quorate }
    }
}

/// Identifies a view. Of two views that share a [`Group`](super::Group), the later has the greater id.
///
/// Views without a common `Group` are not ordered, even if both are quorate, and can have the same id.
/// So an id is not a fencing token, and must not be stored.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub struct ViewId {
    /// The sequence number, greater than that of any member's earlier views. It can have gaps.
    pub number: u64,
    /// The ring, which distinguishes the views of different partitions.
    pub ring: RingId,
}

impl ViewId {
    /// Creates an id from its parts.
    pub const fn new(number: u64, ring: RingId) -> Self {
        Self { number, ring }
    }
}

impl Ord for ViewId {
    fn cmp(&self, other: &Self) -> Ordering {
        let key = |id: &Self| (id.number, id.ring.seq, id.ring.node);
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for ViewId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Formats the id as `NUMBER@RING`.
impl fmt::Display for ViewId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.number, self.ring)
    }
}

/// A message within a view.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Message {
    /// The sender.
    pub from: Address,
    /// The message body.
    pub payload: Bytes,
    /// The number of messages before it in this view.
    pub position: u64,
}

impl Message {
    /// Creates a message, for testing code that handles events.
    pub fn new(from: Address, payload: impl Into<Bytes>, position: u64) -> Self {
        Self { from, payload: payload.into(), position }
    }
}

/// The error returned when a state or message cannot be queued.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum SendError {
    /// Messages can only be sent between [`Event::States`] and [`Event::Ended`].
    #[error("there is no view whose states have been exchanged")]
    NotReady,
    /// This member has already shared a state in this view.
    #[error("a state was already shared in this view")]
    AlreadyShared,
    /// The [send buffer](super::Builder::send_buffer) is full. Retry after [`Event::Confirmed`].
    #[error("the send buffer is full")]
    Full,
    /// The payload is longer than the lowest [`max_payload`](super::Builder::max_payload) in the view.
    #[error("a payload of {len} bytes exceeds `max_payload`, {limit} bytes")]
    TooLong {
        /// The payload's length in bytes.
        len: usize,
        /// The limit in bytes.
        limit: usize,
    },
}
