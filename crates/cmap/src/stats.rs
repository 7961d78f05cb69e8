use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_core::Stream;
use qbipc::engine::{Begin, Epoch, Item, LossReason, Reader};
use quorate_codec::cmap::set::Set;
use quorate_codec::cmap::set_current_map::SetCurrentMap;
use quorate_codec::cmap::{
    ChangeKind, ChangeKinds, Cmap, Event as Wire, InvalidKey, Key, Map, Prefix, Request, Target,
    Topic, Value,
};
use quorate_codec::qb::CsError;

use crate::client::{key_of, prefix_of};
use crate::connection::{Connection, connected};
use crate::get::{Rooms, explain, get};
use crate::keys::{Entry, Keys, entries};
use crate::{Error, FromValue, StatsBuilder};

/// A client for the local corosync's statistics.
///
/// The statistics are a separate map, so they need their own connection, which clones share.
///
/// **[`keys`](Self::keys) and [`entries`](Self::entries) can crash corosync before 3.1.4**, if one of
/// the listed keys is deleted meanwhile. Each client that disconnects deletes some under `stats.ipcs.`.
///
/// | prefix | statistics |
/// |---|---|
/// | `stats.srp.` | the token and the membership protocol |
/// | `stats.pg.` | message queues |
/// | `stats.knet.nodeN.linkM.` | one link |
/// | `stats.knet.handle.` | all links together |
/// | `stats.ipcs.` | the daemon's clients |
/// | `stats.schedmiss.` | recent scheduling delays of the daemon |
///
/// # Examples
///
/// ```
/// use corosync_cmap::Stats;
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Stats::builder().service(fake.name_of(ServiceName::Cmap)).server_uids([fake.uid()]);
/// # let stats = builder.connect().await?;
/// for entry in stats.entries("stats.ipcs.").await? {
///     println!("{} = {:?}", entry.key, entry.value);
/// }
/// # Ok(())
/// # }
/// ```
///
/// # Cancel safety
///
/// See [`Client`](crate::Client#cancel-safety).
#[derive(Clone)]
#[doc(alias = "CMAP_MAP_STATS")]
#[doc(alias = "cmap_map_t")]
#[doc(alias = "cmap_set_current_map")]
pub struct Stats {
    inner: Connection,
    /// The connection on which the statistics map is selected.
    selected: Arc<Mutex<Option<Epoch>>>,
}

impl Stats {
    /// Connects to the local corosync with the default settings.
    ///
    /// # Errors
    ///
    /// See [`StatsBuilder::connect`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future closes the connection.
    ///
    /// # Panics
    ///
    /// See [`StatsBuilder::connect`].
    pub async fn connect() -> Result<Self, Error> {
        Self::builder().connect().await
    }

    /// Returns a [`StatsBuilder`] to configure and open a connection.
    pub fn builder() -> StatsBuilder {
        StatsBuilder::new()
    }

