use bytes::BytesMut;

use super::ResponseId;
use super::get_node_addrs::NodeAddrs;
use super::kill_node::NodeKilled;
use super::local_get::Local;
use super::node_status_get::NodeStatus;
use super::reload_config::ConfigReloaded;
use super::reopen_log_files::LogFilesReopened;
use super::reply_to_shutdown::ShutdownReplied;
use super::ring_reenable::RingReenabled;
use super::ring_status_get::RingStatus;
use super::track::{TrackStarted, TrackStopped};
use super::try_shutdown::ShutdownTried;
use crate::qb::CsError;
use crate::qb::header::put_error;
use crate::qb::tables::replies;

replies! {
    /// The body of a successful response.
    #[derive(Clone, Debug, Eq, PartialEq)]
    pub enum Reply {
        /// The interfaces of the local node.
        RingStatusGet(RingStatus),
        /// The ring was re-enabled. corosync 3 never sends this.
        RingReenable(RingReenabled),
        /// The client is subscribed to shutdown requests.
        TrackStart(TrackStarted),
        /// The client is unsubscribed.
        TrackStop(TrackStopped),
        /// The request has reached the node.
        KillNode(NodeKilled),
        /// The daemon is shutting down.
        TryShutdown(ShutdownTried),
        /// The addresses of a node.
        GetNodeAddrs(NodeAddrs),
        /// The id of the daemon's own node.
        LocalGet(Local),
        /// The reply was accepted.
        ReplyToShutdown(ShutdownReplied),
        /// The configuration was reloaded.
        ReloadConfig(ConfigReloaded),
        /// The log files were reopened.
        ReopenLogFiles(LogFilesReopened),
        /// The status of a node and its links.
        NodeStatusGet(NodeStatus),
    }
}

impl Reply {
    /// Appends an error response to `out`, with the same length as corosync's.
    pub fn encode_error(id: ResponseId, error: CsError, out: &mut BytesMut) {
        let body = match id {
            ResponseId::GetNodeAddrs | ResponseId::NodeStatusGet => 8,
            ResponseId::RingStatusGet => 10_248,
            _ => 0,
        };
        put_error(id.code(), error, body, out);
    }
}
