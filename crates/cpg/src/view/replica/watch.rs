//! How a replica's task tells the program about its state, without ever waiting for the program.

use std::pin::Pin;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;
use std::{fmt, mem, thread};

use futures_core::Stream;
use quorate_support::watch::{Source, Watcher};
use tokio::sync::futures::OwnedNotified;
use tokio::sync::{Notify, watch};

use super::{Cause, ReplicaState, Status};
use crate::Error;

/// How long a replica waits for a receiver of [`Replica::watch`](super::Replica::watch) that is borrowed.
const DELIVERY_TIMEOUT: Duration = Duration::from_millis(50);

const SHUT_DOWN: &str = "its runtime has shut down";

/// Tracks the [`ReplicaState`] of a replica.
///
/// Created by [`Replica::watch_state`](super::Replica::watch_state). It returns owned values, so nothing
/// that a program does with it can delay the replica. It does not keep the replica running.
///
/// It is also a [`Stream`] of the states that [`changed`](Self::changed) returns. After the state in
/// which the replica has stopped, the stream yields the reason as an error, then `None`.
///
/// # Examples
///
/// ```
/// use corosync_cpg::view::{Replica, StateMachine};
///
/// async fn follow<M: StateMachine>(replica: &Replica<M>) {
///     let mut watch = replica.watch_state();
///     let mut seen = watch.now();
///     while let Ok(state) = watch.changed().await {
///         if state.resets != seen.resets {
///             println!("commands may be lost: {:?}", state.last_reset);
///         }
///         if state.confirmed != seen.confirmed {
///             println!("{} commands so far", state.confirmed);
///         }
///         seen = state;
///     }
/// }
/// ```
#[derive(Clone, Debug)]
#[must_use = "watching stops when this is dropped"]
pub struct Watch {
    inner: Watcher<StateSource>,
}

impl Watch {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        let initial = shared.state();
        Self { inner: Watcher::new(StateSource { shared, changed: None }, initial) }
    }

    /// Returns the current state, without marking it as seen.
    pub fn now(&self) -> ReplicaState {
        self.inner.source().shared.state()
    }

    /// Returns the error of corosync's client behind the last [`Status::Disconnected`], or behind a
    /// [`Status::Stopped`] that such an error caused.
    pub fn last_error(&self) -> Option<Error> {
        self.inner.source().shared.lock().error.clone()
    }

    /// Waits for the state to change, and returns the new state.
    ///
    /// The state is compared with the one last returned by this method or
    /// [`wait_for`](Self::wait_for), or with the state when the watch was created. Intermediate states
    /// may be skipped, but the latest never is.
    ///
    /// # Errors
    ///
    /// Fails if the replica has stopped, and that state has been seen.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. No change is lost if the future is dropped.
    pub async fn changed(&mut self) -> Result<ReplicaState, Cause> {
        self.inner.changed().await.cloned()
    }

    /// Waits for a state that satisfies `wanted`, and returns it.
    ///
    /// The current state is checked first.
    ///
    /// # Errors
    ///
    /// Fails if the replica stops first.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. States already passed to `wanted` are marked as seen; no others
    /// are lost.
    pub async fn wait_for(
        &mut self,
        wanted: impl FnMut(&ReplicaState) -> bool,
    ) -> Result<ReplicaState, Cause> {
        self.inner.wait_for(wanted).await.cloned()
    }
}

impl Stream for Watch {
    type Item = Result<ReplicaState, Cause>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().inner.poll_next(cx)
    }
}

#[derive(Debug)]
struct StateSource {
    shared: Arc<Shared>,
    changed: Option<Pin<Box<OwnedNotified>>>,
}

impl Clone for StateSource {
    fn clone(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), changed: None }
    }
}

impl Source for StateSource {
    type State = ReplicaState;
    type Error = Cause;

    fn poll_update(
        &mut self,
        cx: &mut Context<'_>,
        last: &ReplicaState,
    ) -> Poll<Result<ReplicaState, Cause>> {
        if last.status.is_stopped() {
            return Poll::Ready(Err(Cause::NotServing(last.status.clone())));
        }
        // Registered before the state is read, so that no change is missed.
        let notified = || Arc::clone(&self.shared.changed).notified_owned();
        let changed = self.changed.get_or_insert_with(|| Box::pin(notified()));
        while changed.as_mut().poll(cx).is_ready() {
            changed.set(notified());
        }
        Poll::Ready(Ok(self.shared.state()))
    }

    fn poll_current(&mut self, _: &mut Context<'_>) -> Poll<ReplicaState> {
        Poll::Ready(self.shared.state())
    }
}

/// What a replica's task shares with its handles and watches.
#[derive(Default)]
pub(super) struct Shared {
    published: Mutex<Published>,
    changed: Arc<Notify>,
}

