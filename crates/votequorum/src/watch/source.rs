//! Combines votequorum's notifications with what only a request reveals.

use std::task::{Context, Poll};
use std::time::Duration;

use qbipc::engine::{Begin, Epoch};
use quorate_codec::votequorum::{NodeInfo, StateView, TrackFlags};
use quorate_support::watch::{Failure, Refetch, Source};
use tracing::debug;

use super::checker::{self, Checker};
use super::shared_reader::SharedReader;
use crate::decided::Decided;
use crate::{Client, Error, QuorumState};

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The event queue can be short, since only the resulting view matters.
const CAPACITY: usize = 64;

/// A connection, and the number of notifications received on it.
type Version = (Epoch, u64);

#[derive(Clone, Debug)]
pub(super) struct VoteSource {
    client: Client,
    reader: SharedReader,
    info: Option<(Version, NodeInfo)>,
    /// The result of checking a connection's initial snapshot.
    checked: Option<Checked>,
    checker: Checker,
    fetch: Refetch<Version, Fetched, Error>,
}

pub(super) type Checked = (Epoch, Option<Decided>);

type Fetched = (NodeInfo, Option<Decided>);

async fn fetch(client: Client, check: bool) -> Result<Fetched, Error> {
    let info = client.local_info().await?;
    // Without a quorum device, corosync decides within one exchange of messages.
    if !check || info.qdevice_name.is_none() {
        return Ok((info, None));
    }
    Ok((info, checker::check(client).await?))
}

impl VoteSource {
    pub(super) async fn subscribe(client: &Client) -> Result<Self, Error> {
        let reader =
            client.inner.subscribe_with(TrackFlags::CHANGES, Begin::Snapshot, CAPACITY).await?;
        Ok(Self {
            client: client.clone(),
            reader: SharedReader::new(reader),
            info: None,
            checked: None,
            checker: Checker::default(),
            fetch: Refetch::new(RETRY_DELAY),
        })
    }

    pub(super) fn now(&self) -> QuorumState {
        // Before the view, which must not be older than the check.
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
        view.is_snapshot() && self.checked.as_ref().is_none_or(|(of, _)| *of != epoch)
    }

    fn info(&self, version: Version) -> Option<&NodeInfo> {
        self.info.as_ref().filter(|(of, _)| *of == version).map(|(_, info)| info)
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
            // The deadline may be long past if the watch was not polled.
            self.client.inner.assume_silent(failure.started.into_std() + timeout);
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
        loop {
            if let Poll::Ready(error) = self.reader.poll_end(cx) {
                return Poll::Ready(Err(error.unwrap_or_else(|| self.client.inner.close_error())));
            }
            let Some((version, view)) = self.view() else {
                self.fetch.cancel();
                return Poll::Ready(Ok(QuorumState::Unknown));
            };
            let (check, stale) = (self.is_unchecked(version, &view), self.info(version).is_none());
            match self.fetch.poll(cx, version, stale, || fetch(self.client.clone(), check)) {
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
