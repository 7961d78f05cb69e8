//! An async, pure-Rust client for cmap, corosync's key-value store of configuration and state.
//!
//! - [`Client`] reads and writes keys. Start here.
//! - [`Changes`] is a stream of changes to a key or prefix, which can
//!   [start with the current values](Watched::with_current).
//! - [`Nodes`] lists the cluster's nodes, and [`NodesWatch`] keeps that list current.
//! - [`Stats`] reads the statistics, which are a separate map.
//!
//! # Examples
//!
//! ```
//! use corosync_cmap::Client;
//!
//! # use quorate_fixtures::corosync::{FakeCorosync, engine::ServiceName};
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let fake = FakeCorosync::start([1, 2, 3])?;
//! # let builder = Client::builder().service(fake.name_of(ServiceName::Cmap)).server_uids([fake.uid()]);
//! # /*
//! let client = Client::connect().await?;
//! # */
//! # let client = builder.connect().await?;
//! let name: Option<String> = client.find("totem.cluster_name").await?;
//! println!("cluster {name:?}");
//! for entry in client.entries("runtime.config.").await? {
//!     println!("{} = {:?}", entry.key, entry.value);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Keys
//!
//! cmap is local to one node. It holds the configuration (`nodelist.`, `totem.`, `quorum.`,
//! `logging.`), the effective configuration and the daemon's state (`runtime.`), and other
//! programs' keys.
//!
//! Any authorized user can write most keys, including `runtime.members.`. Treat access to cmap as
//! root access, and base decisions on the `votequorum` or `corosync-quorum` crate.
//!
//! # Behaviour
//!
//! - [`Client`] is cheap to clone and can be shared between tasks. Clones use one connection,
//!   driven by a background task.
//! - Calls are pipelined, and time out after 5 s by default ([`Builder::call_timeout`]).
//! - Changes are received even while no task reads them. A reader that falls behind gets
//!   [`Event::Lagged`] with the current values.
//! - With [`Builder::reconnect`], the client survives daemon restarts. Calls in flight fail and are
//!   never resent. Streams yield [`Event::Lost`], then [`Event::Restored`] with the current values.
//!
//! # Feature flags
//!
//! `serde` implements `Serialize` and `Deserialize` for [`Entry`], [`Node`] and their fields. Field
//! names are stable.
//!
//! # Errors and security
//!
//! All corosync clients share one [`Error`] type; match on [`Error::kind`]. The client sends
//! nothing until it has verified the daemon's user, and validates everything that it receives.

#![forbid(unsafe_code)]

mod changes;
mod client;
mod connection;
mod from_value;
mod get;
mod keys;
mod mirror;
#[doc(hidden)]
pub mod node_list;
mod nodes;
mod nodes_watch;
mod stats;
mod watched;

#[doc(no_inline)]
pub use bytes::Bytes;
pub use changes::{Change, Changes, Event};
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
pub use stats::{Cleared, Stats, StatsChanges, StatsEvent};
pub use watched::Watched;

/// Configures a [`Client`]. Created by [`Client::builder`].
pub type Builder = qbipc::engine::Builder<Cmap, Client>;

/// Configures a [`Stats`] client. Created by [`Stats::builder`].
pub type StatsBuilder = qbipc::engine::Builder<Cmap, Stats>;

/// The example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
