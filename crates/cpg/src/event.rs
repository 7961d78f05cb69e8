use std::error::Error;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use quorate_codec::cpg::{Address, Dropped, Reason, TotemConfchg, UnknownEvent};

use crate::Delivered;

/// What [`Events`](crate::Events) report.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
#[doc(alias = "cpg_callbacks_t")]
#[doc(alias = "cpg_model_v1_data_t")]
#[doc(alias = "cpg_model_data_t")]
#[doc(alias = "cpg_model_t")]
#[doc(alias = "CPG_MODEL_V1")]
pub enum Event {
    /// A member has sent a message.
    #[doc(alias = "cpg_deliver_fn_t")]
    Message(Message),
    /// Processes have joined or left the group.
    #[doc(alias = "cpg_confchg_fn_t")]
    Configuration(Configuration),
    /// The ring has changed, or this is the first. Arrives after the `Configuration` that the same change
    /// caused.
    #[doc(alias = "cpg_totem_confchg_fn_t")]
    Ring(TotemConfchg),
    /// An event this library does not know.
    Unknown(UnknownEvent),
    /// Other members receive a message at this point that this one cannot: its first fragment was
    /// sent before this member joined, or before its partition merged with the sender's.
    ///
    /// A state copied from another member at that configuration lacks the message too. The
    /// [`view`](crate::view) layer is not affected.
    #[non_exhaustive]
    Missed {
        /// The sender.
        from: Address,
        /// The length of the message in bytes.
        len: usize,
    },
    /// The daemon has not answered a [keep-alive](crate::Builder::keep_alive): it hangs, or is waiting
    /// for a quorum device. The other members may be going on without this one.
    Unresponsive,
    /// The daemon answers again. If the others went on without this member, configurations follow.
    Responsive,
}

/// A message of a member could not be put together from its parts, so this member has missed it: an
/// error of kind [`Overflowed`](crate::ErrorKind::Overflowed), the last item of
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
        write!(f, "a message of {from} was missed: {reason}")
    }
}

impl Error for Discarded {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(&self.reason)
    }
}

/// A message to the group.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Message {
    /// The process that sent it.
    pub from: Address,
    /// What it sent.
    pub payload: Bytes,
    /// Where it is in the order of the group. Other members count from when they joined.
    pub at: Delivered,
}

/// The members of the group from now on.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Configuration {
    /// How many configurations this member has seen, this one included: 1 is the first.
    pub view: u64,
    /// The members, by node and process id.
    pub members: Arc<[Address]>,
    /// Who joined, and why.
    pub joined: Arc<[(Address, Reason)]>,
    /// Who left, and why. A process can be in both lists of two configurations in a row: its node, or
    /// this one, was away for a moment.
    pub left: Arc<[(Address, Reason)]>,
}

impl Message {
    /// Returns a message, for tests of what handles events.
    pub fn new(from: Address, payload: impl Into<Bytes>, at: Delivered) -> Self {
        Self { from, payload: payload.into(), at }
    }
}

impl Configuration {
    /// Returns the first configuration that a member sees, for tests of what handles events.
    pub fn new(members: impl Into<Arc<[Address]>>) -> Self {
        let (joined, left) = Default::default();
        Self { view: 1, members: members.into(), joined, left }
    }

    /// Iterates over members whose node is not in the ring.
    ///
    /// corosync up to 3.1.10 can keep the member of a node that came and died in an instant. Such a
    /// member never answers. In the moment between a configuration and the ring it led to, members
    /// that just came are not in the old ring either.
    pub fn ghosts<'a>(&'a self, ring: &'a TotemConfchg) -> impl Iterator<Item = Address> + 'a {
        self.members.iter().copied().filter(|member| !ring.nodes.contains(&member.node))
    }
}
