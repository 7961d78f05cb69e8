use qbipc::engine::Epoch;
use quorate_codec::cmap::iter::{IterHandle, IterNext};
use quorate_codec::cmap::{Cmap, Request};

use crate::Error;

/// The engine client that [`Client`](crate::Client) and [`Stats`](crate::Stats) wrap.
pub(crate) type Connection = qbipc::engine::Client<Cmap>;

/// Returns the epoch of the current connection, or waits for the client to reconnect.
pub(crate) async fn connected(connection: &Connection) -> Result<Epoch, Error> {
    loop {
        if let Some(epoch) = connection.epoch() {
            return Ok(epoch);
        }
        // Any call waits for a connection. This one uses a dummy handle, and every version of
        // corosync answers it. An error status is a reply too, so it is ignored.
        let next = Request::IterNext(IterNext { handle: IterHandle(0) });
        match connection.call(next).await {
            Err(error) if error.status().is_none() => return Err(error),
            _ => {}
        }
    }
}
