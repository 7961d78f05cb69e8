mod cause;
mod hint;

use std::fmt;
use std::sync::Arc;

use quorate_codec::confd_ha::handshake::HandshakeReply;
use quorate_codec::confd_ha::session::HandshakeFailure;
use quorate_codec::confd_ha::{Address, ErrorCode, Refusal};

pub(crate) use cause::{Cause, SecretProblem};
pub use hint::{Hint, Setting};

/// An error returned by this crate.
///
/// `Display` prints the [`message`](Self::message) followed by the [`hint`](Self::hint). To handle
/// an error, match on [`kind`](Self::kind) or use the `is_*` methods.
///
/// # Examples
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
    /// The order named its primary by text, not by an IP address.
    primary_is_text: bool,
}

/// The category of an [`Error`].
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// No daemon is listening, or it is starting or stopping.
    ///
    /// A daemon that closes the connection without replying may instead require a secret.
    Unavailable,
    /// The daemon rejected the client, or this user lacks permission on its socket.
    AccessDenied,
    /// The daemon uses a different protocol version.
    BadVersion,
    /// The daemon's data model requires larger sizes in the handshake.
    BadSizes,
    /// An argument or setting is invalid, or a secret file is missing, empty or accessible to other
    /// users. Nothing was sent.
    InvalidInput,
    /// The operation timed out.
    Timeout,
    /// The connection was lost during the call, and the client is reconnecting.
    ///
    /// Also reported by [`Event::Lost`](crate::Event::Lost), and by
    /// [`Client::lost`](crate::Client::lost) while the client reconnects.
    Lost,
    /// The client or event stream is closed, because its connection was lost.
    Closed,
    /// The client is closed, because another controller took over.
    ///
    /// This is inferred when the daemon closes the HA socket but keeps running.
    Evicted,
    /// The daemon rejected a command or subscription. [`Error::status`] returns its error code.
    Refused,
    /// The daemon violated the protocol.
    Protocol,
    #[doc(hidden)]
    #[deprecated(note = "never returned: cancelling a command leaves the connection usable")]
    Abandoned,
}

impl Error {
    /// Returns the category of this error.
    pub fn kind(&self) -> ErrorKind {
        match self.cause.kind() {
            // Whether it is connected again is not known where a loss is noticed.
            ErrorKind::Lost if self.over => ErrorKind::Closed,
            kind => kind,
        }
    }

    /// Returns `true` if the operation timed out.
    pub fn is_timeout(&self) -> bool {
        self.cause.kind() == ErrorKind::Timeout
    }

    /// Returns `true` if the client or event stream is closed.
    ///
    /// [`kind`](Self::kind) may give the cause. Use [`Client::reconnect`](crate::Client::reconnect)
    /// to reopen a client.
    #[doc(alias("CONFD_EOF", "CONFD_ERR_EOF"))]
    pub fn is_closed(&self) -> bool {
        self.over
    }

    /// Returns `true` if the call is safe to retry and may succeed later.
    ///
    /// Returns `false` if the command [may have been executed](Self::may_have_executed), if the
    /// client was evicted, or if it lost its connection and does not
    /// [reconnect](crate::Builder::reconnect).
    pub fn is_retryable(&self) -> bool {
        self.cause.is_transient() && !self.sent && !self.over
    }

    /// Returns `true` if the command may have reached the daemon and its outcome is unknown.
    ///
    /// In that case, check the [status](crate::Client::status) before retrying. Returns `false` if
    /// the command was never sent or the daemon rejected it.
    pub fn may_have_executed(&self) -> bool {
        self.sent
    }

    /// Returns a description of the error and its causes, without the hint.
    pub fn message(&self) -> impl fmt::Display + '_ {
        Message(self)
    }

    /// Returns advice on resolving the error, if there is any.
    pub fn hint(&self) -> Option<Hint> {
        if self.over && self.cause.kind() == ErrorKind::Lost {
            return Some(Hint::RECONNECT);
        }
        if self.primary_is_text && self.status() == Some(ErrorCode::HaConnect) {
            return Some(Hint::USE_IP_ADDRESS);
        }
        hint::for_cause(&self.cause).or_else(|| self.sent.then_some(Hint::CHECK_STATUS))
    }

    /// Returns the daemon's `confd_errno`, if it rejected the request.
    #[doc(alias = "confd_errno")]
    pub fn status(&self) -> Option<ErrorCode> {
        self.refusal().map(|refusal| refusal.code)
    }

    /// Returns the daemon's error message, if it sent one.
    #[doc(alias = "confd_lasterr")]
    pub fn reason(&self) -> Option<&str> {
        self.refusal()?.reason.as_deref()
    }

    /// Returns the daemon's reply to a rejected handshake, which holds the protocol version and
    /// sizes that it requires.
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

    /// Records the address of the primary that the order named, for the hint.
    pub(crate) fn with_primary(self, address: &Address) -> Self {
        Self { primary_is_text: matches!(address, Address::Text(_)), ..self }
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

/// Prints the same text as `Display`, so that an error returned from `main` is readable. Use
/// `{:#?}` to print the fields.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if f.alternate() {
            let Self { cause, over, sent, primary_is_text } = self;
            f.debug_struct("Error")
                .field("cause", cause)
                .field("sent", sent)
                .field("over", over)
                .field("primary_is_text", primary_is_text)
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
        Self { cause: Arc::new(cause), over: false, sent: false, primary_is_text: false }
    }
}
