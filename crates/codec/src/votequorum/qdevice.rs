//! The requests of a quorum device.

use std::fmt;
use std::str::FromStr;

use bytes::{BufMut, Bytes};

use super::{InvalidText, NodeId, QdeviceName, RequestId, ResponseId, RingId, ring_id};
use crate::limits::MAX_EXTRA_INFO;
use crate::qb::Message;
use crate::qb::layout::{Field, integer, layout};
use crate::{DecodeError, Fields, Problem};

/// QDEVICE_REGISTER, request id 5.
///
/// Answered by [STATUS](super::status) when the registration has propagated to all nodes. Replies
/// to requests sent after it **overtake** its reply, and replies carry no id: nothing may be sent
/// behind it until it is answered.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `name`, 255 bytes |
/// | 271 | padding to 272 |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct QdeviceRegister {
    /// The name of the device.
    pub name: QdeviceName,
}

layout!(QdeviceRegister, RequestId::QdeviceRegister, "QDEVICE_REGISTER request" {
    name: "name" + 1,
});

/// QDEVICE_UNREGISTER, request id 6. Answered by [STATUS](super::status).
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `name`, 255 bytes |
/// | 271 | padding to 272 |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct QdeviceUnregister {
    /// The name of the device.
    pub name: QdeviceName,
}

layout!(QdeviceUnregister, RequestId::QdeviceUnregister, "QDEVICE_UNREGISTER request" {
    name: "name" + 1,
});

/// QDEVICE_UPDATE, request id 7. Answered by [STATUS](super::status) before the new name has
/// propagated to all nodes.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `oldname`, 255 bytes |
/// | 271 | `newname`, 255 bytes, unaligned |
/// | 526 | padding to 528 |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct QdeviceUpdate {
    /// The current name.
    pub old_name: QdeviceName,
    /// The new name.
    pub new_name: QdeviceName,
}

layout!(QdeviceUpdate, RequestId::QdeviceUpdate, "QDEVICE_UPDATE request" {
    old_name: "oldname",
    new_name: "newname" + 2,
});

/// QDEVICE_POLL, request id 8. Answered by [STATUS](super::status):
/// [`MessageError`](crate::qb::CsError::MessageError) if the ring is not the current one. The
/// daemon checks the ring before the name.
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
///
/// On i386, `ring_id.seq` is at 284 and its padding at 292.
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

impl Message for QdevicePoll {
    const ID: i32 = RequestId::QdevicePoll.code();
    const NAME: &'static str = "QDEVICE_POLL request";

    #[inline]
    fn body_len(&self) -> usize {
        QdeviceName::LEN + 1 + Vote::LEN + 4 + ring_id::LEN
    }

    #[inline]
    fn write(&self, out: &mut impl BufMut) {
        self.name.put(out);
        out.put_u8(0);
        self.vote.put(out);
        out.put_u32_ne(0);
        ring_id::write(self.ring_id, out);
    }

    #[inline]
    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let name = QdeviceName::take(fields, "name")?;
        fields.skip(1)?;
        let vote = Vote::take(fields, "cast_vote")?;
        fields.skip(4)?;
        Ok(Self { name, vote, ring_id: ring_id::read(fields)? })
    }
}

/// QDEVICE_MASTER_WINS, request id 9. Answered by [STATUS](super::status).
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `name`, 255 bytes |
/// | 271 | padding |
/// | 272 | `allow` u32; anything but 0 is yes |
/// | 276 | padding |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct QdeviceMasterWins {
    /// The name of the device.
    pub name: QdeviceName,
    /// Whether its vote decides.
    pub allow: MasterWins,
}

integer!(MasterWins as u32, |allow| (allow == Self::Allow).into(), |word| match word {
    0 => Self::Deny,
    _ => Self::Allow,
});

layout!(QdeviceMasterWins, RequestId::QdeviceMasterWins, "QDEVICE_MASTER_WINS request" {
    name: "name" + 1,
    allow: "allow" + 4,
});

/// The vote of a quorum device: `yes` or `no`.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Vote {
    /// The device is alive, and does not vote.
    No,
    /// The device votes for this partition.
    Yes,
}

/// Whether a quorum device's vote alone keeps a partition quorate: `allow` or `deny`.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum MasterWins {
    /// The total votes must reach the quorum.
    Deny,
    /// The device's vote decides.
    Allow,
}

impl fmt::Display for Vote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::No => "no",
            Self::Yes => "yes",
        })
    }
}

