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
//! # What it holds
//!
//! cmap belongs to one node; it is not shared with the others. It holds
//!
//! - the configuration: `nodelist.`, `totem.`, `quorum.`, `logging.`;
//! - what is in effect of it, and what the daemon reports of itself: `runtime.`;
//! - keys of other programs.
//!
//! The statistics are a map of their own: see [`Stats`].
//!
//! Any user that may connect can also write most keys, `runtime.members.` among them. Access to
//! cmap is as good as root, and what it shows of the members is not proof: quorum is in the
//! `votequorum` and `corosync-quorum` crates.
//!
//! # Behaviour
//!
//! - [`Client`] is cheap to clone, and used through `&self` from any number of tasks. All its clones
//!   share one connection, driven by one task.
//! - Calls are pipelined and have a deadline, which defaults to 5 s ([`Builder::call_timeout`]).
//! - [`Changes`] come as a stream. They are taken from the daemon whether or not a task reads
//!   them. A reader that is too slow gets an [`Event::Lagged`] with the values there are now.
//! - With [`Builder::reconnect`] a client survives restarts of the daemon. Calls in flight fail and are
//!   never resent; a watch gets [`Event::Lost`], then [`Event::Restored`] with the values there are
//!   now.
//!
//! # Features
//!
//! `serde`: [`Entry`], [`Node`] and what they consist of can be serialized and deserialized. The names of their fields are
//! stable.
//!
//! # Errors and security
//!
//! As in the `votequorum` crate: [`Error::kind`] is what to match on; nothing is sent before the
//! daemon's user is checked; whatever the daemon writes is checked when it is read.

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
