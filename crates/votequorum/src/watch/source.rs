//! The state behind a watch: votequorum's notifications, plus the node information that only a
//! request returns.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::{Context, Poll, Wake, Waker, ready};
use std::time::Duration;

use futures_core::Stream;
use qbipc::engine::{Begin, Epoch, Observer, Reader};
use quorate_codec::votequorum::{NodeInfo, StateView, TrackFlags, Votequorum};
use quorate_support::watch::{Failure, Refetch, Source};
use tokio::sync::Notify;
use tokio::sync::futures::OwnedNotified;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::debug;

use crate::decided::Decided;
use crate::{Client, Error, QuorumState};

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The event queue can be short, since only the resulting view matters.
const CAPACITY: usize = 64;

/// A connection, and the number of notifications received on it.
type Version = (Epoch, u64);

/// A connection, and the last decided membership according to the quorum service.
type Checked = (Epoch, Option<Decided>);

type Fetched = (NodeInfo, Option<Decided>);

#[derive(Clone, Debug)]
pub(super) struct VoteSource {
    client: Client,
    reader: SharedReader,
    observer: Observer<Votequorum>,
    info: Option<(Version, NodeInfo)>,
    /// The result of checking a connection's initial snapshot.
    checked: Option<Checked>,
    checker: Checker,
    fetch: Refetch<Version, Fetched, Error>,
}

impl VoteSource {
    pub(super) async fn subscribe(client: &Client) -> Result<Self, Error> {
        let reader = subscribe(client).await?;
        Ok(Self {
            client: client.clone(),
            reader: SharedReader::new(reader),
            observer: client.inner.observer(),
            info: None,
            checked: None,
            checker: Checker::default(),
            fetch: Refetch::new(RETRY_DELAY),
        })
    }

    pub(super) fn now(&self) -> QuorumState {
        self.observer.peek();
        // Read the check's result first, so that the view is at least as new.
        let background = self.checker.latest();
        self.reader.lock().catch_up();
        let Some((version, view)) = self.view() else { return QuorumState::Unknown };
        if !self.is_unchecked(version, &view) {
            return self.state(version, &view);
        }
        if view.quorum().is_some_and(|quorum| quorum.device().is_some()) {
            self.checker.start(&self.client, None);
        }
        let background = background.filter(|(epoch, _)| *epoch == version.0);
        if background.is_none() && self.checker.is_started() {
            return QuorumState::Unknown;
        }
        self.corrected(version, &view, background.as_ref())
    }

    pub(super) async fn refresh(&mut self) -> Result<QuorumState, Error> {
        loop {
            let before = self.view();
            let check =
                before.as_ref().is_some_and(|(version, view)| self.is_unchecked(*version, view));
            let fetched = fetch(self.client.clone(), check).await?;
            self.reader.lock().catch_up();
            match (before, self.view()) {
                (None, None) => return Ok(QuorumState::Unknown),
                (Some((before, _)), Some((version, view))) if before == version => {
                    self.fetch.cancel();
                    self.store(version, check, fetched);
                    return Ok(self.state(version, &view));
                }
                // The reply may predate a notification.
                _ => {}
            }
        }
    }

    pub(super) fn set_refresh_interval(&mut self, interval: Option<Duration>) {
        self.fetch.set_interval(interval);
    }

    fn view(&self) -> Option<(Version, StateView)> {
        let (epoch, view) = self.reader.lock().view_with_epoch()?;
        Some(((epoch, view.announcements()), view))
    }

    /// Whether `view` may pair new members with the previous quorum.
    fn is_unchecked(&self, (epoch, _): Version, view: &StateView) -> bool {
        view.is_snapshot()
            && self.checked.as_ref().is_none_or(|(checked_epoch, _)| *checked_epoch != epoch)
    }

    fn info(&self, version: Version) -> Option<&NodeInfo> {
        self.info.as_ref().filter(|(fetched_at, _)| *fetched_at == version).map(|(_, info)| info)
    }

    fn state(&self, version: Version, view: &StateView) -> QuorumState {
        self.corrected(version, view, self.checked.as_ref())
    }

