use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_core::Stream;
use qbipc::engine::{Begin, Epoch, Item, Reader};
use quorate_codec::votequorum::{NodeInfo, TrackFlags, Votequorum};
use tokio::time::{Instant, Sleep, sleep};
use tracing::debug;

use crate::{Client, Error, QuorumState};

/// How long to wait before the daemon is asked again after it did not answer.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// How many events wait for a watch. It needs only the state they lead to.
const CAPACITY: usize = 64;

/// The current state of the cluster's quorum, and a [`Stream`] of its changes.
///
/// Made by [`Client::watch`]. No task runs for it: [`now`](Self::now) is current however rarely it is
/// called, and [`changed`](Self::changed) does its work in the caller's task.
///
/// As a stream it yields every state that [`changed`](Self::changed) would, and ends after an error
/// with the reason why the client is closed.
///
/// While corosync decides on a new membership, which takes as long as its quorum device does, a client that
/// connects gets the new members together with the quorum of the membership before, and cannot tell. The
/// `corosync-quorum` crate can: there [`forming`](crate::QuorumView::forming) is right from the start.
///
/// ```
/// use votequorum::{Client, QuorumState};
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// let mut quorum = client.watch().await?;
/// if let Some(view) = quorum.now().known() {
///     println!("ring {}: {} members, quorate: {}", view.ring_id, view.members.len(), view.quorate);
/// }
/// # fake.partition(&[vec![1], vec![2, 3]])?;
/// // Returns when node 1 is cut off from the other two.
/// quorum.wait_for(|state| !state.is_quorate()).await?;
/// # Ok(())
/// # }
/// ```
///
/// # Panics
///
/// Polling it outside of a tokio runtime with time enabled, if the daemon does not answer in time.
#[derive(Debug)]
#[must_use = "watching stops when this is dropped"]
pub struct Watch {
    client: Client,
    reader: Reader<Votequorum>,
    info: Option<(Version, NodeInfo)>,
    fetch: Fetch,
    refresh: Option<Refresh>,
    /// The state that was returned last.
    told: QuorumState,
    over: bool,
}

/// Which announcements a fact takes into account.
type Version = (Epoch, u64);

type Asking = Pin<Box<dyn Future<Output = Result<NodeInfo, Error>> + Send + Sync>>;

/// Asking the daemon for what it does not announce.
enum Fetch {
    Idle,
    /// With the time at which it was asked.
    Asking(Version, Instant, Asking),
    /// The daemon did not answer, and is asked again after a pause.
    Failed(Pin<Box<Sleep>>),
}

#[derive(Debug)]
struct Refresh {
    interval: Duration,
    timer: Pin<Box<Sleep>>,
}

impl Client {
    /// Follows the cluster's quorum. Returns when the first state is known.
    ///
    /// With [`Builder::reconnect`](crate::Builder::reconnect) it goes on through restarts of the
    /// daemon; the state is [`QuorumState::Unknown`] meanwhile. A daemon that is stopped, and so
    /// announces nothing, is noticed with [`Builder::keep_alive`](crate::Builder::keep_alive).
    ///
    /// # Errors
    ///
    /// If the daemon does not send its state before the deadline, or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, nothing is watched.
    pub async fn watch(&self) -> Result<Watch, Error> {
        let topic = TrackFlags::CHANGES;
        let reader = self.inner.subscribe_with(topic, Begin::Snapshot, CAPACITY).await?;
        let mut watch = Watch {
            client: self.clone(),
            reader,
            info: None,
            fetch: Fetch::Idle,
            refresh: None,
            told: QuorumState::Unknown,
            over: false,
        };
        watch.refresh().await?;
        watch.told = watch.state();
        Ok(watch)
    }
}

impl Watch {
    /// Returns the current state.
    ///
    /// It first receives what the daemon has sent, which takes a system call or a few, so the state is
    /// current even if the runtime has not run for a while. Meanwhile keep-alives go out only when this is
    /// called, so it takes two calls, an interval apart, to notice a daemon that is stopped.
    pub fn now(&self) -> QuorumState {
        self.reader.catch_up();
        self.state()
    }

