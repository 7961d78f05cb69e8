use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use qbipc::engine::Epoch;
use quorate_codec::cmap::set::Set;
use quorate_codec::cmap::set_current_map::SetCurrentMap;
use quorate_codec::cmap::{Cmap, InvalidKey, Key, Map, Prefix, Request, Value};
use quorate_codec::qb::CsError;

use crate::client::{key_of, prefix_of};
use crate::get::{Rooms, get};
use crate::iterate::{Connection, wait};
use crate::keys::{Entry, Keys, entries};
use crate::{Error, FromValue, StatsBuilder};

/// A client for the local corosync's statistics.
///
/// The statistics are a separate map, so they need their own connection, which clones share.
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
    pub(crate) inner: Connection,
    /// The connection on which the map was chosen.
    chosen: Arc<Mutex<Option<Epoch>>>,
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
        let epoch = self.choose().await?;
        let value = get(&self.inner, Some(epoch), key.clone(), Rooms::Large).await?;
        T::from_value(value).map_err(|error| Error::invalid_input(error).with_context(key))
    }

    /// Returns a stream of the keys that start with `prefix`. An empty prefix matches every key.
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
        let epoch = self.choose().await?;
        Keys::start(&self.inner, Some(epoch), prefix).await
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
        let epoch = self.choose().await?;
        entries(&self.inner, Some(epoch), prefix, Rooms::Large).await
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
        let epoch = self.choose().await?;
        self.inner.send_in(epoch, Request::Set(set)).await
    }

    /// Returns a handle to the same connection with a different call timeout.
    ///
    /// `None` disables the timeout.
    #[must_use]
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { inner: self.inner.with_timeout(timeout), chosen: Arc::clone(&self.chosen) }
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

    /// Chooses the map of the statistics, once for each connection; waits for one.
    async fn choose(&self) -> Result<Epoch, Error> {
        let epoch = match self.inner.epoch() {
            Some(epoch) => epoch,
            None => wait(&self.inner).await?,
        };
        if *self.chosen.lock().unwrap_or_else(PoisonError::into_inner) == Some(epoch) {
            return Ok(epoch);
        }
        let choose = Request::SetCurrentMap(SetCurrentMap { map: Map::Stats });
        match self.inner.send_in(epoch, choose).await {
            // While anything is tracked or listed; that began with choosing the map.
            Err(error) if error.status() == Some(CsError::Busy) => {}
            Err(error) if error.status() == Some(CsError::NotExist) => {
                return Err(Error::not_supported("SET_CURRENT_MAP", "it requires corosync 3.0"));
            }
            chosen => chosen?,
        }
        *self.chosen.lock().unwrap_or_else(PoisonError::into_inner) = Some(epoch);
        Ok(epoch)
    }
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

impl From<qbipc::engine::Client<Cmap>> for Stats {
    fn from(inner: Connection) -> Self {
        Self { inner, chosen: Arc::default() }
    }
}

impl fmt::Debug for Stats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stats").field("inner", &self.inner).finish_non_exhaustive()
    }
}
