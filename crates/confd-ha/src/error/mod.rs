mod cause;
mod hint;

use std::fmt;
use std::sync::Arc;

use quorate_codec::confd_ha::handshake::HandshakeReply;
use quorate_codec::confd_ha::session::HandshakeFailure;
use quorate_codec::confd_ha::{ErrorCode, Refusal};

pub(crate) use cause::{Cause, SecretProblem};
pub use hint::{Hint, Setting};

/// Why something failed, and what can be done about it.
///
/// `Display` prints the [`message`](Self::message) followed by the [`hint`](Self::hint).
/// To act on it, match on [`kind`](Self::kind), or use the `is_*` predicates.
///
/// ```
/// use confd_ha::{Error, ErrorCode};
///
/// /// Whether the primary does not accept this node's token.
/// fn has_wrong_token(error: &Error) -> bool {
///     error.status() == Some(ErrorCode::HaBadToken)
/// }
/// ```
#[derive(Clone)]
pub struct Error {
    cause: Arc<Cause>,
    /// The client or the stream of events that returned it has ended.
    over: bool,
    /// The order was sent and its outcome is unknown.
    sent: bool,
}

/// What kind of failure an [`Error`] is.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// No connection: no daemon listens, or it is starting or stopping. A daemon that closes the
    /// connection without a reply may also want a secret.
    Unavailable,
    /// The daemon did not admit the client, or this user may not connect to its socket.
    AccessDenied,
    /// The daemon speaks another version of the protocol.
    BadVersion,
    /// The daemon's data model needs larger sizes in the handshake.
    BadSizes,
    /// An argument or a setting is invalid, or the secret's file is missing, empty or open to
    /// others; nothing was sent.
    InvalidInput,
    /// A deadline passed.
    Timeout,
    /// The connection was lost during the call, and the client connects again.
    ///
    /// Also the reason of [`Event::Lost`](crate::Event::Lost), and of [`Client::lost`](crate::Client::lost)
    /// while the client connects again.
    Lost,
    /// The client, or the stream of events, has ended: its connection was lost.
    Closed,
    /// The client is closed: the daemon closed its connection and is still there, so another
    /// controller has taken over.
    Evicted,
    /// The daemon refused an order or a subscription; [`Error::status`] says why.
    Refused,
    /// The daemon violated the protocol.
    Protocol,
    #[doc(hidden)]
    #[deprecated(note = "never returned: cancelling a command leaves the connection usable")]
    Abandoned,
}

impl Error {
    /// Returns what kind of failure it is.
    pub fn kind(&self) -> ErrorKind {
        match self.cause.kind() {
            // Whether it is connected again is not known where a loss is noticed.
            ErrorKind::Lost if self.over => ErrorKind::Closed,
            kind => kind,
        }
    }

    /// Returns whether a deadline passed.
    pub fn is_timeout(&self) -> bool {
        self.cause.kind() == ErrorKind::Timeout
    }

    /// Returns whether the client, or the stream of events, has ended. [`kind`](Self::kind) may
    /// name what ended it.
    ///
    /// [`Client::reconnect`](crate::Client::reconnect) gives a client another connection.
    #[doc(alias("CONFD_EOF", "CONFD_ERR_EOF"))]
    pub fn is_closed(&self) -> bool {
        self.over
    }

    /// Returns whether the same call may succeed after a pause, and cannot do harm.
    ///
    /// False where an order [may have been executed](Self::may_have_executed), where another
    /// controller has taken over, and once the client is closed: when its connection is lost and it
    /// does not [connect again](crate::Builder::reconnect) by itself.
    pub fn is_retryable(&self) -> bool {
        self.cause.is_transient() && !self.sent && !self.over
    }

    /// Returns whether the order may have reached the daemon, with an unknown outcome.
    ///
    /// If so, check the [status](crate::Client::status) before repeating it. Returns `false` if the
    /// order was never sent or the daemon refused it.
    pub fn may_have_executed(&self) -> bool {
        self.sent
    }

    /// Returns what happened, including underlying causes, without advice.
    pub fn message(&self) -> impl fmt::Display + '_ {
        Message(self)
    }

    /// Returns advice on resolving the error, if there is any.
    pub fn hint(&self) -> Option<Hint> {
        if self.over && self.cause.kind() == ErrorKind::Lost {
            return Some(Hint::RECONNECT);
        }
        hint::for_cause(&self.cause).or_else(|| self.sent.then_some(Hint::CHECK_STATUS))
    }

    /// Returns the daemon's `confd_errno`, if it refused.
    #[doc(alias = "confd_errno")]
    pub fn status(&self) -> Option<ErrorCode> {
        self.refusal().map(|refusal| refusal.code)
    }

    /// Returns the daemon's explanation, if it sent one with its refusal.
    #[doc(alias = "confd_lasterr")]
    pub fn reason(&self) -> Option<&str> {
        self.refusal()?.reason.as_deref()
    }

    /// Returns the daemon's reply when it refused the handshake: the protocol version it speaks,
    /// and the sizes it needs.
    pub fn daemon(&self) -> Option<HandshakeReply> {
        match &*self.cause {
            Cause::Handshake {
                failure: HandshakeFailure::BadVersion(reply) | HandshakeFailure::BadSizes(reply),
                ..
            } => Some(*reply),
            _ => None,
        }
    }

    fn refusal(&self) -> Option<&Refusal> {
        match &*self.cause {
            Cause::Refused { refusal, .. } => Some(refusal),
            _ => None,
        }
    }

    /// Marks the client or stream that returns this error as closed.
    pub(crate) fn over(self) -> Self {
        Self { over: true, ..self }
    }

    /// Marks the order as sent, so that its outcome is unknown unless it was refused.
    pub(crate) fn sent(self) -> Self {
        Self { sent: self.refusal().is_none(), ..self }
    }
}

struct Message<'a>(&'a Error);

impl fmt::Display for Message<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0.cause)?;
        if self.0.sent {
            f.write_str("; whether the command was executed is not known")?;
        }
        Ok(())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.message())?;
        self.hint().map_or(Ok(()), |hint| write!(f, "; {hint}"))
    }
}

/// The text, because that is what a program prints whose `main` returns the error. `{:#?}` prints the
/// fields.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if f.alternate() {
            let Self { cause, over, sent } = self;
            f.debug_struct("Error")
                .field("cause", cause)
                .field("sent", sent)
                .field("over", over)
                .finish()
        } else {
            fmt::Display::fmt(self, f)
        }
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.cause.source()
    }
}

impl From<Cause> for Error {
    fn from(cause: Cause) -> Self {
        Self { cause: Arc::new(cause), over: false, sent: false }
    }
}
