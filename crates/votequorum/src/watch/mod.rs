mod checker;
mod shared_reader;
mod source;

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_core::Stream;
use quorate_support::watch::Watcher;

use self::source::VoteSource;
use crate::{Client, Error, QuorumState};

/// The current state of the cluster's quorum, and a [`Stream`] of its changes.
///
/// Made by [`Client::watch`]. [`now`](Self::now) is current however rarely it is called, and
/// [`changed`](Self::changed) does its work in the caller's task.
///
/// A watch reports what corosync announces, even if the daemon has lost the token and cannot know. To
/// decide whether to serve, use a [`Monitor`](crate::Monitor).
///
/// As a stream it yields every state that [`changed`](Self::changed) would, and ends after an error
/// with the reason why the client is closed.
///
/// Clones are independent: each one sees every change after the last state seen before cloning.
///
/// # While a membership is undecided
///
/// Until corosync has decided the quorum of a new membership, which takes as long as its quorum device
/// does, the state is that of the previous membership with [`forming`](crate::QuorumView::forming) set.
///
/// votequorum gives a client that connects during this time the new members with the old quorum. In a
/// cluster with a quorum device the watch therefore asks the quorum service, over a short second
/// connection, which membership was decided last. With a custom service name `NAME` that is
/// `NAME-quorum`, and the check is skipped if no such service exists. After a reconnection the state is
/// unknown until a background task has repeated the check.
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
#[derive(Clone)]
#[must_use = "watching stops when this is dropped"]
pub struct Watch {
    inner: Watcher<VoteSource>,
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
        let mut source = VoteSource::subscribe(self).await?;
        let initial = source.refresh().await?;
        Ok(Watch { inner: Watcher::new(source, initial) })
    }
}

impl Watch {
    /// Returns the current state.
    ///
    /// It first receives what the daemon has sent, which takes a system call or a few, so the state is
    /// current even if the runtime has not run for a while. Meanwhile keep-alives go out only when this is
    /// called, so it takes two calls, an interval apart, to notice a daemon that is stopped.
    pub fn now(&self) -> QuorumState {
        self.inner.source().now()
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
        self.inner.changed().await.cloned()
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
        wanted: impl FnMut(&QuorumState) -> bool,
    ) -> Result<QuorumState, Error> {
        self.inner.wait_for(wanted).await.cloned()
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
        self.inner.source_mut().refresh().await
    }

    /// Sets the interval at which the state is refreshed while [`changed`](Self::changed) or the
    /// stream is polled: at least 1 ms. Defaults to `None`, no refreshing.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime with time enabled.
    pub fn set_refresh_interval(&mut self, interval: impl Into<Option<Duration>>) {
        self.inner.source_mut().set_refresh_interval(interval.into());
    }
}

impl Stream for Watch {
    type Item = Result<QuorumState, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().inner.poll_next(cx)
    }
}

impl fmt::Debug for Watch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watch").field("last", self.inner.last()).finish_non_exhaustive()
    }
}
