//! The crate's error. Its kind, message and hint are all derived from a private [`Cause`].

mod hint;

use std::path::PathBuf;
use std::sync::Arc;
use std::{fmt, io};

use quorate_codec::DecodeError;
use quorate_codec::confd_ha::access::AccessCheck;
use quorate_codec::confd_ha::handshake::{HandshakeReply, HandshakeRequest};
use quorate_codec::confd_ha::session::{Closed, HandshakeFailure, SessionError};
use quorate_codec::confd_ha::{Address, ErrorCode, Refusal};

use crate::{Endpoint, socket};

pub use hint::{Hint, Setting};

/// An error returned by this crate.
///
/// `Display` prints the [`message`](Self::message) followed by the [`hint`](Self::hint). To handle
/// an error, match on [`kind`](Self::kind) or use the `is_*` methods. The text has every cause, so
/// `source` returns none; see [`get_ref`](Self::get_ref).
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
    /// The client or event stream that returned this error is closed.
    closed: bool,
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
    /// This is inferred when the daemon closes the HA socket but keeps running. A daemon that stops
    /// or starts slowly looks the same, and so does a proxy or a firewall that closes only that socket.
    Evicted,
    /// The daemon rejected a command or subscription. [`Error::status`] returns its error code.
    Refused,
    /// The daemon violated the protocol.
    Protocol,
    /// The daemon reported a successful [join](crate::Client::be_secondary_joined), but its status
    /// does not show this one.
    Unconfirmed,
    /// The listener, or the path to it, belongs to a user that is not
    /// [trusted](crate::Builder::server_uids). Nothing was sent.
    Untrusted,
}

impl Error {
    /// Returns the category of this error.
    pub fn kind(&self) -> ErrorKind {
        match self.cause.kind() {
            // The code that detects a loss does not know whether a reconnection follows.
            ErrorKind::Lost if self.closed => ErrorKind::Closed,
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
        self.closed
    }

    /// Returns `true` if connecting failed because nothing listens: each address refused the
    /// connection, or has no socket file.
    ///
    /// This tells a daemon that has stopped from one that hangs, is starting or is out of reach, and so
    /// may accept writes. A wrong address, a deleted socket file and a firewall that rejects connections
    /// look the same, and a firewall also ends earlier connections. For stronger evidence, use
    /// [`UnknownReason::NotListening`](crate::UnknownReason::NotListening).
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # async fn example(confd: confd_ha::Builder) {
    /// match confd.set_read_only(true).await {
    ///     Ok(()) => println!("read-only"),
    ///     Err(error) if error.is_not_listening() => println!("nothing listens"),
    ///     Err(error) => println!("may accept writes: {error}"),
    /// }
    /// # }
    /// ```
    pub fn is_not_listening(&self) -> bool {
        matches!(&*self.cause, Cause::Connect { error, .. } if socket::is_not_listening(error))
    }

    /// Returns `true` if the call is safe to retry and may succeed later.
    ///
    /// Returns `false` if the command [may have been executed](Self::may_have_executed), if the
    /// client was evicted, or if it lost its connection and does not
    /// [reconnect](crate::Builder::reconnect).
    ///
    /// A [refusal](ErrorKind::Refused) is retryable if its [code](Self::status) is `BadState`,
    /// `InUse`, `Locked`, `HaConnect`, `HaClosed`, `HaNoTick`, `Timeout`, `Unavailable` or
    /// `UpgradeInProgress`. That includes a refusal that may be that of an
    /// [earlier join](crate::Client::be_secondary_joined), because repeating a join is harmless.
    pub fn is_retryable(&self) -> bool {
        let is_safe = !self.sent || self.refusal().is_some();
        self.cause.is_transient() && is_safe && !self.closed
    }

    /// Returns `true` if the command may have reached the daemon and its outcome is unknown.
    ///
    /// In that case, check the [status](crate::Client::status) before retrying. Returns `false` if
    /// the command was never sent, or the daemon is known to have rejected it, and for a status
    /// query, which has no effect.
    pub fn may_have_executed(&self) -> bool {
        self.sent
    }

    /// Returns a description of the error and its causes, without the hint.
    pub fn message(&self) -> impl fmt::Display + '_ {
        Message(self)
    }

