//! The task that drives a client: it waits for the connection, the timer and new calls.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use quorate_codec::qb::service::Service;
use tracing::info;

use super::connect::Connector;
use super::lifecycle::CloseReason;
use super::linger::Flush;
use super::shared::Shared;
use super::state::Step;
use crate::runtime::{Arc, Sleep, sleep};

/// The most rounds that the driver runs before it yields to other tasks.
const ROUNDS: usize = 16;

/// Closes the client when the driver task is dropped, for example with its runtime. This works even
/// if the task was never polled. The process may exit next, so it then blocks for a [`Flush`].
pub(super) struct Guard<S: Service> {
    shared: Arc<Shared<S>>,
    flush: Option<Flush>,
}

impl<S: Service> Guard<S> {
    pub(super) fn new(shared: Arc<Shared<S>>) -> Self {
        Self { shared, flush: None }
    }
}

impl<S: Service> Drop for Guard<S> {
    fn drop(&mut self) {
        let mut state = self.shared.lock();
        state.terminate(CloseReason::DriverGone);
        let flush = self.flush.take().or_else(|| state.take_flush());
        // Unlocking hands the connection to the lingering thread.
        drop(state);
        if let Some(flush) = flush {
            flush.block();
        }
    }
}

/// Drives a client until it is closed, and outlasts the flush of its connection.
pub(super) async fn drive<S: Service>(mut guard: Guard<S>, connect: Connector) {
    drive_until_closed(&guard.shared, connect).await;
    guard.flush = guard.shared.lock().take_flush();
    if let Some(flush) = &mut guard.flush {
        flush.wait().await;
    }
}

async fn drive_until_closed<S: Service>(shared: &Shared<S>, mut connect: Connector) {
    let mut driver = Driver { shared, armed: None };
    let mut timer = pin!(sleep(Duration::ZERO));
    loop {
        let connected = {
            // Boxed, so that a connected client does not keep the memory of the handshake.
            let mut connecting = Box::pin(connect.connect::<S>());
            // Calls time out while there is no connection, too.
            poll_fn(|cx| match connecting.as_mut().poll(cx) {
                Poll::Ready(connected) => Poll::Ready(Some(connected)),
                Poll::Pending => driver.poll(timer.as_mut(), cx, Until::Closed).map(|()| None),
            })
            .await
        };
        match connected {
            Some(Ok(connection)) => {
                info!(service = S::NAME, "connected");
                shared.lock().connected(connection);
            }
            Some(Err(reason)) => return shared.lock().terminate(reason),
            None => return,
        }
        poll_fn(|cx| driver.poll(timer.as_mut(), cx, Until::Lost)).await;
        if shared.close_reason().is_some() {
            return;
        }
    }
}

/// When to stop driving.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Until {
    /// The connection is lost, or the client is closed.
    Lost,
    /// The client is closed.
    Closed,
}

struct Driver<'a, S: Service> {
    shared: &'a Shared<S>,
    /// The deadline that the timer is set to.
    armed: Option<Instant>,
}

impl<S: Service> Driver<'_, S> {
    fn poll(&mut self, mut timer: Pin<&mut Sleep>, cx: &mut Context<'_>, until: Until) -> Poll<()> {
        for round in 0..ROUNDS {
            // Declared before the lock, so that the waker it replaces is dropped after unlocking.
            let mut waker = (round == 0).then(|| cx.waker().clone());
            let fired = self.armed.take_if(|_| timer.as_mut().poll(cx).is_ready()).is_some();
            let mut state = self.shared.lock();
            let (step, deadline) = state.drive(cx, &mut waker, fired);
            let lifecycle = state.lifecycle();
            let done =
                lifecycle.reason().is_some() || (until == Until::Lost && lifecycle.is_connecting());
            drop(state);
            if let Some(deadline) = deadline.filter(|_| deadline != self.armed) {
                timer.as_mut().reset(deadline.into());
                self.armed = Some(deadline);
            }
            match step {
                _ if done => return Poll::Ready(()),
                Step::Yield => break,
                Step::Wait if self.armed.is_none() || timer.as_mut().poll(cx).is_pending() => {
                    return Poll::Pending;
                }
                Step::Wait | Step::Again => {}
            }
        }
        // Lets every ready task run first. If the waker were woken at once, this task would run
        // before a reader in `block_on`, which is not in the run queue.
        let _ = pin!(tokio::task::yield_now()).poll(cx);
        Poll::Pending
    }
}
