//! The order of messages on a connection, without any I/O.
//!
//! [`Handshake`] comes first on both kinds of socket, then [`HaSession`] or [`EventSession`]. Each is
//! a [`Decoder`](tokio_util::codec::Decoder) of what arrives and an
//! [`Encoder`](tokio_util::codec::Encoder) of what is sent, to be used with
//! [`Framed`](tokio_util::codec::Framed): `Framed::map_codec` leads from the handshake to a session
//! and keeps the bytes that have arrived. Time is an argument.

mod events;
mod ha;
mod handshake;

use std::io;

pub use events::{EventItem, EventSession};
pub use ha::{Answered, HaSession};
pub use handshake::{Handshake, HandshakeError, HandshakeFailure, Progress};

use super::Refusal;
use crate::DecodeError;
#[expect(deprecated, reason = "kept for compatibility")]
pub use crate::compat::confd::NotReady;

/// Why a session has ended. A new connection needs a new session.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Closed {
    /// The daemon closed the connection between two frames.
    #[error("the daemon closed the connection")]
    Eof,
    /// The daemon closed the connection inside a frame.
    #[error("the daemon closed the connection inside a frame")]
    EofInFrame,
    /// The daemon sent something while no answer was owed.
    #[error("the daemon sent an unsolicited answer")]
    Unsolicited,
    /// The daemon refused the subscription.
    #[error("the daemon refused the subscription: {}", .0.code)]
    Refused(Refusal),
    /// The daemon announced a frame beyond the limit, or sent a malformed reply to the subscription.
    #[error(transparent)]
    Malformed(DecodeError),
    /// Only from the deprecated `HaSession::abandon`.
    #[doc(hidden)]
    #[error("a command was cancelled before its reply arrived")]
    Abandoned,
    /// Only from the deprecated `HaSession::poll`.
    #[doc(hidden)]
    #[error("a command timed out")]
    TimedOut,
}

/// Why a session cannot decode or encode.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SessionError {
    /// The session has ended.
    #[error(transparent)]
    Closed(#[from] Closed),
    /// The session is not ready for this message: an answer is owed, or the subscription was made.
    #[error("the session is not ready for this message")]
    NotReady,
    /// The message does not fit a frame; nothing was encoded.
    #[error("a message of {0} bytes exceeds the limit of a frame")]
    TooLong(usize),
    /// The connection failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}
