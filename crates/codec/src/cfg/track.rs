//! TRACKSTART and TRACKSTOP: the subscription to shutdown requests.

use super::{RequestId, ResponseId};
use crate::qb::layout::layout;
use crate::qb::message::plain;

/// TRACKSTART, request id 10: `track_flags` u8 at offset 16. corosync 3.0 does not support it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TrackStart {
    /// The tracking flags, which the daemon ignores. The C library sends 2 (changes).
    pub flags: u8,
}

layout!(TrackStart, RequestId::TrackStart, "TRACKSTART request" { flags: "track_flags" + 7 });

plain! {
    /// TRACKSTART, response id 2: header only.
    TrackStarted, ResponseId::TrackStart, "TRACKSTART response"
}

plain! {
    /// TRACKSTOP, request id 11: header only.
    TrackStop, RequestId::TrackStop, "TRACKSTOP request"
}

plain! {
    /// TRACKSTOP, response id 3: header only.
    TrackStopped, ResponseId::TrackStop, "TRACKSTOP response"
}
