//! A client of corosync's cfg service: async, in pure Rust, with no C library.
//!
//! ```no_run
//! use corosync_cfg::Client;
//!
//! # async fn example() -> Result<(), corosync_cfg::Error> {
//! let client = Client::connect().await?;
//! println!("this is node {}", client.local_node().await?);
//! let status = client.node_status(2).await?;
//! println!("node 2 is reachable: {}", status.reachable);
//! # Ok(())
//! # }
//! ```
//!
//! # A clean way down
//!
//! `systemctl stop corosync`, and `corosync-cfgtool -H`, ask the programs that listen before they end
//! corosync. [`Client::shutdown_requests`] listens: each [`ShutdownRequest`] is the time to step down,
//! and is answered with [`allow`](ShutdownRequest::allow) or [`refuse`](ShutdownRequest::refuse).
//! `refuse` works only for `corosync-cfgtool -H` without `--force`: `systemctl stop corosync` ends
//! corosync whatever the answers are. A signal ends corosync without asking.
//!
//! # Behaviour
//!
//! - [`Client`] is cheap to clone, and used through `&self` from any number of tasks. All its clones
//!   share one connection, driven by one task.
//! - Calls are pipelined and have a deadline, which defaults to 5 s ([`Builder::call_timeout`]).
//! - With [`Builder::reconnect`] a client survives restarts of the daemon.
//! - What this daemon's version does not have is [`ErrorKind::NotSupported`]. **corosync 2 aborts** at
//!   [`Client::node_status`] and [`Client::shutdown_requests`], because it does not check the ids of
//!   requests.
//!
//! # Features
//!
//! - `admin`: `Admin`, which ends nodes, reloads the configuration and reopens logs.
//! - `serde`: [`NodeStatus`], [`Interface`] and what they consist of can be serialized and deserialized.
//!   The names of their fields are stable.
//!
//! # Errors and security
//!
//! As in the `votequorum` crate: [`Error::kind`] is what to match on; nothing is sent before the
//! daemon's user is checked; whatever the daemon writes is checked when it is read.

#![cfg_attr(docsrs, feature(doc_cfg))]
#![forbid(unsafe_code)]

#[cfg(feature = "admin")]
mod admin;
mod client;
mod shutdown;

#[cfg(feature = "admin")]
pub use admin::Admin;
pub use client::Client;
pub use qbipc::engine::{Error, ErrorKind, EventFd, Hint, LossReason, Setting, Transport};
pub use qbipc::{ConnectOptions, SocketNamespace};
pub use quorate_codec::Reconnect;
pub use quorate_codec::cfg::{
    Cfg, Interface, InvalidReason, LinkStatus, NodeAddrs, NodeStatus, ShutdownKind, Text,
};
pub use quorate_codec::corosync::{InvalidText, NodeId};
pub use quorate_codec::qb::CsError;
pub use shutdown::{Event, ShutdownRequest, ShutdownRequests};

/// Settings of a client: where it connects, and how it behaves. Made by [`Client::builder`].
pub type Builder = qbipc::engine::Builder<Cfg, Client>;

/// The example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
