//! The request that turns read-only mode on or off.

use std::sync::Arc;

use quorate_codec::confd_ha::frame::FrameError;
use quorate_codec::confd_ha::handshake::ClientKind;
use quorate_codec::confd_ha::read_only::{ReadOnlyCodec, ReadOnlyReply, SetReadOnly};
use quorate_codec::confd_ha::session::Closed;
use quorate_support::timer::timeout;
use tokio_util::codec::Framed;
use tracing::trace;

use crate::Error;
use crate::builder::Options;
use crate::connect::{connect, with_connect_timeout};
use crate::error::Cause;
use crate::socket::{self, Socket};

/// A connection for one request. Opening it does not change the daemon.
pub(crate) struct ReadOnlySocket {
    framed: Framed<Socket, ReadOnlyCodec>,
    options: Arc<Options>,
}

impl ReadOnlySocket {
    pub(crate) async fn open(options: Arc<Options>) -> Result<Self, Error> {
        let (framed, _) =
            with_connect_timeout(&options, connect(&options, ClientKind::Maapi)).await?;
        let framed = framed.map_codec(|_| ReadOnlyCodec::new(options.max_frame));
        Ok(Self { framed, options })
    }

    /// Sends the request, and waits for the reply until the call timeout.
    pub(crate) async fn set(self, read_only: bool) -> Result<(), Error> {
        let limit = self.options.call_timeout;
        let call = self.request(SetReadOnly(read_only));
        let result = match limit {
            Some(limit) => {
                timeout(limit, call).await.unwrap_or_else(|_| Err(Cause::ReadOnlyTimeout.into()))
            }
            None => call.await,
        };
        result.map_err(Error::sent)
    }

    async fn request(mut self, request: SetReadOnly) -> Result<(), Error> {
        let failed = |error| match error {
            FrameError::Io(error) => Cause::Lost(Some(error)),
            FrameError::Malformed(error) => Cause::Malformed(error),
            _ => Cause::SessionEnded(Closed::EofInFrame),
        };
        socket::set_reset_on_close(self.framed.get_ref(), true);
        trace!(order = ?request, "sending");
        socket::send(&mut self.framed, request).await.map_err(failed)?;
        let reply = socket::next(&mut self.framed).await.transpose().map_err(failed)?;
        trace!(?reply, "received");
        socket::set_reset_on_close(self.framed.get_ref(), false);
        match reply {
            Some(ReadOnlyReply::Ok) => Ok(()),
            Some(ReadOnlyReply::Refused(refusal)) => {
                Err(Error::refused("the read-only request", refusal, self.options.nso))
            }
            None => Err(Cause::SessionEnded(Closed::Eof).into()),
        }
    }
}
