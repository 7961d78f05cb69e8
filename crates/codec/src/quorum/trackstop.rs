//! TRACKSTOP: ends the events.

use super::{RequestId, ResponseId};
use crate::qb::message::plain;

plain! {
    /// TRACKSTOP, request id 2: header only. It succeeds even if nothing was tracked.
    TrackStop, RequestId::TrackStop, "TRACKSTOP request"
}

plain! {
    /// TRACKSTOP, response id 2: header only.
    TrackStopped, ResponseId::TrackStop, "TRACKSTOP response"
}
