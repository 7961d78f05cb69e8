//! The messages that members exchange. Big-endian, since they travel between nodes.
//!
//! | offset | field |
//! |---|---|
//! | 0 | `QVW1` |
//! | 4 | the ring's node, `u32` |
//! | 8 | the ring's sequence number, `u64` |
//! | 16 | the view's number, `u64` |
//! | 24 | the frame's sequence number, `u64`, from 0 for each sender and view |
//! | 32 | the kind, `u8` |
//! | 33 | a flag, `u8`, which is 0 except in `PROPOSE` |
//! | 34 | the body |
//!
//! | kind | body |
//! |---|---|
//! | 0 `PROPOSE` | the node and pid of each member, in ascending order, each a `u32` |
//! | 1 `CHUNKS` | one or more of: whether it ends a payload `u8`, a length `u32`, up to 64 KiB |
//! | 2 `ACK` | the number of chunks and probes received `u64`, and their digest `u64` |
//! | 3 `PROBE` | none |
//! | 4 `GHOSTS` | the node and pid of each ghost |
//! | 5 `ECHO` | none |
//!
//! Three kinds use the frame's sequence number differently. In `PROPOSE` it is the sender's payload
//! limit plus one, or 0 for no limit. In `GHOSTS` it is 0, and in `ECHO` it counts the sender's
//! echoes.
//!
//! The flag of `PROPOSE` is 0 if the sender's daemon has no quorum in this ring. Otherwise it is
//! the highest version of the payloads that the sender reads, from 1.
//!
//! The digest starts at 0. For the node and then the pid of the sender of each chunk or probe, it
//! is combined with that value by XOR, and multiplied by `0x100000001b3`.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::{View, ViewId};
use crate::{Address, NodeId, RingId};

/// Names the protocol and its version.
const MAGIC: u32 = u32::from_be_bytes(*b"QVW1");

const PROPOSE: u8 = 0;
const CHUNKS: u8 = 1;
const ACK: u8 = 2;
const PROBE: u8 = 3;
const GHOSTS: u8 = 4;
const ECHO: u8 = 5;

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Frame {
    /// The view that the sender wants next, with its own daemon's quorum status.
    Propose(View, Offer),
    /// Processes that another member has proposed, and that the sender knows to be dead. The id is that
    /// of the sender's own proposal.
    Ghosts(ViewId, Vec<Address>),
    /// `seq` counts the sender's frames in the view.
    InView { view: ViewId, seq: u64, body: Body },
    /// Shows its sender that the ring delivers messages. The number counts the sender's echoes.
    Echo(ViewId, u64),
}

/// What the sender of a proposal can receive.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Offer {
    /// The longest payload. The wire has this plus one, and so 0 for `u64::MAX`.
    pub(super) limit: u64,
    /// The highest version of the payloads, from 1. It shares a byte with the quorum status, so it is 0 in
    /// a proposal without quorum.
    pub(super) version: u8,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Body {
    /// One chunk or more. Short messages share a frame, because the daemon's cost is per frame.
    Chunks(Vec<Chunk>),
    /// The sender has received `count` chunks and probes, whose order has this digest.
    Ack { count: u64, digest: u64 },
    /// Makes every member send an `Ack`, whose `seq` reveals lost frames.
    Probe,
}

/// A piece of a payload. A member's first payload in a view is its state.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Chunk {
    pub(super) last: bool,
    pub(super) bytes: Bytes,
}

impl Chunk {
    /// The size of a chunk's header: the `last` flag and the length.
    pub(super) const HEAD_LEN: usize = 5;

    pub(super) fn encoded_len(&self) -> usize {
        Self::HEAD_LEN + self.bytes.len()
    }

    fn encode(&self, out: &mut BytesMut) {
        out.put_u8(self.last.into());
        out.put_uint(self.bytes.len() as u64, 4);
        out.put_slice(&self.bytes);
    }

    fn decode(bytes: &mut Bytes) -> Option<Self> {
        let last = bytes.try_get_u8().ok()? != 0;
        let len = usize::try_from(bytes.try_get_u32().ok()?).ok()?;
        (len <= bytes.len()).then(|| Self { last, bytes: bytes.split_to(len) })
    }
}

