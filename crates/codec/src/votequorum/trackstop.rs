//! TRACKSTOP: ends the notifications.

use super::RequestId;
use crate::qb::message::plain;

plain! {
    /// TRACKSTOP, request id 4, header only. Answered by [STATUS](super::status):
    /// [`NotExist`](crate::qb::CsError::NotExist) if the connection has no track.
    TrackStop, RequestId::TrackStop, "TRACKSTOP request"
}
