//! Messages of corosync's cmap service.
//!
//! The service listens on libqb IPC as [`SERVICE_NAME`]. It holds one node's configuration and
//! runtime state as keys and values. [`set_current_map`] selects a second map, of statistics.
//!
//! Some well-formed requests make the daemon access memory out of bounds. [`Room`], [`Key`],
//! [`set::Set::new`] and [`Topic::new`] validate their input, so that such requests cannot be
//! constructed.

mod event;
mod key;
mod message;
mod name;
mod reply;
mod request;
mod service;
mod target;
mod value;

pub mod adjust_int;
#[doc(hidden)]
pub mod conf;
pub mod delete;
pub mod get;
pub mod iter;
pub mod notify;
pub mod set;
pub mod set_current_map;
pub mod track;

pub use crate::qb::UnknownEvent;
pub use event::Event;
pub use get::Room;
pub use key::{InvalidKey, Key, Prefix};
pub use message::{EventId, RequestId, ResponseId};
pub use notify::{ChangeKind, Notify};
pub use reply::{Reply, Response};
pub use request::Request;
pub use service::{Cmap, Topic};
pub use set::InvalidValue;
pub use set_current_map::Map;
pub use target::{ChangeKinds, Target, Untrackable};
pub use value::{Value, ValueType};

/// The name of the service's socket.
pub const SERVICE_NAME: &str = "cmap";
