use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use qbipc::engine::{Begin, Item, LossReason, Reader};
use quorate_codec::cmap::{ChangeKind, ChangeKinds, Cmap, Event as Wire, Key, Map, Prefix};
use quorate_codec::cmap::{Target, Topic};

use crate::client::{key_of, prefix_of};
use crate::{Error, Stats};

/// An event yielded by [`StatsChanges`].
///
/// Events carry no values, because those that corosync sends for statistics are unreliable. Read
/// them with [`Stats::get`].
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum StatsEvent {
    /// The daemon detected a change to a key.
    Changed {
        /// The key that changed.
        key: Key,
        /// Whether the key was added, modified or deleted.
        kind: ChangeKind,
    },
    /// The reader fell behind, and changes were dropped.
    Lagged {
        /// The number of dropped changes.
        missed: u64,
    },
    /// The connection was lost, so changes may be missed.
    Lost {
        /// The cause of the disconnection.
        reason: LossReason,
    },
    /// The connection was restored, and changes resume.
    Restored,
}

/// A [`Stream`] of changes to statistics.
///
/// Created by [`Stats::watch`] and [`Stats::watch_keys`]. When the client closes, the stream yields
/// the reason as an error, then `None`. Dropping the stream unsubscribes.
///
/// # Examples
///
/// ```
/// use corosync_cmap::{Stats, StatsEvent};
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Stats::builder().service(fake.name_of(ServiceName::Cmap)).server_uids([fake.uid()]);
/// # let stats = builder.connect().await?;
/// // A key comes with each new client of the daemon, and goes with it.
/// let mut clients = stats.watch_keys("stats.ipcs.").await?;
/// # let another = Stats::builder().service(fake.name_of(ServiceName::Cmap)).server_uids([fake.uid()]);
/// # let _another = another.connect().await?;
/// if let Some(StatsEvent::Changed { key, kind }) = clients.next().await.transpose()? {
///     println!("{key}: {kind:?}");
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "watching stops when this is dropped"]
pub struct StatsChanges {
    reader: Reader<Cmap>,
}

impl Stats {
    /// Subscribes to changes to the value of `key`, which the daemon polls periodically.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidInput`](crate::ErrorKind::InvalidInput) if the key holds a client's process
    /// name, because tracking such a key corrupts corosync's memory. Also fails if the call times
    /// out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future cancels the subscription.
    pub async fn watch(
        &self,
        key: impl TryInto<Key, Error = impl Into<Box<dyn std::error::Error + Send + Sync>>>,
    ) -> Result<StatsChanges, Error> {
        self.track(Target::Key(key_of(key)?), ChangeKinds::MODIFY).await
    }

    /// Subscribes to the creation and deletion of keys that start with `prefix`.
    ///
    /// corosync does not report changes to their values.
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future cancels the subscription.
    pub async fn watch_keys(
        &self,
        prefix: impl TryInto<Prefix, Error = impl Into<Box<dyn std::error::Error + Send + Sync>>>,
    ) -> Result<StatsChanges, Error> {
        let kinds = ChangeKinds::ADD | ChangeKinds::DELETE;
        self.track(Target::Prefix(prefix_of(prefix)?), kinds).await
    }

    async fn track(&self, target: Target, kinds: ChangeKinds) -> Result<StatsChanges, Error> {
        let topic = Topic::new(Map::Stats, target, kinds).map_err(Error::invalid_input)?;
        Ok(StatsChanges { reader: self.inner.subscribe(topic, Begin::Now).await? })
    }
}

impl StatsChanges {
    /// Receives the next event, or `None` if the stream has ended.
    ///
    /// # Errors
    ///
    /// Yields one error when the client closes, then `None`.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. No event is lost if the future is dropped.
    pub async fn next(&mut self) -> Option<Result<StatsEvent, Error>> {
        poll_fn(|cx| self.poll_event(cx)).await
    }

    /// Returns the next event if one is ready, without waiting.
    ///
    /// This polls the connection itself, so it works while the runtime is not running.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`next`](Self::next).
    pub fn try_next(&mut self) -> Result<Option<StatsEvent>, Error> {
        while let Some(item) = self.reader.try_next()? {
            if let Some(event) = Self::event(item) {
                return Ok(Some(event));
            }
        }
        Ok(None)
    }

    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<StatsEvent, Error>>> {
        while let Some(item) = ready!(Pin::new(&mut self.reader).poll_next(cx)?) {
            if let Some(event) = Self::event(item) {
                return Poll::Ready(Some(Ok(event)));
            }
        }
        Poll::Ready(None)
    }

    fn event(item: Item<Wire>) -> Option<StatsEvent> {
        Some(match item {
            Item::Event(Wire::Notify(notify)) => {
                StatsEvent::Changed { key: notify.key, kind: notify.kind }
            }
            Item::Event(Wire::Unknown(_)) => return None,
            Item::Lagged { missed } => StatsEvent::Lagged { missed },
            Item::Lost { reason } => StatsEvent::Lost { reason },
            _ => StatsEvent::Restored,
        })
    }
}

impl Stream for StatsChanges {
    type Item = Result<StatsEvent, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_event(cx)
    }
}