    /// Returns advice on resolving the error, if there is any.
    pub fn hint(&self) -> Option<Hint> {
        if self.closed && self.cause.kind() == ErrorKind::Lost {
            return Some(Hint::RECONNECT);
        }
        if self.primary_is_text && self.status() == Some(ErrorCode::HaConnect) {
            return Some(Hint::USE_IP_ADDRESS);
        }
        hint::for_cause(&self.cause, self.sent).or_else(|| self.sent.then_some(Hint::CHECK_STATUS))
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

    /// Returns the underlying error, such as an [`io::Error`], for downcasting.
    ///
    /// The [`message`](Self::message) includes its text.
    pub fn get_ref(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.cause.underlying()
    }

    /// Returns the users that [`server_uids`](crate::Builder::server_uids) lacks for this listener. Its own
    /// comes first, if it is among them. The others own a part of its path.
    #[doc(hidden)]
    pub fn needed_uids(&self) -> Option<&[u32]> {
        match &*self.cause {
            Cause::Untrusted { needed, .. } => Some(needed),
            Cause::AlreadyClosed(first) => first.needed_uids(),
            _ => None,
        }
    }

    /// Returns `true` if something listens, and nothing was sent because its user cannot be found.
    #[doc(hidden)]
    pub fn is_listener_unknown(&self) -> bool {
        match &*self.cause {
            Cause::UnknownListener { .. } => true,
            Cause::AlreadyClosed(first) => first.is_listener_unknown(),
            _ => false,
        }
    }

    fn refusal(&self) -> Option<&Refusal> {
        match &*self.cause {
            Cause::Refused { refusal, .. } => Some(refusal),
            _ => None,
        }
    }

    /// Whether an attempt to connect failed on its way to the daemon, whatever the error's kind.
    ///
    /// A route or a firewall can cause almost any error. Only a socket file's permissions are the
    /// daemon's own decision.
    pub(crate) fn is_unreachable(&self) -> bool {
        match &*self.cause {
            Cause::Connect { endpoint, error, .. } => {
                !(endpoint.has_file() && error.kind() == io::ErrorKind::PermissionDenied)
            }
            Cause::ConnectTimeout(_) | Cause::Untrusted { .. } | Cause::UnknownListener { .. } => {
                true
            }
            _ => false,
        }
    }

    /// Whether the daemon has turned a new connection away or ignored it, as it does while it stops or starts.
    pub(crate) fn is_turned_away(&self) -> bool {
        self.is_not_listening()
            || matches!(
                &*self.cause,
                Cause::ClosedInHandshake { .. }
                    | Cause::ConnectTimeout(_)
                    | Cause::Handshake { failure: HandshakeFailure::Unavailable, .. }
            )
    }

    /// Marks the outcome as unknown, even if this is a refusal, which may be that of another order.
    pub(crate) fn ambiguous(self) -> Self {
        Self { sent: true, ..self }
    }

    /// Marks the client or stream that returns this error as closed.
    pub(crate) fn closed(self) -> Self {
        Self { closed: true, ..self }
    }

    /// Marks the order as sent, so that its outcome is unknown unless it was refused.
    pub(crate) fn sent(self) -> Self {
        Self { sent: self.refusal().is_none(), ..self }
    }

    /// Marks the order as a read, whose execution has no effect.
    pub(crate) fn of_read(self) -> Self {
        Self { sent: false, ..self }
    }

    /// Records the address of the primary that the order named, for the hint.
    pub(crate) fn with_primary(self, address: &Address) -> Self {
        Self { primary_is_text: matches!(address, Address::Text(_)), ..self }
    }

    pub(crate) fn invalid(text: String) -> Self {
        Cause::Invalid(text).into()
    }

    pub(crate) fn too_long(what: &'static str, len: usize) -> Self {
        Cause::TooLong { what, len }.into()
    }

    pub(crate) fn connect(endpoint: &Endpoint, error: io::Error, is_nso: bool) -> Self {
        Cause::Connect { endpoint: endpoint.clone(), error, is_nso }.into()
    }

    pub(crate) fn refused(what: &'static str, refusal: Refusal, is_nso: bool) -> Self {
        Cause::Refused { what, refusal, is_nso }.into()
    }

    pub(crate) fn unexpected(what: &'static str, answer: &dyn fmt::Display) -> Self {
        Cause::Unexpected { what, answer: escape_and_truncate(&answer.to_string()) }.into()
    }

    pub(crate) fn malformed_answer(what: &'static str, error: DecodeError) -> Self {
        Self::from(Cause::MalformedAnswer { what, error }).sent()
    }

    pub(crate) fn runtime_gone() -> Self {
        Self::from(Cause::RuntimeGone).closed()
    }

    pub(crate) fn events_ended() -> Self {
        Self::session(&Closed::Eof).closed()
    }

    pub(crate) fn session(closed: &Closed) -> Self {
        match closed.clone() {
            Closed::Malformed(error) => Cause::Malformed(error).into(),
            Closed::Refused(refusal) => Self::refused("the subscription", refusal, false),
            Closed::Unsolicited => Cause::Unsolicited.into(),
            other => Cause::SessionEnded(other).into(),
        }
    }

    pub(crate) fn of_session(error: SessionError, what: &'static str) -> Self {
        match error {
            SessionError::Io(error) => Cause::Lost(Some(error)).into(),
            SessionError::Closed(closed) => Self::session(&closed),
            SessionError::TooLong(len) => Self::too_long(what, len),
            other => Self::unexpected(what, &other),
        }
    }

    pub(crate) fn subscribing(error: SessionError) -> Self {
        match error {
            SessionError::Io(error) => Cause::ClosedInSubscription(Some(error)).into(),
            SessionError::Closed(Closed::Eof | Closed::EofInFrame) => {
                Cause::ClosedInSubscription(None).into()
            }
            other => Self::of_session(other, "the subscription"),
        }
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
        self.hint().map_or(Ok(()), |hint| write!(f, "; {hint}"))?;
        // The argument of the setting that the hint ends with.
        self.needed_uids().map_or(Ok(()), |uids| write!(f, "({uids:?})"))
    }
}

/// Prints the same text as `Display`, so that an error returned from `main` is readable. Use
/// `{:#?}` to print the fields.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if f.alternate() {
            let Self { cause, closed, sent, primary_is_text } = self;
            f.debug_struct("Error")
                .field("cause", cause)
                .field("sent", sent)
                .field("closed", closed)
                .field("primary_is_text", primary_is_text)
                .finish()
        } else {
            fmt::Display::fmt(self, f)
        }
    }
}

