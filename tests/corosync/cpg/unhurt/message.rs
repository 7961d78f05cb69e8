use std::time::Duration;

use bytes::Bytes;
use corosync_cpg::{Builder, MAX_PAYLOAD, Message};

use quorate_tests::random::Random;

/// The head of a message: its number and its length.
const HEAD: usize = 8;

/// A message of any of the lengths there are: most are short, few are sent in parts.
pub(super) fn message(number: u32, random: &mut Random) -> Bytes {
    let len = match random.below(2000) {
        0 => MAX_PAYLOAD + 1 + random.below(100_000) as usize,
        1..20 => random.below(100_000) as usize,
        20..400 => random.below(4000) as usize,
        _ => random.below(100) as usize,
    };
    let len = HEAD.max(len);
    let mut bytes = vec![number.to_le_bytes()[0]; len];
    bytes[..4].copy_from_slice(&number.to_ne_bytes());
    bytes[4..HEAD].copy_from_slice(&u32::try_from(len).unwrap().to_ne_bytes());
    bytes.into()
}

/// The number of a message, which has to be whole.
pub(super) fn number(message: &Message) -> u32 {
    let (head, body) = message.payload.split_at(HEAD);
    let word = |at: usize| u32::from_ne_bytes(head[at..at + 4].try_into().unwrap());
    let number = word(0);
    assert_eq!(word(4) as usize, message.payload.len(), "message {number} is not whole");
    let whole = vec![number.to_le_bytes()[0]; body.len()];
    assert!(body == whole, "message {number} is damaged");
    number
}

/// Enough room for all that waits on a loaded machine.
pub(super) fn patient(builder: Builder) -> Builder {
    let builder = builder.event_capacity(1_000_000).event_bytes(1 << 30);
    builder.call_timeout(Duration::from_secs(60))
}
