//! Concurrent calls whose results are taken in order.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::future::{Either, Ready, ready};
use futures_util::stream::FuturesOrdered;

/// The maximum number of calls in flight in one pipeline. It is below the connection's default
/// request window, to leave room for other callers.
pub(crate) const DEPTH: usize = 32;

type Call<T> = Pin<Box<dyn Future<Output = T> + Send + Sync>>;

pub(crate) type Pipeline<T> = FuturesOrdered<Either<Ready<T>, Call<T>>>;

/// Polls a call once, which submits its request.
///
/// `FuturesOrdered` does not promise to start futures in order, and iteration depends on that.
pub(crate) fn start<T>(
    call: impl Future<Output = T> + Send + Sync + 'static,
    cx: &mut Context<'_>,
) -> Either<Ready<T>, Call<T>> {
    let mut call: Call<T> = Box::pin(call);
    match call.as_mut().poll(cx) {
        Poll::Ready(result) => Either::Left(ready(result)),
        Poll::Pending => Either::Right(call),
    }
}