    /// Returns the value of `key`, as a [`Value`] or any other type that implements [`FromValue`].
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`Client::get`](crate::Client::get).
    ///
    /// # Cancel safety
    ///
    /// See [`Stats`](Stats#cancel-safety).
    pub async fn get<T: FromValue>(
        &self,
        key: impl TryInto<Key, Error = impl Into<Box<dyn std::error::Error + Send + Sync>>>,
    ) -> Result<T, Error> {
        let key = key_of(key)?;
        let read = async {
            let epoch = self.select_map().await?;
            let value = get(&self.inner, Some(epoch), key.clone(), Rooms::Large).await?;
            T::from_value(value).map_err(Error::invalid_input)
        };
        read.await.map_err(|error| explain(error, &key, Map::Stats))
    }

    /// Lists the keys that start with `prefix`. An empty prefix matches every key.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`Client::keys`](crate::Client::keys).
    ///
    /// # Cancel safety
    ///
    /// See [`Client::keys`](crate::Client::keys).
    pub async fn keys(
        &self,
        prefix: impl TryInto<Prefix, Error = impl Into<Box<dyn std::error::Error + Send + Sync>>>,
    ) -> Result<Keys, Error> {
        let prefix = prefix_of(prefix)?;
        let epoch = self.select_map().await?;
        Keys::read(&self.inner, epoch, prefix).await
    }

    /// Returns the keys that start with `prefix`, with their values. An empty prefix matches every
    /// key.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`Client::entries`](crate::Client::entries).
    ///
    /// # Cancel safety
    ///
    /// See [`Client::entries`](crate::Client::entries).
    pub async fn entries(
        &self,
        prefix: impl TryInto<Prefix, Error = impl Into<Box<dyn std::error::Error + Send + Sync>>>,
    ) -> Result<Vec<Entry>, Error> {
        let prefix = prefix_of(prefix)?;
        let epoch = self.select_map().await?;
        entries(&self.inner, epoch, prefix, Rooms::Large).await
    }

    /// Resets the selected statistics to zero.
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`Stats`](Stats#cancel-safety).
    pub async fn clear(&self, what: Cleared) -> Result<(), Error> {
        let key = what.key().map_err(Error::invalid_input)?;
        let set = Set::new(key, Value::U8(1)).map_err(Error::invalid_input)?;
        let epoch = self.select_map().await?;
        self.inner.send_in(epoch, Request::Set(set)).await
    }

    /// Returns a handle to the same connection with a different call timeout.
    ///
    /// `None` disables the timeout.
    #[must_use]
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { inner: self.inner.with_timeout(timeout), selected: Arc::clone(&self.selected) }
    }

    /// Waits for calls in flight to complete, then closes the connection.
    ///
    /// # Errors
    ///
    /// Returns [`Timeout`](crate::ErrorKind::Timeout) if calls are still in flight at the deadline.
    /// The connection is closed even on error.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the connection still closes once the calls complete.
    pub async fn close(&self) -> Result<(), Error> {
        self.inner.close().await
    }

    /// Subscribes to changes to the value of `key`, which the daemon polls periodically.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidInput`](crate::ErrorKind::InvalidInput) if the key ends in a dot, as a
    /// [prefix](Self::watch_keys) does, or holds a client's process name, because tracking such a key
    /// corrupts corosync's memory. Also fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future cancels the subscription.
    pub async fn watch(
        &self,
        key: impl TryInto<Key, Error = impl Into<Box<dyn std::error::Error + Send + Sync>>>,
    ) -> Result<StatsChanges, Error> {
        let key = key_of(key)?;
        if key.as_str().ends_with('.') {
            let problem = "no statistic ends in a dot; use `watch_keys` for a prefix";
            return Err(Error::invalid_input(problem).with_context(key));
        }
        self.track(Target::Key(key), ChangeKinds::MODIFY).await
    }

    /// Subscribes to the creation and deletion of keys that start with `prefix`.
    ///
    /// corosync does not report changes to their values. It reports nothing for the prefix
    /// `stats.schedmiss.`, but [`watch`](Self::watch) works on one such key.
    ///
    /// corosync also omits the deletion of a key that any program's listing is passing at that moment,
    /// and nothing tells a subscriber so. A client of the daemon has many keys, so take the deletion of
    /// any of them as its end.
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

    /// Waits for a connection, selects the statistics map once per connection, and returns the
    /// epoch.
    async fn select_map(&self) -> Result<Epoch, Error> {
        let epoch = connected(&self.inner).await?;
        if *self.selected.lock().unwrap_or_else(PoisonError::into_inner) == Some(epoch) {
            return Ok(epoch);
        }
        let request = Request::SetCurrentMap(SetCurrentMap { map: Map::Stats });
        match self.inner.send_in(epoch, request).await {
            // The daemon refuses to switch maps while a subscription or an iteration is open. The
            // statistics map was already selected when that was opened.
            Err(error) if error.status() == Some(CsError::Busy) => {}
            Err(error) if error.status() == Some(CsError::NotExist) => {
                return Err(Error::not_supported("SET_CURRENT_MAP", "it requires corosync 3.0"));
            }
            selected => selected?,
        }
        *self.selected.lock().unwrap_or_else(PoisonError::into_inner) = Some(epoch);
        Ok(epoch)
    }

    async fn track(&self, target: Target, kinds: ChangeKinds) -> Result<StatsChanges, Error> {
        let topic = Topic::new(Map::Stats, target, kinds).map_err(Error::invalid_input)?;
        Ok(StatsChanges { reader: self.inner.subscribe(topic, Begin::Now).await? })
    }
}

impl From<qbipc::engine::Client<Cmap>> for Stats {
    fn from(inner: Connection) -> Self {
        Self { inner, selected: Arc::default() }
    }
}

impl fmt::Debug for Stats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stats").field("inner", &self.inner).finish_non_exhaustive()
    }
}

/// The statistics that [`Stats::clear`] resets.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Cleared {
    /// Link statistics (`stats.knet.`).
    Knet,
    /// Client statistics (`stats.ipcs.`).
    Ipc,
    /// Membership protocol statistics (`stats.srp.` and `stats.pg.`).
    Totem,
    /// Scheduling delays (`stats.schedmiss.`).
    SchedMiss,
    /// All statistics.
    All,
}

impl Cleared {
    fn key(self) -> Result<Key, InvalidKey> {
        Key::new(match self {
            Self::Knet => "stats.clear.knet",
            Self::Ipc => "stats.clear.ipc",
            Self::Totem => "stats.clear.totem",
            Self::SchedMiss => "stats.clear.schedmiss",
            Self::All => "stats.clear.all",
        })
    }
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
