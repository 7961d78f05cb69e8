//! QDEVICE_REGISTER: registers a quorum device.

use super::QdeviceName;
use super::RequestId;
use crate::qb::layout::layout;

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
