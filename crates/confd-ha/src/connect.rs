//! Connecting and the handshake, which all kinds of socket share, and retries with backoff.

use quorate_codec::confd_ha::handshake::{
    ClientKind, HandshakeReply, HandshakeRequest, ProtocolVersion, UNAVAILABLE,
};
use quorate_codec::confd_ha::session::{Handshake, HandshakeError, HandshakeFailure, Progress};
use quorate_codec::{Backoff, Reconnect};
use quorate_support::timer::{sleep, timeout};
use quorate_support::trust::Refusal;
use tokio::io::AsyncReadExt;
use tokio_util::codec::Framed;
use tracing::{debug, warn};

use crate::builder::{BadVersion, Options};
use crate::error::Cause;
use crate::socket::{self, Socket, is_hangup};
use crate::{Error, ErrorKind};

/// A connection after its handshake.
pub(crate) type Connection = Framed<Socket, Handshake>;

/// Applies the connect timeout to `connecting`, which may include steps after the handshake.
pub(crate) async fn with_connect_timeout<T>(
    options: &Options,
    connecting: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    match timeout(options.connect_timeout, connecting).await {
        Ok(connected) => connected,
        Err(_elapsed) => Err(Cause::ConnectTimeout(options.endpoint.clone()).into()),
    }
}

/// Connects and performs the handshake. After a version mismatch it retries once, if the options
/// allow it.
pub(crate) async fn connect(
    options: &Options,
    kind: ClientKind,
) -> Result<(Connection, HandshakeReply), Error> {
    match handshake(options, kind, options.protocol).await {
        Err(error)
            if error.kind() == ErrorKind::BadVersion
                && options.bad_version == BadVersion::RetryWithDaemons =>
        {
            let Some(daemon) = error.daemon() else { return Err(error) };
            debug!(protocol = daemon.protocol.0, "retrying with the daemon's version");
            handshake(options, kind, daemon.protocol).await
        }
        result => result,
    }
}

async fn handshake(
    options: &Options,
    kind: ClientKind,
    protocol: ProtocolVersion,
) -> Result<(Connection, HandshakeReply), Error> {
    let endpoint = &options.endpoint;
    let access = options.secret.is_some().then_some(options.access_check);
    let Options { library, sizes, .. } = *options;
    let request = HandshakeRequest { kind, access, protocol, library, sizes };
    let (mut socket, place) = socket::open(endpoint)
        .await
        .map_err(|error| Error::connect(endpoint, error, options.nso))?;
    let closed = || {
        let error = Error::from(Cause::ClosedInHandshake { endpoint: place.clone(), access });
        // Log it, because a reconnecting client that lacks the secret would fail silently forever.
        if !options.is_for_holder {
            warn!(%error, "not admitted");
        }
        error
    };
    let failed = |error: HandshakeError| match error {
        HandshakeError::Io(error) if is_hangup(&error) => closed(),
        HandshakeError::Io(error) => Error::connect(endpoint, error, options.nso),
        HandshakeError::Failed(failure) => {
            Cause::Handshake { endpoint: place.clone(), failure, request }.into()
        }
        other => Error::unexpected("the handshake", &other),
    };
    let checked = socket::check_listener(&mut socket, place, &options.trust).await;
    socket::set_tcp_options(&socket)
        .map_err(|error| Error::connect(endpoint, error, options.nso))?;
    let mut framed = Framed::new(socket, Handshake::new());
    let unknown = |error, lacks_netlink| {
        Error::from(Cause::UnknownListener { endpoint: place.clone(), error, lacks_netlink })
    };
    match checked {
        Ok(()) => {}
        Err(Refusal::Untrusted { path, uid, needed }) => {
            return Err(Cause::Untrusted { endpoint: place.clone(), path, uid, needed }.into());
        }
        Err(Refusal::NoNetlink(error)) => return Err(unknown(error, true)),
        Err(Refusal::Unknown(error)) => return Err(unknown(error, false)),
        Err(Refusal::Closed) if has_said_it_is_starting(framed.get_mut()).await => {
            return Err(failed(HandshakeError::Failed(HandshakeFailure::Unavailable)));
        }
        Err(Refusal::Closed) => return Err(closed()),
    }
    // A daemon that rejects the client may close before a message is written. The next read then
    // returns its reply, or the failure.
    let _sent = socket::send(&mut framed, &request).await;
    loop {
        match socket::next(&mut framed).await.transpose().map_err(failed)? {
            Some(Progress::Accepted(reply)) => {
                debug!(%endpoint, daemon = %reply.daemon, protocol = reply.protocol.0, "accepted");
                return Ok((framed, reply));
            }
            Some(Progress::Challenge(challenge)) => {
                let secret = options.secret.as_ref();
                if let Some(response) = secret.and_then(|secret| secret.answer(challenge)) {
                    let _sent = socket::send(&mut framed, response).await;
                }
            }
            Some(_) => {}
            None => return Err(closed()),
        }
    }
}

/// A daemon that is starting sends one byte without being asked, and closes the connection.
async fn has_said_it_is_starting(closed: &mut Socket) -> bool {
    closed.read_u8().await.is_ok_and(|byte| byte == UNAVAILABLE)
}

/// Whether a client or stream that has been connected keeps trying after `error`.
pub(crate) fn is_outage(error: &Error) -> bool {
    error.is_retryable() || error.is_unreachable()
}

/// Makes the first connection. It is retried only if the schedule covers it.
pub(crate) async fn connect_first<T, F>(
    schedule: Option<Reconnect>,
    mut attempt: impl FnMut() -> F,
) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    match schedule.filter(|schedule| schedule.covers_first()) {
        Some(schedule) => {
            retry_with_backoff(&mut schedule.backoff(), Error::is_retryable, attempt).await
        }
        None => attempt().await,
    }
}

/// Retries `attempt` until it succeeds, fails permanently, or the backoff is exhausted.
pub(crate) async fn retry_with_backoff<T, F>(
    backoff: &mut Backoff,
    is_transient: fn(&Error) -> bool,
    mut attempt: impl FnMut() -> F,
) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let mut outage = Outage::default();
    loop {
        let error = match attempt().await {
            Ok(connected) => return Ok(connected),
            Err(error) => error,
        };
        match backoff.pause() {
            Some(pause) if is_transient(&error) => {
                outage.log(&error);
                sleep(pause).await;
            }
            _ => return Err(error),
        }
    }
}

/// Logs the failed attempts of one outage.
#[derive(Default)]
pub(crate) struct Outage {
    warned_of: Option<ErrorKind>,
}

impl Outage {
    /// Warns of the first failure, and of one whose kind differs from the previous.
    pub(crate) fn log(&mut self, error: &Error) {
        if self.warned_of.replace(error.kind()) == Some(error.kind()) {
            debug!(%error, "still waiting for the daemon");
        } else {
            warn!(%error, "waiting for the daemon");
        }
    }
}
