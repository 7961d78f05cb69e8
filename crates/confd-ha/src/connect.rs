//! A connection, up to where its kinds part.

use quorate_codec::confd_ha::handshake::{
    ClientKind, HandshakeReply, HandshakeRequest, ProtocolVersion,
};
use quorate_codec::confd_ha::session::{Handshake, HandshakeError, Progress};
use tokio::time::timeout;
use tokio_util::codec::Framed;
use tracing::{debug, warn};

use crate::error::Cause;
use crate::options::{BadVersion, Options};
use crate::socket::{self, Socket, is_hangup};
use crate::{Error, ErrorKind};

/// A connection after its handshake.
pub(crate) type Connection = Framed<Socket, Handshake>;

/// Applies the connect timeout to all of connecting, whatever the kind of socket adds to it.
pub(crate) async fn in_time<T>(
    options: &Options,
    connecting: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    match timeout(options.connect_timeout, connecting).await {
        Ok(connected) => connected,
        Err(_elapsed) => Err(Cause::ConnectTimeout(options.endpoint.clone()).into()),
    }
}

/// Connects and shakes hands, twice if the options allow it.
pub(crate) async fn connect(
    options: &Options,
    kind: ClientKind,
) -> Result<(Connection, HandshakeReply), Error> {
    match shake_hands(options, kind, options.protocol).await {
        Err(error)
            if error.kind() == ErrorKind::BadVersion
                && options.bad_version == BadVersion::RetryWithDaemons =>
        {
            let Some(daemon) = error.daemon() else { return Err(error) };
            debug!(protocol = daemon.protocol.0, "retrying with the daemon's version");
            let again = shake_hands(options, kind, daemon.protocol).await;
            match again.as_ref().map_err(Error::kind) {
                // It is less specific than the daemon's earlier answer.
                Err(ErrorKind::Unavailable) => Err(error),
                _ => again,
            }
        }
        result => result,
    }
}

async fn shake_hands(
    options: &Options,
    kind: ClientKind,
    protocol: ProtocolVersion,
) -> Result<(Connection, HandshakeReply), Error> {
    let endpoint = &options.endpoint;
    let access = options.secret.is_some().then_some(options.access_check);
    let Options { library, sizes, .. } = *options;
    let request = HandshakeRequest { kind, access, protocol, library, sizes };
    let closed = || {
        let error = Error::from(Cause::ClosedInHandshake { endpoint: endpoint.clone(), access });
        // A client that connects again may go on like this for ever, if it has no secret for example.
        warn!(%error, "not admitted");
        error
    };
    let failed = |error: HandshakeError| match error {
        HandshakeError::Io(error) if is_hangup(&error) => closed(),
        HandshakeError::Io(error) => Error::connect(endpoint, error),
        HandshakeError::Failed(failure) => Cause::Handshake { failure, request }.into(),
        other => Error::unexpected("the handshake", &other),
    };
    let socket = socket::open(endpoint).await.map_err(|error| Error::connect(endpoint, error))?;
    let mut framed = Framed::new(socket, Handshake::new());
    unless_hangup(socket::send(&mut framed, &request).await).map_err(failed)?;
    loop {
        match socket::next(&mut framed).await.transpose().map_err(failed)? {
            Some(Progress::Accepted(reply)) => {
                debug!(%endpoint, daemon = %reply.daemon, protocol = reply.protocol.0, "accepted");
                return Ok((framed, reply));
            }
            Some(Progress::Challenge(challenge)) => {
                let secret = options.secret.as_ref();
                if let Some(response) = secret.and_then(|secret| secret.answer(challenge)) {
                    unless_hangup(socket::send(&mut framed, response).await).map_err(failed)?;
                }
            }
            Some(_) => {}
            None => return Err(closed()),
        }
    }
}

/// A daemon that closes at once may do so before everything is written; its answer may have arrived
/// all the same.
fn unless_hangup(sent: Result<(), HandshakeError>) -> Result<(), HandshakeError> {
    match sent {
        Err(HandshakeError::Io(error)) if is_hangup(&error) => Ok(()),
        sent => sent,
    }
}
