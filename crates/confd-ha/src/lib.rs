//! An async client for the high-availability (HA) API of ConfD and NSO.
//!
//! These daemons replicate their database, and let an external *controller* decide which node is
//! the primary. This crate provides the controller's side:
//!
//! - [`role::Holder`] keeps a daemon in the role that you choose, and read-only unless it is the primary.
//!   Start here.
//! - [`Client`] sends single commands, which set and query the role.
//! - [`Watch`] tracks the current role and the connected secondaries. [`Monitor`] keeps a watch
//!   current in the background.
//! - [`Events`] is a stream of HA events and heartbeats. It needs no token, and does not disturb
//!   the controller.
//!
//! # Examples
//!
//! Make a ConfD the primary:
//!
//! ```
//! use confd_ha::{Client, HaState};
//!
//! # use quorate_fixtures::confd::FakeConfd;
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await?;
//! # let address = fake.tcp_addr().ok_or("no TCP listener")?.to_string();
//! let daemon = Client::builder().tcp(address).token("secret");
//! # let daemon = daemon.trust_any_listener(true);
//! // Connecting evicts the daemon's previous controller.
//! let client = daemon.connect().await?;
//! client.be_primary("node0").await?;
//! assert_eq!(client.status().await?.state, HaState::Primary);
//! # Ok(())
//! # }
//! ```
//!
//! Make the local NSO a secondary, and report when it loses its primary:
//!
//! ```no_run
//! use confd_ha::{Client, Event, HaEvent, Node, Wait};
//!
//! # async fn example() -> Result<(), confd_ha::Error> {
//! let nso = Client::builder().nso().from_env();
//! let client = nso.token_file("/etc/ncs/ha-token").connect().await?;
//! let mut events = client.events().subscribe().await?;
//! client.be_secondary("node1", Node::new("node0", "10.0.0.1"), Wait::ForSync).await?;
//!
//! while let Some(event) = events.next().await {
//!     if let Event::Ha { event: HaEvent::NoPrimary { reason }, .. } = event? {
//!         // The node now has no role and accepts writes. Electing a new primary is up to you.
//!         println!("lost the primary: {reason}");
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Behaviour
//!
//! - A daemon has one HA socket. When this client sees another controller connect, it fails with
//!   [`ErrorKind::Evicted`] and does not reconnect. It [can miss that](Builder::reconnect) in an outage.
//! - One command (an *order*, in the protocol) is in flight at a time. Commands time out after 5 s,
//!   except for becoming a secondary; see [`Builder::call_timeout`] and [`Builder::sync_timeout`].
//! - With [`Builder::reconnect`], the client survives daemon restarts. Commands are not resent then.
//! - An [`Error`] prints its cause and a [`Hint`]. Match on [`Error::kind`], and check
//!   [`Error::is_retryable`] before retrying.
//!
//! # Cancel safety
//!
//! Every future can be dropped without breaking the connection. A command that was already sent may
//! still be executed: the client logs its reply, and the [status](Client::status) shows the
//! outcome. A database copy continues even if the controller disconnects. See
//! [`Client`](Client#cancel-safety) for an example with `select!`.
//!
//! # Logging
//!
//! This crate logs with [`tracing`](https://docs.rs/tracing), under the target `confd_ha`.
//!
//! - A [holder](role) logs each goal that it reaches at `info`, and each fallback and new fault at `warn`.
//! - `debug` has the evidence on which a client concludes that it was evicted or has lost the
//!   daemon, each failure to open its [liveness connection](Client#disconnection), and why a watch
//!   doubts its role.
//! - `trace` has each command, reply and event. Of an [`Event::Other`], it has only the flag.
//!
//! # Feature flags
//!
//! `serde` makes [`HaView`], [`Status`], [`role::Report`] and their fields serializable. Field names are stable.
//!
//! # Security
//!
//! At a local address, the client sends nothing unless root or its own user listens there; see
//! [`Builder::server_uids`].
//!
//! The token is sent in cleartext, so use loopback or a Unix socket. Tokens and secrets are omitted
//! from `Debug` output and logs, and zeroed on drop. The access check authenticates only the
//! client, and with either digest ([`AccessCheck`]) only a long random secret withstands an
//! eavesdropper. Input is limited to 1 MiB per frame ([`Builder::max_frame`]) and 16 levels of
//! nesting, and nothing is allocated from an announced length.
//!
//! # Limitations
//!
//! This crate is tested with traffic from the real C and Erlang clients, but not against a real
//! daemon. It assumes how a daemon stops, starts and joins, and in which order it reports that. No
//! setting changes those assumptions: `quorate confd conformance` checks them against your daemon.
//!
//! Uncertain details of the wire format are configurable: the [`protocol`](Builder::protocol) and
//! [`library`](Builder::library) versions, the two [`sizes`](Builder::sizes), the [access
//! check](Builder::access_check), the [subscription format](Builder::subscription_form), and a
//! [trailing newline](TrailingNewline) in a secret file.

#![forbid(unsafe_code)]
#![warn(clippy::indexing_slicing, clippy::unwrap_used, clippy::panic)]

mod builder;
mod client;
mod connect;
mod endpoint;
mod environment;
mod error;
pub mod events;
mod ha;
mod join;
mod read_only;
pub mod role;
mod secret;
mod socket;
mod stamp;
mod timer;
mod token;
mod watch;

pub use builder::{BadVersion, Builder};
pub use client::Client;
pub use endpoint::Endpoint;
pub use error::{Error, ErrorKind, Hint, Setting};
#[doc(inline)]
pub use events::{Event, Events};
pub use quorate_codec::Reconnect;
pub use quorate_codec::confd_ha::access::AccessCheck;
pub use quorate_codec::confd_ha::handshake::{
    HandshakeReply, HandshakeStatus, LibraryVersion, ProtocolVersion, Sizes,
};
pub use quorate_codec::confd_ha::{
    Address, CdbInitialized, ErrorCode, EventMask, HaEvent, HaState, Node, NodeId,
    OtherNotification, Status, Wait,
};
pub use quorate_codec::confd_ha::{node_id, term};
pub use secret::TrailingNewline;
pub use token::Token;
pub use watch::{HaView, Monitor, Secondary, Synchronised, UnknownReason, Watch, WatchState};

/// The example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
