//! An open HA socket, and how to find out why it closed.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_core::Stream;
use futures_sink::Sink;
use quorate_codec::confd_ha::handshake::{ClientKind, HandshakeReply};
use quorate_codec::confd_ha::session::{Answered, Closed, HaSession, SessionError};
use quorate_codec::confd_ha::{Order, token};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, Sleep, sleep, timeout};
use tokio_util::codec::Framed;
use tracing::info;
use zeroize::Zeroizing;

use crate::builder::Options;
use crate::connect::{connect, with_connect_timeout};
use crate::error::{Cause, Error};
use crate::events::EventsBuilder;
use crate::socket::{self, Socket, is_hangup};
use crate::{Endpoint, Events};

/// The longest time that a stopping daemon takes to close all its sockets.
const CLOSE_WINDOW: Duration = Duration::from_secs(1);

/// An open HA socket.
pub(crate) struct HaSocket {
    framed: Framed<Socket, HaSession>,
    /// The daemon's reply to the handshake.
    pub(crate) daemon: HandshakeReply,
    pub(super) since: Instant,
    /// Whether the daemon has answered anything on it.
    pub(super) answered: bool,
}

impl HaSocket {
    /// Connects, performs the handshake, and sends the token.
    pub(crate) async fn open(options: &Options) -> Result<Self, Error> {
        with_connect_timeout(options, Self::open_untimed(options)).await
    }

    async fn open_untimed(options: &Options) -> Result<Self, Error> {
        let (mut connection, daemon) = connect(options, ClientKind::Ha).await?;
        // Bypass the connection's write buffer, which is not zeroed.
        let mut frame = Zeroizing::new(Vec::new());
        if let Some(secret) = &options.token {
            frame.reserve_exact(4 + secret.as_bytes().len());
            token::encode(secret.as_bytes(), &mut *frame);
        }
        let failed = |error| Error::connect(&options.endpoint, error, options.nso);
        connection.get_mut().write_all(&frame).await.map_err(failed)?;
        info!(endpoint = %options.endpoint, "HA socket open");
        let session = HaSession::new().max_frame(options.max_frame);
        let framed = connection.map_codec(|_handshake| session);
        Ok(Self { framed, daemon, since: Instant::now(), answered: false })
    }

    /// Buffers an order for [`poll_flush`](Self::poll_flush) to send.
    ///
    /// # Errors
    ///
    /// Returns [`End::TooLong`], and buffers nothing, if the order exceeds the frame limit.
    pub(super) fn begin(&mut self, order: &Order) -> Result<(), End> {
        Pin::new(&mut self.framed).start_send(order).map_err(End::of)
    }

    /// Sends the buffered order.
    pub(super) fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), End>> {
        Sink::<&Order>::poll_flush(Pin::new(&mut self.framed), cx).map_err(End::of)
    }

    /// Polls for the next reply, or for the end of the socket.
    pub(super) fn poll_answer(&mut self, cx: &mut Context<'_>) -> Poll<Result<Answered, End>> {
        Pin::new(&mut self.framed).poll_next(cx).map(|item| match item {
            Some(Ok(answered)) => {
                self.answered = true;
                Ok(answered)
            }
            Some(Err(SessionError::Io(error)))
                if is_hangup(&error) && !self.framed.read_buffer().is_empty() =>
            {
                Err(End::Session(Closed::EofInFrame))
            }
            Some(Err(error)) => Err(End::of(error)),
            None => Err(End::Eof),
        })
    }

    /// Whether the kernel holds unread data, which the runtime may not have noticed yet.
    pub(super) fn has_arrived(&self) -> bool {
        socket::has_arrived(self.framed.get_ref())
    }
}

/// How an HA socket ended.
#[derive(Debug)]
pub(super) enum End {
    /// The daemon closed it.
    Eof,
    /// The connection failed.
    Io(io::Error),
    /// The daemon violated the protocol, or closed the socket in the middle of a frame.
    Session(Closed),
    /// The order exceeds the frame limit. The socket remains usable.
    TooLong(usize),
}

impl End {
    fn of(error: SessionError) -> Self {
        match error {
            SessionError::Io(error) => Self::Io(error),
            SessionError::Closed(closed) => Self::Session(closed),
            SessionError::TooLong(len) => Self::TooLong(len),
            // Unreachable, because only one order is in flight at a time.
            _ => Self::Session(Closed::Unsolicited),
        }
    }

