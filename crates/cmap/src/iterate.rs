//! Iterations over keys, with several requests in flight.

use std::task::{Context, Poll, ready};

use futures_util::StreamExt;
use qbipc::engine::Epoch;
use quorate_codec::cmap::iter::{IterFinalize, IterHandle, IterInit, IterNext, KeyInfo};
use quorate_codec::cmap::{Cmap, Prefix, Reply, Request};
use quorate_codec::qb::CsError;

use crate::Error;
use crate::pipeline::{DEPTH, Pipeline, start};

/// The connection of a client, and of statistics.
pub(crate) type Connection = qbipc::engine::Client<Cmap>;

/// An iteration. It reports its end, or an error, once.
///
/// The daemon is asked for all keys, and those with the prefix are picked here. It does not copy
/// the prefix of an iteration: it looks for it at the first ITER_NEXT, where the ITER_INIT was in
/// its buffer. A request that comes in between, of any task, has overwritten it by then, over
/// sockets at once: the keys are those of another prefix, or none, and there is no error.
///
/// The daemon keeps it until it is finalized, which dropping it does.
#[derive(Debug)]
pub(crate) struct Iterate {
    connection: Connection,
    epoch: Epoch,
    handle: IterHandle,
    /// Which keys are picked.
    prefix: Prefix,
    calls: Pipeline<Result<Reply, Error>>,
    is_over: bool,
}

impl Iterate {
    /// Starts one on a certain connection; or on the one there is now, or waits for one.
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

    /// On which connection it is.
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

    /// The next key, whatever it begins with.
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

    /// Sends the request that ends it, and does not wait for the reply.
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

/// Waits for a connection.
pub(crate) async fn wait(connection: &Connection) -> Result<Epoch, Error> {
    loop {
        // Answered by any daemon; and it waits for a connection.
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
