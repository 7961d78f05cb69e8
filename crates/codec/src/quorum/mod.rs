//! Messages of corosync's quorum service, and the state that they describe.
//!
//! The service listens on libqb IPC as [`SERVICE_NAME`]. It is the only service that reports which
//! nodes *left*.
//!
//! A connection's [`Model`] determines the format of its events. [`Model::V1`] has the members, the
//! nodes that joined and left, and the ring id. [`Model::V0`], the only model before corosync 3.1,
//! has the members and the ring's sequence number.
//!
//! A connection starts in model 0, and may switch while it is tracking.

mod event;
mod message;
mod service;
mod state_view;

pub use crate::qb::UnknownEvent;
pub use event::{Event, NodelistNotification, QuorumNotification, V0Notification};
pub use message::{EventId, Model, QuorumType, Reply, Request, RequestId, Response, ResponseId};
pub use service::Quorum;
pub use state_view::StateView;

/// The name of the service's socket.
pub const SERVICE_NAME: &str = "quorum";

pub mod getquorate {
    //! GETQUORATE: whether the partition is quorate.

    pub use super::message::{GetQuorate, Quorate};
}

pub mod gettype {
    //! GETTYPE: whether a quorum provider is configured.

    pub use super::message::{GetType, QuorumType, TypeReply};
}

pub mod model_gettype {
    //! MODEL_GETTYPE: chooses the form of a connection's events.

    pub use super::message::{Model, ModelGetType, ModelTypeReply};
}

pub mod nodelist_notification {
    //! V1_NODELIST_NOTIFICATION: the membership has changed, and how.

    pub use super::event::NodelistNotification;
}

pub mod quorum_notification {
    //! V1_QUORUM_NOTIFICATION: whether the partition is quorate.

    pub use super::event::QuorumNotification;
}

pub mod trackstart {
    //! TRACKSTART: asks for events.

    pub use super::message::{TrackStart, TrackStarted};
}

pub mod trackstop {
    //! TRACKSTOP: ends the events.

    pub use super::message::{TrackStop, TrackStopped};
}

pub mod v0_notification {
    //! NOTIFICATION: the event of model 0.

    pub use super::event::V0Notification;
}
