//! TRACK_ADD and TRACK_DELETE: start and end notifications.

use bytes::BufMut;

use super::target::PREFIX;
use super::{ChangeKinds, RequestId, ResponseId, Target, Topic, name};
use crate::qb::Message;
use crate::qb::layout::{integer, layout};
use crate::{DecodeError, Fields};

/// TRACK_ADD, request id 7. The key need not exist.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `key_name`, 264 bytes |
/// | 280 | `track_type` i32: kinds, and 8 if the name is a prefix |
/// | 284 | padding |
/// | 288 | `track_inst_handle` u64 |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TrackAdd {
    target: Target,
    kinds: ChangeKinds,
    instance: u64,
}

impl TrackAdd {
    /// Creates the request. The daemon echoes `instance` in every notification.
    pub fn new(topic: &Topic, instance: u64) -> Self {
        Self { target: topic.target().clone(), kinds: topic.kinds(), instance }
    }

    /// Returns the tracked key or prefix.
    pub fn target(&self) -> &Target {
        &self.target
    }

    /// Returns the tracked kinds of change.
    pub fn kinds(&self) -> ChangeKinds {
        self.kinds
    }

    /// Returns the instance that the daemon echoes in every notification.
    pub fn instance(&self) -> u64 {
        self.instance
    }
}

/// The daemon's handle for a subscription.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct TrackHandle(pub u64);

/// TRACK_ADD, response id 7: `track_handle` u64 at offset 24.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TrackAdded {
    /// The new subscription.
    pub handle: TrackHandle,
}

/// TRACK_DELETE, request id 8: `track_handle` u64 at offset 16. Queued notifications may arrive
/// after the response.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TrackDelete {
    /// The subscription to remove.
    pub handle: TrackHandle,
}

/// TRACK_DELETE, response id 8: `track_inst_handle` u64 at offset 24.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TrackDeleted {
    /// The instance given in TRACK_ADD.
    pub instance: u64,
}

impl Message for TrackAdd {
    const ID: i32 = RequestId::TrackAdd.code();
    const NAME: &'static str = "TRACK_ADD request";

    fn body_len(&self) -> usize {
        name::LEN + 16
    }

    fn write(&self, out: &mut impl BufMut) {
        self.target.write(out);
        out.put_u32_ne(self.kinds.bits() & !PREFIX | self.target.bit());
        out.put_u32_ne(0);
        out.put_u64_ne(self.instance);
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let (key, prefix) = Target::read(fields)?;
        let bits = fields.u32_ne("track_type")?;
        fields.skip(4)?;
        let instance = fields.u64_ne("track_inst_handle")?;
        let is_prefix = bits & PREFIX != 0;
        let target = if is_prefix { Target::Prefix(prefix) } else { Target::Key(key) };
        Ok(Self { target, kinds: ChangeKinds::from_bits_retain(bits & !PREFIX), instance })
    }
}

integer!(TrackHandle as u64, |handle| handle.0, Self);

layout!(TrackAdded, ResponseId::TrackAdd, "TRACK_ADD response" { handle: "track_handle" });

layout!(TrackDelete, RequestId::TrackDelete, "TRACK_DELETE request" { handle: "track_handle" });

layout!(TrackDeleted, ResponseId::TrackDelete, "TRACK_DELETE response" {
    instance: "track_inst_handle",
});
