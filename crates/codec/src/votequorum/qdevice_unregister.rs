//! QDEVICE_UNREGISTER: unregisters a quorum device.

use super::QdeviceName;
use super::RequestId;
use crate::qb::layout::layout;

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
