//! Messages of corosync's cmap service.
//!
//! The service listens on libqb IPC as [`SERVICE_NAME`]. It holds one node's configuration and
//! runtime state as keys and values. [`set_current_map`] selects a second map, of statistics.
//!
//! Some well-formed requests make the daemon access memory out of bounds. [`Room`], [`Key`],
//! [`set::Set::new`] and [`Topic::new`] validate their input, so that such requests cannot be
//! constructed.

mod key;
mod message;
mod name;
mod service;
mod target;
mod value;

#[doc(hidden)]
pub mod conf;
pub mod get;
pub mod iter;
pub mod notify;
pub mod set;
pub mod track;

pub use crate::qb::UnknownEvent;
pub use get::Room;
pub use key::{InvalidKey, Key, Prefix};
pub use message::{Event, EventId, Map, Reply, Request, RequestId, Response, ResponseId};
pub use notify::{ChangeKind, Notify};
pub use service::{Cmap, Topic};
pub use set::InvalidValue;
pub use target::{ChangeKinds, Target, Untrackable};
pub use value::{Value, ValueType};

/// The name of the service's socket.
pub const SERVICE_NAME: &str = "cmap";

pub mod adjust_int {
    //! ADJUST_INT: adds to a number.

    pub use super::message::{AdjustInt, Adjusted};
}

pub mod delete {
    //! DELETE: removes a key.

    pub use super::message::{Delete, Deleted};
}

pub mod set_current_map {
    //! SET_CURRENT_MAP: selects the map that a connection uses.

    pub use super::message::{CurrentMapSet, Map, SetCurrentMap};
}
