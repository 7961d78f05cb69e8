//! ConfD's and NSO's high-availability control, over the daemon's IPC socket.
//!
//! A client connects, introduces itself in the [`handshake`], and passes the [`access`] check if there
//! is one. Then both sides exchange [frames](frame) of [Erlang terms](term):
//!
//! - On an **HA socket** the client sends its [`token`], then [`Order`]s; each is answered by one
//!   [`Reply`] (status by a [`StatusReply`]), in order, except one that is [not
//!   answered](Order::answer). A daemon has one HA socket: a new one closes the previous one.
//! - On an **event socket** it sends a [`Subscription`], gets a [`Reply`], and from then on
//!   [`Notification`]s; some require a [`SyncAnswer`].
//!
//! Names follow the current C library; the documentation also gives the former ones (master,
//! slave). [`session`] implements each socket's state machine, as
//! [`Decoder`](tokio_util::codec::Decoder)s and [`Encoder`](tokio_util::codec::Encoder)s.

mod error_code;
mod event_mask;
mod ha_event;
mod node;
pub(crate) mod notification;
mod order;
mod reply;

pub mod access;
pub mod frame;
pub mod handshake;
pub mod node_id;
pub mod read_only;
pub mod session;
pub mod status;
pub mod subscription;
pub mod sync;
pub mod term;
pub mod token;

pub use error_code::ErrorCode;
pub use event_mask::EventMask;
pub use ha_event::{CdbInitialized, HaEvent, HaEventType};
pub use node::{Address, Node};
pub use node_id::NodeId;
pub use notification::{Notification, OtherNotification};
pub use order::{Answer, BePrimary, BeSecondary, Order, OrderNumber, SecondaryDead, Wait};
pub use reply::{Refusal, Reply};
pub use status::{HaState, Status, StatusReply};
pub use subscription::{StreamSubscription, Subscription};
pub use sync::SyncAnswer;

/// Default port of ConfD's IPC socket.
pub const CONFD_PORT: u16 = 4565;

/// Default port of NSO's IPC socket.
pub const NSO_PORT: u16 = 4569;

pub mod be_primary {
    //! Be primary, order 1: `{1, NodeId}`. Formerly bemaster.

    pub use super::order::BePrimary;
}

pub mod be_secondary {
    //! Be secondary, order 2: `{2, NodeId, {PrimaryId, PrimaryAddr}, WaitReply}`. Formerly beslave.

    pub use super::order::{BeSecondary, Wait};
}

pub mod secondary_dead {
    //! Secondary dead, order 5: `{5, NodeId}`. Formerly slave dead.

    pub use super::order::SecondaryDead;
}
