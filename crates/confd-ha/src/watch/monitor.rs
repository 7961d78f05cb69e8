//! A watch that a background task keeps current.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_core::Stream;
use tokio::task::JoinSet;
use tracing::warn;

use super::{Watch, WatchState};
use crate::ha::Link;

/// A cloneable handle to a node's role, which stays current without being polled.
///
/// A background task drives a [`Watch`], so that it reconnects and queries the status by itself. Use
/// this where the role is only read, as in a health endpoint. To wait for a change, open a second
/// [`watch`](crate::Client::watch).
///
/// The task, the watch and its [`Client`](crate::Client) live until the last clone is dropped.
///
/// # Eviction
///
/// No event reports that a primary has begun to join another node, so only the controller can know
/// the role. Run the monitor in the program that assigns the roles.
///
/// If the watch's client is [evicted](crate::ErrorKind::Evicted) or closed, the monitor logs a
/// warning with the cause. Its state is then unknown until you call
/// [`Client::reconnect`](crate::Client::reconnect). Even `quorate confd status` evicts the client.
///
/// A watch [without a client](Watch::new) only repeats the last role that an event reported, which
/// may be stale. Do not base a health endpoint on it.
///
/// # Examples
///
/// ```
/// use confd_ha::{Client, HaState, Monitor, Reconnect};
///
/// fn is_primary(role: &Monitor) -> bool {
///     role.now().known().is_some_and(|view| view.role == HaState::Primary)
/// }
///
/// # use quorate_fixtures::confd::FakeConfd;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await?;
/// # let address = fake.tcp_addr().ok_or("no TCP listener")?.to_string();
/// let confd = Client::builder().tcp(address).token("secret").reconnect(Reconnect::new());
/// let client = confd.connect().await?;
/// let role = Monitor::spawn(client.watch().await?);
///
/// // Give each request handler a clone.
/// assert!(!is_primary(&role.clone()));
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use = "monitoring stops when this is dropped"]
pub struct Monitor {
    watch: Arc<Mutex<Watch>>,
    /// The HA socket of the watch's client, if it has one.
    link: Option<Link>,
    /// Aborts the tasks when the last clone is dropped.
    _tasks: Arc<JoinSet<()>>,
}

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
        let watch = Arc::new(Mutex::new(watch));
        let mut tasks = JoinSet::new();
        tasks.spawn(drive(Arc::clone(&watch)));
        if let Some(link) = link.clone() {
            tasks.spawn(link.for_each_close(|error| {
                warn!(%error, "the role is unknown while the client is closed");
            }));
        }
        Self { watch, link, _tasks: Arc::new(tasks) }
    }

    /// Returns the current state, without waiting or sending a request.
    ///
    /// It reflects every event that has arrived, even if the task has not run since. It is
    /// [`WatchState::Unknown`] while the daemon is down or misses heartbeats, while the client has
    /// [no HA socket](Self#eviction), and while a status query is outstanding.
    ///
    /// With [`Client::watch`](crate::Client::watch), a hung daemon keeps its last role for up to
    /// 15 s.
    pub fn now(&self) -> WatchState {
        if self.link.as_ref().is_some_and(|link| !link.is_open()) {
            return WatchState::Unknown;
        }
        lock(&self.watch).now()
    }
}

async fn drive(watch: Arc<Mutex<Watch>>) {
    while let Some(state) = poll_fn(|cx| Pin::new(&mut *lock(&watch)).poll_next(cx)).await {
        if let Err(error) = state {
            warn!(%error, "the role is no longer monitored");
        }
    }
}

fn lock(watch: &Mutex<Watch>) -> MutexGuard<'_, Watch> {
    watch.lock().unwrap_or_else(PoisonError::into_inner)
}
