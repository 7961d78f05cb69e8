//! TRACKSTART and TRACKSTOP: the subscription to shutdown requests.

use bytes::BufMut;

use super::{RequestId, ResponseId};
use crate::qb::Message;
use crate::qb::message::plain;
use crate::{DecodeError, Fields};

/// TRACKSTART, request id 10: `track_flags` u8 at offset 16. corosync 3.0 does not support it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TrackStart {
    /// The tracking flags, which the daemon ignores. The C library sends 2 (changes).
    pub flags: u8,
}

impl Message for TrackStart {
    const ID: i32 = RequestId::TrackStart.code();
    const NAME: &'static str = "TRACKSTART request";

    fn body_len(&self) -> usize {
        8
    }

    fn write(&self, out: &mut impl BufMut) {
        out.put_u8(self.flags);
        out.put_bytes(0, 7);
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let flags = fields.u8("track_flags")?;
        fields.skip(7)?;
        Ok(Self { flags })
    }
}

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
