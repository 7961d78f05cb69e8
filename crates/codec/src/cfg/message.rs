//! Message ids, the request and reply tables, and the requests without arguments.

use bytes::BytesMut;

use super::get_node_addrs::{GetNodeAddrs, NodeAddrs};
use super::kill_node::{KillNode, NodeKilled};
use super::node_status_get::{NodeStatus, NodeStatusGet};
use super::reply_to_shutdown::{ReplyToShutdown, ShutdownReplied};
use super::ring_status_get::{RingStatus, RingStatusGet};
use super::track::{TrackStart, TrackStarted, TrackStop, TrackStopped};
use super::try_shutdown::{ShutdownTried, TryShutdown};
use crate::corosync::NodeId;
use crate::qb::CsError;
use crate::qb::header::put_error;
use crate::qb::layout::layout;
use crate::qb::message::plain;
use crate::qb::tables::{replies, requests};
use crate::wire_enum::wire_enum;

wire_enum! {
    /// The id of a request (`MESSAGE_REQ_CFG_*`).
    pub enum RequestId(i32) {
        /// See [`ring_status_get`](super::ring_status_get).
        RingStatusGet = 0 => "RINGSTATUSGET",
        /// See [`ring_reenable`](super::ring_reenable).
        RingReenable = 1 => "RINGREENABLE",
        /// See [`kill_node`](super::kill_node).
        KillNode = 2 => "KILLNODE",
        /// See [`try_shutdown`](super::try_shutdown).
        TryShutdown = 3 => "TRYSHUTDOWN",
        /// See [`reply_to_shutdown`](super::reply_to_shutdown).
        ReplyToShutdown = 4 => "REPLYTOSHUTDOWN",
        /// See [`get_node_addrs`](super::get_node_addrs).
        GetNodeAddrs = 5 => "GET_NODE_ADDRS",
        /// See [`local_get`](super::local_get).
        LocalGet = 6 => "LOCAL_GET",
        /// See [`reload_config`](super::reload_config).
        ReloadConfig = 7 => "RELOAD_CONFIG",
        /// See [`reopen_log_files`](super::reopen_log_files).
        ReopenLogFiles = 8 => "REOPEN_LOG_FILES",
        /// See [`node_status_get`](super::node_status_get).
        NodeStatusGet = 9 => "NODESTATUSGET",
        /// See [`track`](super::track).
        TrackStart = 10 => "TRACKSTART",
        /// See [`track`](super::track).
        TrackStop = 11 => "TRACKSTOP",
    }
}

wire_enum! {
    /// The id of a response (`MESSAGE_RES_CFG_*`, on the response channel).
    pub enum ResponseId(i32) {
        /// See [`ring_status_get`](super::ring_status_get).
        RingStatusGet = 0 => "RINGSTATUSGET",
        /// See [`ring_reenable`](super::ring_reenable).
        RingReenable = 1 => "RINGREENABLE",
        /// See [`track`](super::track).
        TrackStart = 2 => "TRACKSTART",
        /// See [`track`](super::track).
        TrackStop = 3 => "TRACKSTOP",
        /// See [`kill_node`](super::kill_node).
        KillNode = 8 => "KILLNODE",
        /// See [`try_shutdown`](super::try_shutdown).
        TryShutdown = 9 => "TRYSHUTDOWN",
        /// See [`get_node_addrs`](super::get_node_addrs).
        GetNodeAddrs = 11 => "GET_NODE_ADDRS",
        /// See [`local_get`](super::local_get).
        LocalGet = 12 => "LOCAL_GET",
        /// See [`reply_to_shutdown`](super::reply_to_shutdown).
        ReplyToShutdown = 13 => "REPLYTOSHUTDOWN",
        /// See [`reload_config`](super::reload_config).
        ReloadConfig = 14 => "RELOAD_CONFIG",
        /// See [`reopen_log_files`](super::reopen_log_files).
        ReopenLogFiles = 15 => "REOPEN_LOG_FILES",
        /// See [`node_status_get`](super::node_status_get).
        NodeStatusGet = 16 => "NODESTATUSGET",
    }
}

wire_enum! {
    /// The id of an event (`MESSAGE_RES_CFG_*`, on the event channel).
    pub enum EventId(i32) {
        /// See [`test_shutdown`](super::test_shutdown).
        TestShutdown = 10 => "TESTSHUTDOWN",
    }
}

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

plain! {
    /// LOCAL_GET, request id 6: header only.
    LocalGet, RequestId::LocalGet, "LOCAL_GET request"
}

/// LOCAL_GET, response id 12: `local_nodeid` u32 at offset 24.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Local {
    /// The node.
    pub node: NodeId,
}

layout!(Local, ResponseId::LocalGet, "LOCAL_GET response" { node: "local_nodeid" + 4 });

plain! {
    /// RELOAD_CONFIG, request id 7: header only. Answered once it has propagated to all nodes.
    ReloadConfig, RequestId::ReloadConfig, "RELOAD_CONFIG request"
}

plain! {
    /// RELOAD_CONFIG, response id 14: header only.
    ConfigReloaded, ResponseId::ReloadConfig, "RELOAD_CONFIG response"
}

plain! {
    /// REOPEN_LOG_FILES, request id 8: header only.
    ReopenLogFiles, RequestId::ReopenLogFiles, "REOPEN_LOG_FILES request"
}

plain! {
    /// REOPEN_LOG_FILES, response id 15: header only.
    LogFilesReopened, ResponseId::ReopenLogFiles, "REOPEN_LOG_FILES response"
}

plain! {
    /// RINGREENABLE, request id 1: header only. Every corosync 3 answers with
    /// [`NotSupported`](crate::qb::CsError::NotSupported).
    RingReenable, RequestId::RingReenable, "RINGREENABLE request"
}

plain! {
    /// RINGREENABLE, response id 1: header only.
    RingReenabled, ResponseId::RingReenable, "RINGREENABLE response"
}
