//! Messages of corosync's cfg service.
//!
//! The service listens on libqb IPC as [`SERVICE_NAME`]. It reports link status, announces
//! shutdowns in time to step down, and stops nodes.
//!
//! [`try_shutdown`] and [`reload_config`] are answered asynchronously, so replies to later requests
//! can overtake theirs.

mod event;
mod message;
mod reply;
mod request;
mod service;
mod text;

pub mod get_node_addrs;
pub mod kill_node;
pub mod local_get;
pub mod node_status_get;
pub mod reload_config;
pub mod reopen_log_files;
pub mod reply_to_shutdown;
pub mod ring_reenable;
pub mod ring_status_get;
pub mod test_shutdown;
pub mod track;
pub mod try_shutdown;

pub use crate::qb::UnknownEvent;
pub use event::Event;
pub use get_node_addrs::NodeAddrs;
pub use kill_node::InvalidReason;
pub use message::{EventId, RequestId, ResponseId};
pub use node_status_get::{LinkStatus, NodeStatus};
pub use reply::{Reply, Response};
pub use request::Request;
pub use ring_status_get::{Interface, RingStatus};
pub use service::Cfg;
pub use test_shutdown::{PendingQuestion, Received, TestShutdown};
pub use text::Text;
pub use try_shutdown::ShutdownKind;

/// The name of the service's socket.
pub const SERVICE_NAME: &str = "cfg";
