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
//! # Graceful shutdown
//!
//! `systemctl stop corosync` and `corosync-cfgtool -H` notify the subscribers of
//! [`Client::shutdown_requests`] first. Step down, then answer the [`ShutdownRequest`] with
//! [`allow`](ShutdownRequest::allow) or [`refuse`](ShutdownRequest::refuse). `refuse` vetoes only
//! `corosync-cfgtool -H` without `--force`. A signal stops corosync without a request.
//!
//! # Behaviour
//!
//! - [`Client`] is cheap to clone, and used through `&self` from any number of tasks. All its clones
//!   share one connection, driven by one task.
//! - Calls are pipelined and have a deadline, which defaults to 5 s ([`Builder::call_timeout`]).
//! - With [`Builder::reconnect`] a client survives restarts of the daemon.
//! - Requests that the daemon lacks fail with [`ErrorKind::NotSupported`]. **corosync 2 aborts** on
//!   [`Client::node_status`] and [`Client::shutdown_requests`], because it does not check the ids of
//!   requests.
//!
//! # Features
//!
//! - `admin`: `Admin`, which stops nodes, reloads the configuration and reopens logs.
//! - `serde`: [`NodeStatus`], [`Interface`] and their fields can be serialized and deserialized.
//!   Field names are stable.
//!
//! # Errors and security
//!
//! As in the `votequorum` crate: match on [`Error::kind`]. The client sends nothing until it has
//! checked the daemon's user, and validates everything it receives.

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