    fn corrected(
        &self,
        version: Version,
        view: &StateView,
        checked: Option<&Checked>,
    ) -> QuorumState {
        let mut state = QuorumState::of(view, self.info(version).cloned());
        if let (QuorumState::Known(known), Some((epoch, Some(decided)))) = (&mut state, checked) {
            if *epoch == version.0 && view.is_snapshot() {
                decided.correct(known);
            }
        }
        state
    }

    fn store(&mut self, version: Version, checked: bool, (info, decided): Fetched) {
        let has_device = info.qdevice_name.is_some();
        self.info = Some((version, info));
        if checked {
            self.checked = Some((version.0, decided));
            // A decision made just before the check has been announced by now.
            self.reader.lock().catch_up();
        }
        if has_device {
            self.checker.start(&self.client, self.checked.as_ref());
        }
    }

    fn failed(&mut self, failure: &Failure<Error>) {
        debug!(error = %failure.error, "retrying the request for node information");
        self.info = None;
        if let Some(timeout) = self.client.inner.timeout().filter(|_| failure.error.is_timeout()) {
            // The deadline may be long past if the watch was not polled. A request that waited
            // behind a registration was never sent, so any message since its start is a sign of life.
            let started = failure.started.into_std();
            let was_sent = failure.error.may_have_executed();
            self.client.inner.assume_silent(if was_sent { started + timeout } else { started });
        }
    }
}

impl Source for VoteSource {
    type State = QuorumState;
    type Error = Error;

    fn poll_update(
        &mut self,
        cx: &mut Context<'_>,
        last: &QuorumState,
    ) -> Poll<Result<QuorumState, Error>> {
        self.observer.take(cx.waker());
        let fetch_waker = self.observer.waker();
        let fetch_cx = &mut Context::from_waker(&fetch_waker);
        loop {
            if let Poll::Ready(error) = self.reader.poll_end(cx) {
                return Poll::Ready(Err(error.unwrap_or_else(|| self.client.inner.close_error())));
            }
            let Some((version, view)) = self.view() else {
                self.fetch.cancel();
                return Poll::Ready(Ok(QuorumState::Unknown));
            };
            let check = self.is_unchecked(version, &view);
            let stale = self.info(version).is_none();
            match self.fetch.poll(fetch_cx, version, stale, || fetch(self.client.clone(), check)) {
                Poll::Ready(Ok(fetched)) => self.store(version, check, fetched),
                Poll::Ready(Err(failure)) => self.failed(&failure),
                Poll::Pending => {
                    let state = self.state(version, &view);
                    // A state waits for its `info`, unless it reports the loss of quorum.
                    let lost_quorum = last.is_quorate() && !state.is_quorate();
                    if self.fetch.is_in_flight() && !lost_quorum {
                        return Poll::Pending;
                    }
                    return Poll::Ready(Ok(if check { QuorumState::Unknown } else { state }));
                }
            }
        }
    }

    fn poll_current(&mut self, cx: &mut Context<'_>) -> Poll<QuorumState> {
        self.observer.peek();
        self.reader.lock().catch_up();
        match self.view() {
            None => Poll::Ready(QuorumState::Unknown),
            Some((version, view)) if self.is_unchecked(version, &view) => {
                self.poll_update(cx, &QuorumState::Unknown).map(Result::unwrap_or_default)
            }
            Some((version, view)) => Poll::Ready(self.state(version, &view)),
        }
    }
}

/// Returns a reader whose events only announce that its view has changed.
async fn subscribe(client: &Client) -> Result<Reader<Votequorum>, Error> {
    let reader = client.inner.subscribe_with(TrackFlags::CHANGES, Begin::Now, CAPACITY).await?;
    Ok(reader.into_internal())
}

async fn fetch(client: Client, check: bool) -> Result<Fetched, Error> {
    let info = client.local_info().await?;
    // Without a quorum device, corosync decides within one exchange of messages.
    if !check || info.qdevice_name.is_none() {
        return Ok((info, None));
    }
    Ok((info, check_once(client).await?))
}

