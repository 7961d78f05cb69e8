//! The first byte of an operation, and what follows it.

/// A length, a deadline: a message in one piece.
pub const SEND: u8 = 0;
/// How many whole parts come before the last, a deadline: a message in parts.
pub const SEND_LONG: u8 = 1;
/// Which, a deadline: a call that is no message.
pub const CALL: u8 = 2;
/// Which: a call is given up.
pub const ABANDON: u8 = 3;
/// A capacity, a deadline: the process joins, if it has not.
pub const SUBSCRIBE: u8 = 4;
/// The reader goes, and with it the membership.
pub const UNSUBSCRIBE: u8 = 5;
/// How many requests go out.
pub const TRANSMIT: u8 = 6;
/// A mood, and how many requests the daemon reads.
pub const SERVE: u8 = 7;
/// How many events are taken in, after all responses.
pub const TAKE_IN: u8 = 8;
/// A process: it joins the group, or leaves it.
pub const VIEW: u8 = 9;
/// A process, a payload: it sends a message.
pub const MESSAGE: u8 = 10;
/// A process, a kind, a total length, a payload: it sends a part.
pub const PART: u8 = 11;
/// Whether the daemon asks for flow control.
pub const STOP: u8 = 12;
/// How many milliseconds pass.
pub const PASS: u8 = 13;
/// The connection is lost, for one value in four; or there is one, if there is none.
pub const LOSE: u8 = 14;
/// An id, a body: the daemon sends this event.
pub const STRANGE_EVENT: u8 = 15;
/// An id, an error, a body: the daemon sends this response.
pub const STRANGE_RESPONSE: u8 = 16;
/// A deadline: the process leaves.
pub const LEAVE: u8 = 17;
/// The reader takes what there is.
pub const TAKE_ITEMS: u8 = 18;
/// Everything that can happen by itself does.
pub const TURN: u8 = 19;

pub(super) const COUNT: u8 = 20;
