//! The places where the daemon may take IPC connections.

use std::io;
use std::io::ErrorKind::{self, AddrNotAvailable, ConnectionRefused, InvalidInput, NotFound};
use std::path::PathBuf;
use std::time::Duration;

use confd_ha::Endpoint;
use serde::{Deserialize, Serialize};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;

use crate::error::Error;
use crate::process::Process;

pub(super) const CONNECT_LIMIT: Duration = Duration::from_secs(1);

/// An endpoint as the run directory has it.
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

/// Whether a connection has failed because nothing listens. A full queue means the opposite.
pub(super) fn is_absence(kind: ErrorKind) -> bool {
    matches!(kind, ConnectionRefused | NotFound | AddrNotAvailable | InvalidInput)
}

pub(super) async fn is_absent(endpoint: &Endpoint) -> bool {
    connect(endpoint).await.is_err_and(|error| is_absence(error.kind()))
}

/// The process behind an endpoint. `None` only if nothing listens there.
pub(super) async fn listener(endpoint: &Endpoint) -> Result<Option<Process>, Error> {
    let found = match endpoint {
        Endpoint::Tcp { host, port } => Process::listening_at(host, *port),
        Endpoint::Unix(path) => Process::listening_at_path(path),
        _ => Ok(None),
    };
    let peer = match found {
        Ok(Some(process)) => Some(process),
        found => match connect(endpoint).await {
            Err(error) if is_absence(error.kind()) => return Ok(None),
            Ok(Some(pid)) if pid > 1 => Process::with_id(pid)?,
            _ => found?,
        },
    };
    peer.map(Some).ok_or_else(|| Error::Untraceable(endpoint.to_string()))
}

/// Returns the peer's process id, where the kernel tells it.
async fn connect(endpoint: &Endpoint) -> io::Result<Option<i32>> {
    let connect = async {
        match endpoint {
            Endpoint::Tcp { host, port } => {
                TcpStream::connect((&**host, *port)).await.map(|_| None)
            }
            Endpoint::Unix(path) => Ok(UnixStream::connect(path).await?.peer_cred()?.pid()),
            _ => Err(ErrorKind::Unsupported.into()),
        }
    };
    timeout(CONNECT_LIMIT, connect).await?
}
