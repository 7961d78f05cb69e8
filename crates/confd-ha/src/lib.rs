//! The HA control of ConfD and NSO: commands that set a daemon's role, and its HA events.
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use confd_ha::{Client, Event, HaEvent, Node, Wait};
//!
//! # async fn example() -> Result<(), confd_ha::Error> {
//! // Connecting evicts the daemon's previous controller.
//! let client = Client::builder().tcp("127.0.0.1:4565").token("secret").connect().await?;
//!
//! // Events use a separate socket. A missed heartbeat is also an event.
//! let mut events = client.events().heartbeat(Duration::from_secs(10)).subscribe().await?;
//!
//! // Follow the primary; this returns when the database has been copied.
//! let primary = Node::new("node0", "10.0.0.1");
//! client.be_secondary("node1", primary, Wait::ForSync).await?;
//! println!("{:?}", client.status().await?);
//!
//! while let Some(event) = events.next().await {
//!     match event {
//!         // The daemon has no role now, and accepts writes. Neither it nor this client elects
//!         // a primary: see docs/confd.md.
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
//! - [`Client`] is cheap to clone and used through `&self`. The protocol has no request ids, so only one
//!   command (an *order*) is in flight. A task owns the socket, and notices its loss at once: see
//!   [`Client::lost`].
//! - Commands time out after 5 s, except becoming secondary, which copies a database. See
//!   [`Builder::call_timeout`], [`Builder::sync_timeout`] and [`Client::with_timeout`].
//! - A daemon has one HA socket. When another controller connects, this client's next command fails with
//!   [`ErrorKind::Evicted`], and it never reconnects.
//! - [`Events`] is a stream, polled by its owner. Unknown events and notifications are delivered.
//!   With [`sync`](events::EventsBuilder::sync) the daemon's HA is blocked after each HA event, until
//!   its [guard](events::SyncGuard) is acknowledged or dropped.
//! - With [`Builder::reconnect`] the client survives restarts of the daemon: each outage is one
//!   [`Event::Lost`] and one [`Event::Restored`], and the HA socket is reopened ([`Client::restored`]).
//!   Commands are never resent.
//!
//! # Cancel safety
//!
//! Every future can be dropped. An unsent command then has no effect. If it was sent, the client reads
//! and logs its reply before sending the next, so the socket stays usable; the [status](Client::status)
//! shows whether it was executed. [`Client`] has an example with `select!`. A database copy continues
//! when the controller disconnects.
//!
//! # Errors
//!
//! An [`Error`] prints its cause and a [`Hint`]. Match on [`Error::kind`];
//! [`Error::status`] is the daemon's own code, and [`Error::is_retryable`] is whether the same call
//! may succeed later. [`Error::may_have_executed`] is true if the outcome of a command is unknown.
//!
//! # Features
//!
//! `serde`: [`HaView`], [`Status`] and their fields can be serialized. Field names are stable.
//!
//! # Security
//!
//! The token is sent in cleartext: use loopback or a Unix socket. Tokens and secrets are kept out of
//! `Debug` and logs, and wiped on drop. The access check authenticates only the client, and with either
//! digest ([`AccessCheck`]) only a long random secret withstands an eavesdropper. Input is limited to
//! 1 MiB per frame ([`Builder::max_frame`]) and 16 levels of nesting, and nothing is allocated from an
//! announced length.
//!
//! # Limitations
//!
//! This crate is tested with traffic of the real C and Erlang clients, but not against a real daemon.
//! Uncertain details are configurable: [`protocol`](Builder::protocol) and [`library`](Builder::library)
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
