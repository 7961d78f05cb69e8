use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_codec::confd_ha::session::{Closed, SessionError};
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

use super::witness::Witness;
use crate::Endpoint;
use crate::error::{Cause, Error};
use crate::options::Options;
use crate::socket::{self, is_hangup};

/// How an HA socket ended.
#[derive(Debug)]
pub(super) enum End {
    /// The daemon closed it.
    Eof,
    EofInFrame,
    /// The connection failed.
    Io(io::Error),
    /// The daemon violated the protocol.
    Session(Closed),
    /// The order does not fit a frame: the socket goes on.
    TooLong(usize),
}

impl End {
    pub(super) fn of(error: SessionError) -> Self {
        match error {
            SessionError::Io(error) => Self::Io(error),
            SessionError::Closed(Closed::Eof) => Self::Eof,
            SessionError::Closed(Closed::EofInFrame) => Self::EofInFrame,
            SessionError::Closed(closed) => Self::Session(closed),
            SessionError::TooLong(len) => Self::TooLong(len),
            // An order is sent only when the one before was answered.
            _ => Self::Session(Closed::Unsolicited),
        }
    }

    /// Finds out why the socket ended.
    ///
    /// A daemon that has closed it and goes on prefers another controller.
    pub(super) async fn reason(
        self,
        options: Arc<Options>,
        witness: Witness,
        answered: bool,
    ) -> Error {
        let cause = match self {
            Self::Session(closed) => return Error::session(&closed),
            Self::EofInFrame => return Error::session(&Closed::EofInFrame),
            Self::TooLong(len) => return Error::too_long("a command", len),
            // No controller's doing.
            Self::Io(cause) if !is_hangup(&cause) => return Cause::Lost(Some(cause)).into(),
            Self::Io(cause) => Some(cause),
            Self::Eof => None,
        };
        let has_stopped = match witness.daemon_has_stopped().await {
            Some(has_stopped) => has_stopped,
            None => !is_alive(&options.endpoint).await,
        };
        if has_stopped { Cause::Lost(cause).into() } else { Cause::Evicted { answered }.into() }
    }
}

/// Whether a daemon listens there and goes on doing so. Nothing is sent, so no other client is
/// disturbed.
///
/// The connection of a daemon that is about to exit may still be accepted, by the kernel on its behalf;
/// it is closed when the daemon exits, which is waited for.
async fn is_alive(endpoint: &Endpoint) -> bool {
    const PATIENCE: Duration = Duration::from_secs(1);
    const SETTLED: Duration = Duration::from_millis(200);
    let Ok(Ok(mut probe)) = timeout(PATIENCE, socket::open(endpoint)).await else { return false };
    // A byte in place of silence means that the daemon is starting.
    timeout(SETTLED, probe.read_u8()).await.is_err()
}