impl FromStr for Vote {
    type Err = InvalidText;

    fn from_str(text: &str) -> Result<Self, InvalidText> {
        match text {
            "no" => Ok(Self::No),
            "yes" => Ok(Self::Yes),
            _ => Err(InvalidText::new("yes or no")),
        }
    }
}

impl fmt::Display for MasterWins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Deny => "deny",
            Self::Allow => "allow",
        })
    }
}

impl FromStr for MasterWins {
    type Err = InvalidText;

    fn from_str(text: &str) -> Result<Self, InvalidText> {
        match text {
            "deny" => Ok(Self::Deny),
            "allow" => Ok(Self::Allow),
            _ => Err(InvalidText::new("allow or deny")),
        }
    }
}

/// QDEVICE_SET_EXTRA_INFO, request id 10. Answered by [STATUS](super::status).
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `ei_size` u32 |
/// | 20 | the information, `ei_size` bytes |
/// | 20 + `ei_size` | padding, 4 bytes |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct QdeviceSetExtraInfo {
    /// The information; empty removes it. The daemon refuses more than 4096 bytes.
    pub info: Bytes,
}

impl Message for QdeviceSetExtraInfo {
    const ID: i32 = RequestId::QdeviceSetExtraInfo.code();
    const NAME: &'static str = "QDEVICE_SET_EXTRA_INFO request";

    #[inline]
    fn body_len(&self) -> usize {
        8 + self.info.len()
    }

    #[inline]
    fn write(&self, out: &mut impl BufMut) {
        out.put_u32_ne(u32::try_from(self.info.len()).unwrap_or(u32::MAX));
        out.put_slice(&self.info);
        out.put_u32_ne(0);
    }

    #[inline]
    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let info = read_extra_info(fields, 0)?;
        fields.skip(4)?;
        Ok(Self { info })
    }
}

/// Reads `ei_size`, `gap` bytes of padding, and the information.
pub(super) fn read_extra_info(fields: &mut Fields<'_>, gap: usize) -> Result<Bytes, DecodeError> {
    let offset = fields.offset();
    let size = fields.u32_ne("ei_size")?;
    let len = usize::try_from(size).unwrap_or(usize::MAX);
    if len > MAX_EXTRA_INFO {
        let problem = Problem::Number { found: size.into(), expected: "at most 4096" };
        return Err(fields.error_at("ei_size", offset, problem));
    }
    fields.skip(gap)?;
    fields.bytes("extra_info", len).map(Bytes::copy_from_slice)
}

/// QDEVICE_GET_EXTRA_INFO, request id 11.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `nodeid` u32; 0 is the quorum device's own entry, not the local node |
/// | 20 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct QdeviceGetExtraInfo {
    /// The node.
    pub node: NodeId,
}

layout!(QdeviceGetExtraInfo, RequestId::QdeviceGetExtraInfo, "QDEVICE_GET_EXTRA_INFO request" {
    node: "nodeid" + 4,
});

/// QDEVICE_GET_EXTRA_INFO, response id 6.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `ei_size` u32; 0 if there is none |
/// | 28 | the information, `ei_size` bytes |
/// | 28 + `ei_size` | padding, 4 bytes |
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct QdeviceExtraInfo {
    /// The information; empty if there is none.
    pub info: Bytes,
}

impl Message for QdeviceExtraInfo {
    const ID: i32 = ResponseId::QdeviceGetExtraInfo.code();
    const NAME: &'static str = "QDEVICE_GET_EXTRA_INFO response";

    #[inline]
    fn body_len(&self) -> usize {
        8 + self.info.len()
    }

    #[inline]
    fn write(&self, out: &mut impl BufMut) {
        out.put_u32_ne(u32::try_from(self.info.len()).unwrap_or(u32::MAX));
        out.put_slice(&self.info);
        out.put_u32_ne(0);
    }

    #[inline]
    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let info = read_extra_info(fields, 0)?;
        fields.skip(4)?;
        Ok(Self { info })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn votes_round_trip_as_text() {
        for vote in [Vote::No, Vote::Yes] {
            assert_eq!(vote.to_string().parse(), Ok(vote));
        }
        for allow in [MasterWins::Deny, MasterWins::Allow] {
            assert_eq!(allow.to_string().parse(), Ok(allow));
        }
        assert_eq!("Yes".parse::<Vote>().unwrap_err().to_string(), "expected yes or no");
        "".parse::<MasterWins>().unwrap_err();
    }
}
