//! The opcodes and their arguments.

/// Sends a message in one piece. Arguments: the length and a deadline.
pub const SEND: u8 = 0;
/// Sends a message in parts. Arguments: the number of full parts before the last, and a deadline.
pub const SEND_LONG: u8 = 1;
/// Makes a call other than a send. Arguments: which, and a deadline.
pub const CALL: u8 = 2;
/// Cancels a call. Argument: which.
pub const ABANDON: u8 = 3;
/// Joins the group, unless already joined. Arguments: a capacity and a deadline.
pub const SUBSCRIBE: u8 = 4;
/// Drops the reader, which ends the membership.
pub const UNSUBSCRIBE: u8 = 5;
/// Transmits requests. Argument: how many.
pub const TRANSMIT: u8 = 6;
/// The daemon serves requests. Arguments: a mood, and how many.
pub const SERVE: u8 = 7;
/// Receives all responses, and then events. Argument: how many events.
pub const TAKE_IN: u8 = 8;
/// Another process joins or leaves the group. Argument: the process.
pub const VIEW: u8 = 9;
/// A process sends a message. Arguments: the process and a payload.
pub const MESSAGE: u8 = 10;
/// A process sends a part. Arguments: the process, a kind, a total length and a payload.
pub const PART: u8 = 11;
/// Turns flow control on or off.
pub const STOP: u8 = 12;
/// Advances the clock. Argument: milliseconds.
pub const PASS: u8 = 13;
/// Drops the connection, for one value in four. Connects if there is none.
pub const LOSE: u8 = 14;
/// The daemon sends an arbitrary event. Arguments: an id and a body.
pub const STRANGE_EVENT: u8 = 15;
/// The daemon sends an arbitrary response. Arguments: an id, an error and a body.
pub const STRANGE_RESPONSE: u8 = 16;
/// Leaves the group. Argument: a deadline.
pub const LEAVE: u8 = 17;
/// The reader takes all pending items.
pub const TAKE_ITEMS: u8 = 18;
/// Runs one round of requests, responses and events.
pub const TURN: u8 = 19;

pub(super) const COUNT: u8 = 20;
