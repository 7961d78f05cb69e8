//! The places where the daemon may take IPC connections.

use std::io;
use std::io::ErrorKind::{self, AddrNotAvailable, ConnectionRefused, InvalidInput, NotFound};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use confd_ha::Endpoint;
use quorate_support::trust::{Refusal, Trust};
use serde::{Deserialize, Serialize};
use tokio::io::AsyncReadExt;
use tokio::net::unix::UCred;
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;

use super::guess::Guess;
use crate::error::Error;
use crate::process::Process;

pub(super) const CONNECT_LIMIT: Duration = Duration::from_secs(1);

/// An endpoint in the form in which it is saved in the run directory.
#[derive(Deserialize, Serialize)]
pub(super) enum Recorded {
    Tcp(String),
    Unix(PathBuf),
}

impl Recorded {
    pub(super) fn new(endpoint: &Endpoint) -> Self {
        match endpoint {
            Endpoint::Unix(path) => Self::Unix(path.clone()),
            tcp => Self::Tcp(tcp.to_string()),
        }
    }

    pub(super) fn parse(self, default_port: u16) -> Option<Endpoint> {
        match self {
            Self::Tcp(address) => crate::installation::tcp(&address, default_port),
            Self::Unix(path) => Some(Endpoint::Unix(path)),
        }
    }
}

/// Whether a connection has failed because nothing listens. A full listen queue means that something does listen.
pub(super) fn is_absence(kind: ErrorKind) -> bool {
    matches!(kind, ConnectionRefused | NotFound | AddrNotAvailable | InvalidInput)
}

pub(super) async fn is_absent(endpoint: &Endpoint) -> bool {
    connect(endpoint).await.is_err_and(|error| is_absence(error.kind()))
}

/// Whether the listener closes a new connection on which nothing was sent, as a proxy does if its daemon is down.
pub(super) async fn hangs_up(endpoint: &Endpoint) -> bool {
    let read = async {
        match endpoint {
            Endpoint::Tcp { host, port } => {
                TcpStream::connect((&**host, *port)).await?.read_u8().await
            }
            Endpoint::Unix(path) => UnixStream::connect(path).await?.read_u8().await,
            _ => Err(ErrorKind::Unsupported.into()),
        }
    };
    let is_end = |kind| matches!(kind, ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset);
    matches!(timeout(CONNECT_LIMIT, read).await, Ok(Err(error)) if is_end(error.kind()))
}

/// Checks the listener against `trust`, as the client would, but sends nothing. `None` if no connection is accepted.
pub(super) async fn check(endpoint: &Endpoint, trust: &Trust) -> Option<Result<(), Refusal>> {
    let check = async {
        match endpoint {
            Endpoint::Tcp { host, port } => {
                Some(trust.check_tcp(&mut TcpStream::connect((&**host, *port)).await.ok()?).await)
            }
            Endpoint::Unix(path) => {
                Some(trust.check_unix(&UnixStream::connect(path).await.ok()?, path))
            }
            _ => None,
        }
    };
    timeout(CONNECT_LIMIT, check).await.ok()?
}

/// The user that listens at a Unix socket.
pub(super) async fn user(endpoint: &Endpoint) -> Option<u32> {
    user_of(endpoint, &connect(endpoint).await)
}

fn user_of(endpoint: &Endpoint, connected: &io::Result<Option<UCred>>) -> Option<u32> {
    match (connected, endpoint) {
        (Ok(peer), _) => peer.map(|peer| peer.uid()),
        // A listener whose queue is full is known only by the file that it has created.
        (Err(error), Endpoint::Unix(path)) if !is_absence(error.kind()) => {
            path.symlink_metadata().ok().map(|file| file.uid())
        }
        (Err(_), _) => None,
    }
}

/// The process that listens at an endpoint. `None` only if nothing listens there.
///
/// At a [guessed socket](Guess), an untrusted listener is ignored if it [cannot be the daemon](Guess::rule_out).
pub(super) async fn listener(
    endpoint: &Endpoint,
    guess: Option<&Guess>,
) -> Result<Option<Process>, Error> {
    let found = match (endpoint, guess) {
        (Endpoint::Tcp { host, port }, _) => Process::listening_at(host, *port),
        (Endpoint::Unix(path), Some(guess)) => admitted_holder(path, guess).await,
        (Endpoint::Unix(path), None) => Process::listening_at_path(path),
        _ => Ok(None),
    };
    if let Ok(Some(process)) = found {
        return Ok(Some(process));
    }
    let connected = connect(endpoint).await;
    if let Some((guess, uid)) = guess.zip(user_of(endpoint, &connected))
        && !guess.users.admit(uid).await
    {
        return guess.rule_out(uid).await.map(|()| None);
    }
    let peer = match connected.map(|peer| peer?.pid()) {
        Err(error) if is_absence(error.kind()) => return Ok(None),
        Ok(Some(pid)) if pid > 1 => Process::with_id(pid)?,
        _ => found?,
    };
    peer.map(Some).ok_or_else(|| Error::Untraceable(endpoint.to_string()))
}

/// The first process that has bound this path, and whose user is trusted.
async fn admitted_holder(path: &Path, guess: &Guess) -> Result<Option<Process>, Error> {
    for holder in Process::all_listening_at_path(path)? {
        let holder = holder?;
        let Some(user) = holder.user() else { continue };
        if guess.users.admit(user).await {
            return Ok(Some(holder));
        }
    }
    Ok(None)
}

/// Connects to the endpoint. Returns the peer's credentials if the endpoint is a Unix socket.
async fn connect(endpoint: &Endpoint) -> io::Result<Option<UCred>> {
    let connect = async {
        match endpoint {
            Endpoint::Tcp { host, port } => {
                TcpStream::connect((&**host, *port)).await.map(|_| None)
            }
            Endpoint::Unix(path) => UnixStream::connect(path).await?.peer_cred().map(Some),
            _ => Err(ErrorKind::Unsupported.into()),
        }
    };
    timeout(CONNECT_LIMIT, connect).await?
}
