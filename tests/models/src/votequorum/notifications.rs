use std::hint::black_box;

use bytes::BytesMut;

use crate::{Memory, Target, expect};
use quorate_codec::votequorum::{Event, Votequorum};

/// What a daemon may send on the event channel.
pub const NOTIFICATIONS: Target = Target {
    name: "votequorum_notifications",
    check,
    decode: |bytes| drop(black_box(Event::decode(bytes))),
    memory: Memory { per_byte: 2, beside: 0 },
};

fn check(bytes: &[u8]) {
    expect::client_reads_event::<Votequorum>(bytes, Event::decode(bytes));
    let notification = match Event::decode(bytes) {
        Ok(notification) => notification,
        Err(error) => return expect::names_a_place(&error, bytes),
    };
    let mut again = BytesMut::new();
    notification.encode(&mut again);
    expect::only_padding_differs(bytes, &again);
    assert_eq!(Event::decode(&again), Ok(notification));
}
