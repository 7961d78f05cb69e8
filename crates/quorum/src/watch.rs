use std::pin::Pin;
use std::task::{Context, Poll};

use futures_core::Stream;
use qbipc::engine::{Begin, Reader};
use quorate_codec::corosync::TrackFlags;
use quorate_codec::quorum::Quorum;
use quorate_support::watch::{Source, Watcher};

use crate::{Client, Error, QuorumState};

/// How many events wait for a watch. It needs only the state they lead to.
const CAPACITY: usize = 64;

/// The current state of the cluster's quorum, and a [`Stream`] of its changes.
///
/// Made by [`Client::watch`]. No task runs for it: [`now`](Self::now) is current however rarely it is
/// called.
///
/// As a stream it yields every state that [`changed`](Self::changed) would, and ends after an error
/// with the reason why the client is closed.
///
/// ```
/// use corosync_quorum::Client;
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.name_of(ServiceName::Quorum)).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// let mut quorum = client.watch().await?;
/// println!("quorate: {}", quorum.now().is_quorate());
/// # fake.partition(&[vec![1], vec![2, 3]])?;
/// // Returns when this node is cut off from the others.
/// quorum.wait_for(|state| !state.is_quorate()).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "watching stops when this is dropped"]
pub struct Watch {
    inner: Watcher<QuorumSource>,
}

#[derive(Debug)]
struct QuorumSource {
    client: Client,
    reader: Reader<Quorum>,
}

impl Client {
    /// Follows the cluster's quorum. Returns when the first state is known.
    ///
    /// With [`Builder::reconnect`](crate::Builder::reconnect) it survives restarts of the daemon; the
    /// state is [`QuorumState::Unknown`] meanwhile. A daemon that is stopped, and so announces nothing,
    /// is noticed with [`Builder::keep_alive`](crate::Builder::keep_alive).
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
        let source = QuorumSource { client: self.clone(), reader };
        let initial = source.state();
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
}

impl Stream for Watch {
    type Item = Result<QuorumState, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().inner.poll_next(cx)
    }
}

impl QuorumSource {
    fn now(&self) -> QuorumState {
        self.reader.catch_up();
        self.state()
    }

    fn state(&self) -> QuorumState {
        self.reader.view().map_or(QuorumState::Unknown, |view| QuorumState::of(&view))
    }
}

impl Source for QuorumSource {
    type State = QuorumState;
    type Error = Error;

    fn poll_update(
        &mut self,
        cx: &mut Context<'_>,
        _: &QuorumState,
    ) -> Poll<Result<QuorumState, Error>> {
        // The reader folds events into its view. Draining them registers the task.
        while let Poll::Ready(item) = Pin::new(&mut self.reader).poll_next(cx) {
            item.ok_or_else(|| self.client.inner.close_error())??;
        }
        Poll::Ready(Ok(self.state()))
    }

    fn poll_current(&mut self, _: &mut Context<'_>) -> Poll<QuorumState> {
        Poll::Ready(self.now())
    }
}
