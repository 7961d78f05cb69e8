//! An async, pure-Rust client for corosync's quorum service.
//!
//! The service reports whether the local partition is quorate, and which nodes joined and left.
//! Connect a [`Client`], then use a [`Watch`] for the current state or a [`Track`] for every
//! notification. For votes and quorum devices, see the `votequorum` crate.
//!
//! # Examples
//!
//! ```
//! use corosync_quorum::Client;
//!
//! # use quorate_fixtures::corosync::{FakeCorosync, engine::ServiceName};
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let fake = FakeCorosync::start([1, 2, 3])?;
//! # let builder = Client::builder().service(fake.name_of(ServiceName::Quorum)).server_uids([fake.uid()]);
//! # /*
//! let client = Client::connect().await?;
//! # */
//! # let client = builder.connect().await?;
//! let mut watch = client.watch().await?;
//! # fake.partition(&[vec![1], vec![2, 3]])?;
//! loop {
//!     if let Some(view) = watch.changed().await?.known() {
//!         println!("quorate: {}, members: {:?}, left: {:?}", view.quorate, view.members, view.left);
//! #       break;
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Quorum is not a lock
//!
//! Quorum status is local to a partition and can be stale. Two partitions can both be quorate
//! briefly, and a paused node may never learn that it lost quorum (but see
//! [`QuorumView::rejoins`]). Anything that must not run twice also needs fencing.
//!
//! # Behaviour
//!
//! - [`Client`] is cheap to clone and can be shared between tasks. Clones, watches and tracks use
//!   one connection, driven by a background task.
//! - Calls are pipelined, and time out after 5 s by default ([`Builder::call_timeout`]).
//! - Notifications are received even while no task reads them. A reader that falls behind gets
//!   [`Event::Lagged`], then the resulting state.
//! - With [`Builder::reconnect`], the client survives daemon restarts. Calls in flight fail and are
//!   never resent. A track yields [`Event::Lost`], the current state, then [`Event::Restored`].
//!
//! # Feature flags
//!
//! `serde` implements `Serialize` and `Deserialize` for [`QuorumView`] and its fields. Field names
//! are stable.
//!
//! # Supported versions
//!
//! corosync 3.0 and later. Versions before 3.1 do not list the nodes that joined and left; see
//! [`Event::V0`]. Subscribing **aborts corosync 2**, which does not validate request ids.
//!
//! # Errors and security
//!
//! All corosync clients share one [`Error`] type; match on [`Error::kind`]. The client sends
//! nothing until it has verified the daemon's user, and validates everything that it receives.
//! Unknown values are preserved.

#![forbid(unsafe_code)]

mod client;
mod quorum_state;
mod track;
mod watch;

pub use client::Client;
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
pub use track::{Event, Track};
pub use watch::Watch;

/// Configures a [`Client`]. Created by [`Client::builder`].
pub type Builder = qbipc::engine::Builder<Quorum, Client>;

/// The example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