#[derive(Default)]
struct Published {
    state: ReplicaState,
    error: Option<Error>,
    /// The channels of [`Replica::watch`](super::Replica::watch) that have the current status.
    senders: Vec<watch::Sender<Status>>,
    /// The channels that have an old status, and wait for a [`Delivery`].
    outdated: Vec<watch::Sender<Status>>,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Published> {
        self.published.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn state(&self) -> ReplicaState {
        self.lock().state.clone()
    }

    pub(super) fn status(&self) -> Status {
        self.lock().state.status.clone()
    }

    /// Returns why the task has dropped a call. At a shutdown it may not have published that yet.
    pub(super) fn stop_cause(&self) -> Cause {
        let published = Some(self.status()).filter(Status::is_stopped);
        Cause::NotServing(published.unwrap_or_else(|| Status::Stopped(SHUT_DOWN.into())))
    }

    /// Returns a receiver with a channel of its own, so that borrowing it blocks no other receiver.
    pub(super) fn subscribe(&self) -> watch::Receiver<Status> {
        let mut published = self.lock();
        let status = &published.state.status;
        let (sender, mut receiver) = watch::channel(status.clone());
        // A receiver starts as if it had seen only the replica's first status.
        if *status != Status::Joining {
            receiver.mark_changed();
        }
        if !status.is_stopped() {
            published.senders.retain(|sender| !sender.is_closed());
            published.senders.push(sender);
        }
        receiver
    }

    /// Brings channels up to date until none is left.
    fn deliver_all(&self) {
        loop {
            let Some(sender) = self.lock().outdated.pop() else { return };
            self.deliver(sender);
        }
    }

    /// Brings one channel up to date. This blocks while its receiver is borrowed.
    fn deliver(&self, sender: watch::Sender<Status>) {
        loop {
            let status = self.status();
            sender.send_replace(status.clone());
            if status.is_stopped() {
                return;
            }
            let mut published = self.lock();
            if published.state.status == status {
                return published.senders.push(sender);
            }
        }
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.state().fmt(f)
    }
}

/// Publishes the state, and leaves [`Status::Stopped`] however the task ends.
pub(super) struct Publisher(pub(super) Arc<Shared>);

impl Publisher {
    pub(super) fn status(&self) -> Status {
        self.0.status()
    }

    pub(super) fn set_error(&self, error: Error) {
        self.0.lock().error = Some(error);
    }

    /// Returns a delivery if tokio's receivers are being sent a new status.
    pub(super) fn publish(&self, state: ReplicaState) -> Option<Delivery> {
        let mut published = self.0.lock();
        if published.state == state {
            return None;
        }
        if published.state.status != state.status {
            let senders = mem::take(&mut published.senders);
            published.outdated.extend(senders.into_iter().filter(|sender| !sender.is_closed()));
        }
        let must_deliver = !published.outdated.is_empty();
        published.state = state;
        drop(published);
        self.0.changed.notify_waiters();
        must_deliver.then(|| Delivery::start(&self.0))
    }
}

impl Drop for Publisher {
    fn drop(&mut self) {
        let last = self.0.state();
        if !last.status.is_stopped() {
            let status = Status::Stopped(SHUT_DOWN.into());
            let delivery = self.publish(ReplicaState { status, members: Arc::default(), ..last });
            delivery.into_iter().for_each(Delivery::wait);
        }
    }
}

/// A new status on its way to tokio's receivers.
///
/// Sending blocks while a receiver is borrowed, and tokio has no `try_send` for this channel. So a thread
/// sends, and others take over if it is stuck. Blocking tasks would not do: one that never ends keeps a
/// paused clock from advancing, and a runtime from shutting down.
pub(super) struct Delivery {
    shared: Arc<Shared>,
    /// Disconnected when the threads that were started last have finished.
    finished: mpsc::Receiver<()>,
}

impl Delivery {
    fn start(shared: &Arc<Shared>) -> Self {
        Self { shared: Arc::clone(shared), finished: spawn_senders(shared, 1) }
    }

    /// Blocks until every receiver that is not borrowed has the new status, so that the program can
    /// see the status before the replica acts on it.
    pub(super) fn wait(mut self) {
        let mut threads = 1;
        let mut outdated = usize::MAX;
        while self.finished.recv_timeout(DELIVERY_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
            let before = mem::replace(&mut outdated, self.shared.lock().outdated.len());
            if outdated == 0 {
                return;
            }
            if outdated == before {
                // Doubling bounds the delay if many receivers are borrowed.
                threads = outdated.min(2 * threads);
                self.finished = spawn_senders(&self.shared, threads);
            }
        }
        // Channels are left only if no thread could be started.
        self.shared.deliver_all();
    }
}

/// Starts threads that deliver the status. The result is disconnected when all have finished.
fn spawn_senders(shared: &Arc<Shared>, count: usize) -> mpsc::Receiver<()> {
    let (running, finished) = mpsc::channel();
    for _ in 0..count {
        let shared = Arc::clone(shared);
        let running = running.clone();
        let _detached = thread::Builder::new().name("replica-status".into()).spawn(move || {
            shared.deliver_all();
            drop(running);
        });
    }
    finished
}
