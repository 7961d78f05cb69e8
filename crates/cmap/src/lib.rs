//! A client of corosync's cmap service: async, in pure Rust, with no C library.
//!
//! ```no_run
//! use corosync_cmap::Client;
//!
//! # async fn example() -> Result<(), corosync_cmap::Error> {
//! let client = Client::connect().await?;
//! let name: String = client.get("totem.cluster_name").await?;
//! println!("{name}");
//! for entry in client.entries("runtime.config.").await? {
//!     println!("{} = {:?}", entry.key, entry.value);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Contents
//!
//! cmap is local to one node. It holds
//!
//! - the configuration: `nodelist.`, `totem.`, `quorum.`, `logging.`;
//! - the effective configuration and the daemon's state: `runtime.`;
//! - keys of other programs.
//!
//! Statistics are a separate map: see [`Stats`].
//!
//! Any authorized user can write most keys, including `runtime.members.`. Treat access to cmap as root
//! access, and base decisions on the `votequorum` or `corosync-quorum` crate.
//!
//! # Behaviour
//!
//! - [`Client`] is cheap to clone, and used through `&self` from any number of tasks. All its clones
//!   share one connection, driven by one task.
//! - Calls are pipelined and have a deadline, which defaults to 5 s ([`Builder::call_timeout`]).
//! - [`Changes`] come as a stream. They are taken from the daemon whether or not a task reads
//!   them. A reader that is too slow gets an [`Event::Lagged`] with the current values.
//! - With [`Builder::reconnect`] a client survives restarts of the daemon. Calls in flight fail and are
//!   never resent; a watch gets [`Event::Lost`], then [`Event::Restored`] with the current values.
//!
//! # Features
//!
//! `serde`: [`Entry`], [`Node`] and their fields can be serialized and deserialized. Field names are
//! stable.
//!
//! # Errors and security
//!
//! As in the `votequorum` crate: match on [`Error::kind`]. The client sends nothing until it has
//! checked the daemon's user, and validates everything it receives.

#![forbid(unsafe_code)]

mod changes;
mod client;
mod from_value;
mod get;
mod iterate;
mod keys;
mod nodes;
mod nodes_watch;
mod pipeline;
mod stats;
mod stats_changes;

#[doc(no_inline)]
pub use bytes::Bytes;
pub use changes::{Change, Changes, Event, Watched};
pub use client::Client;
pub use from_value::{FromValue, WrongType};
pub use keys::{Entry, Keys};
pub use nodes::{MemberStatus, Node, Nodes};
pub use nodes_watch::{NodesState, NodesWatch};
pub use qbipc::engine::{Error, ErrorKind, EventFd, Hint, LossReason, Setting, Transport};
pub use qbipc::{ConnectOptions, SocketNamespace};
pub use quorate_codec::Reconnect;
pub use quorate_codec::cmap::iter::KeyInfo;
pub use quorate_codec::cmap::{
    ChangeKind, ChangeKinds, Cmap, InvalidKey, InvalidValue, Key, Prefix, Value, ValueType,
};
pub use quorate_codec::corosync::{InvalidText, NodeId};
pub use quorate_codec::qb::CsError;
pub use stats::{Cleared, Stats};
pub use stats_changes::{StatsChanges, StatsEvent};

/// Settings of a client: where it connects, and how it behaves. Made by [`Client::builder`].
pub type Builder = qbipc::engine::Builder<Cmap, Client>;

/// Settings of a connection to the statistics. Made by [`Stats::builder`].
pub type StatsBuilder = qbipc::engine::Builder<Cmap, Stats>;

/// The example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
