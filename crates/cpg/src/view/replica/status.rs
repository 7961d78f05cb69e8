use std::fmt::Display;
use std::sync::Arc;

use crate::{Address, NodeId};

/// What a [`Watch`](super::Watch) shows of a [`Replica`](super::Replica).
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct ReplicaState {
    /// Whether the replica is serving, and if not, why.
    pub status: Status,
    /// The members of the current view in ascending order, including this replica. Empty while there is
    /// no view. Only while the replica is serving are they the members that have the state.
    pub members: Arc<[Address]>,
    /// How many confirmed commands the state has had, from any node.
    ///
    /// It is the same on all replicas that are in sync, and goes back only in the state in which `resets`
    /// grows. After [`Reset::Replaced`] it is 0 until the replica serves.
    pub confirmed: u64,
    /// How often confirmed commands may have been lost since this replica started.
    ///
    /// When it grows, rebuild whatever was derived from the state. Catching up after a partition, and
    /// undoing commands that were never confirmed, are not resets.
    pub resets: u64,
    /// The kind of the last reset.
    pub last_reset: Option<Reset>,
}

/// The state of a replica that has just started.
impl Default for ReplicaState {
    fn default() -> Self {
        Self {
            status: Status::Joining,
            members: Arc::default(),
            confirmed: 0,
            resets: 0,
            last_reset: None,
        }
    }
}

/// Why a replica's state may lack commands that were confirmed.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Reset {
    /// No replica had served before, so the group starts from the initial state of one. Replicas cannot
    /// tell the first start from the loss of every copy.
    Initial,
    /// Too few replicas were in sync, and the group serves the latest state that is left: all nodes had a
    /// replica again, or an operator made fewer nodes count as all.
    ///
    /// If the ring changes while no majority is in sync, the group reports this even if nothing was lost,
    /// as when you shrink three nodes to one, or reboot the lower of two nodes. Once the group has served
    /// in a ring, restarting your programs causes no reset while that ring lasts and a replica with the
    /// latest state keeps running.
    Recovered,
    /// This replica's state was replaced by one that is not known to contain its confirmed commands.
    ///
    /// A replica that has missed more than 512 views with commands reports this even if nothing was lost.
    Replaced,
}

/// Whether a [`Replica`](super::Replica) is serving, and if not, why.
///
/// Calls wait while it is `Joining`, `Syncing`, `Stalled`, `RingBroken` or `WaitingForRejoin`. For the
/// other reasons they fail at once.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Status {
    /// Commands and reads are accepted.
    #[error("serving")]
    Serving,
    /// The members are agreeing on a view.
    #[error("the members are agreeing on a view")]
    Joining,
    /// The replicas are synchronizing their state.
    #[error("the replicas are synchronizing")]
    Syncing,
    /// These members have not responded for two seconds or more, although the ring delivers messages.
    ///
    /// Each join or leave restarts the two seconds, so more frequent ones hide a stall.
    #[error("no response from {}", list(.0))]
    Stalled(Vec<Address>),
    /// This side of a partition has no quorum.
    #[error("this node has no quorum")]
    NoQuorum,
    /// No replica here has served yet, or none has commands, and not all nodes have one.
    #[error(
        "waiting for a replica on every node: {present} of {expected} are present{}",
        missing_nodes(.missing)
    )]
    #[non_exhaustive]
    WaitingForNodes {
        /// The votes of the nodes that have a replica; with [`nodes`](crate::view::Builder::nodes), their
        /// number.
        present: u32,
        /// The same count for all nodes.
        expected: u32,
        /// The nodes that need a replica. Empty if this node's node list does not show them.
        missing: Vec<NodeId>,
    },
    /// No replica here has served yet, and the daemon does not say who the nodes are: it has no
    /// votequorum, has a quorum device and no readable node list, or fails to answer. A failure is logged
    /// and retried.
    #[error(
        "the number of nodes is unknown; without votequorum and a node list, set `Builder::nodes`"
    )]
    UnknownNodes,
    /// Too few nodes have a replica that is in sync, so the latest commands may be missing. It ends when
    /// these nodes have a replica, or earlier if enough of them return with their state.
    #[error("too few replicas are in sync{}", missing_nodes(.0))]
    NoMajority(Vec<NodeId>),
    /// These members of the group are not replicas, or are replicas of a release that is too old. The
    /// replica keeps its state, and serves when they have left.
    #[error("the group has members that are not replicas, or are too old: {}", list(.0))]
    Incompatible(Vec<Address>),
    /// The connection to corosync was lost, for this reason. The replica keeps its state and rejoins.
    #[error("disconnected from corosync: {0}")]
    Disconnected(String),
    /// The replica has left the group permanently, for this reason.
    #[error("the replica has stopped: {0}")]
    Stopped(String),
    /// This replica's own messages have not come back for a second or more. No replica is at fault: a node
    /// has failed and the new ring has not formed yet, or the local daemon hangs or is congested.
    #[error("corosync delivers no messages; a new ring may be forming")]
    RingBroken,
    /// These nodes have just entered the ring, and may have a replica with later commands. The group serves
    /// when their replicas join, or when the nodes have been in the ring for 10 s.
    #[error("waiting up to 10 s for replicas to rejoin on nodes: {}", list(.0))]
    WaitingForRejoin(Vec<NodeId>),
    /// Too few replicas are in sync, and the daemons of these nodes may run with more nodes than their
    /// lists show, as [after a refused reload](super::Replica#after-a-refused-reload). A hidden node may
    /// have the latest commands. It ends when a reload succeeds, or when replicas return with their state.
    #[error(
        "corosync's node list may be incomplete, as after a refused reload; reload a valid \
         corosync.conf on nodes: {}",
        list(.0)
    )]
    UncertainNodeList(Vec<NodeId>),
}

impl Status {
    /// Returns whether this is [`Serving`](Self::Serving).
    pub fn is_serving(&self) -> bool {
        *self == Self::Serving
    }

    pub(super) fn is_stopped(&self) -> bool {
        matches!(self, Self::Stopped(_))
    }
}

/// The error of a call to a [`Replica`](super::Replica).
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[expect(clippy::exhaustive_enums, reason = "callers have to handle exactly these two")]
pub enum SubmitError {
    /// No replica has applied the command, and none will.
    #[error("not applied: {0}")]
    NotApplied(Cause),
    /// The command was sent but not confirmed. It takes effect on all replicas, or on none.
    #[error("outcome unknown: {0}")]
    OutcomeUnknown(Cause),
}

impl SubmitError {
    /// Returns why the call failed.
    pub fn cause(&self) -> &Cause {
        let (Self::NotApplied(cause) | Self::OutcomeUnknown(cause)) = self;
        cause
    }
}

/// The reason why a call to a [`Replica`](super::Replica) failed.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Cause {
    /// The replica is not serving.
    #[error("{0}")]
    NotServing(Status),
    /// The deadline passed while the replica had this status.
    #[error("timed out ({0})")]
    Timeout(Status),
    /// The members, the ring or the quorum status changed.
    #[error("the view ended")]
    ViewEnded,
    /// The command exceeds the lowest [`max_payload`](crate::view::Builder::max_payload) in the view.
    #[error("a command of {len} bytes exceeds the limit of {limit} bytes; raise `max_payload`")]
    TooLong {
        /// The command's length in bytes.
        len: usize,
        /// The maximum length in bytes.
        limit: usize,
    },
}

fn missing_nodes(nodes: &[NodeId]) -> String {
    if nodes.is_empty() { String::new() } else { format!("; missing nodes: {}", list(nodes)) }
}

fn list(items: &[impl Display]) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
