use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_core::Stream;
use futures_sink::Sink;
use quorate_codec::confd_ha::handshake::{ClientKind, HandshakeReply};
use quorate_codec::confd_ha::session::{Answered, HaSession, SessionError};
use quorate_codec::confd_ha::{Order, token};
use tokio::io::AsyncWriteExt;
use tokio::time::Instant;
use tokio_util::codec::Framed;
use tracing::info;
use zeroize::Zeroizing;

use super::ending::End;
use crate::connect::{connect, in_time};
use crate::error::Error;
use crate::options::Options;
use crate::socket::{self, Socket, is_hangup};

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
    /// Opens one: handshake and token.
    pub(crate) async fn open(options: &Options) -> Result<Self, Error> {
        in_time(options, Self::open_untimed(options)).await
    }

    async fn open_untimed(options: &Options) -> Result<Self, Error> {
        let (mut connection, daemon) = connect(options, ClientKind::Ha).await?;
        // Written past the connection's own buffers, which are not wiped.
        let mut frame = Zeroizing::new(Vec::new());
        if let Some(secret) = &options.token {
            frame.reserve_exact(4 + secret.as_bytes().len());
            token::encode(secret.as_bytes(), &mut *frame);
        }
        let failed = |error| Error::connect(&options.endpoint, error);
        connection.get_mut().write_all(&frame).await.map_err(failed)?;
        info!(endpoint = %options.endpoint, "HA socket open");
        let session = HaSession::new().max_frame(options.max_frame);
        let framed = connection.map_codec(|_handshake| session);
        Ok(Self { framed, daemon, since: Instant::now(), answered: false })
    }

    /// Takes an order, for [`poll_flush`](Self::poll_flush) to send.
    ///
    /// # Errors
    ///
    /// The order's length, if it does not fit a frame; nothing is sent then.
    pub(super) fn begin(&mut self, order: &Order) -> Result<(), End> {
        Pin::new(&mut self.framed).start_send(order).map_err(End::of)
    }

    /// Sends what was taken; pending while the daemon has no room for it.
    pub(super) fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), End>> {
        Sink::<&Order>::poll_flush(Pin::new(&mut self.framed), cx).map_err(End::of)
    }

    /// Reads the next answer; or how the socket ended.
    pub(super) fn poll_answer(&mut self, cx: &mut Context<'_>) -> Poll<Result<Answered, End>> {
        Pin::new(&mut self.framed).poll_next(cx).map(|item| match item {
            Some(Ok(answered)) => {
                self.answered = true;
                Ok(answered)
            }
            Some(Err(SessionError::Io(error)))
                if is_hangup(&error) && !self.framed.read_buffer().is_empty() =>
            {
                Err(End::EofInFrame)
            }
            Some(Err(error)) => Err(End::of(error)),
            None => Err(End::Eof),
        })
    }

    /// Whether something has arrived that was not read yet: then no deadline has passed.
    pub(super) fn has_arrived(&self) -> bool {
        socket::has_arrived(self.framed.get_ref())
    }
}

impl From<io::Error> for End {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}
