//! Messages of corosync's CPG service, which provides totally ordered multicast to process groups.
//!
//! The service listens on libqb IPC as [`SERVICE_NAME`]. A connection can join one group. Its
//! [`Request`]s are answered in order, except for [`Mcast`], which has no reply. Its [`Event`]s are
//! the members' messages and membership changes.
//!
//! Requests that would harm the daemon cannot be constructed: a [`GroupName`] has 1 to 127 bytes,
//! an [`Mcast`] or [`PartialMcast`] has at most [`MAX_PAYLOAD`] bytes, and zero-copy requests such
//! as `ZC_ALLOC` are not supported.

mod address;
mod assembler;
mod confchg;
mod deliver;
mod event;
mod flow_control;
mod fragments;
mod group_name;
mod iteration;
mod join;
mod mcast;
mod membership;
mod message;
mod partial;
mod remedy;
mod reply;
mod request;
mod service;
mod totem_confchg;
mod view;

pub use address::{Address, Reason};
pub use assembler::{Assembler, Bounds, Dropped};
pub use confchg::Confchg;
pub use deliver::Deliver;
pub use event::{Event, UnknownEvent};
pub use flow_control::FlowControl;
pub use fragments::Fragments;
pub use group_name::{GroupName, InvalidGroupName};
pub use iteration::{Iterated, IterationInitialize, IterationType};
pub use join::{Join, JoinFlags, Leave};
pub use mcast::{Guarantee, Mcast, PayloadTooLong};
pub use membership::Membership;
pub use message::{EventId, RequestId, ResponseId};
pub use partial::{FragmentType, PartialDeliver, PartialMcast};
pub use reply::{Reply, Response};
pub use request::Request;
pub use service::{Call, Cpg, Sent, Topic};
pub use totem_confchg::TotemConfchg;
pub use view::GroupView;

/// The name of the service's socket.
pub const SERVICE_NAME: &str = "cpg";

/// The maximum size of one message or fragment, as in libcpg: 1 MiB - 1024.
///
/// A slightly larger message aborts corosync on every node that receives it.
#[doc(alias = "cpg_max_atomic_msgsize_get")]
pub const MAX_PAYLOAD: usize = 1_047_552;

/// The maximum number of members in a reply (`PROCESSOR_COUNT_MAX`).
#[doc(alias = "CPG_MEMBERS_MAX")]
pub const MAX_MEMBERS: usize = 384;
