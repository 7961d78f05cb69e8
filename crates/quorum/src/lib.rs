//! A client of corosync's quorum service: async, in pure Rust, with no C library.
//!
//! ```no_run
//! use corosync_quorum::Client;
//!
//! # async fn example() -> Result<(), corosync_quorum::Error> {
//! let client = Client::connect().await?;
//! let mut watch = client.watch().await?;
//! loop {
//!     if let Some(view) = watch.now().known() {
//!         println!("quorate: {}, members: {:?}, left: {:?}", view.quorate, view.members, view.left);
//!     }
//!     watch.changed().await?;
//! }
//! # }
//! ```
//!
//! # Behaviour
//!
//! - [`Client`] is cheap to clone, and used through `&self` from any number of tasks. All its clones
//!   share one connection, driven by one task.
//! - Calls are pipelined and have a deadline, which defaults to 5 s ([`Builder::call_timeout`]).
//! - Notifications come as a stream, a [`Track`]. A [`Watch`] is for programs that want the current
//!   state and not what led to it. Any number of both share the connection.
//! - Notifications are taken from the daemon whether or not a task reads them. A reader that is too
//!   slow gets an [`Event::Lagged`], and then the state that the dropped notifications led to.
//! - With [`Builder::reconnect`] a client survives restarts of the daemon. Calls in flight fail and
//!   are never resent; a track gets [`Event::Lost`], the state of the new connection, then
//!   [`Event::Restored`].
//!
//! Quorum status is local to a partition and can be stale. Two partitions can both be quorate for a
//! moment, and a paused node may never learn that it had lost quorum (but see
//! [`QuorumView::rejoins`]). Anything that must not run twice also needs fencing.
//!
//! # Features
//!
//! `serde`: [`QuorumView`] and its fields can be serialized and deserialized. Field names are stable.
//!
//! # Versions
//!
//! corosync 3.0 and later. Before 3.1 there are no lists of nodes that joined and left: see
//! [`Event::V0`]. **corosync 2 aborts** when a client tracks, because it does not check the ids of
//! requests.
//!
//! # Errors and security
//!
//! As in the `votequorum` crate: match on [`Error::kind`]. The client sends nothing until it has
//! checked the daemon's user, and validates everything it receives. Unknown values are preserved.

#![forbid(unsafe_code)]

mod client;
mod event;
mod quorum_state;
mod track;
mod watch;

pub use client::Client;
pub use event::Event;
pub use qbipc::engine::{Error, ErrorKind, EventFd, Hint, LossReason, Setting, Transport};
pub use qbipc::{ConnectOptions, SocketNamespace};
pub use quorate_codec::Reconnect;
pub use quorate_codec::corosync::{InvalidText, NodeId, RingId, TrackFlags};
pub use quorate_codec::qb::CsError;
pub use quorate_codec::quorum::{
    Model, NodelistNotification, Quorum, QuorumNotification, QuorumType, UnknownEvent,
    V0Notification,
};
pub use quorum_state::{QuorumState, QuorumView};
pub use track::Track;
pub use watch::Watch;

/// Settings of a client: where it connects, and how it behaves. Made by [`Client::builder`].
pub type Builder = qbipc::engine::Builder<Quorum, Client>;

/// The example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
