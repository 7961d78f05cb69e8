use std::fmt;

use crate::DecodeError;
use crate::qb::CsError;

/// The error of a failed call.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum CallError {
    /// The daemon answered with an error.
    Status(CsError),
    /// The deadline passed.
    Timeout {
        /// Whether the request was sent, so that the daemon may still act on it.
        sent: bool,
    },
    /// The connection was lost. The session can continue on a new one.
    Lost {
        /// Whether the request was sent, so that the daemon may have acted on it.
        sent: bool,
    },
    /// The request or its reply exceeds the connection's size limit. Nothing was sent.
    TooLarge,
    /// The client is closed.
    Closed,
}

/// A protocol violation by the daemon. The connection is unusable.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ProtocolError {
    /// A message is malformed.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// A response arrived with no request in flight.
    #[error("received response {found} with no request in flight")]
    NothingOwed {
        /// The response's id.
        found: i32,
    },
    /// A response has an unexpected id.
    #[error("expected response {expected}, received {found}")]
    Unexpected {
        /// The response's id.
        found: i32,
        /// The expected id.
        expected: i32,
    },
    /// A response exceeds the maximum length for its kind.
    #[error("response {id} is too long: {len} bytes, the limit is {most}")]
    TooLong {
        /// The response's id.
        id: i32,
        /// The length in bytes.
        len: usize,
        /// The maximum length in bytes.
        most: u32,
    },
    /// The daemon answered only some requests of a batch, and the replies do not say which.
    #[error("a reply is missing: received {received} for {sent} requests")]
    Missing {
        /// The number of requests in flight.
        sent: usize,
        /// The number of replies received.
        received: usize,
    },
}

/// The reason why a connection was lost.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum LossReason {
    /// The daemon closed the connection: it exited, crashed or was restarted.
    Disconnected,
    /// The daemon violated the protocol.
    Protocol,
}

impl fmt::Display for LossReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Disconnected => "the daemon closed the connection",
            Self::Protocol => "unexpected data from the daemon",
        })
    }
}
