//! TRACKSTART: asks for events.

use super::{RequestId, ResponseId};
use crate::corosync::TrackFlags;
use crate::qb::layout::layout;
use crate::qb::message::plain;

/// TRACKSTART, request id 1. The current state is queued before the reply.
///
/// A connection tracks once; a second request is answered with
/// [`Exist`](crate::qb::CsError::Exist), *after* the events its flags ask for.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `track_flags` u32 |
/// | 20 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TrackStart {
    /// The events to send.
    pub flags: TrackFlags,
}

layout!(TrackStart, RequestId::TrackStart, "TRACKSTART request" { flags: "track_flags" + 4 });

plain! {
    /// TRACKSTART, response id 1: header only.
    TrackStarted, ResponseId::TrackStart, "TRACKSTART response"
}