impl std::error::Error for Error {}

impl From<Cause> for Error {
    fn from(cause: Cause) -> Self {
        Self { cause: Arc::new(cause), closed: false, sent: false, primary_is_text: false }
    }
}

#[derive(Debug)]
pub(crate) enum Cause {
    Invalid(String),
    NoToken,
    Token {
        path: Option<PathBuf>,
        problem: SecretProblem,
    },
    AccessFile {
        path: PathBuf,
        problem: SecretProblem,
    },
    TooLong {
        what: &'static str,
        len: usize,
    },

    Connect {
        endpoint: Endpoint,
        error: io::Error,
        is_nso: bool,
    },
    ConnectTimeout(Endpoint),
    Untrusted {
        endpoint: Endpoint,
        /// The part of the path that belongs to `uid`. `None` if the listener does.
        path: Option<PathBuf>,
        uid: u32,
        needed: Vec<u32>,
    },
    UnknownListener {
        endpoint: Endpoint,
        error: io::Error,
        lacks_netlink: bool,
    },
    Handshake {
        endpoint: Endpoint,
        failure: HandshakeFailure,
        request: HandshakeRequest,
    },
    ClosedInHandshake {
        endpoint: Endpoint,
        access: Option<AccessCheck>,
    },
    ClosedInSubscription(Option<io::Error>),