    /// Finds out why the socket ended.
    ///
    /// If the daemon closed it but keeps running, another controller has evicted this one.
    pub(super) async fn reason(
        self,
        options: Arc<Options>,
        witness: Witness,
        answered: bool,
    ) -> Error {
        let cause = match self {
            Self::Session(closed) => return Error::session(&closed),
            Self::TooLong(len) => return Error::too_long("a command", len),
            // An eviction closes the socket; it causes no other I/O error.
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

/// Probes whether the daemon is running. Nothing is sent, so no other client is disturbed.
///
/// The kernel still accepts connections for a daemon that is exiting, so the probe waits briefly to
/// see whether it is closed.
async fn is_alive(endpoint: &Endpoint) -> bool {
    const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
    const EXIT_GRACE: Duration = Duration::from_millis(200);
    let Ok(Ok((mut probe, _))) = timeout(CONNECT_TIMEOUT, socket::open(endpoint)).await else {
        return false;
    };
    // A running daemon stays silent. One that is starting sends a byte.
    timeout(EXIT_GRACE, probe.read_u8()).await.is_err()
}

/// A liveness connection: an event socket that distinguishes a stopped daemon, which closes both
/// sockets, from an eviction, which closes only the HA socket.
///
/// A probe cannot tell, because the daemon may have restarted meanwhile. Only reconnecting clients
/// depend on the difference, so only they have a witness.
pub(super) enum Witness {
    /// Reconnection is disabled, or the daemon refused the subscription.
    Absent,
    Opening(Pin<Box<dyn Future<Output = Result<Events, Error>> + Send>>),
    Open(Box<Events>),
    /// The event socket has closed. If the daemon stopped, the HA socket closes before this timer
    /// fires.
    Ended(Pin<Box<Sleep>>),
}

impl Witness {
    pub(super) fn open(options: &Arc<Options>) -> Self {
        if options.reconnect.is_none() {
            return Self::Absent;
        }
        Self::Opening(Box::pin(EventsBuilder::new(Arc::clone(options)).once().subscribe()))
    }

    /// Discards events, because the daemon disconnects a subscriber that stops reading.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>, options: &Arc<Options>) {
        loop {
            *self = match self {
                Self::Absent => return,
                Self::Opening(opening) => match opening.as_mut().poll(cx) {
                    Poll::Pending => return,
                    Poll::Ready(Ok(events)) => Self::Open(Box::new(events)),
                    Poll::Ready(Err(_refused)) => Self::Absent,
                },
                Self::Open(events) => match Pin::new(events).poll_next(cx) {
                    Poll::Pending => return,
                    Poll::Ready(Some(_)) => continue,
                    Poll::Ready(None) => Self::Ended(Box::pin(sleep(CLOSE_WINDOW))),
                },
                Self::Ended(pause) => match pause.as_mut().poll(cx) {
                    Poll::Pending => return,
                    // The HA socket is still open, so the daemon is running.
                    Poll::Ready(()) => Self::open(options),
                },
            };
        }
    }

    /// After the HA socket has closed, returns whether the daemon stopped, or `None` if unknown.
    async fn daemon_has_stopped(self) -> Option<bool> {
        let mut events = match self {
            Self::Absent => return None,
            Self::Opening(opening) => Box::new(timeout(CLOSE_WINDOW, opening).await.ok()?.ok()?),
            Self::Open(events) => events,
            Self::Ended(_) => return Some(true),
        };
        let end = async { while events.next().await.is_some() {} };
        Some(timeout(CLOSE_WINDOW, end).await.is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Client, ErrorKind};

    /// Only a real network can cause this error.
    #[tokio::test]
    async fn network_failure_is_no_eviction_even_if_the_daemon_is_reachable_again() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let builder = Client::builder().tcp(listener.local_addr().unwrap().to_string());
        let end = End::Io(io::ErrorKind::TimedOut.into());
        let reason = end.reason(builder.into_options().unwrap(), Witness::Absent, true).await;
        assert_eq!(reason.kind(), ErrorKind::Lost, "{reason}");
    }
}
