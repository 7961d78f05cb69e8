use super::get_node_addrs::GetNodeAddrs;
use super::kill_node::KillNode;
use super::local_get::LocalGet;
use super::node_status_get::NodeStatusGet;
use super::reload_config::ReloadConfig;
use super::reopen_log_files::ReopenLogFiles;
use super::reply_to_shutdown::ReplyToShutdown;
use super::ring_reenable::RingReenable;
use super::ring_status_get::RingStatusGet;
use super::track::{TrackStart, TrackStop};
use super::try_shutdown::TryShutdown;
use crate::qb::tables::requests;

requests! {
    /// A request from a client.
    #[derive(Clone, Debug, Eq, PartialEq)]
    pub enum Request {
        /// Queries the local node's interfaces.
        RingStatusGet => RingStatusGet,
        /// Re-enables a ring that was marked faulty.
        RingReenable => RingReenable,
        /// Stops corosync on a node.
        KillNode => KillNode,
        /// Shuts down the local corosync.
        TryShutdown => TryShutdown,
        /// Allows or refuses a shutdown.
        ReplyToShutdown => ReplyToShutdown,
        /// Queries a node's addresses.
        GetNodeAddrs => GetNodeAddrs,
        /// Queries the local node's id.
        LocalGet => LocalGet,
        /// Reloads the configuration on all nodes.
        ReloadConfig => ReloadConfig,
        /// Reopens the local daemon's log files.
        ReopenLogFiles => ReopenLogFiles,
        /// Queries the status of a node and its links.
        NodeStatusGet => NodeStatusGet,
        /// Subscribes to shutdown requests.
        TrackStart => TrackStart,
        /// Unsubscribes from shutdown requests.
        TrackStop => TrackStop,
    }
}

impl Request {
    /// Returns the length of the longest reply to this request, in bytes.
    pub fn max_reply_len(&self) -> u32 {
        match self {
            Self::RingStatusGet(_) => 10_272,
            // 16 addresses: twice as many as there can be links.
            Self::GetNodeAddrs(_) => 288,
            Self::LocalGet(_) => 32,
            Self::NodeStatusGet(_) => 4200,
            _ => 24,
        }
    }
}
