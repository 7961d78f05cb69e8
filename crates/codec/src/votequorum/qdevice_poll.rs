//! QDEVICE_POLL: a quorum device is alive, and how it votes.

use super::RequestId;
use super::{QdeviceName, RingId, Vote};
use crate::qb::layout::{integer, layout};

/// QDEVICE_POLL, request id 8. Answered by [STATUS](super::status):
/// [`MessageError`](crate::qb::CsError::MessageError) if the ring is not the current one.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `name`, 255 bytes |
/// | 271 | padding |
/// | 272 | `cast_vote` i32; anything but 0 is yes |
/// | 276 | padding |
/// | 280 | `ring_id.nodeid` u32 |
/// | 284 | padding |
/// | 288 | `ring_id.seq` u64 |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct QdevicePoll {
    /// The name of the device.
    pub name: QdeviceName,
    /// The device's vote.
    pub vote: Vote,
    /// The membership the vote is for.
    pub ring_id: RingId,
}

integer!(Vote as i32, |vote| (vote == Self::Yes).into(), |word| match word {
    0 => Self::No,
    _ => Self::Yes,
});

layout!(QdevicePoll, RequestId::QdevicePoll, "QDEVICE_POLL request" {
    name: "name" + 1,
    vote: "cast_vote" + 4,
    ring_id: "ring_id",
});
