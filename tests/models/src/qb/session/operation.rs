//! The opcodes. The first byte of an operation is taken modulo their count. Frequent operations
//! have several values, of which the constant is the last.

/// Makes a call. Arguments: its kind and parameters, its deadline, and whether it is bound to this
/// connection.
pub const CALL: u8 = 2;
/// Cancels a call. Argument: which.
pub const ABANDON: u8 = 3;
/// Subscribes a reader. Arguments: the topic, the start, the capacity and the deadline.
pub const SUBSCRIBE: u8 = 5;
/// Removes a reader. Arguments: which, and how.
pub const UNSUBSCRIBE: u8 = 6;
/// A reader takes its items: which.
pub const TAKE_ITEMS: u8 = 8;
/// Transmits requests. Argument: how many.
pub const TRANSMIT: u8 = 10;
/// The daemon serves requests. Arguments: a mood, and how many.
pub const SERVE: u8 = 13;
/// Receives the responses, and then events. Argument: how many events.
pub const TAKE_IN: u8 = 15;
/// The daemon's state changes: how many times.
pub const CHANGE: u8 = 17;
/// Time passes: how many milliseconds.
pub const PASS: u8 = 18;
/// Drops the connection, if the next byte is 3 modulo 4.
pub const LOSE: u8 = 19;
/// Connects. If already connected, the daemon sends its late replies.
pub const CONNECT: u8 = 20;
/// Turns flow control on or off.
pub const STOP: u8 = 21;
/// Sets or clears the keep-alive. Arguments: the interval, and whether to enable it. Instead, a first
/// argument of 0 marks the daemon as silent, and 1 to 4 pings it behind a late request.
pub const KEEP_ALIVE: u8 = 22;
/// Transmits all requests, serves them as in [`SERVE`], and receives everything.
pub const PUMP: u8 = 23;
/// The number of opcodes.
pub const COUNT: u8 = 24;
/// After an operation whose first byte is at least this, no caller is polled: outcomes stay
/// uncollected.
pub const UNPOLLED: u8 = 128;
