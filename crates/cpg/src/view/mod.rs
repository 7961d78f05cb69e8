//! Replicated state on top of a process group.
//!
//! Start with [`Replica`]: it keeps a [`StateMachine`] equal on all nodes, with linearizable commands
//! and reads. [`Group`] is the layer below, for programs that merge states by their own rules.
//!
//! # Views
//!
//! A [`Group`] divides the life of a process group into *views*. Within a view the members, the ring
//! and the quorum status are fixed. Each view goes through these events:
//!
//! 1. [`Event::View`]: all members have agreed on the view. Each now [shares](Group::share) its state.
//! 2. [`Event::States`]: the states of all members. Each derives the same starting state from them,
//!    and may now [send](Group::send).
//! 3. [`Event::Message`], and [`Event::Confirmed`] once every member has received a message of this one.
//!    All members have the same messages up to the last confirmed or [stable](Group::stable) one. Beyond
//!    it they can differ, so the next view has to exchange states even if the members are the same.
//! 4. [`Event::Ended`], at any point. No message is delivered outside the view it was sent in.
//!
//! ```
//! use corosync_cpg::view::{Event, Group};
//!
//! # use quorate_fixtures::corosync::{FakeCorosync, engine::{Config, ServiceName}};
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let fake = FakeCorosync::builder(Config::new([1])).unique_name().services(ServiceName::ALL).start()?;
//! # let builder = Group::builder().connect_options(fake.node(1).connect_options());
//! # /*
//! let mut group = Group::join("example").await?;
//! # */
//! # let mut group = builder.join("example").await?;
//! while let Some(event) = group.next().await {
//!     match event? {
//!         Event::View(view) => group.share(view.id, "my state")?,
//!         Event::States(view, _states) if view.quorate => group.send("hello")?,
//!         Event::Message(message) => println!("{}: {:?}", message.from, message.payload),
//!         // Every member has received the message.
//!         Event::Confirmed { .. } => break,
//!         _ => {}
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! A `Group` is neither a store nor an election: which state wins, and whether a view may accept writes, is
//! up to the program. A view with quorum need not contain a member that has the latest state.
//!
//! # Limits
//!
//! Every process in the group has to use this module and keep polling its [`Group`]. One that does not,
//! because it is stopped or is another program, stalls the others until it leaves;
//! [`Event::Stalled`] names it. While the ring itself is broken, [`Event::RingBroken`] names nobody.
//! Members trust each other.

mod builder;
mod connection;
mod event;
mod frame;
mod group;
mod membership;
mod protocol;
mod replica;
mod round;

pub use builder::Builder;
pub use event::{Event, Message, SendError, View, ViewId};
pub use group::Group;
pub use replica::{Cause, Replica, ReplicaState, Reset, StateMachine, Status, SubmitError, Watch};

/// The logic without I/O, for the project's simulations. Not a stable interface.
#[doc(hidden)]
pub mod sans_io {
    pub use super::protocol::Protocol;
    pub use super::replica::{Answer, Census, Core, Deadlines, NodeConfig, Request, VERSION};
}
