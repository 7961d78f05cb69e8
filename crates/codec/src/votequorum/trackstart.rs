//! TRACKSTART: asks for notifications.

use super::RequestId;
use super::TrackFlags;
use crate::qb::layout::layout;

/// TRACKSTART, request id 3. Answered by [STATUS](super::status), which may come later than the
/// first notifications.
///
/// A connection tracks once; a second request is answered with
/// [`Exist`](crate::qb::CsError::Exist), *after* the notifications its flags ask for.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `context` u64 |
/// | 24 | `track_flags` u32 |
/// | 28 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TrackStart {
    /// Returned in every notification.
    pub context: u64,
    /// The notifications to send.
    pub flags: TrackFlags,
}

layout!(TrackStart, RequestId::TrackStart, "TRACKSTART request" {
    context: "context",
    flags: "track_flags" + 4,
});