    Refused {
        what: &'static str,
        refusal: Refusal,
        /// Whether the daemon is known to be NSO.
        is_nso: bool,
    },
    /// Malformed data that closes the connection.
    Malformed(DecodeError),
    MalformedAnswer {
        what: &'static str,
        error: DecodeError,
    },
    MalformedNotification(DecodeError),
    Unexpected {
        what: &'static str,
        answer: String,
    },
    Unsolicited,
    Unconfirmed,

    /// The deadline passed while the named order was in flight.
    Busy(&'static str),
    /// The deadline passed while reconnecting.
    Disconnected(Endpoint),
    /// The deadline passed before the driver got to the order.
    Expired,
    OrderTimeout(&'static str),
    SyncTimeout,
    /// The deadline passed before a join was submitted.
    JoinNotSent,
    ReadOnlyTimeout,

    Lost(Option<io::Error>),
    SessionEnded(Closed),
    /// A caller has replaced the HA socket.
    Replaced,
    /// The event socket was lost while an order's result was expected on it.
    ResultLost(Error),
    Evicted {
        answered: bool,
    },
    RuntimeGone,
    AlreadyClosed(Error),
}

/// Why a token or access secret is unusable.
#[derive(Debug)]
pub(crate) enum SecretProblem {
    Io(io::Error),
    NotRegular,
    Mode(u32),
    TooLong(usize),
    Empty,
}

impl Cause {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Invalid(_)
            | Self::NoToken
            | Self::Token { .. }
            | Self::AccessFile { .. }
            | Self::TooLong { .. } => ErrorKind::InvalidInput,
            Self::Connect { error, .. } => match error.kind() {
                io::ErrorKind::PermissionDenied => ErrorKind::AccessDenied,
                io::ErrorKind::InvalidInput => ErrorKind::InvalidInput,
                _ => ErrorKind::Unavailable,
            },
            Self::Handshake { failure, .. } => match failure {
                HandshakeFailure::BadVersion(_) => ErrorKind::BadVersion,
                HandshakeFailure::BadSizes(_) => ErrorKind::BadSizes,
                HandshakeFailure::AccessDenied | HandshakeFailure::NotChallenged(_) => {
                    ErrorKind::AccessDenied
                }
                HandshakeFailure::Unavailable => ErrorKind::Unavailable,
                _ => ErrorKind::Protocol,
            },
            Self::Untrusted { .. } => ErrorKind::Untrusted,
            Self::UnknownListener { .. }
            | Self::ClosedInHandshake { .. }
            | Self::ClosedInSubscription(_) => ErrorKind::Unavailable,
            Self::Refused { .. } => ErrorKind::Refused,
            Self::Unconfirmed => ErrorKind::Unconfirmed,
            Self::Malformed(_)
            | Self::MalformedAnswer { .. }
            | Self::MalformedNotification(_)
            | Self::Unexpected { .. }
            | Self::Unsolicited => ErrorKind::Protocol,
            Self::ConnectTimeout(_)
            | Self::Busy(_)
            | Self::Disconnected(_)
            | Self::Expired
            | Self::OrderTimeout(_)
            | Self::SyncTimeout
            | Self::JoinNotSent
            | Self::ReadOnlyTimeout => ErrorKind::Timeout,
            Self::Lost(_) | Self::SessionEnded(_) | Self::Replaced | Self::ResultLost(_) => {
                ErrorKind::Lost
            }
            Self::Evicted { .. } => ErrorKind::Evicted,
            Self::AlreadyClosed(first) if first.kind() == ErrorKind::Evicted => ErrorKind::Evicted,
            Self::AlreadyClosed(_) | Self::RuntimeGone => ErrorKind::Closed,
        }
    }

