use std::future::poll_fn;
use std::ops::{Deref, DerefMut};
use std::sync::PoisonError;
use std::task::Poll;
use std::time::Duration;

use quorate_codec::qb::service::Service;
use quorate_codec::qb::session::Capacity;
use tokio::runtime::{Handle as Runtime, TryCurrentError};

use super::connect::Connector;
use super::driver::{Guard, drive};
use super::lifecycle::{CloseReason, WaitFor};
use super::state::{Settings, State};
use crate::ConnectOptions;
use crate::runtime::{self, Arc, Mutex, MutexGuard};

/// Keeps a client open. Its clones and readers share one handle, and dropping the handle closes the
/// client.
pub(super) struct Handle<S: Service> {
    shared: Arc<Shared<S>>,
    /// The default capacity of a reader's queue.
    pub(super) event_capacity: Capacity,
    pub(super) options: ConnectOptions,
}

impl<S: Service> Handle<S> {
    pub(super) fn new(
        shared: Arc<Shared<S>>,
        event_capacity: Capacity,
        options: ConnectOptions,
    ) -> Self {
        Self { shared, event_capacity, options }
    }

    pub(super) fn shared(&self) -> &Arc<Shared<S>> {
        &self.shared
    }
}

impl<S: Service> Drop for Handle<S> {
    fn drop(&mut self) {
        self.shared.lock().drain(WaitFor::LateReply, None);
    }
}

/// The part of a client that its handles, calls, readers and driver share.
#[derive(Debug)]
pub(crate) struct Shared<S: Service> {
    state: Mutex<State<S>>,
    /// The driver's runtime. A call that is polled in another runtime uses its own timer.
    runtime: Runtime,
    driver_runs_by_itself: bool,
}

impl<S: Service> Shared<S> {
    /// Starts a client, whose driver then makes the first connection.
    pub(super) fn start(
        connect: Connector,
        settings: &Settings,
    ) -> Result<Arc<Self>, TryCurrentError> {
        let runtime = Runtime::try_current()?;
        let driver_runs_by_itself = runtime::runs_by_itself(&runtime);
        let state = Mutex::new(State::new(settings));
        let shared = Arc::new(Self { state, runtime, driver_runs_by_itself });
        // Created outside the task, so that it closes the client even if the task is never polled.
        let guard = Guard::new(Arc::clone(&shared));
        runtime::spawn(drive(guard, connect));
        Ok(shared)
    }

    /// Locks the state. Wake-ups and drops are deferred until the lock is released.
    pub(super) fn lock(&self) -> Locked<'_, S> {
        // Poisoning is ignored. A panic under the lock leaves the state consistent, and at worst
        // one message is not delivered.
        let guard = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        Locked { guard: Some(guard) }
    }

    /// Returns whether the current runtime is the driver's. If so, the driver enforces deadlines.
    pub(super) fn is_at_home(&self) -> bool {
        Runtime::try_current().is_ok_and(|here| here.id() == self.runtime.id())
    }

    /// Returns whether the driver runs independently of the calling task. A `current_thread`
    /// runtime runs tasks only during `block_on`, which may never be called again.
    pub(super) fn driver_runs_by_itself(&self) -> bool {
        self.driver_runs_by_itself
    }

    /// Waits until there is a connection.
    pub(super) async fn connected(&self) -> Result<(), CloseReason> {
        self.wait(|state| match state.lifecycle().reason() {
            Some(reason) => Some(Err(reason.clone())),
            None => (!state.lifecycle().is_connecting()).then_some(Ok(())),
        })
        .await
    }

    /// Waits until the client is closed.
    pub(super) async fn closed(&self) -> CloseReason {
        self.wait(|state| state.lifecycle().reason().cloned()).await
    }

    async fn wait<T>(&self, mut condition: impl FnMut(&State<S>) -> Option<T>) -> T {
        let mut waiter = Waiter { shared: self, key: None };
        poll_fn(|cx| {
            let mut waker = Some(cx.waker().clone());
            let mut state = self.lock();
            let met = condition(&state);
            if met.is_none() {
                state.add_waiter(&mut waiter.key, &mut waker);
            }
            drop(state);
            met.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Stops accepting calls, and closes the client once the calls in flight are answered.
    pub(super) fn begin_close(&self) {
        self.lock().drain(WaitFor::AllCalls, None);
    }

    /// Calls [`begin_close`](Self::begin_close), and waits up to `timeout` for the client to close.
    /// Returns whether all calls in flight were answered.
    ///
    /// The timer runs on the current runtime, so it needs no other task. Outside of any runtime, it
    /// follows the clock of the driver's, which a test may have paused.
    pub(super) async fn close(&self, timeout: Option<Duration>) -> bool {
        self.begin_close();
        let Some(timeout) = timeout else {
            self.closed().await;
            return true;
        };
        let closed = {
            let _elsewhere = Runtime::try_current().is_err().then(|| self.runtime.enter());
            runtime::timeout(timeout, self.closed())
        };
        let drained = closed.await.is_ok();
        if !drained {
            self.lock().terminate(CloseReason::Local);
        }
        drained
    }

    pub(super) fn close_reason(&self) -> Option<CloseReason> {
        self.lock().lifecycle().reason().cloned()
    }
}

/// The registration of a task that waits for the phase to change.
struct Waiter<'a, S: Service> {
    shared: &'a Shared<S>,
    key: Option<usize>,
}

impl<S: Service> Drop for Waiter<'_, S> {
    fn drop(&mut self) {
        if let Some(key) = self.key {
            let waker = self.shared.lock().remove_waiter(key);
            // Dropped after the lock is released.
            drop(waker);
        }
    }
}

/// The guard of the state's lock. Dropping it unlocks, and then runs the
/// [`Deferred`](super::wake::Deferred) work.
pub(super) struct Locked<'a, S: Service> {
    guard: Option<MutexGuard<'a, State<S>>>,
}

impl<S: Service> Deref for Locked<'_, S> {
    type Target = State<S>;

    #[expect(clippy::expect_used, reason = "it is taken only when it is dropped")]
    fn deref(&self) -> &Self::Target {
        self.guard.as_ref().expect("the lock is held until this is dropped")
    }
}

impl<S: Service> DerefMut for Locked<'_, S> {
    #[expect(clippy::expect_used, reason = "it is taken only when it is dropped")]
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.guard.as_mut().expect("the lock is held until this is dropped")
    }
}

impl<S: Service> Drop for Locked<'_, S> {
    #[inline]
    fn drop(&mut self) {
        if !self.is_settled() {
            self.settle_and_unlock();
        }
    }
}

impl<S: Service> Locked<'_, S> {
    // Out of line, to keep the path without deferred work short.
    #[inline(never)]
    fn settle_and_unlock(&mut self) {
        let deferred = self.settle();
        self.guard = None;
        if let Some(deferred) = deferred {
            deferred.run();
        }
    }
}
