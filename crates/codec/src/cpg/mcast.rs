use bytes::{BufMut, Bytes, BytesMut};

use super::MAX_PAYLOAD;
use super::message::{RequestId, put_len, put_u32};
use crate::qb::CsError;
use crate::qb::header::{RESPONSE_LEN, ResponseHeader};
use crate::wire_enum::wire_enum;

wire_enum! {
    /// The requested delivery order. The daemon ignores it, and always uses agreed order.
    #[doc(alias = "cpg_guarantee_t")]
    pub enum Guarantee(u32) {
        /// No ordering.
        #[doc(alias = "CPG_TYPE_UNORDERED")]
        Unordered = 0 => "unordered",
        /// Each sender's messages are delivered in order.
        #[doc(alias = "CPG_TYPE_FIFO")]
        Fifo = 1 => "fifo",
        /// All members receive messages in the same order.
        #[doc(alias = "CPG_TYPE_AGREED")]
        Agreed = 2 => "agreed",
        /// Agreed order, with delivery only once all members have the message.
        #[doc(alias = "CPG_TYPE_SAFE")]
        Safe = 3 => "safe",
    }
}

/// MCAST, request id 2: a message to the group. It is never answered, not even by an error.
///
/// | offset | field |
/// |---|---|
/// | 0 | header *of a response* |
/// | 24 | `guarantee` u32 |
/// | 32 | `msglen` u32 |
/// | 40 | payload |
#[derive(Clone, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_mcast_joined")]
pub struct Mcast {
    guarantee: Guarantee,
    payload: Bytes,
}

/// The error returned for a payload that exceeds the size limit of a message or fragment.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("message too long: {len} bytes, at most {most} can be sent")]
pub struct PayloadTooLong {
    /// The length in bytes.
    pub len: usize,
    /// The maximum length in bytes.
    pub most: usize,
}

/// The longest payload that a daemon takes: with the fields before it, it makes a request of 1 MiB.
/// Clients keep to [`MAX_PAYLOAD`].
const MAX_RECEIVED: usize = 1024 * 1024 - 40;

impl Mcast {
    /// Creates a message with agreed order.
    ///
    /// # Errors
    ///
    /// Fails if the payload is longer than [`MAX_PAYLOAD`].
    pub fn new(payload: Bytes) -> Result<Self, PayloadTooLong> {
        check(payload.len(), MAX_PAYLOAD)?;
        Ok(Self { guarantee: Guarantee::Agreed, payload })
    }

    /// Creates a message with the given guarantee, which the daemon ignores.
    ///
    /// # Errors
    ///
    /// Fails if the payload is longer than [`MAX_PAYLOAD`].
    pub fn with_guarantee(payload: Bytes, guarantee: Guarantee) -> Result<Self, PayloadTooLong> {
        Ok(Self { guarantee, ..Self::new(payload)? })
    }

    /// A message that another client has sent.
    pub(super) fn received(payload: Bytes, guarantee: Guarantee) -> Result<Self, PayloadTooLong> {
        check(payload.len(), MAX_RECEIVED)?;
        Ok(Self { guarantee, payload })
    }

    /// Returns the payload.
    pub fn payload(&self) -> &Bytes {
        &self.payload
    }

    /// Returns the requested delivery order.
    pub fn guarantee(&self) -> Guarantee {
        self.guarantee
    }

    /// Appends all but the payload.
    pub(super) fn encode_head(&self, out: &mut BytesMut) {
        let len = self.payload.len();
        let header = ResponseHeader { id: RequestId::Mcast.code(), error: CsError::Ok };
        let mut head = [0; RESPONSE_LEN + 16];
        let mut rest = &mut head[..];
        rest.put_slice(&header.to_bytes(RESPONSE_LEN + 16 + len));
        put_u32(self.guarantee.code(), &mut rest);
        put_len(len, &mut rest);
        out.put_slice(&head);
    }
}

/// Whether a payload can be sent.
pub(super) fn check(len: usize, most: usize) -> Result<(), PayloadTooLong> {
    if len > most { Err(PayloadTooLong { len, most }) } else { Ok(()) }
}

/// Appends a request that has a response's header, as messages to the group have.
pub(super) fn put_head(id: RequestId, len: usize, out: &mut BytesMut) {
    // Without room for the payload, which is not copied to here.
    let header = ResponseHeader { id: id.code(), error: CsError::Ok };
    out.put_slice(&header.to_bytes(RESPONSE_LEN + len));
}