/// One subscription that the clones of a watch share. An event wakes all of them, whichever one
/// consumes it.
#[derive(Debug)]
struct SharedReader {
    reader: Arc<Mutex<Reader<Votequorum>>>,
    wake_all: Arc<WakeAll>,
    notified: Pin<Box<OwnedNotified>>,
}

#[derive(Debug, Default)]
struct WakeAll(Arc<Notify>);

impl SharedReader {
    fn new(reader: Reader<Votequorum>) -> Self {
        Self::attach(Arc::new(Mutex::new(reader)), Arc::default())
    }

    fn attach(reader: Arc<Mutex<Reader<Votequorum>>>, wake_all: Arc<WakeAll>) -> Self {
        let notified = Box::pin(Arc::clone(&wake_all.0).notified_owned());
        Self { reader, wake_all, notified }
    }

    fn lock(&self) -> MutexGuard<'_, Reader<Votequorum>> {
        self.reader.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Discards pending events, which the reader has already applied to its view. Ready when the
    /// subscription ends.
    fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<Option<Error>> {
        while self.notified.as_mut().poll(cx).is_ready() {
            self.notified.set(Arc::clone(&self.wake_all.0).notified_owned());
        }
        let all = Waker::from(Arc::clone(&self.wake_all));
        let mut reader = self.lock();
        loop {
            match ready!(Pin::new(&mut *reader).poll_next(&mut Context::from_waker(&all))) {
                Some(Ok(_)) => {}
                end => return Poll::Ready(end.and_then(Result::err)),
            }
        }
    }
}

impl Clone for SharedReader {
    fn clone(&self) -> Self {
        Self::attach(Arc::clone(&self.reader), Arc::clone(&self.wake_all))
    }
}

impl Wake for WakeAll {
    fn wake(self: Arc<Self>) {
        self.0.notify_waiters();
    }
}

/// A background task that checks the first snapshot of each connection, for `Watch::now`. The
/// clones of a watch share it, and start it once they see a quorum device.
#[derive(Clone, Debug, Default)]
struct Checker {
    latest: Latest,
    task: Arc<OnceLock<JoinSet<()>>>,
}

#[derive(Clone, Debug, Default)]
struct Latest(Arc<Mutex<Option<Checked>>>);

impl Latest {
    fn lock(&self) -> MutexGuard<'_, Option<Checked>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Checker {
    /// Starts the task unless it is running. `checked` saves it the first request.
    fn start(&self, client: &Client, checked: Option<&Checked>) {
        self.task.get_or_init(|| {
            *self.latest.lock() = checked.cloned();
            let mut task = JoinSet::new();
            if let Some(runtime) = &client.runtime {
                task.spawn_on(run_checker(client.clone(), self.latest.clone()), runtime);
            }
            task
        });
    }

    fn is_started(&self) -> bool {
        self.task.get().is_some()
    }

    fn latest(&self) -> Option<Checked> {
        self.latest.lock().clone()
    }
}

async fn run_checker(client: Client, latest: Latest) {
    // Without a deadline, this fails only for reasons that also end the watch.
    let Ok(mut reader) = subscribe(&client.with_timeout(None)).await else { return };
    loop {
        let checked = latest.lock().as_ref().map(|(epoch, _)| *epoch);
        match client.inner.epoch() {
            Some(epoch) if Some(epoch) != checked => {
                match Box::pin(Decided::fetch(&client, true)).await {
                    Ok(decided) => {
                        *latest.lock() = Some((epoch, decided));
                        client.inner.notify_observers();
                    }
                    Err(_) => sleep(RETRY_DELAY).await,
                }
            }
            _ if matches!(reader.next().await, Some(Ok(_))) => {}
            _ => return,
        }
    }
}

/// Checks once, on the client's runtime: the caller may be polled by another executor.
async fn check_once(client: Client) -> Result<Option<Decided>, Error> {
    let Some(runtime) = &client.runtime else {
        return Box::pin(Decided::fetch(&client, true)).await;
    };
    let mut task = JoinSet::new();
    let task_client = client.clone();
    task.spawn_on(async move { Box::pin(Decided::fetch(&task_client, true)).await }, runtime);
    task.join_next().await.and_then(Result::ok).unwrap_or_else(|| Err(client.inner.close_error()))
}
