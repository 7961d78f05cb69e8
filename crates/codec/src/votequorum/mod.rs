//! Messages of corosync's votequorum service, and the state that they describe.
//!
//! The service listens on libqb IPC as [`SERVICE_NAME`]. Each [`Request`] receives one [`Reply`],
//! in order (but see [`qdevice_register`]). A subscribed client also receives [`Event`]s on a
//! separate channel, which is not ordered relative to the replies.
//!
//! Each message has its own module, which covers both directions.

mod event;
mod flags;
mod message;
mod node_list;
mod qdevice_name;
mod remedy;
mod reply;
mod request;
mod service;
mod state;
mod state_view;
mod vote;

pub mod expectedvotes_notification;
pub mod getinfo;
pub mod nodelist_notification;
pub mod qdevice_extra_info_notification;
pub mod qdevice_get_extra_info;
pub mod qdevice_master_wins;
pub mod qdevice_poll;
pub mod qdevice_register;
pub mod qdevice_set_extra_info;
pub mod qdevice_unregister;
pub mod qdevice_update;
pub mod quorum_notification;
pub mod setexpected;
pub mod setvotes;
pub mod status;
pub mod trackstart;
pub mod trackstop;

#[expect(deprecated, reason = "kept for compatibility")]
pub use crate::compat::corosync::{
    Message, NodesField, Notification, NotificationId, UnknownNotification,
};
pub use crate::compat::session;
pub use crate::corosync::{InvalidRingId, InvalidText, NodeId, RingId, TrackFlags};
pub use crate::qb::{UnknownEvent, UnknownRequest};
pub use event::Event;
pub use expectedvotes_notification::ExpectedVotesNotification;
pub use flags::NodeInfoFlags;
pub use getinfo::NodeInfo;
pub use message::{EventId, RequestId, ResponseId};
pub use node_list::{NodeList, NodeStorage};
pub use nodelist_notification::NodelistNotification;
pub use qdevice_extra_info_notification::QdeviceExtraInfoNotification;
pub use qdevice_name::{InvalidName, QdeviceName};
pub use quorum_notification::{Node, QuorumNotification};
pub use reply::{Reply, Response};
pub use request::Request;
pub use service::Votequorum;
pub use state::NodeState;
pub use state_view::StateView;
pub use vote::{MasterWins, Vote};

/// The name of the service's socket.
pub const SERVICE_NAME: &str = "votequorum";