    /// Whether the condition may clear without intervention.
    fn is_transient(&self) -> bool {
        match self {
            Self::Refused { refusal, .. } => matches!(
                refusal.code,
                ErrorCode::BadState
                    | ErrorCode::InUse
                    | ErrorCode::Locked
                    | ErrorCode::HaConnect
                    | ErrorCode::HaClosed
                    | ErrorCode::HaNoTick
                    | ErrorCode::Timeout
                    | ErrorCode::Unavailable
                    | ErrorCode::UpgradeInProgress
            ),
            Self::ConnectTimeout(_)
            | Self::Busy(_)
            | Self::Disconnected(_)
            | Self::Expired
            | Self::OrderTimeout(_)
            | Self::Lost(_)
            | Self::SessionEnded(Closed::Eof) => true,
            _ => self.kind() == ErrorKind::Unavailable,
        }
    }

    fn underlying(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Connect { endpoint, error, .. } if endpoint.places().len() == 1 => Some(error),
            Self::Token { problem: SecretProblem::Io(error), .. }
            | Self::AccessFile { problem: SecretProblem::Io(error), .. }
            | Self::UnknownListener { error, .. }
            | Self::ClosedInSubscription(Some(error))
            | Self::Lost(Some(error)) => Some(error),
            Self::Handshake { failure: HandshakeFailure::Malformed(error), .. }
            | Self::Malformed(error)
            | Self::MalformedAnswer { error, .. }
            | Self::MalformedNotification(error) => Some(error),
            Self::ResultLost(error) | Self::AlreadyClosed(error) => Some(error),
            _ => None,
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid(text) => f.write_str(text),
            Self::NoToken => f.write_str("an HA socket needs the cluster's token"),
            Self::Token { path: None, problem } => write!(f, "the token {problem}"),
            Self::Token { path: Some(path), problem } => write!(f, "the token file {} {problem}", path.display()),
            Self::AccessFile { path, problem } => write!(f, "the access file {} {problem}", path.display()),
            Self::TooLong { what, len } => write!(f, "{what} exceeds the frame size limit: {len} bytes"),
            Self::Connect { endpoint, error, .. } => {
                match endpoint.places() {
                    [_] => write!(f, "cannot connect to {endpoint}: ")?,
                    // The error names each address that was tried.
                    _ => f.write_str("cannot connect: ")?,
                }
                match error.kind() {
                    io::ErrorKind::ConnectionRefused => write!(f, "no daemon listens there: {error}"),
                    _ => error.fmt(f),
                }
            }
            Self::ConnectTimeout(endpoint) => write!(f, "no answer from {endpoint} within the connect timeout"),
            Self::Untrusted { endpoint, path: None, uid, .. } => write!(f, "the listener at {endpoint} belongs to uid {uid}, which is not trusted; nothing was sent"),
            Self::Untrusted { path: Some(path), uid, .. } => write!(f, "the path {path:?} belongs to uid {uid}, which is not trusted; nothing was sent"),
            Self::UnknownListener { endpoint, error, .. } => write!(f, "cannot tell which user listens at {endpoint}: {error}; nothing was sent"),
            Self::Handshake { endpoint, failure, request } => {
                write!(f, "the handshake with {endpoint} failed: ")?;
                fmt_handshake(failure, request, f)
            }
            Self::ClosedInHandshake { endpoint, .. } => write!(f, "the listener at {endpoint} closed the connection without a reply"),
            Self::ClosedInSubscription(error) => {
                f.write_str("the daemon closed the connection before accepting the subscription")?;
                error.iter().try_for_each(|error| write!(f, ": {error}"))
            }
            Self::Refused { what, refusal, .. } => {
                write!(f, "the daemon refused {what}: {}", refusal.code)?;
                refusal.reason.iter().try_for_each(|reason| write!(f, " ({})", escape_and_truncate(reason)))
            }
            Self::Malformed(error) if error.is_oversized_frame() => write!(f, "the daemon sent an oversized frame ({error}); the connection is closed"),
            Self::Malformed(error) => write!(f, "the daemon violated the protocol ({error}); the connection is closed"),
            Self::MalformedAnswer { what, error } => {
                let field = error.field();
                let offset = error.offset();
                let problem = error.problem();
                write!(f, "malformed answer to {what}: {field} at offset {offset}: {problem}")
            }
            Self::MalformedNotification(error) => write!(f, "skipped a malformed notification from the daemon ({error})"),
            Self::Unexpected { what, answer } => write!(f, "unexpected answer to {what}: {answer}"),
            Self::Unsolicited => f.write_str("the daemon sent an unsolicited answer; the connection is closed"),
            Self::Unconfirmed => f.write_str("the daemon reported a successful join, but its status does not show this one"),
            Self::Busy(other) => write!(f, "this command was not sent: {other} was still unanswered at the deadline"),
            Self::Disconnected(endpoint) => write!(f, "this command was not sent: no connection to {endpoint} by the deadline"),
            Self::Expired => f.write_str("this command was not sent: its deadline had already passed"),
            Self::OrderTimeout(what) => write!(f, "no answer to {what} within its timeout"),
            Self::SyncTimeout => f.write_str("no result of the join within its timeout"),
            Self::JoinNotSent => f.write_str("the join was not sent: its event socket was not open by the deadline"),
            Self::ReadOnlyTimeout => f.write_str("no answer to the read-only request within its timeout"),
            Self::Lost(None) => f.write_str("the daemon closed the connection and is no longer reachable"),
            Self::Lost(Some(error)) => write!(f, "the connection to the daemon was lost: {error}"),
            Self::SessionEnded(closed) => closed.fmt(f),
            Self::Replaced => f.write_str("the client reconnected before the daemon had answered"),
            Self::ResultLost(error) => write!(f, "the event socket was lost before the result arrived ({})", error.cause),
            Self::Evicted { answered: true } => f.write_str(
                "the daemon closed the HA socket but is still running (possible causes: another controller has \
                 taken over, the daemon is stopping or starting slowly, or a proxy closed the socket)",
            ),
            Self::Evicted { answered: false } => f.write_str(
                "the daemon closed the HA socket before answering any command (possible causes: HA is not \
                 enabled in its configuration, another controller has taken over, or the daemon is stopping \
                 or starting slowly)",
            ),
            Self::RuntimeGone => f.write_str("the client's runtime has shut down"),
            Self::AlreadyClosed(first) => write!(f, "the connection is already closed ({})", first.cause),
        }
    }
}

