//! The ring id in votequorum's messages.
//!
//! Unlike the other services, votequorum leaves the alignment of `seq` to the C compiler. The id
//! takes 16 bytes on every host, but on i386 its padding follows `seq` instead of preceding it.

use bytes::BufMut;

use super::{NodeId, RingId};
use crate::qb::abi::Abi;
use crate::{DecodeError, Fields};

/// The length with padding, in bytes.
pub(super) const LEN: usize = 16;

const PADDING_BEFORE_SEQ: usize = Abi::HOST.u64_align() - 4;
const PADDING_AFTER_SEQ: usize = 4 - PADDING_BEFORE_SEQ;

#[inline]
pub(super) fn write(ring_id: RingId, out: &mut impl BufMut) {
    out.put_u32_ne(ring_id.node.get());
    out.put_slice(&[0; PADDING_BEFORE_SEQ]);
    out.put_u64_ne(ring_id.seq);
    out.put_slice(&[0; PADDING_AFTER_SEQ]);
}

#[inline]
pub(super) fn read(fields: &mut Fields<'_>) -> Result<RingId, DecodeError> {
    let node = NodeId::new(fields.u32_ne("ring_id.nodeid")?);
    fields.skip(PADDING_BEFORE_SEQ)?;
    let seq = fields.u64_ne("ring_id.seq")?;
    fields.skip(PADDING_AFTER_SEQ)?;
    Ok(RingId::new(node, seq))
}
