//! In the place of `src/runtime.rs`: loom's locks and threads, and time that does not pass.

use std::cell::Cell;
use std::future::Future;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use loom::sync::Notify;

pub(crate) use loom::sync::{Mutex, MutexGuard};
pub(crate) use std::sync::Arc;
pub(crate) use tokio::time::Instant;

pub(crate) use crate::script::{Connection, connect};

pub(crate) fn spawn<F: Future<Output = ()> + Send + 'static>(future: F) {
    loom::thread::spawn(move || block_on(future));
}

/// There are no threads but those of the model, and that is bounded.
pub(crate) fn spawn_thread(_: &str, _: fn()) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// A thread that waits. Unlike with loom's own `block_on`, to clone and to drop its waker is no step of
/// the model.
struct Parked(Notify);

impl Wake for Parked {
    fn wake(self: Arc<Self>) {
        self.0.notify();
    }
}

pub(crate) fn block_on<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    let parked = Arc::new(Parked(Notify::new()));
    let waker = Waker::from(Arc::clone(&parked));
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return output;
        }
        parked.0.wait();
    }
}

/// Is over at once if it is a pause of no time; otherwise never.
#[derive(Debug)]
pub(crate) struct Sleep {
    over: bool,
}

pub(crate) fn sleep(time: Duration) -> Sleep {
    Sleep { over: time.is_zero() }
}

impl Sleep {
    pub(crate) fn reset(mut self: Pin<&mut Self>, _: Instant) {
        self.over = false;
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<()> {
        if self.over { Poll::Ready(()) } else { Poll::Pending }
    }
}

thread_local! {
    /// Whether a [`Timer`] expires at once; otherwise it never does.
    pub(crate) static TICKS: Cell<bool> = const { Cell::new(true) };
}

#[derive(Debug)]
pub(crate) struct Timer;

#[expect(clippy::unnecessary_wraps, clippy::unused_self, reason = "it mirrors the library's")]
impl Timer {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self)
    }

    pub(crate) fn start(&self, _: Duration) -> io::Result<()> {
        Ok(())
    }

    pub(crate) fn poll_expired(&self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        if TICKS.get() { Poll::Ready(Ok(())) } else { Poll::Pending }
    }
}

pub(crate) async fn timeout<F: Future>(_: Duration, future: F) -> Result<F::Output, ()> {
    Ok(future.await)
}

/// The driver is a thread of the model.
pub(crate) fn runs_by_itself(_runtime: &tokio::runtime::Handle) -> bool {
    true
}
