//! The monitor that runs beside a client's watches, of this crate and of `corosync-quorum`.
//!
//! A watch takes its state from its client's connection, and reports it only while this monitor's
//! verdict [backs](Verdict::backs) it.
//!
//! A watch also works while its client's runtime is idle or blocked, so the monitor has a thread of its
//! own. A paused clock does not wait for other threads, so with one it is a task of that runtime.

use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use qbipc::engine::{self, Observers, Service};
use quorate_codec::quorum::Quorum;
use quorate_support::timer::{Timer, is_clock_paused};
use tokio::runtime::{self, Handle};
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

use super::Verdict;
use super::clock::Clock;
use super::evidence::{Evidence, Limits};
use super::source::Shared;
use super::task::Task;
use crate::{Builder, ConnectOptions, Error};

/// How long a new watch waits for a verdict. An ordinary membership change takes less.
const SETTLING_TIME: Duration = Duration::from_secs(1);

const CONTEXT: &str = "a watch's second connection";

/// The place of a [`Companion`] in a client. Clones share it.
#[derive(Clone, Debug)]
pub struct CompanionSlot(Arc<Mutex<Slot>>);

#[derive(Debug)]
struct Slot {
    /// The runtime that drives the client.
    runtime: Option<Handle>,
    companion: Weak<Companion>,
}

/// A default monitor, which wakes a client's watches when its verdict changes. It ends when it is
/// dropped, when the client closes, or when it [fails](Self::check).
#[derive(Debug)]
pub struct Companion {
    shared: Arc<Shared>,
    stop: Arc<Notify>,
    failure: Arc<OnceLock<Error>>,
}

impl CompanionSlot {
    /// Returns an empty slot, for a client that the current runtime drives.
    pub fn for_new_client() -> Self {
        let slot = Slot { runtime: Handle::try_current().ok(), companion: Weak::new() };
        Self(Arc::new(Mutex::new(slot)))
    }

    /// Returns the companion of `client`, which is started if necessary, once it has a verdict or has
    /// had time for one.
    ///
    /// # Errors
    ///
    /// Fails as [`MonitorBuilder::connect`](crate::MonitorBuilder::connect) does.
    pub async fn get_or_start<S: Service>(
        &self,
        client: &engine::Client<S>,
    ) -> Result<Arc<Companion>, Error> {
        let (companion, runtime) = {
            let mut slot = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let runtime = slot.runtime.clone().or_else(|| Handle::try_current().ok());
            let running = slot.companion.upgrade().filter(|running| running.check().is_ok());
            let companion = running.unwrap_or_else(|| Companion::start(client, runtime.as_ref()));
            slot.companion = Arc::downgrade(&companion);
            (companion, runtime)
        };
        let shared = &companion.shared;
        let is_settled = |evidence: &Evidence| {
            evidence.verdict(shared.clock.now()).0.known().is_some() || evidence.failure().is_some()
        };
        let settled = async {
            shared.wait_until(Evidence::is_attempted).await;
            tokio::select! {
                biased;
                () = shared.wait_until(is_settled) => {}
                () = Timer::after_in(SETTLING_TIME, runtime.clone()) => {}
            }
        };
        tokio::select! {
            biased;
            () = settled => {}
            () = Timer::after_in(client.timeout().unwrap_or(Duration::MAX), runtime.clone()) => {}
        }
        let failure = shared.evidence().failure();
        failure.map_or(Ok(companion), |error| Err(error.with_context(CONTEXT)))
    }
}

impl Companion {
    /// Returns the current verdict. Read it before the watch's own state, so that that is no older.
    pub fn verdict(&self) -> Verdict {
        self.shared.verdict().0
    }

    /// Checks that the verdict can become known again.
    ///
    /// # Errors
    ///
    /// Fails once a connection is lost, and the daemon denies the process another.
    pub fn check(&self) -> Result<(), Error> {
        self.failure.get().cloned().map_or(Ok(()), Err)
    }

