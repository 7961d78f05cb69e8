//! Key iteration, with several requests in flight.

use std::task::{Context, Poll, ready};

use futures_util::StreamExt;
use qbipc::engine::Epoch;
use quorate_codec::cmap::iter::{IterFinalize, IterHandle, IterInit, IterNext, KeyInfo};
use quorate_codec::cmap::{Cmap, Prefix, Reply, Request};
use quorate_codec::qb::CsError;

use crate::Error;
use crate::pipeline::{DEPTH, Pipeline, start};

/// The engine client that [`Client`](crate::Client) and [`Stats`](crate::Stats) wrap.
pub(crate) type Connection = qbipc::engine::Client<Cmap>;

/// An iteration over the keys that start with a prefix. After the last key or the first error, it
/// yields only `None`.
///
/// The client requests all keys and filters them itself, because corosync does not copy an
/// iteration's prefix. It keeps a pointer to the `ITER_INIT` in its request buffer, and reads the
/// prefix at the first `ITER_NEXT`. Requests that any task sends in between can overwrite that
/// buffer; over sockets, the very next one does. The daemon then returns the keys of another
/// prefix, or none, without an error.
///
/// The daemon keeps its iterator until `ITER_FINALIZE`, which is sent when the iteration ends or is
/// dropped.
#[derive(Debug)]
pub(crate) struct Iterate {
    connection: Connection,
    epoch: Epoch,
    handle: IterHandle,
    /// Keys that do not start with this prefix are skipped.
    prefix: Prefix,
    calls: Pipeline<Result<Reply, Error>>,
    is_over: bool,
}

impl Iterate {
    /// Starts an iteration on the connection of `epoch`.
    ///
    /// If `epoch` is `None`, this uses the current connection, or waits for the client to
    /// reconnect.
    pub(crate) async fn start(
        connection: &Connection,
        epoch: Option<Epoch>,
        prefix: Prefix,
    ) -> Result<Self, Error> {
        let epoch = match epoch.or_else(|| connection.epoch()) {
            Some(epoch) => epoch,
            None => wait(connection).await?,
        };
        let all = Request::IterInit(IterInit { prefix: Prefix::all() });
        match connection.call_in(epoch, all).await? {
            Reply::IterInit(iteration) => {
                let (connection, handle) = (connection.clone(), iteration.handle);
                let (calls, is_over) = (Pipeline::new(), false);
                Ok(Self { connection, epoch, handle, prefix, calls, is_over })
            }
            _ => Err(Error::unexpected_reply("ITER_INIT")),
        }
    }

    /// Returns the epoch of the connection that the iteration is bound to.
    pub(crate) fn epoch(&self) -> Epoch {
        self.epoch
    }

    pub(crate) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<KeyInfo, Error>>> {
        loop {
            match ready!(self.poll_any(cx)) {
                Some(Ok(found)) if !found.key.as_str().starts_with(self.prefix.as_str()) => {}
                found => return Poll::Ready(found),
            }
        }
    }

    /// Polls for the next key without filtering by prefix. Keeps up to [`DEPTH`] requests in
    /// flight.
    fn poll_any(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<KeyInfo, Error>>> {
        if self.is_over {
            return Poll::Ready(None);
        }
        while self.calls.len() < DEPTH {
            let (connection, epoch, handle) = (self.connection.clone(), self.epoch, self.handle);
            let next = Request::IterNext(IterNext { handle });
            self.calls.push_back(start(async move { connection.call_in(epoch, next).await }, cx));
        }
        let result = ready!(self.calls.poll_next_unpin(cx)).map(|result| match result {
            Ok(Reply::IterNext(key)) => Ok(key),
            Ok(_) => Err(Error::unexpected_reply("ITER_NEXT")),
            Err(error) => Err(error),
        });
        let ended = |error: &Error| error.status() == Some(CsError::NoSections);
        match result {
            Some(Ok(key)) => Poll::Ready(Some(Ok(key))),
            Some(Err(error)) => {
                self.finalize();
                Poll::Ready((!ended(&error)).then_some(Err(error)))
            }
            None => Poll::Ready(None),
        }
    }

    /// Cancels the calls in flight, and sends `ITER_FINALIZE` without waiting for the reply. Does
    /// nothing if the iteration has already ended.
    fn finalize(&mut self) {
        if std::mem::replace(&mut self.is_over, true) {
            return;
        }
        self.calls = Pipeline::new();
        let finalize = Request::IterFinalize(IterFinalize { handle: self.handle });
        self.connection.send_detached(self.epoch, finalize);
    }
}

impl Drop for Iterate {
    fn drop(&mut self) {
        self.finalize();
    }
}

/// Waits until the client is connected, and returns the connection's epoch.
pub(crate) async fn wait(connection: &Connection) -> Result<Epoch, Error> {
    loop {
        // Any call waits for a connection. This one uses a dummy handle, and every version of
        // corosync answers it. An error status is a reply too, so it is ignored.
        let next = Request::IterNext(IterNext { handle: IterHandle(0) });
        match connection.call(next).await {
            Err(error) if error.status().is_none() => return Err(error),
            _ => {}
        }
        if let Some(epoch) = connection.epoch() {
            return Ok(epoch);
        }
    }
}