    /// Waits until the state differs from the one that this or [`wait_for`](Self::wait_for) returned
    /// last, and returns it. The first call compares with the state the watch was made with.
    ///
    /// States in between may be skipped, never the last.
    ///
    /// # Errors
    ///
    /// If the client is closed.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    pub async fn changed(&mut self) -> Result<QuorumState, Error> {
        poll_fn(|cx| self.poll_changed(cx)).await
    }

    /// Waits for a state for which `wanted` returns true, and returns it. The current state counts.
    ///
    /// # Errors
    ///
    /// If the client is closed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the states that `wanted` has seen count as returned; no other is lost.
    pub async fn wait_for(
        &mut self,
        mut wanted: impl FnMut(&QuorumState) -> bool,
    ) -> Result<QuorumState, Error> {
        self.told = self.now();
        while !wanted(&self.told) {
            self.changed().await?;
        }
        Ok(self.told.clone())
    }

    /// Asks the daemon for what it does not announce, and returns the state with it.
    ///
    /// # Errors
    ///
    /// If the daemon does not answer before the deadline, or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// Nothing changes if the future is dropped.
    pub async fn refresh(&mut self) -> Result<QuorumState, Error> {
        loop {
            let before = self.version();
            let info = self.client.local_info().await?;
            // Otherwise something was announced meanwhile, and it is not known which came first.
            if before == self.version() || before.is_none() {
                self.info = before.map(|version| (version, info));
                self.fetch = Fetch::Idle;
                return Ok(self.state());
            }
        }
    }

    /// Sets the interval at which the state is refreshed while [`changed`](Self::changed) or the
    /// stream is polled: at least 1 ms. Defaults to `None`, no refreshing.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime with time enabled.
    pub fn set_refresh_interval(&mut self, interval: impl Into<Option<Duration>>) {
        self.refresh = interval.into().map(|interval| {
            let interval = interval.max(Duration::from_millis(1));
            Refresh { interval, timer: Box::pin(sleep(interval)) }
        });
    }

    /// The state that the events received so far lead to.
    fn state(&self) -> QuorumState {
        let Some((epoch, view)) = self.reader.view_with_epoch() else {
            return QuorumState::Unknown;
        };
        let version = (epoch, view.announcements());
        let info = self.info.as_ref().filter(|(of, _)| *of == version);
        QuorumState::of(&view, info.map(|(_, info)| info.clone()))
    }

    fn poll_changed(&mut self, cx: &mut Context<'_>) -> Poll<Result<QuorumState, Error>> {
        loop {
            self.read(cx)?;
            let asking = self.poll_fetch(cx)?.is_pending();
            let state = self.state();
            if !asking && state.known().is_some_and(|known| known.info.is_none()) {
                // Something was announced meanwhile.
                continue;
            }
            // A state waits for its `info`, unless it is bad news or the daemon has refused to give that.
            let lost_quorum = self.told.is_quorate() && !state.is_quorate();
            let is_urgent = lost_quorum || state == QuorumState::Unknown;
            let waits = matches!(self.fetch, Fetch::Asking(..)) && !is_urgent;
            if !waits && self.told != state {
                self.told = state.clone();
                return Poll::Ready(Ok(state));
            }
            return Poll::Pending;
        }
    }

    /// Takes what was announced. Only the state it led to matters, which the reader keeps.
    fn read(&mut self, cx: &mut Context<'_>) -> Result<(), Error> {
        while let Poll::Ready(item) = Pin::new(&mut self.reader).poll_next(cx) {
            match item {
                Some(Ok(Item::Lost { .. })) => {
                    self.info = None;
                    self.fetch = Fetch::Idle;
                }
                Some(item) => drop(item?),
                None => return Err(self.client.inner.close_error()),
            }
        }
        Ok(())
    }

    /// Goes on asking the daemon; pending while it is asked, or waits to be asked again.
    fn poll_fetch(&mut self, cx: &mut Context<'_>) -> Result<Poll<()>, Error> {
        if let Some(refresh) = &mut self.refresh {
            if refresh.timer.as_mut().poll(cx).is_ready() {
                refresh.timer.as_mut().reset(Instant::now() + refresh.interval);
                self.info = None;
                // To be woken by the new time.
                let _ = refresh.timer.as_mut().poll(cx);
            }
        }
        loop {
            match &mut self.fetch {
                Fetch::Idle => {
                    let (Some(version), true) = (self.version(), self.info_is_old()) else {
                        return Ok(Poll::Ready(()));
                    };
                    let client = self.client.clone();
                    let asking = Box::pin(async move { client.local_info().await });
                    self.fetch = Fetch::Asking(version, Instant::now(), asking);
                }
                Fetch::Asking(version, asked_at, asking) => {
                    let (version, asked_at) = (*version, asked_at.into_std());
                    let Poll::Ready(info) = asking.as_mut().poll(cx) else {
                        return Ok(Poll::Pending);
                    };
                    match info {
                        Ok(info) => {
                            self.info = Some((version, info));
                            self.fetch = Fetch::Idle;
                        }
                        Err(error) if error.is_closed() => return Err(error),
                        Err(error) => {
                            debug!(%error, "the daemon is asked again");
                            let timeout = self.client.inner.timeout();
                            if let Some(timeout) = timeout.filter(|_| error.is_timeout()) {
                                // That may be long ago, if this was not polled meanwhile.
                                self.client.inner.assume_silent(asked_at + timeout);
                            }
                            self.fetch = Fetch::Failed(Box::pin(sleep(ASK_AGAIN_AFTER)));
                        }
                    }
                }
                Fetch::Failed(pause) => {
                    if pause.as_mut().poll(cx).is_pending() {
                        return Ok(Poll::Pending);
                    }
                    self.fetch = Fetch::Idle;
                }
            }
        }
    }

    /// Which announcements have been taken into account; `None` if the state is not known.
    fn version(&self) -> Option<Version> {
        let (epoch, view) = self.reader.view_with_epoch()?;
        Some((epoch, view.announcements()))
    }

    fn info_is_old(&self) -> bool {
        self.info.as_ref().map(|(of, _)| *of) != self.version()
    }
}

impl Stream for Watch {
    type Item = Result<QuorumState, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        if this.over {
            return Poll::Ready(None);
        }
        let changed = ready!(this.poll_changed(cx));
        this.over = changed.is_err();
        Poll::Ready(Some(changed))
    }
}

impl std::fmt::Debug for Fetch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Idle => "Idle",
            Self::Asking(..) => "Asking",
            Self::Failed(_) => "Failed",
        })
    }
}
