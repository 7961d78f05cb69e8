//! Messages of corosync's quorum service, and the state that they describe.
//!
//! The service listens on libqb IPC as [`SERVICE_NAME`]. It is the only service that reports which
//! nodes *left*.
//!
//! A connection's [`Model`] determines the format of its events. [`Model::V1`] has the members, the
//! nodes that joined and left, and the ring id. [`Model::V0`], the only model before corosync 3.1,
//! has the members and the ring's sequence number.

mod event;
mod lists;
mod message;
mod reply;
mod request;
mod service;
mod state_view;

pub mod getquorate;
pub mod gettype;
pub mod model_gettype;
pub mod nodelist_notification;
pub mod quorum_notification;
pub mod trackstart;
pub mod trackstop;
pub mod v0_notification;

pub use crate::qb::UnknownEvent;
pub use event::Event;
pub use gettype::QuorumType;
pub use message::{EventId, RequestId, ResponseId};
pub use model_gettype::Model;
pub use nodelist_notification::NodelistNotification;
pub use quorum_notification::QuorumNotification;
pub use reply::{Reply, Response};
pub use request::Request;
pub use service::Quorum;
pub use state_view::StateView;
pub use v0_notification::V0Notification;

/// The name of the service's socket.
pub const SERVICE_NAME: &str = "quorum";
