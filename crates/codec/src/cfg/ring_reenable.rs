//! RINGREENABLE: re-enables a faulty ring (corosync 2 only).

use super::{RequestId, ResponseId};
use crate::qb::message::plain;

plain! {
    /// RINGREENABLE, request id 1: header only. Every corosync 3 answers with
    /// [`NotSupported`](crate::qb::CsError::NotSupported).
    RingReenable, RequestId::RingReenable, "RINGREENABLE request"
}

plain! {
    /// RINGREENABLE, response id 1: header only.
    RingReenabled, ResponseId::RingReenable, "RINGREENABLE response"
}
