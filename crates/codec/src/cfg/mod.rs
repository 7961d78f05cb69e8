//! Messages of corosync's cfg service.
//!
//! The service listens on libqb IPC as [`SERVICE_NAME`]. It reports link status, announces
//! shutdowns in time to step down, and stops nodes.
//!
//! [`try_shutdown`] and [`reload_config`] are answered asynchronously, so replies to later requests
//! can overtake theirs.

mod message;
mod service;
mod shutdown;
mod text;

pub mod get_node_addrs;
pub mod kill_node;
pub mod node_status_get;
pub mod ring_status_get;

pub use crate::qb::UnknownEvent;
pub use get_node_addrs::NodeAddrs;
pub use kill_node::InvalidReason;
pub use message::{EventId, Reply, Request, RequestId, Response, ResponseId};
pub use node_status_get::{LinkStatus, NodeStatus};
pub use ring_status_get::{Interface, RingStatus};
pub use service::Cfg;
pub use shutdown::{Event, PendingQuestion, Received, ShutdownKind, TestShutdown};
pub use text::Text;

/// The name of the service's socket.
pub const SERVICE_NAME: &str = "cfg";

pub mod local_get {
    //! LOCAL_GET: the id of the daemon's own node.

    pub use super::message::{Local, LocalGet};
}

pub mod reload_config {
    //! RELOAD_CONFIG: all nodes read their configuration again.

    pub use super::message::{ConfigReloaded, ReloadConfig};
}

pub mod reopen_log_files {
    //! REOPEN_LOG_FILES: the local daemon closes its log files and opens them again.

    pub use super::message::{LogFilesReopened, ReopenLogFiles};
}

pub mod reply_to_shutdown {
    //! REPLYTOSHUTDOWN: a listener's answer to [TESTSHUTDOWN](super::test_shutdown).

    pub use super::shutdown::{ReplyToShutdown, ShutdownReplied};
}

pub mod ring_reenable {
    //! RINGREENABLE: re-enables a faulty ring (corosync 2 only).

    pub use super::message::{RingReenable, RingReenabled};
}

pub mod test_shutdown {
    //! TESTSHUTDOWN: asks whether the daemon may shut down.

    pub use super::shutdown::{PendingQuestion, Received, TestShutdown};
}

pub mod track {
    //! TRACKSTART and TRACKSTOP: the subscription to shutdown requests.

    pub use super::shutdown::{TrackStart, TrackStarted, TrackStop, TrackStopped};
}

pub mod try_shutdown {
    //! TRYSHUTDOWN: shuts down the local corosync, after consulting its listeners.

    pub use super::shutdown::{ShutdownKind, ShutdownTried, TryShutdown};
}
