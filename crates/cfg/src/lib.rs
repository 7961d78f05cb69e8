//! An async, pure-Rust client for corosync's cfg service: link status and graceful shutdown.
//!
//! Start with [`Client`], which reports the addresses of nodes and the status of their links.
//! [`ShutdownRequests`] lets a program step down before corosync stops.
//!
//! # Examples
//!
//! ```
//! use corosync_cfg::Client;
//!
//! # use quorate_fixtures::corosync::{FakeCorosync, engine::ServiceName};
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let fake = FakeCorosync::start([1, 2, 3])?;
//! # let builder = Client::builder().service(fake.name_of(ServiceName::Cfg)).server_uids([fake.uid()]);
//! # /*
//! let client = Client::connect().await?;
//! # */
//! # let client = builder.connect().await?;
//! println!("this is node {}", client.local_node().await?);
//! let status = client.node_status(2).await?;
//! println!("node 2 is reachable: {}", status.reachable);
//! # Ok(())
//! # }
//! ```
//!
//! # Graceful shutdown
//!
//! `systemctl stop corosync` and `corosync-cfgtool -H` first notify the subscribers of
//! [`Client::shutdown_requests`]. Step down, then answer the [`ShutdownRequest`] with
//! [`allow`](ShutdownRequest::allow) or [`refuse`](ShutdownRequest::refuse). Refusing vetoes only
//! `corosync-cfgtool -H` without `--force`. A signal stops corosync without a request.
//!
//! # Behaviour
//!
//! - [`Client`] is cheap to clone and can be shared between tasks. Clones use one connection,
//!   driven by a background task.
//! - Calls are pipelined, and time out after 5 s by default ([`Builder::call_timeout`]).
//! - With [`Builder::reconnect`], the client survives daemon restarts.
//! - Requests that the daemon does not implement fail with [`ErrorKind::NotSupported`].
//!   [`Client::node_status`] and [`Client::shutdown_requests`] **abort corosync 2**, which does not
//!   validate request ids.
//!
//! # Feature flags
//!
//! - `admin` enables `Admin`, which stops nodes, reloads the configuration and reopens logs.
//! - `serde` implements `Serialize` and `Deserialize` for [`NodeStatus`], [`Interface`] and their
//!   fields. Field names are stable.
//!
//! # Errors and security
//!
//! All corosync clients share one [`Error`] type; match on [`Error::kind`]. The client sends
//! nothing until it has verified the daemon's user, and validates everything that it receives.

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

/// Configures a [`Client`]. Created by [`Client::builder`].
pub type Builder = qbipc::engine::Builder<Cfg, Client>;

/// The example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
