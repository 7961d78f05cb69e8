use std::fmt::Debug;
use std::hint::black_box;

use bytes::{Bytes, BytesMut};
use quorate_codec::DecodeError;
use quorate_codec::cpg::{Cpg, Deliver, Event, Request, Response};

use crate::{Memory, Target, expect};

/// The first byte of an input, which selects the channel. The rest is the message.
pub mod channel {
    /// To the daemon.
    pub const REQUEST: u8 = 0;
    /// From the daemon, as an answer.
    pub const RESPONSE: u8 = 1;
    /// From the daemon, as an event.
    pub const EVENT: u8 = 2;
}

/// What a client and a daemon may send each other.
pub const MESSAGES: Target = Target {
    name: "cpg_messages",
    check,
    decode,
    // Lists are collected before they are shared.
    memory: Memory { per_byte: 4, beside: 256 },
};

fn decode(bytes: &[u8]) {
    let Some((&first, message)) = bytes.split_first() else { return };
    let message = Bytes::copy_from_slice(message);
    match first % 3 {
        channel::REQUEST => drop(black_box(Request::decode(&message))),
        channel::RESPONSE => drop(black_box(Response::decode(&message))),
        _ => drop(black_box(Event::decode(&message))),
    }
}

fn check(bytes: &[u8]) {
    let Some((&first, message)) = bytes.split_first() else { return };
    let message = Bytes::copy_from_slice(message);
    match first % 3 {
        channel::REQUEST => survives(
            &message,
            Request::decode,
            |request, out| {
                request.encode(out);
            },
            expect::only_padding_and_the_rest_differ,
        ),
        channel::RESPONSE => {
            let result = Response::decode(&message).map(|response| response.result);
            expect::client_reads_reply::<Cpg>(&message, result);
            if Response::decode(&message).is_ok_and(|response| response.result.is_err()) {
                return;
            }
            let encode = |response: &Response, out: &mut BytesMut| {
                if let Ok(reply) = &response.result {
                    reply.encode(out);
                }
            };
            survives(&message, Response::decode, encode, expect::only_padding_differs);
        }
        _ => {
            expect::client_reads_event::<Cpg>(&message, Event::decode(&message).map(without_group));
            let encode = |event: &Event, out: &mut BytesMut| event.encode(out);
            survives(&message, Event::decode, encode, expect::only_padding_differs);
        }
    }
}

/// A member knows its group, so its client drops that name from each message.
fn without_group(event: Event) -> Event {
    match event {
        Event::Deliver(deliver) => Event::Deliver(Deliver { group: Bytes::new(), ..deliver }),
        other => other,
    }
}

fn survives<T: Debug + PartialEq>(
    message: &Bytes,
    decode: impl Fn(&Bytes) -> Result<T, DecodeError>,
    encode: impl Fn(&T, &mut BytesMut),
    compare: impl Fn(&[u8], &[u8]),
) {
    let read = match decode(message) {
        Ok(read) => read,
        Err(error) => return expect::names_a_place(&error, message),
    };
    let mut again = BytesMut::new();
    encode(&read, &mut again);
    compare(message, &again);
    assert_eq!(decode(&again.freeze()), Ok(read));
}
