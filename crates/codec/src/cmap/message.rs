//! Message ids, the request, reply and event tables, and the requests with a fixed layout.

use bytes::BytesMut;

use super::get::{Get, Got};
use super::iter::{IterFinalize, IterFinalized, IterInit, IterNext, Iteration, KeyInfo};
use super::set::{Set, SetDone};
use super::track::{TrackAdd, TrackAdded, TrackDelete, TrackDeleted};
use super::{Key, Notify};
use crate::qb::CsError;
use crate::qb::header::put_error;
use crate::qb::layout::{integer, layout};
use crate::qb::message::plain;
use crate::qb::tables::{events, replies, requests};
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

replies! {
    /// The body of a successful response.
    #[derive(Clone, Debug, PartialEq)]
    pub enum Reply {
        /// The value was set.
        Set(SetDone),
        /// The key was removed.
        Delete(Deleted),
        /// The value.
        Get(Got),
        /// The number was changed.
        AdjustInt(Adjusted),
        /// The iteration was started.
        IterInit(Iteration),
        /// The next key.
        IterNext(KeyInfo),
        /// The iteration was ended.
        IterFinalize(IterFinalized),
        /// The subscription was added.
        TrackAdd(TrackAdded),
        /// The subscription was removed.
        TrackDelete(TrackDeleted),
        /// The map was chosen.
        SetCurrentMap(CurrentMapSet),
    }
}

impl Reply {
    /// Appends an error response to `out`, with the same length as corosync's.
    pub fn encode_error(id: ResponseId, error: CsError, out: &mut BytesMut) {
        let body = match id {
            ResponseId::Get => 16,
            ResponseId::IterInit | ResponseId::TrackAdd | ResponseId::TrackDelete => 8,
            ResponseId::IterNext => 280,
            _ => 0,
        };
        put_error(id.code(), error, body, out);
    }
}

events! {
    /// A message on the event channel.
    #[derive(Clone, Debug, PartialEq)]
    pub enum Event(EventId) {
        /// A change.
        Notify(Notify),
    }
}

/// DELETE, request id 1.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `key_name`, 264 bytes |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Delete {
    /// The key.
    pub key: Key,
}

layout!(Delete, RequestId::Delete, "DELETE request" { key: "key_name" });

plain! {
    /// DELETE, response id 1: header only.
    Deleted, ResponseId::Delete, "DELETE response"
}

/// ADJUST_INT, request id 3. The daemon's addition wraps around at the width of the number.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `key_name`, 264 bytes |
/// | 280 | `step` i32 |
/// | 284 | padding |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AdjustInt {
    /// The key.
    pub key: Key,
    /// The amount to add.
    pub step: i32,
}

layout!(AdjustInt, RequestId::AdjustInt, "ADJUST_INT request" {
    key: "key_name",
    step: "step" + 4,
});

plain! {
    /// ADJUST_INT, response id 3: header only.
    Adjusted, ResponseId::AdjustInt, "ADJUST_INT response"
}

wire_enum! {
    /// One of the daemon's two maps.
    #[doc(alias = "cmap_map_t")]
    pub enum Map(i32) {
        /// Configuration and state. The default for a new connection.
        Icmap = 0 => "CMAP_MAP_ICMAP",
        /// Statistics.
        Stats = 1 => "CMAP_MAP_STATS",
    }
}

/// SET_CURRENT_MAP, request id 9. While the connection has iterations or tracks it is answered with
/// [`Busy`](crate::qb::CsError::Busy).
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `map` i32 |
/// | 20 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SetCurrentMap {
    /// The map to select.
    pub map: Map,
}

integer!(Map as i32, Self::code, Self::from);

layout!(SetCurrentMap, RequestId::SetCurrentMap, "SET_CURRENT_MAP request" { map: "map" + 4 });

plain! {
    /// SET_CURRENT_MAP, response id 10: header only.
    CurrentMapSet, ResponseId::SetCurrentMap, "SET_CURRENT_MAP response"
}
