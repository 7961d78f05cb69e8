//! The HA control of ConfD and NSO: orders to a daemon, and the events of its role.
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use confd_ha::{Client, Event, HaEvent, Node, Wait};
//!
//! # async fn example() -> Result<(), confd_ha::Error> {
//! // One HA socket: the daemon closes whichever it had before.
//! let client = Client::builder().tcp("127.0.0.1:4565").token("secret").connect().await?;
//!
//! // Events have a socket of their own. A heartbeat that is late is an item too.
//! let mut events = client.events().heartbeat(Duration::from_secs(10)).subscribe().await?;
//!
//! // Follow the primary; this returns when the database has been copied.
//! let primary = Node::new("node0", "10.0.0.1");
//! client.be_secondary("node1", primary, Wait::ForSync).await?;
//! println!("{:?}", client.status().await?);
//!
//! while let Some(event) = events.next().await {
//!     match event {
//!         // The daemon is in the role none now, and can be written to. Which node is to be primary is
//!         // not for it to decide, nor for this client: see docs/confd.md.
//!         Ok(Event::Ha { event: HaEvent::NoPrimary { reason }, .. }) => {
//!             println!("the primary is lost: {reason}");
//!         }
//!         Ok(Event::Missed { silent_for }) => println!("no heartbeat for {silent_for:?}"),
//!         Ok(event) => println!("{event:?}"),
//!         // A malformed notification does not end the stream.
//!         Err(error) => eprintln!("{error}"),
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Behaviour
//!
//! - [`Client`] is cheap to clone and used through `&self`. Orders go over its one socket, one at a
//!   time, since the protocol has no ids. A task owns that socket, so that its end is noticed when it
//!   happens: see [`Client::lost`].
//! - Every order has a timeout: 5 s, but none for becoming secondary, which copies a database. See
//!   [`Builder::call_timeout`], [`Builder::sync_timeout`] and [`Client::with_timeout`].
//! - A daemon has one HA socket. When another controller connects, this one is closed, and its next
//!   order fails with [`ErrorKind::Evicted`]. The client never reconnects by itself after that, only
//!   after a daemon that has stopped.
//! - [`Events`] is a stream, polled by its owner. Unknown events and notifications are delivered.
//!   With [`sync`](events::EventsBuilder::sync) the daemon's HA is blocked after each HA event, until
//!   its [guard](events::SyncGuard) is acknowledged or dropped.
//! - With [`Builder::reconnect`] events subscribe again after the daemon went away: each outage is
//!   one [`Event::Lost`] and one [`Event::Restored`]. The HA socket is opened again too
//!   ([`Client::restored`]). No order is ever resent.
//!
//! # Cancellation
//!
//! Every future can be dropped. An order that was not sent yet has no effect then. If it
//! was sent, the client reads and logs its answer before it sends the next order, so the socket stays
//! usable; whether it was executed shows in the [status](Client::status). [`Client`] shows how
//! to give orders in a loop of `select!`. A daemon that synchronises does not stop when its
//! controller goes away.
//!
//! # Errors
//!
//! An [`Error`] prints its cause and a [`Hint`]. Match on [`Error::kind`];
//! [`Error::status`] is the daemon's own code, and [`Error::is_retryable`] is whether the same call
//! may succeed later. [`Error::may_have_executed`] is true if the outcome of an order is unknown.
//!
//! # Features
//!
//! `serde`: [`HaView`], [`Status`] and what they consist of can be serialized. The names of their fields
//! are stable.
//!
//! # Security
//!
//! The token goes over the IPC socket in clear: use loopback or a unix socket. Token and secret are
//! not shown by `Debug`, not logged, and wiped when dropped. The access check shows the daemon that
//! the client knows the secret, not the other way round; only a long random secret withstands an
//! attacker that has seen an exchange, by MD5 or by SHA-256 ([`AccessCheck`]). Everything the daemon
//! sends is bounded: 1 MiB per frame ([`Builder::max_frame`]), 16 levels of nesting, no memory by announced length.
//!
//! # What is not known
//!
//! This crate was written against the bytes of the real C and Erlang clients, without a real daemon.
//! What that leaves open can be configured: [`protocol`](Builder::protocol) and [`library`](Builder::library)
//! version, the two [`sizes`](Builder::sizes), the version of the [access
//! check](Builder::access_check), [four or five elements](Builder::subscription_form) of a
//! subscription, and a [newline](TrailingNewline) at the end of a secret file.

#![forbid(unsafe_code)]
#![warn(clippy::indexing_slicing, clippy::unwrap_used, clippy::panic)]

// First, because rustdoc lists the methods of a type in the order of the source.
mod client;

mod be_secondary;
mod builder;
mod compat;
mod connect;
mod endpoint;
mod environment;
mod error;
pub mod events;
mod ha;
mod options;
mod read_only;
mod reconnect;
mod secret;
mod socket;
mod timer;
mod token;
mod watch;

pub use builder::Builder;
pub use client::Client;
pub use endpoint::Endpoint;
pub use error::{Error, ErrorKind, Hint, Setting};
#[doc(inline)]
pub use events::{Event, Events};
pub use options::BadVersion;
pub use quorate_codec::Reconnect;
#[expect(deprecated, reason = "kept for compatibility")]
pub use quorate_codec::confd_ha::ShortBytes;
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
pub use watch::{HaView, Secondary, Synchronised, Watch, WatchState};

/// The example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