    fn start<S: Service>(client: &engine::Client<S>, runtime: Option<&Handle>) -> Arc<Self> {
        let _entered = runtime.map(Handle::enter);
        let is_paused = is_clock_paused();
        let clock = if is_paused { Clock::new() } else { Clock::real() };
        let shared = Shared::new(clock, Limits { allow_unknown_age: true, ..Limits::default() });
        let stop = Arc::default();
        let failure = Arc::default();
        let job = Arc::new(Job {
            task: Mutex::new(Some(Task(Arc::clone(&shared)))),
            stop: Arc::clone(&stop),
            failure: Arc::clone(&failure),
            options: client.connect_options(),
            watches: client.observers(),
        });
        // The thread is started from the client's runtime, to inherit its network namespace.
        if let Some(runtime) = runtime {
            runtime.spawn(async move {
                if is_paused || !Arc::clone(&job).run_on_thread().await {
                    job.run().await;
                }
            });
        }
        Arc::new(Self { shared, stop, failure })
    }
}

impl Drop for Companion {
    fn drop(&mut self) {
        self.stop.notify_one();
    }
}

/// The work of a companion, which its thread or else the client's runtime takes.
struct Job<S: Service> {
    task: Mutex<Option<Task>>,
    stop: Arc<Notify>,
    failure: Arc<OnceLock<Error>>,
    options: ConnectOptions,
    watches: Observers<S>,
}

impl<S: Service> Job<S> {
    /// Returns `false` if the process's limits allow no thread.
    async fn run_on_thread(self: Arc<Self>) -> bool {
        let stop = Arc::clone(&self.stop);
        let (done, is_done) = oneshot::channel();
        let run = move || {
            if let Ok(runtime) = runtime::Builder::new_current_thread().enable_all().build() {
                runtime.block_on(self.run());
                drop(runtime);
                let _ = done.send(());
            }
        };
        let Ok(handle) = thread::Builder::new().name("quorum-watch".into()).spawn(run) else {
            return false;
        };
        let _thread = Thread { handle: Some(handle), stop };
        is_done.await.is_ok()
    }

    async fn run(&self) {
        let task = self.task.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(task) = task else { return };
        let shared = Arc::clone(&task.0);
        let votequorum =
            Builder::new().connect_options(self.options.clone()).small().spin(Duration::ZERO);
        let quorum = engine::Builder::new().connect_options(self.options.clone()).small();
        // The quorum service also runs without a provider.
        let fallback = (S::NAME == Quorum::NAME).then(|| quorum.spin(Duration::ZERO));
        tokio::select! {
            biased;
            () = self.stop.notified() => {}
            () = self.watches.closed() => {}
            () = task.run(votequorum, fallback) => {}
            () = self.wake_watches(&shared) => {}
            error = self.denial(&shared) => {
                self.failure.get_or_init(|| error.with_context(CONTEXT));
                self.watches.notify();
            }
        }
        shared.unsubscribe();
    }

    /// Returns once an attempt to connect was denied from start to end during one connection of the client.
    ///
    /// A client that is reconnecting itself waits to be admitted, and so do its watches.
    async fn denial(&self, shared: &Shared) -> Error {
        let mut earlier = None;
        loop {
            let changed = shared.changed.notified();
            let denial = shared.evidence().denial();
            let latest = denial
                .and_then(|(error, attempt)| Some((error, attempt, self.watches.live_epoch()?)));
            if let (Some((error, attempt, epoch)), Some((_, earlier_attempt, earlier_epoch))) =
                (&latest, &earlier)
                && attempt != earlier_attempt
                && epoch == earlier_epoch
            {
                return error.clone();
            }
            earlier = latest;
            changed.await;
        }
    }

    /// Wakes the watches whenever the verdict changes or expires.
    async fn wake_watches(&self, shared: &Shared) {
        let mut last = (0, false);
        loop {
            let changed = shared.changed.notified();
            let revision = shared.revision();
            let (verdict, expiry) = shared.verdict();
            let current = (revision, verdict.known().is_some());
            if std::mem::replace(&mut last, current) != current {
                self.watches.notify();
            }
            let left = expiry.map_or(Duration::MAX, |at| at.saturating_sub(shared.clock.now()));
            let _ = timeout(left, changed).await;
        }
    }
}

/// Dropping this stops a job's thread and waits for it, so that its connections end with the client's runtime.
struct Thread {
    handle: Option<JoinHandle<()>>,
    stop: Arc<Notify>,
}

impl Drop for Thread {
    fn drop(&mut self) {
        self.stop.notify_one();
        drop(self.handle.take().map(JoinHandle::join));
    }
}