impl Frame {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = BytesMut::with_capacity(64);
        let (Self::Propose(View { id, .. }, _)
        | Self::Ghosts(id, _)
        | Self::Echo(id, _)
        | Self::InView { view: id, .. }) = self;
        out.put_u32(MAGIC);
        out.put_u32(id.ring.node.get());
        out.put_u64(id.ring.seq);
        out.put_u64(id.number);
        match self {
            Self::Propose(view, offer) => {
                out.put_u64(offer.limit.wrapping_add(1));
                out.put_slice(&[PROPOSE, if view.quorate { offer.version } else { 0 }]);
                put_addresses(&view.members, &mut out);
            }
            Self::Ghosts(_, ghosts) => {
                out.put_u64(0);
                out.put_slice(&[GHOSTS, 0]);
                put_addresses(ghosts, &mut out);
            }
            Self::Echo(_, number) => {
                out.put_u64(*number);
                out.put_slice(&[ECHO, 0]);
            }
            Self::InView { seq, body, .. } => {
                out.put_u64(*seq);
                match body {
                    Body::Chunks(chunks) => {
                        out.put_slice(&[CHUNKS, 0]);
                        out.reserve(chunks.iter().map(Chunk::encoded_len).sum());
                        chunks.iter().for_each(|chunk| chunk.encode(&mut out));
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
        let kind = bytes.try_get_u8().ok()?;
        let flag = bytes.try_get_u8().ok()?;
        let body = match kind {
            PROPOSE => {
                let view = View { id, members: get_addresses(bytes)?.into(), quorate: flag != 0 };
                let offer = Offer { limit: seq.wrapping_sub(1), version: flag };
                return Some(Self::Propose(view, offer));
            }
            GHOSTS => return Some(Self::Ghosts(id, get_addresses(bytes)?)),
            ECHO => return Some(Self::Echo(id, seq)),
            CHUNKS => {
                let mut chunks = vec![Chunk::decode(&mut bytes)?];
                while bytes.has_remaining() {
                    chunks.push(Chunk::decode(&mut bytes)?);
                }
                Body::Chunks(chunks)
            }
            ACK => {
                Body::Ack { count: bytes.try_get_u64().ok()?, digest: bytes.try_get_u64().ok()? }
            }
            PROBE => Body::Probe,
            _ => return None,
        };
        Some(Self::InView { view: id, seq, body })
    }
}

fn put_addresses(addresses: &[Address], out: &mut BytesMut) {
    for address in addresses {
        out.put_u32(address.node.get());
        out.put_u32(address.pid);
    }
}

fn get_addresses(mut bytes: Bytes) -> Option<Vec<Address>> {
    let mut addresses = Vec::new();
    while bytes.has_remaining() {
        let node = NodeId::new(bytes.try_get_u32().ok()?);
        addresses.push(Address::new(node, bytes.try_get_u32().ok()?));
    }
    Some(addresses)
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

    /// Members have to read and write these bytes, as 0.3.0 does.
    #[test]
    fn released_frames_are_unchanged() {
        let id = ViewId { number: 0x0708, ring: RingId::new(NodeId::new(0x0102), 0x0304_0506) };
        let members = [(1, 0x0a0b), (2, 7)].map(|(node, pid)| Address::new(NodeId::new(node), pid));
        let propose = |quorate| {
            let offer = Offer { limit: u64::MAX, version: u8::from(quorate) };
            Frame::Propose(View { id, members: members.into(), quorate }, offer)
        };
        let in_view = |seq, body| Frame::InView { view: id, seq, body };
        let chunks = [(true, ""), (false, "ab")].map(|(last, b)| Chunk { last, bytes: b.into() });
        let frames = [
            propose(true),
            propose(false),
            in_view(0, Body::Chunks(chunks.into())),
            in_view(1, Body::Ack { count: 0x0c0d, digest: 0xf1f2_f3f4_f5f6_f7f8 }),
            in_view(0x0e0f, Body::Probe),
        ];
        assert_stored(&frames, include_str!("released_frames.hex"));
    }

    #[test]
    fn offers_ghosts_and_echoes_are_unchanged() {
        let id = ViewId { number: 0x0708, ring: RingId::new(NodeId::new(0x0102), 0x0304_0506) };
        let members = [(1, 0x0a0b), (2, 7)].map(|(node, pid)| Address::new(NodeId::new(node), pid));
        let propose = |quorate, version| {
            let offer = Offer { limit: 0x1000_0000, version };
            Frame::Propose(View { id, members: members.into(), quorate }, offer)
        };
        let frames = [
            propose(true, 2),
            propose(false, 0),
            Frame::Ghosts(id, members.into()),
            Frame::Echo(id, 0x0e0f),
        ];
        assert_stored(&frames, include_str!("released_frames_0_1_2.hex"));
    }

    fn assert_stored(frames: &[Frame], stored: &str) {
        let lines: Vec<_> = stored.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(lines.len(), frames.len());
        for (line, frame) in lines.into_iter().zip(frames) {
            let bytes = Bytes::from(hex::decode(line.replace(' ', "")).unwrap());
            assert_eq!(frame.encode(), bytes);
            assert_eq!(Frame::decode(bytes).as_ref(), Some(frame));
        }
    }

    #[test]
    fn chunks_are_length_prefixed() {
        let chunks = [(true, ""), (false, "ab")].map(|(last, b)| Chunk { last, bytes: b.into() });
        let body = Body::Chunks(chunks.into());
        let frame = Frame::InView { view: ViewId::default(), seq: 0, body };
        let bytes = frame.encode();
        assert_eq!(bytes[32..], *b"\x01\0\x01\0\0\0\0\0\0\0\0\x02ab");
        for len in (34..bytes.len()).filter(|len| *len != 39) {
            assert_eq!(Frame::decode(bytes.slice(..len)), None, "{len}");
        }
        assert_eq!(Frame::decode(bytes), Some(frame));
    }
}
