//! The messages that members exchange. Big-endian, since they travel between nodes.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::{View, ViewId};
use crate::{Address, NodeId, RingId};

/// Names the protocol and its version.
const MAGIC: u32 = u32::from_be_bytes(*b"QVW1");

const PROPOSE: u8 = 0;
const CHUNK: u8 = 1;
const ACK: u8 = 2;
const PROBE: u8 = 3;

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Frame {
    /// The view that the sender wants next, with its own daemon's quorum status.
    Propose(View),
    /// `seq` counts the sender's frames in the view.
    InView { view: ViewId, seq: u64, body: Body },
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Body {
    /// A piece of a payload. A member's first payload in a view is its state.
    Chunk { last: bool, bytes: Bytes },
    /// The sender has received `count` chunks and probes, whose order has this digest.
    Ack { count: u64, digest: u64 },
    /// Makes every member send an `Ack`, whose `seq` reveals lost frames.
    Probe,
}

impl Frame {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = BytesMut::with_capacity(64);
        let (Self::Propose(View { id, .. }) | Self::InView { view: id, .. }) = self;
        out.put_u32(MAGIC);
        out.put_u32(id.ring.node.get());
        out.put_u64(id.ring.seq);
        out.put_u64(id.number);
        match self {
            Self::Propose(view) => {
                out.put_u64(0);
                out.put_slice(&[PROPOSE, view.quorate.into()]);
                for member in view.members.iter() {
                    out.put_u32(member.node.get());
                    out.put_u32(member.pid);
                }
            }
            Self::InView { seq, body, .. } => {
                out.put_u64(*seq);
                match body {
                    Body::Chunk { last, bytes } => {
                        out.put_slice(&[CHUNK, (*last).into()]);
                        out.put_slice(bytes);
                    }
                    Body::Ack { count, digest } => {
                        out.put_slice(&[ACK, 0]);
                        out.put_u64(*count);
                        out.put_u64(*digest);
                    }
                    Body::Probe => out.put_slice(&[PROBE, 0]),
                }
            }
        }
        out.freeze()
    }

    /// Returns `None` for a message of another protocol.
    pub(super) fn decode(mut bytes: Bytes) -> Option<Self> {
        if bytes.try_get_u32().ok()? != MAGIC {
            return None;
        }
        let ring = RingId::new(NodeId::new(bytes.try_get_u32().ok()?), bytes.try_get_u64().ok()?);
        let id = ViewId { number: bytes.try_get_u64().ok()?, ring };
        let seq = bytes.try_get_u64().ok()?;
        let (kind, flag) = (bytes.try_get_u8().ok()?, bytes.try_get_u8().ok()? != 0);
        let body = match kind {
            PROPOSE => {
                let mut members = Vec::new();
                while bytes.has_remaining() {
                    let node = NodeId::new(bytes.try_get_u32().ok()?);
                    members.push(Address::new(node, bytes.try_get_u32().ok()?));
                }
                return Some(Self::Propose(View { id, members: members.into(), quorate: flag }));
            }
            CHUNK => Body::Chunk { last: flag, bytes },
            ACK => {
                Body::Ack { count: bytes.try_get_u64().ok()?, digest: bytes.try_get_u64().ok()? }
            }
            PROBE => Body::Probe,
            _ => return None,
        };
        Some(Self::InView { view: id, seq, body })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_layout_is_stable_and_truncation_is_rejected() {
        let view = ViewId { number: 3, ring: RingId::new(NodeId::new(1), 2) };
        let frame = Frame::InView { view, seq: 4, body: Body::Ack { count: 5, digest: 6 } };
        let [two, three, four, five, six] = [2, 3, 4, 5, 6].map(u64::to_be_bytes);
        let bytes = frame.encode();
        assert_eq!(
            bytes,
            [&b"QVW1\0\0\0\x01"[..], &two, &three, &four, &[2, 0], &five, &six].concat()
        );
        for len in 0..bytes.len() {
            assert_eq!(Frame::decode(bytes.slice(..len)), None);
        }
        assert_eq!(Frame::decode(bytes), Some(frame));
    }
}
