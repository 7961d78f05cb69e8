use crate::wire_enum::wire_enum;

wire_enum! {
    /// The id of a request (`MESSAGE_REQ_VOTEQUORUM_*`).
    pub enum RequestId(i32) {
        /// See [`getinfo`](super::getinfo).
        GetInfo = 0 => "GETINFO",
        /// See [`setexpected`](super::setexpected).
        SetExpected = 1 => "SETEXPECTED",
        /// See [`setvotes`](super::setvotes).
        SetVotes = 2 => "SETVOTES",
        /// See [`trackstart`](super::trackstart).
        TrackStart = 3 => "TRACKSTART",
        /// See [`trackstop`](super::trackstop).
        TrackStop = 4 => "TRACKSTOP",
        /// See [`qdevice_register`](super::qdevice_register).
        QdeviceRegister = 5 => "QDEVICE_REGISTER",
        /// See [`qdevice_unregister`](super::qdevice_unregister).
        QdeviceUnregister = 6 => "QDEVICE_UNREGISTER",
        /// See [`qdevice_update`](super::qdevice_update).
        QdeviceUpdate = 7 => "QDEVICE_UPDATE",
        /// See [`qdevice_poll`](super::qdevice_poll).
        QdevicePoll = 8 => "QDEVICE_POLL",
        /// See [`qdevice_master_wins`](super::qdevice_master_wins).
        QdeviceMasterWins = 9 => "QDEVICE_MASTER_WINS",
        /// See [`qdevice_set_extra_info`](super::qdevice_set_extra_info).
        QdeviceSetExtraInfo = 10 => "QDEVICE_SET_EXTRA_INFO",
        /// See [`qdevice_get_extra_info`](super::qdevice_get_extra_info).
        QdeviceGetExtraInfo = 11 => "QDEVICE_GET_EXTRA_INFO",
    }
}

wire_enum! {
    /// The id of a response (`MESSAGE_RES_VOTEQUORUM_*`, on the response channel).
    pub enum ResponseId(i32) {
        /// See [`status`](super::status).
        Status = 0 => "STATUS",
        /// See [`getinfo`](super::getinfo).
        GetInfo = 1 => "GETINFO",
        /// See [`qdevice_get_extra_info`](super::qdevice_get_extra_info).
        QdeviceGetExtraInfo = 6 => "QDEVICE_GET_EXTRA_INFO",
    }
}

wire_enum! {
    /// The id of a notification (`MESSAGE_RES_VOTEQUORUM_*`, on the event channel).
    pub enum EventId(i32) {
        /// See [`quorum_notification`](super::quorum_notification).
        Quorum = 3 => "QUORUM_NOTIFICATION",
        /// See [`expectedvotes_notification`](super::expectedvotes_notification).
        ExpectedVotes = 4 => "EXPECTEDVOTES_NOTIFICATION",
        /// See [`nodelist_notification`](super::nodelist_notification).
        Nodelist = 5 => "NODELIST_NOTIFICATION",
        /// See [`qdevice_extra_info_notification`](super::qdevice_extra_info_notification).
        QdeviceExtraInfo = 7 => "QDEVICE_EXTRA_INFO_NOTIFICATION",
    }
}
