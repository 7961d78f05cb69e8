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
