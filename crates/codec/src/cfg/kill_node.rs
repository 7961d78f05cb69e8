//! KILLNODE: stops corosync on a node.

use bytes::{Buf, BufMut};

use super::{RequestId, ResponseId, Text};
use crate::corosync::NodeId;
use crate::qb::Message;
use crate::qb::message::plain;
use crate::{DecodeError, Fields};

/// KILLNODE, request id 2. corosync 3.0 answers OK for nodes that do not exist.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `nodeid` u32 |
/// | 20 | padding |
/// | 24 | `reason`: its length u16, to which the C library adds the NUL, then 256 bytes |
/// | 282 | padding to 288 |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct KillNode {
    node: NodeId,
    reason: Text,
    /// The length that is announced for the reason. The daemon does not look at it: it logs what comes
    /// before the first NUL.
    announced: u16,
}

/// The error returned for a reason that is too long or contains a NUL.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("the reason must have at most 255 bytes, and no NUL")]
pub struct InvalidReason;

const ROOM: usize = 256;

impl KillNode {
    /// Creates the request.
    ///
    /// # Errors
    ///
    /// Fails if the reason is longer than 255 bytes or contains a NUL.
    pub fn new(node: NodeId, reason: &str) -> Result<Self, InvalidReason> {
        let fits = reason.len() < ROOM && !reason.contains('\0');
        let announced = u16::try_from(reason.len() + 1).unwrap_or_default();
        fits.then(|| Self { node, reason: reason.into(), announced }).ok_or(InvalidReason)
    }

    /// Returns the node to stop.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Returns the reason, which that node logs.
    pub fn reason(&self) -> &Text {
        &self.reason
    }
}

impl Message for KillNode {
    const ID: i32 = RequestId::KillNode.code();
    const NAME: &'static str = "KILLNODE request";

    fn body_len(&self) -> usize {
        272
    }

    fn write(&self, out: &mut impl BufMut) {
        out.put_u32_ne(self.node.get());
        out.put_u32_ne(0);
        out.put_u16_ne(self.announced);
        self.reason.write(ROOM, out);
        out.put_bytes(0, 6);
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let node = NodeId::new(fields.u32_ne("nodeid")?);
        fields.skip(4)?;
        let announced = fields.get("reason.length", Buf::try_get_u16_ne)?;
        let reason = Text::new(fields.fixed::<ROOM>("reason")?.bytes("reason", ROOM - 1)?);
        fields.skip(6)?;
        Ok(Self { node, reason, announced })
    }
}

plain! {
    /// KILLNODE, response id 8: header only.
    NodeKilled, ResponseId::KillNode, "KILLNODE response"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cfg::Request;

    /// libcfg counts the NUL of the reason, and does not clear what follows it.
    #[test]
    fn a_request_of_the_c_library() {
        let mut bytes = vec![0xaa; 288];
        bytes[..16].copy_from_slice(&crate::qb::header::RequestHeader { id: 2 }.to_bytes(288));
        bytes[16..20].copy_from_slice(&9u32.to_ne_bytes());
        bytes[24..26].copy_from_slice(&5u16.to_ne_bytes());
        bytes[26..31].copy_from_slice(b"test\0");
        let Ok(Request::KillNode(kill)) = Request::decode(&bytes) else { panic!("it is one") };
        assert_eq!(kill, KillNode::new(NodeId::new(9), "test").unwrap());
        let mut again = bytes::BytesMut::new();
        Request::KillNode(kill).encode(&mut again);
        assert_eq!(
            (again.len(), &again[16..20], &again[24..31]),
            (288, &bytes[16..20], &bytes[24..31])
        );
    }
}
