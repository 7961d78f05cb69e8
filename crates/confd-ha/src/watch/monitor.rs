//! A watch that a background task keeps current.

use std::future::poll_fn;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::{Context, Poll};

use futures_core::Stream;
use quorate_support::watch::{Listener, Source, Watcher};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tracing::warn;

use super::{HaView, UnknownReason, Watch, WatchState};
use crate::Error;

/// A cloneable handle to a node's role, which stays current without being polled.
///
/// A background task drives a [`Watch`], so that it reconnects and queries the status by itself. Read
/// the role with [`now`](Self::now), as a health endpoint does, or wait for it with
/// [`changed`](Self::changed) and [`wait_for`](Self::wait_for).
///
/// The task, the watch and its [`Client`](crate::Client) live until the last clone is dropped. Each
/// clone waits independently, starting from the last state seen before cloning.
///
/// As a [`Stream`] it yields the states of [`changed`](Self::changed), and ends after its error. It does
/// not start with the current state, so call [`now`](Self::now) first.
///
/// # Cost
///
/// [`now`](Self::now) reads the event socket under a lock that all clones share.
///
/// # Eviction
///
/// The state is unknown [whenever the watch's is](Watch#when-the-state-is-unknown), and
/// [`view`](Self::view) says why. If the client is
/// [evicted](crate::ErrorKind::Evicted) or closed, the monitor also logs a warning with the cause.
///
/// # Examples
///
/// ```
/// use confd_ha::{Client, HaState, Monitor, Reconnect, WatchState};
///
/// fn is_primary(state: &WatchState) -> bool {
///     state.known().is_some_and(|view| view.role == HaState::Primary)
/// }
///
/// # use quorate_fixtures::confd::FakeConfd;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await?;
/// # let address = fake.tcp_addr().ok_or("no TCP listener")?.to_string();
/// let confd = Client::builder().tcp(address).token("secret").reconnect(Reconnect::new());
/// # let confd = confd.trust_any_listener(true);
/// let client = confd.connect().await?;
/// let mut role = Monitor::spawn(client.watch().await?);
/// assert!(!is_primary(&role.now()));
///
/// client.be_primary("node1").await?;
/// assert!(is_primary(&role.now()));
/// # fake.stop().await;
/// let lost = role.wait_for(|state| !is_primary(state)).await?;
/// println!("the role is {lost}");
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use = "monitoring stops when this is dropped"]
pub struct Monitor {
    inner: Watcher<RoleSource>,
    /// Aborts the tasks when the last clone is dropped.
    _tasks: Arc<JoinSet<()>>,
}

// A monitor runs user code, the predicate of `wait_for`, only between updates.
impl UnwindSafe for Monitor {}
impl RefUnwindSafe for Monitor {}

impl Monitor {
    /// Spawns a task on the current runtime to drive `watch`.
    ///
    /// Enable [reconnection](crate::Builder::reconnect) on the watch's client to survive restarts of
    /// the daemon. If the watch ends, the monitor logs a warning, and its state stays unknown.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime.
    pub fn spawn(mut watch: Watch) -> Self {
        let link = watch.inner.source_mut().link();
        let last = watch.now();
        let shared = Arc::new(Shared {
            watch: Mutex::new(watch),
            polled: Arc::default(),
            end: OnceLock::new(),
        });
        let mut tasks = JoinSet::new();
        tasks.spawn(Driver(Arc::clone(&shared)).run());
        if let Some(link) = link {
            tasks.spawn(link.for_each_close(|error| {
                warn!(%error, "the role is unknown while the client is closed");
            }));
        }
        let polled = Listener::new(&shared.polled);
        Self { inner: Watcher::new(RoleSource { shared, polled }, last), _tasks: Arc::new(tasks) }
    }

    /// Returns the current state, without waiting or sending a request.
    ///
    /// It reflects every event that has arrived, and every [command](Watch#after-a-command) that has
    /// returned, even if the task has not run since.
    pub fn now(&self) -> WatchState {
        self.inner.source().shared.watch().now()
    }

