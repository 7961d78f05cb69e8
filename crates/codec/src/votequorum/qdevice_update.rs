//! QDEVICE_UPDATE: a quorum device changes its name.

use super::QdeviceName;
use super::RequestId;
use crate::qb::layout::layout;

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
