//! Read-only mode.

use quorate_codec::confd_ha::frame::FrameError;
use quorate_codec::confd_ha::handshake::ClientKind;
use quorate_codec::confd_ha::read_only::{ReadOnlyCodec, ReadOnlyReply, SetReadOnly};
use quorate_codec::confd_ha::session::Closed;
use tokio::time::timeout;
use tokio_util::codec::Framed;

use crate::connect::{connect, in_time};
use crate::error::Cause;
use crate::socket::{self, Socket};
use crate::{Builder, Error};

/// The name of the request in errors.
const REQUEST: &str = "the read-only request";

impl Builder {
    /// Turns the daemon's read-only mode on or off.
    ///
    /// A read-only daemon refuses new write transactions, whatever its role. Set the mode again
    /// after a restart or a change of role.
    ///
    /// The call opens its own connection, needs no token, and does not evict the controller. It
    /// uses the connect and call timeouts, and does not reconnect. The exchange follows the
    /// vendor's client sources and has not been tested against a real daemon:
    /// `quorate confd conformance` checks it against yours.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), confd_ha::Error> {
    /// confd_ha::Client::builder().nso().set_read_only(true).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails if the connection cannot be opened, or the daemon refuses or does not confirm the
    /// request.
    ///
    /// # Cancel safety
    ///
    /// A cancelled call may have taken effect. The request is idempotent, so it can be repeated.
    #[doc(alias = "maapi_set_readonly_mode")]
    pub async fn set_read_only(&self, read_only: bool) -> Result<(), Error> {
        let options = self.clone().settle()?;
        let (framed, _) = in_time(&options, connect(&options, ClientKind::Maapi)).await?;
        let framed = framed.map_codec(|_| ReadOnlyCodec::new(options.max_frame));
        let call = call(framed, SetReadOnly(read_only));
        let result = match options.call_timeout {
            Some(limit) => timeout(limit, call).await.unwrap_or(Err(Cause::OrderTimeout(REQUEST))),
            None => call.await,
        };
        result.map_err(|cause| Error::from(cause).sent())
    }
}

async fn call(
    mut framed: Framed<Socket, ReadOnlyCodec>,
    request: SetReadOnly,
) -> Result<(), Cause> {
    let failed = |error| match error {
        FrameError::Io(error) => Cause::Lost(Some(error)),
        FrameError::Malformed(error) => Cause::Malformed(error),
        _ => Cause::SessionEnded(Closed::EofInFrame),
    };
    socket::send(&mut framed, request).await.map_err(failed)?;
    match socket::next(&mut framed).await.transpose().map_err(failed)? {
        Some(ReadOnlyReply::Ok) => Ok(()),
        Some(ReadOnlyReply::Refused(refusal)) => Err(Cause::Refused { what: REQUEST, refusal }),
        None => Err(Cause::SessionEnded(Closed::Eof)),
    }
}
