//! QDEVICE_MASTER_WINS: whether a quorum device's vote decides alone.

use super::RequestId;
use super::{MasterWins, QdeviceName};
use crate::qb::layout::{integer, layout};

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
