use super::adjust_int::AdjustInt;
use super::delete::Delete;
use super::get::Get;
use super::iter::{IterFinalize, IterInit, IterNext};
use super::set::Set;
use super::set_current_map::SetCurrentMap;
use super::track::{TrackAdd, TrackDelete};
use crate::qb::tables::requests;

requests! {
    /// A request from a client.
    #[derive(Clone, Debug, PartialEq)]
    pub enum Request {
        /// Sets the value of a key.
        Set => Set,
        /// Removes a key.
        Delete => Delete,
        /// Reads the value of a key.
        Get => Get,
        /// Adds to a number.
        AdjustInt => AdjustInt,
        /// Starts an iteration over keys.
        IterInit => IterInit,
        /// Fetches the next key.
        IterNext => IterNext,
        /// Ends an iteration.
        IterFinalize => IterFinalize,
        /// Starts notifications.
        TrackAdd => TrackAdd,
        /// Ends notifications.
        TrackDelete => TrackDelete,
        /// Chooses a map.
        SetCurrentMap => SetCurrentMap,
    }
}

impl Request {
    /// Returns the length of the longest reply to this request, in bytes.
    pub fn max_reply_len(&self) -> u32 {
        match self {
            Self::Get(get) => get.room.max_reply_len(),
            Self::IterInit(_) | Self::TrackAdd(_) | Self::TrackDelete(_) => 32,
            Self::IterNext(_) => 304,
            _ => 24,
        }
    }
}
