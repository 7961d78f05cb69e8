use std::hint::black_box;

use bytes::{Bytes, BytesMut};
use quorate_codec::confd_ha::frame::FrameCodec;
use quorate_codec::confd_ha::read_only::{ReadOnlyCodec, ReadOnlyReply, SetReadOnly};
use tokio_util::codec::Decoder;

use crate::{Memory, Target, expect};

/// The content of a frame, decoded as a read-only request and as its reply.
pub const READ_ONLY: Target = Target {
    name: "confd_read_only",
    check,
    decode: |frame| {
        let frame = &Bytes::copy_from_slice(frame);
        drop(black_box((SetReadOnly::decode(frame), ReadOnlyReply::decode(frame))));
    },
    memory: Memory { per_byte: 12, beside: 512 },
};

fn check(frame: &[u8]) {
    let frame = &Bytes::copy_from_slice(frame);
    let mut encoded = BytesMut::new();
    match SetReadOnly::decode(frame) {
        Ok(request) => {
            request.encode(&mut encoded);
            let content = FrameCodec.decode(&mut encoded).expect("a frame").expect("all of it");
            assert_eq!(SetReadOnly::decode(&content), Ok(request));
        }
        Err(error) => expect::names_a_place(&error, frame),
    }
    let reply = ReadOnlyReply::decode(frame);
    assert_eq!(reply == Ok(ReadOnlyReply::Ok), frame.starts_with(&[0, 0, 0, 229]));
    match reply {
        Ok(reply) => {
            reply.encode(&mut encoded);
            let mut codec = ReadOnlyCodec::new(usize::MAX);
            let mut received = encoded.split_to(frame.len() % encoded.len());
            assert_eq!(codec.decode(&mut received).expect("part of a reply"), None);
            received.unsplit(encoded);
            assert_eq!(codec.decode(&mut received).expect("a reply"), Some(reply));
            assert!(received.is_empty(), "more than a frame was written");
        }
        Err(error) => expect::names_a_place(&error, frame),
    }
}
