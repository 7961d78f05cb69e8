/// The limits of a new connection.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Limits {
    /// The limit on outstanding replies.
    pub window: Window,
    /// The maximum request size in bytes.
    pub largest_request: usize,
}

/// The limit on outstanding replies.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Window {
    /// The maximum number of requests in flight.
    pub requests: u32,
    /// The capacity of the response channel in bytes.
    pub reply_space: u32,
    /// The maximum number of requests in flight until the first reply arrives. Over sockets the
    /// daemon connects back for its first reply, and blocks for a second per reply if the client
    /// has gone.
    pub first: Option<u32>,
}
