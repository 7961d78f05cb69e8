//! The messages of quorum, cmap and cfg.
//!
//! The first byte of an input selects the channel, and the rest is the message.

use std::hint::black_box;

use bytes::BytesMut;
use quorate_codec::DecodeError;
use quorate_codec::qb::service::Service;
use quorate_codec::qb::{ReadReply, Response};
use quorate_codec::{cfg, cmap, quorum};

use crate::{Memory, Target, expect};

/// The channels. The first byte of an input is taken modulo their count.
pub mod channel {
    /// A request.
    pub const REQUEST: u8 = 0;
    /// A response.
    pub const RESPONSE: u8 = 1;
    /// An event.
    pub const EVENT: u8 = 2;
    /// The number of channels.
    pub const COUNT: u8 = 3;
}

/// What clients and daemons of the quorum service may send.
pub const QUORUM: Target = Target {
    name: "quorum_messages",
    check: |bytes| {
        check(bytes, quorum_again);
        check_client::<quorum::Quorum, quorum::ResponseId>(bytes, quorum::Event::decode);
    },
    decode: |bytes| decode(bytes, quorum_again),
    memory: MEMORY,
};

/// What clients and daemons of the cmap service may send.
pub const CMAP: Target = Target {
    name: "cmap_messages",
    check: |bytes| {
        check(bytes, cmap_again);
        check_client::<cmap::Cmap, cmap::ResponseId>(bytes, cmap::Event::decode);
    },
    decode: |bytes| decode(bytes, cmap_again),
    memory: MEMORY,
};

/// What clients and daemons of the cfg service may send.
pub const CFG: Target = Target {
    name: "cfg_messages",
    check: |bytes| {
        check(bytes, cfg_again);
        check_client::<cfg::Cfg, cfg::ResponseId>(bytes, cfg::Event::decode);
    },
    decode: |bytes| decode(bytes, cfg_again),
    memory: MEMORY,
};

/// Covers a message, its new encoding, and the allocation for the longest error response.
const MEMORY: Memory = Memory { per_byte: 4, beside: 24 * 1024 };

/// Decodes a message of a channel, and encodes it again.
type Again = fn(u8, &[u8]) -> Result<BytesMut, DecodeError>;

fn split(bytes: &[u8]) -> (u8, &[u8]) {
    let (channel, message) = bytes.split_first().unwrap_or((&0, &[]));
    (channel % channel::COUNT, message)
}

fn decode(bytes: &[u8], again: Again) {
    let (channel, message) = split(bytes);
    drop(black_box(again(channel, message)));
}

/// Checks that a decoded message round-trips.
fn check(bytes: &[u8], again: Again) {
    let (channel, message) = split(bytes);
    let first = match again(channel, message) {
        Ok(first) => first,
        Err(error) => return expect::names_a_place(&error, message),
    };
    assert_eq!(again(channel, &first), Ok(first));
}

/// Checks that a client reads the same from a response or an event.
fn check_client<S, Id>(bytes: &[u8], decode_event: fn(&[u8]) -> Result<S::Event, DecodeError>)
where
    S: Service<Reply: ReadReply<Id> + PartialEq, Event: PartialEq>,
    Id: From<i32> + Copy,
{
    match split(bytes) {
        (channel::RESPONSE, message) => {
            let result = Response::<Id, S::Reply>::decode(message).map(|response| response.result);
            expect::client_reads_reply::<S>(message, result);
        }
        (channel::EVENT, message) => {
            expect::client_reads_event::<S>(message, decode_event(message));
        }
        _ => {}
    }
}

fn encoded(encode: impl FnOnce(&mut BytesMut)) -> BytesMut {
    let mut out = BytesMut::new();
    encode(&mut out);
    out
}

macro_rules! again {
    ($name:ident, $service:ident) => {
        fn $name(channel: u8, bytes: &[u8]) -> Result<BytesMut, DecodeError> {
            Ok(match channel {
                channel::REQUEST => {
                    let request = $service::Request::decode(bytes)?;
                    encoded(|out| request.encode(out))
                }
                channel::RESPONSE => {
                    let response = $service::Response::decode(bytes)?;
                    encoded(|out| match response.result {
                        Ok(reply) => reply.encode(out),
                        // The body of an error is ignored, and not encoded again.
                        Err(error) => $service::Reply::encode_error(response.id, error, out),
                    })
                }
                _ => {
                    let event = $service::Event::decode(bytes)?;
                    encoded(|out| event.encode(out))
                }
            })
        }
    };
}

again!(quorum_again, quorum);
again!(cmap_again, cmap);
again!(cfg_again, cfg);
