//! An async, pure-Rust client for corosync's cpg service (closed process groups).
//!
//! Processes join a group by name. All members, including the sender, receive its messages and
//! membership changes in the same order. Start with [`Client::join`] to exchange messages, or with
//! [`view::Replica`] to replicate state.
//!
//! # Examples
//!
//! ```
//! use corosync_cpg::{Client, Event};
//!
//! # use quorate_fixtures::corosync::{FakeCorosync, engine::ServiceName};
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let fake = FakeCorosync::start([1, 2, 3])?;
//! # let builder = Client::builder().service(fake.name_of(ServiceName::Cpg)).server_uids([fake.uid()]);
//! # /*
//! let client = Client::connect().await?;
//! # */
//! # let client = builder.connect().await?;
//! let (member, mut events) = client.join("example").await?;
//! member.send("hello").await?;
//! # member.leave().await?;
//! while let Some(event) = events.next().await {
//!     match event? {
//!         Event::Message(message) => println!("{}: {:?}", message.from, message.payload),
//!         Event::Configuration(now) => println!("{} members", now.members.len()),
//!         Event::Missed { from, len, .. } => eprintln!("missed {len} bytes from {from}"),
//!         Event::Dropped { count, .. } => eprintln!("corosync has dropped {count} of my messages"),
//!         _ => {}
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Behaviour
//!
//! - A [`Member`] sends. [`send`](Member::send) waits out flow control and membership changes, with a
//!   deadline; [`send_confirmed`](Member::send_confirmed) also waits for the local delivery.
//! - [`Events`] is a stream of configurations, messages and rings.
//! - A message of up to [`MAX_UNFRAGMENTED`] bytes is sent whole: a member that joins meanwhile receives it, or has
//!   joined after it. A longer one is fragmented, in libcpg's format, and reassembled within limits
//!   ([`Builder::max_message`]). A member that joins in the middle of one gets [`Event::Missed`], or with libcpg nothing.
//! - A member that reads too slowly, receives more than its limits allow, or loses its connection
//!   leaves the group, and its event stream ends with an error.
//! - An empty group name, or a request that is too long for the daemon, cannot be sent.
//!
//! # Replicated state
//!
//! The order alone does not keep replicas equal:
//!
//! - Each side of a partition has a group of its own, with or without quorum, and a merge exchanges no
//!   messages.
//! - A message sent while the ring is broken is delivered seconds later, in the next configuration.
//! - Some members can miss messages [around a merge](#messages-around-a-merge).
//!
//! [`view::Replica`] handles all of these. `examples/counter` is a replicated counter built on it.
//!
//! # Messages around a merge
//!
//! corosync loses messages of any length in two ways, and tells neither libcpg nor this crate:
//!
//! - **After a merge or a long pause, other nodes may discard the first messages that a node had queued**, while
//!   the node delivers them to itself. corosync packs messages together, and cannot use a packet that
//!   continues one it has missed.
//! - **A partition can go unreported**, if yet another ring forms before the merged ring has synchronized. A member
//!   then misses what the other side has sent, and gets only an [`Event::Ring`]. The ring's number rises by 12 or
//!   more, but it can do that without a loss too.
//!
//! A fragmented message that spans such a rise is reported as [`Event::Missed`], because its end may belong to a later
//! message. The exception is a ring with a new node, which usually explains the rise: the message is delivered then.
//!
//! To detect every gap, number the messages, or use [`view`].
//!
//! # Messages under overload
//!
//! A node's messages wait for the ring in a send queue of 4 MiB, which all its processes share. A member
//! leaves room in it, by its [window](Builder::send_window) and by fragmenting the longest messages.
//!
//! corosync's flow control does not always protect the queue from other programs. libcpg can overflow it
//! with its longest messages while a failed node stalls the ring, or with any messages if it connects while
//! flow control is on. So can four or more members on one node, if some send messages of more than 510 KiB
//! while the ring is stalled. Then:
//!
//! - **corosync drops unfragmented messages after [`send`](Member::send) has succeeded**, and only logs
//!   `No buffer space available`. Over shared memory, a member sends a message of more than 510 KiB again, up
//!   to three times and in its place in the order. Otherwise it gets [`Event::Dropped`],
//!   [`send_confirmed`](Member::send_confirmed) fails, and [`view`] detects the gap. If the member's [`Events`]
//!   are dropped first, only the log can report that, and not for a message of up to 256 KiB. So end with [`leave`](Member::leave).
//! - **corosync loses the leave of a process that exits.** All nodes go on listing it, which
//!   [stalls every replica](view::Replica#ghosts) of its group until corosync is restarted on its node.
//! - **corosync can abort**, because it underestimates the room that a message needs.
//!
//! # Messages over sockets
//!
//! With `system.qb_ipc_type: socket`, the kernel's `net.core.wmem_max` limits the size of a message: its
//! default of 212992 allows 425,752 bytes. A member on such a node fragments longer ones, which a join can then split.
//! libcpg and members on other nodes do not, and corosync drops what it cannot deliver to a member, which **cannot detect that**.
//! So set the limit to at least 1048576 on all nodes; connecting logs a warning if it is lower.
//!
//! # Cancel safety
//!
//! Every future of this crate can be dropped at any time. A cancelled message is delivered whole or
//! not at all.
//!
//! # Feature flags
//!
//! `serde`: [`Address`] and [`Delivered`] can be serialized and deserialized. Field names are stable.
//!
//! # Errors
//!
//! An [`Error`] prints its cause and a hint. Match on [`Error::kind`];
//! [`Error::status`] is the daemon's own code.

#![forbid(unsafe_code)]

mod abandoned;
mod builder;
mod client;
mod confirmations;
mod event;
mod events;
mod join;
mod member;
mod spare;
pub mod view;
mod window;

pub use builder::Builder;
pub use bytes::Bytes;
pub use client::Client;
pub use confirmations::Delivered;
pub use event::{Configuration, Event, Message};
pub use events::Events;
pub use member::{MAX_UNFRAGMENTED, Member, TrySendError};
pub use qbipc::engine::{Error, ErrorKind, EventFd, Hint, Setting, Transport};
pub use qbipc::{ConnectOptions, SocketNamespace};
pub use quorate_codec::Reconnect;
pub use quorate_codec::corosync::{InvalidText, NodeId, RingId};
pub use quorate_codec::cpg::{
    Address, Dropped, GroupName, InvalidGroupName, Iterated, IterationType, MAX_PAYLOAD, Reason,
    TotemConfchg, UnknownEvent,
};
pub use quorate_codec::qb::CsError;

/// The example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
