use crate::wire_enum::wire_enum;

wire_enum! {
    /// The id of a request (`MESSAGE_REQ_CMAP_*`).
    pub enum RequestId(i32) {
        /// See [`set`](super::set).
        Set = 0 => "SET",
        /// See [`delete`](super::delete).
        Delete = 1 => "DELETE",
        /// See [`get`](super::get).
        Get = 2 => "GET",
        /// See [`adjust_int`](super::adjust_int).
        AdjustInt = 3 => "ADJUST_INT",
        /// See [`iter`](super::iter).
        IterInit = 4 => "ITER_INIT",
        /// See [`iter`](super::iter).
        IterNext = 5 => "ITER_NEXT",
        /// See [`iter`](super::iter).
        IterFinalize = 6 => "ITER_FINALIZE",
        /// See [`track`](super::track).
        TrackAdd = 7 => "TRACK_ADD",
        /// See [`track`](super::track).
        TrackDelete = 8 => "TRACK_DELETE",
        /// See [`set_current_map`](super::set_current_map).
        SetCurrentMap = 9 => "SET_CURRENT_MAP",
    }
}

wire_enum! {
    /// The id of a response (`MESSAGE_RES_CMAP_*`, on the response channel).
    pub enum ResponseId(i32) {
        /// See [`set`](super::set).
        Set = 0 => "SET",
        /// See [`delete`](super::delete).
        Delete = 1 => "DELETE",
        /// See [`get`](super::get).
        Get = 2 => "GET",
        /// See [`adjust_int`](super::adjust_int).
        AdjustInt = 3 => "ADJUST_INT",
        /// See [`iter`](super::iter).
        IterInit = 4 => "ITER_INIT",
        /// See [`iter`](super::iter).
        IterNext = 5 => "ITER_NEXT",
        /// See [`iter`](super::iter).
        IterFinalize = 6 => "ITER_FINALIZE",
        /// See [`track`](super::track).
        TrackAdd = 7 => "TRACK_ADD",
        /// See [`track`](super::track).
        TrackDelete = 8 => "TRACK_DELETE",
        /// See [`set_current_map`](super::set_current_map).
        SetCurrentMap = 10 => "SET_CURRENT_MAP",
    }
}

wire_enum! {
    /// The id of an event (`MESSAGE_RES_CMAP_*`, on the event channel).
    pub enum EventId(i32) {
        /// See [`notify`](super::notify).
        Notify = 9 => "NOTIFY_CALLBACK",
    }
}
