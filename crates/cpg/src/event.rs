use std::error::Error;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use quorate_codec::cpg::{Address, Dropped, Reason, TotemConfchg, UnknownEvent};

use crate::Delivered;

/// An item of [`Events`](crate::Events).
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
#[doc(alias = "cpg_callbacks_t")]
#[doc(alias = "cpg_model_v1_data_t")]
#[doc(alias = "cpg_model_data_t")]
#[doc(alias = "cpg_model_t")]
#[doc(alias = "CPG_MODEL_V1")]
pub enum Event {
    /// A message from a member.
    #[doc(alias = "cpg_deliver_fn_t")]
    Message(Message),
    /// Processes have joined or left the group.
    #[doc(alias = "cpg_confchg_fn_t")]
    Configuration(Configuration),
    /// The initial ring, or a ring change. Follows the `Configuration` caused by the same change.
    ///
    /// Even without a `Configuration`, a change [can follow lost messages](crate#messages-around-a-merge).
    ///
    /// A pause of one node's corosync can also cause a new ring:
    ///
    /// | The daemon pauses | Members on other nodes get | Members on its node get |
    /// |---|---|---|
    /// | For less than the token timeout | Nothing, or from about half of the timeout, `Ring` with the same nodes | The same |
    /// | For less than the token and consensus timeouts together | `Ring` with the same nodes | The same |
    /// | For longer | The events of a partition, and then of a merge | The leave of all other nodes' members, their join, and `Ring` |
    /// | Again during that merge | The same | Possibly only `Ring`, although they have missed messages |
    #[doc(alias = "cpg_totem_confchg_fn_t")]
    Ring(TotemConfchg),
    /// An unrecognized event.
    Unknown(UnknownEvent),
    /// The last fragment of a message whose other fragments this member lacks, or may lack. They were
    /// sent before it joined, or while its node may have been partitioned from the sender's.
    ///
    /// Other members can receive the message at this point, so a state that was copied from one of
    /// them at the last configuration lacks the message too. The [`view`](crate::view) layer is not affected.
    ///
    /// Only a message of more than [`MAX_UNFRAGMENTED`](crate::MAX_UNFRAGMENTED) bytes has fragments. A
    /// message that is lost whole [around a merge](crate#messages-around-a-merge) causes no event.
    #[non_exhaustive]
    Missed {
        /// The sender.
        from: Address,
        /// The length of the message in bytes.
        len: usize,
    },
    /// corosync has [dropped](crate#messages-under-overload) messages of this member after their sends had
    /// succeeded. The client also logs a warning.
    ///
    /// They were sent right after the last of its messages that this stream has yielded. Of equal
    /// messages, the last ones count as dropped. A loss shows only when a later and different message
    /// of this member arrives, or its [leave](crate::Member::leave).
    #[non_exhaustive]
    Dropped {
        /// The number of messages.
        count: usize,
    },
    /// The daemon has not answered a [keep-alive](crate::Builder::keep_alive): it hangs, or is
    /// waiting for a quorum device. The other members may be continuing without this one.
    ///
    /// A healthy daemon causes this too, if its flow control lasts longer than two intervals.
    Unresponsive,
    /// The daemon is responding again. If the others continued without this member, configurations
    /// follow.
    Responsive,
}

/// A fragmented message that this member has missed, because it could not be reassembled.
///
/// This is the cause of the [`Overflowed`](crate::ErrorKind::Overflowed) error that then ends
/// [`Events`](crate::Events).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Discarded {
    /// The process that sent it.
    pub(crate) from: Address,
    pub(crate) reason: Dropped,
}

impl fmt::Display for Discarded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, reason } = self;
        write!(f, "missed a message from {from}: {reason}")
    }
}

impl Error for Discarded {}

/// A message to the group.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Message {
    /// The sender.
    pub from: Address,
    /// The message body.
    pub payload: Bytes,
    /// The position in the group's order. Each member counts from its own join.
    pub at: Delivered,
}

/// A change of the group's membership.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Configuration {
    /// The sequence number of this configuration, counted by this member from 1.
    pub view: u64,
    /// The members, by node and process id.
    pub members: Arc<[Address]>,
    /// The members that joined, with the reason.
    pub joined: Arc<[(Address, Reason)]>,
    /// The members that left, with the reason. A process can leave in one configuration and rejoin
    /// in the next, if its node or this one was briefly cut off.
    pub left: Arc<[(Address, Reason)]>,
}

impl Message {
    /// Creates a message, for testing code that handles events.
    pub fn new(from: Address, payload: impl Into<Bytes>, at: Delivered) -> Self {
        Self { from, payload: payload.into(), at }
    }
}

impl Configuration {
    /// Creates a member's first configuration, for testing code that handles events.
    pub fn new(members: impl Into<Arc<[Address]>>) -> Self {
        let (joined, left) = Default::default();
        Self { view: 1, members: members.into(), joined, left }
    }

    /// Iterates over members whose node is not in the ring.
    ///
    /// corosync up to 3.1.10 can keep the member of a node that joined and died within one
    /// synchronization. Such a member never responds. Between a configuration and its ring event, members
    /// of newly joined nodes are returned too. Ghosts on nodes of the ring are not; [`view`](crate::view)
    /// [normally](crate::view::Replica#ghosts) excludes both kinds.
    pub fn ghosts<'a>(&'a self, ring: &'a TotemConfchg) -> impl Iterator<Item = Address> + 'a {
        self.members.iter().copied().filter(|member| !ring.nodes.contains(&member.node))
    }
}