fn fmt_handshake(
    failure: &HandshakeFailure,
    request: &HandshakeRequest,
    f: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    match failure {
        HandshakeFailure::BadVersion(reply) => write!(
            f,
            "the daemon ({}) speaks protocol version {}, this client {}",
            reply.daemon, reply.protocol, request.protocol
        ),
        HandshakeFailure::BadSizes(reply) => write!(
            f,
            "the daemon's data model needs MAXDEPTH {} and MAXKEYLEN {}, this client sent {} and {}",
            reply.sizes.max_depth,
            reply.sizes.max_keys,
            request.sizes.max_depth,
            request.sizes.max_keys
        ),
        HandshakeFailure::AccessDenied => f.write_str("the daemon rejected the access secret"),
        HandshakeFailure::NotChallenged(byte) => {
            write!(f, "received {byte} instead of an access challenge")
        }
        HandshakeFailure::Unavailable => {
            f.write_str("the daemon is not available yet: it is starting")
        }
        HandshakeFailure::Malformed(error) => {
            write!(f, "the reply is not that of ConfD or NSO ({error})")
        }
        other => write!(f, "{other}"),
    }
}

/// Escapes and truncates a daemon's text to fit one log line.
fn escape_and_truncate(text: &str) -> String {
    const MAX_CHARS: usize = 200;
    let mut short: String = text.chars().take(MAX_CHARS).flat_map(char::escape_debug).collect();
    if text.chars().nth(MAX_CHARS).is_some() {
        short.push_str("..");
    }
    short
}

impl fmt::Display for SecretProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => write!(f, "cannot be read: {error}"),
            Self::NotRegular => f.write_str("is not a regular file"),
            Self::Mode(mode) => write!(f, "is accessible to others (mode {:03o})", mode & 0o777),
            Self::TooLong(limit) => write!(f, "is longer than {limit} bytes"),
            Self::Empty => f.write_str("is empty"),
        }
    }
}

impl From<io::Error> for SecretProblem {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}
