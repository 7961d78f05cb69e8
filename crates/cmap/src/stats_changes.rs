use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use qbipc::engine::{Begin, Item, LossReason, Reader};
use quorate_codec::cmap::{ChangeKind, ChangeKinds, Cmap, Event as Wire, Key, Map, Prefix};
use quorate_codec::cmap::{Target, Topic};

use crate::client::{key_of, prefix_of};
use crate::{Error, Stats};

/// What [`StatsChanges`] report.
///
/// There are no values in it: those that corosync sends with changes of statistics are not reliable.
/// [`Stats::get`] reads them.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum StatsEvent {
    /// A key has changed, as far as the daemon has noticed.
    Changed {
        /// Which key.
        key: Key,
        /// How it has changed.
        kind: ChangeKind,
    },
    /// `missed` changes were dropped because the reader fell behind.
    Lagged {
        /// How many were dropped.
        missed: u64,
    },
    /// The connection was lost; changes may have been missed.
    Lost {
        /// Why.
        reason: LossReason,
    },
    /// There is a connection again, and changes follow.
    Restored,
}

/// Changes of statistics, as a [`Stream`] of [`StatsEvent`]s.
///
/// It ends, with `None`, after an error with the reason why the connection is closed. Dropping it
/// stops the tracking.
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
    /// Starts tracking changes of the value of one key. The daemon checks for them periodically.
    ///
    /// # Errors
    ///
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput): the key is that of the name of a client's
    ///   process. corosync overwrites its own memory when it is tracked.
    /// - If the daemon does not answer before the deadline, or the connection is closed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, nothing is tracked.
    pub async fn watch(
        &self,
        key: impl TryInto<Key, Error = impl Into<Box<dyn std::error::Error + Send + Sync>>>,
    ) -> Result<StatsChanges, Error> {
        self.track(Target::Key(key_of(key)?), ChangeKinds::MODIFY).await
    }

    /// Starts tracking which keys that begin with a prefix come and go. corosync does not announce
    /// changes of their values.
    ///
    /// # Errors
    ///
    /// If the daemon does not answer before the deadline, or the connection is closed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, nothing is tracked.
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
    /// Waits for the next event; `None` if there are no more.
    ///
    /// # Errors
    ///
    /// Once, before the end, if the connection is closed.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    pub async fn next(&mut self) -> Option<Result<StatsEvent, Error>> {
        poll_fn(|cx| self.poll_event(cx)).await
    }

    /// Returns the next event if one is ready, without waiting.
    ///
    /// This polls the connection itself, so it works while the runtime is not
    /// running.
    ///
    /// # Errors
    ///
    /// As [`next`](Self::next).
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
