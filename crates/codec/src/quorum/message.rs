use crate::wire_enum::wire_enum;

wire_enum! {
    /// The id of a request (`MESSAGE_REQ_QUORUM_*`).
    pub enum RequestId(i32) {
        /// See [`getquorate`](super::getquorate).
        GetQuorate = 0 => "GETQUORATE",
        /// See [`trackstart`](super::trackstart).
        TrackStart = 1 => "TRACKSTART",
        /// See [`trackstop`](super::trackstop).
        TrackStop = 2 => "TRACKSTOP",
        /// See [`gettype`](super::gettype).
        GetType = 3 => "GETTYPE",
        /// See [`model_gettype`](super::model_gettype).
        ModelGetType = 4 => "MODEL_GETTYPE",
    }
}

wire_enum! {
    /// The id of a response (`MESSAGE_RES_QUORUM_*`, on the response channel).
    pub enum ResponseId(i32) {
        /// See [`getquorate`](super::getquorate).
        GetQuorate = 0 => "GETQUORATE",
        /// See [`trackstart`](super::trackstart).
        TrackStart = 1 => "TRACKSTART",
        /// See [`trackstop`](super::trackstop).
        TrackStop = 2 => "TRACKSTOP",
        /// See [`gettype`](super::gettype).
        GetType = 4 => "GETTYPE",
        /// See [`model_gettype`](super::model_gettype).
        ModelGetType = 5 => "MODEL_GETTYPE",
    }
}

wire_enum! {
    /// The id of an event (`MESSAGE_RES_QUORUM_*`, on the event channel).
    pub enum EventId(i32) {
        /// See [`v0_notification`](super::v0_notification).
        V0 = 3 => "NOTIFICATION",
        /// See [`quorum_notification`](super::quorum_notification).
        Quorum = 6 => "V1_QUORUM_NOTIFICATION",
        /// See [`nodelist_notification`](super::nodelist_notification).
        Nodelist = 7 => "V1_NODELIST_NOTIFICATION",
    }
}
