use bytes::{BufMut, BytesMut};

use super::message::{EventId, put_response};
use crate::{DecodeError, Fields};

/// FLOW_CONTROL_STATE_SET, event id 6: enables or disables flow control. corosync 3 announces it in
/// shared memory instead, and never sends this.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `flow_control_state` u32 |
/// | 28 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_flow_control_state_get")]
#[doc(alias = "cpg_flow_control_state_t")]
#[doc(alias = "CPG_FLOW_CONTROL_ENABLED")]
#[doc(alias = "CPG_FLOW_CONTROL_DISABLED")]
pub struct FlowControl {
    /// 0 if it is disabled, 1 if it is enabled.
    pub state: u32,
}

impl FlowControl {
    pub(super) fn encode(self, out: &mut BytesMut) {
        put_response(EventId::FlowControl.code(), 8, out);
        out.put_u64_ne(u64::from(self.state));
    }

    pub(super) fn read(mut fields: Fields<'_>) -> Result<Self, DecodeError> {
        fields.rename("FLOW_CONTROL_STATE_SET");
        let state = fields.u32_ne("flow_control_state")?;
        fields.skip(4)?;
        fields.finish()?;
        Ok(Self { state })
    }
}
