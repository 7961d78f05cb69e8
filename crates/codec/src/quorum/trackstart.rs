//! TRACKSTART: asks for events.

use super::{RequestId, ResponseId};
use crate::corosync::TrackFlags;
use crate::qb::message::{plain, word};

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

word!(TrackStart, RequestId::TrackStart, "TRACKSTART request", "track_flags",
    self => self.flags.bits(), |word| Self { flags: TrackFlags::from_bits_retain(word) });

plain! {
    /// TRACKSTART, response id 1: header only.
    TrackStarted, ResponseId::TrackStart, "TRACKSTART response"
}