    /// Returns the current view like [`now`](Self::now), or the reason why the state is unknown.
    ///
    /// # Errors
    ///
    /// Fails exactly when `now` would return [`WatchState::Unknown`].
    ///
    /// # Examples
    ///
    /// ```
    /// use confd_ha::{Monitor, UnknownReason};
    ///
    /// fn describe(role: &Monitor) -> String {
    ///     match role.view() {
    ///         Ok(view) => view.to_string(),
    ///         Err(UnknownReason::NotListening) => "stopped".into(),
    ///         Err(reason) => format!("may accept writes: {reason}"),
    ///     }
    /// }
    /// ```
    pub fn view(&self) -> Result<HaView, UnknownReason> {
        self.inner.source().shared.watch().view()
    }

    /// Waits until [`now`](Self::now) differs from the state last seen by this method or
    /// [`wait_for`](Self::wait_for), and returns it. The first call compares with the initial state.
    ///
    /// It therefore also returns at an [eviction](Self#eviction), and when heartbeats stop.
    /// Intermediate states may be skipped, but never the latest.
    ///
    /// # Errors
    ///
    /// Fails if the watch has ended, or if the runtime of the monitor or of its client has shut down.
    /// If that has changed the state, the new state is returned first.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn changed(&mut self) -> Result<WatchState, Error> {
        self.inner.changed().await.cloned()
    }

    /// Waits for a state that satisfies `wanted`, and returns it. It starts with the current one.
    ///
    /// # Errors
    ///
    /// Fails like [`changed`](Self::changed).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. States passed to `wanted` count as seen.
    pub async fn wait_for(
        &mut self,
        wanted: impl FnMut(&WatchState) -> bool,
    ) -> Result<WatchState, Error> {
        self.inner.wait_for(wanted).await.cloned()
    }

    /// Waits until [`view`](Self::view) satisfies `wanted`, and returns it. It starts with the current one.
    ///
    /// Unlike [`wait_for`](Self::wait_for), this also wakes when only the reason changes. It marks no
    /// state as seen, and may test an equal value again.
    ///
    /// # Errors
    ///
    /// Fails like [`changed`](Self::changed), unless the last value satisfies `wanted`.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn wait_for_view(
        &self,
        mut wanted: impl FnMut(&Result<HaView, UnknownReason>) -> bool,
    ) -> Result<Result<HaView, UnknownReason>, Error> {
        let shared = &self.inner.source().shared;
        loop {
            let polled = shared.polled.notified();
            let end = shared.end.get();
            let view = self.view();
            if wanted(&view) {
                return Ok(view);
            }
            end.cloned().map_or(Ok(()), Err)?;
            polled.await;
        }
    }
}

impl Stream for Monitor {
    type Item = Result<WatchState, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().inner.poll_next(cx)
    }
}

/// What the task shares with the clones of a monitor.
#[derive(Debug)]
struct Shared {
    watch: Mutex<Watch>,
    /// Notified whenever the task has polled the watch, and when it ends.
    polled: Arc<Notify>,
    /// Why nothing will report a further change.
    end: OnceLock<Error>,
}

impl Shared {
    fn watch(&self) -> MutexGuard<'_, Watch> {
        self.watch.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Clone, Debug)]
struct RoleSource {
    shared: Arc<Shared>,
    polled: Listener,
}

impl Source for RoleSource {
    type State = WatchState;
    type Error = Error;

    fn poll_update(
        &mut self,
        cx: &mut Context<'_>,
        last: &WatchState,
    ) -> Poll<Result<WatchState, Error>> {
        self.polled.register(cx);
        let end = self.shared.end.get();
        let state = self.shared.watch().now();
        Poll::Ready(end.filter(|_| state == *last).cloned().map_or(Ok(state), Err))
    }

    fn poll_current(&mut self, _: &mut Context<'_>) -> Poll<WatchState> {
        Poll::Ready(self.shared.watch().now())
    }
}

/// Polls the watch. Dropping it ends the monitor, even if its task has never run.
struct Driver(Arc<Shared>);

impl Driver {
    async fn run(self) {
        let mut poll_next = |cx: &mut Context<'_>| {
            let next = Pin::new(&mut *self.0.watch()).poll_next(cx);
            // Even without a new state: `now` may have returned one that this task has skipped.
            self.0.polled.notify_waiters();
            next
        };
        while let Some(state) = poll_fn(&mut poll_next).await {
            if let Err(error) = state {
                warn!(%error, "the role is no longer monitored");
                self.0.end.get_or_init(|| error);
            }
        }
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        self.0.end.get_or_init(Error::runtime_gone);
        self.0.polled.notify_waiters();
    }
}
