use std::time::Duration;

use quorate_codec::cmap::adjust_int::AdjustInt;
use quorate_codec::cmap::delete::Delete;
use quorate_codec::cmap::set::Set;
use quorate_codec::cmap::{Cmap, Key, Map, Prefix, Request, Value};
use quorate_codec::qb::CsError;

use crate::changes::Changes;
use crate::connection::{Connection, connected};
use crate::get::{Rooms, explain, get};
use crate::keys::{Entry, Keys, entries};
use crate::node_list::{Former, NodeListReader};
use crate::nodes::Nodes;
use crate::nodes_watch::NodesWatch;
use crate::{Builder, Error, FromValue, Watched};

/// A client for the local corosync's cmap service, which holds its configuration and state.
///
/// Clones share one connection. It closes, without blocking, once all clones and their streams have
/// been dropped.
///
/// Methods accept a [`Key`], a [`Prefix`] or a string. An invalid string fails with
/// [`InvalidInput`](crate::ErrorKind::InvalidInput).
///
/// # Examples
///
/// ```
/// use corosync_cmap::Client;
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.name_of(ServiceName::Cmap)).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// client.set("example.limit", 250u32).await?;
/// let limit: u64 = client.get("example.limit").await?;
/// let name: Option<String> = client.find("example.name").await?;
/// assert_eq!((limit, name), (250, None));
/// # Ok(())
/// # }
/// ```
///
/// # Timeouts
///
/// Every call has a timeout, set by [`Builder::call_timeout`] or
/// [`with_timeout`](Self::with_timeout).
///
/// # Cancel safety
///
/// The future of any call can be dropped at any time. A request that has not been sent is
/// discarded. One that has been sent may still be executed, and its reply is ignored.
///
/// # Panics
///
/// A call with a timeout panics if it is polled in a runtime that has no timers and is not the
/// runtime that created the client. Use `enable_all` on tokio's runtime builder.
#[derive(Clone)]
#[doc(alias = "cmap_handle_t")]
#[doc(alias = "Handle")]
#[doc(alias = "cmap_context_get")]
#[doc(alias = "cmap_context_set")]
pub struct Client {
    pub(crate) inner: Connection,
}

impl Client {
    /// Connects to the local corosync with the default settings.
    ///
    /// # Errors
    ///
    /// See [`Builder::connect`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future closes the connection.
    ///
    /// # Panics
    ///
    /// See [`Builder::connect`].
    #[doc(alias = "cmap_initialize")]
    #[doc(alias = "cmap_initialize_map")]
    #[doc(alias = "CMAP_MAP_DEFAULT")]
    #[doc(alias = "CMAP_MAP_ICMAP")]
    pub async fn connect() -> Result<Self, Error> {
        Self::builder().connect().await
    }

    /// Returns a [`Builder`] to configure and open a connection.
    pub fn builder() -> Builder {
        Builder::new()
    }

    /// Returns the value of `key`, as a [`Value`] or any other type that implements [`FromValue`].
    ///
    /// Sends `GET` (request id 2), twice for a value longer than 512 bytes.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`] if the key does not exist. Keys under `stats.` are read with
    ///   [`Stats`](crate::Stats).
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput) if the key is invalid, or the value
    ///   cannot be converted to `T`; see [`WrongType`](crate::WrongType).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "cmap_get")]
    #[doc(alias = "cmap_get_int8")]
    #[doc(alias = "cmap_get_uint8")]
    #[doc(alias = "cmap_get_int16")]
    #[doc(alias = "cmap_get_uint16")]
    #[doc(alias = "cmap_get_int32")]
    #[doc(alias = "cmap_get_uint32")]
    #[doc(alias = "cmap_get_int64")]
    #[doc(alias = "cmap_get_uint64")]
    #[doc(alias = "cmap_get_float")]
    #[doc(alias = "cmap_get_double")]
    #[doc(alias = "cmap_get_string")]
    pub async fn get<T: FromValue>(
        &self,
        key: impl TryInto<Key, Error = impl Into<InvalidInput>>,
    ) -> Result<T, Error> {
        let key = key_of(key)?;
        self.read(&key).await.map_err(|error| explain(error, &key, Map::Icmap))
    }

    /// Returns the value of `key`, or `None` if the key does not exist.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`get`](Self::get), except for a missing key.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    pub async fn find<T: FromValue>(
        &self,
        key: impl TryInto<Key, Error = impl Into<InvalidInput>>,
    ) -> Result<Option<T>, Error> {
        let key = key_of(key)?;
        match self.read(&key).await {
            Ok(value) => Ok(Some(value)),
            Err(error) if error.status() == Some(CsError::NotExist) => Ok(None),
            Err(error) => Err(error.with_context(key)),
        }
    }

    async fn read<T: FromValue>(&self, key: &Key) -> Result<T, Error> {
        let value = get(&self.inner, None, key.clone(), Rooms::Growing).await?;
        T::from_value(value).map_err(Error::invalid_input)
    }

    /// Sets the value and type of `key`.
    ///
    /// Setting a key to its current value has no effect and notifies no subscribers. Sends `SET`
    /// (request id 0).
    ///
    /// # Errors
    ///
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput) if the key is invalid, or the value is
    ///   longer than 16 384 bytes, is a string that contains a NUL, or has an unknown type.
    /// - [`CsError::Access`] if the key is read-only.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "cmap_set")]
    #[doc(alias = "cmap_set_int8")]
    #[doc(alias = "cmap_set_uint8")]
    #[doc(alias = "cmap_set_int16")]
    #[doc(alias = "cmap_set_uint16")]
    #[doc(alias = "cmap_set_int32")]
    #[doc(alias = "cmap_set_uint32")]
    #[doc(alias = "cmap_set_int64")]
    #[doc(alias = "cmap_set_uint64")]
    #[doc(alias = "cmap_set_float")]
    #[doc(alias = "cmap_set_double")]
    #[doc(alias = "cmap_set_string")]
    pub async fn set(
        &self,
        key: impl TryInto<Key, Error = impl Into<InvalidInput>>,
        value: impl Into<Value>,
    ) -> Result<(), Error> {
        let key = key_of(key)?;
        let about = |error: Error| error.with_context(&key);
        let set =
            Set::new(key.clone(), value.into()).map_err(Error::invalid_input).map_err(about)?;
        self.inner.send(Request::Set(set)).await.map_err(about)
    }

    /// Deletes `key`.
    ///
    /// Sends `DELETE` (request id 1).
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`] if the key does not exist.
    /// - [`CsError::Access`] if the key is read-only.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "cmap_delete")]
    pub async fn delete(
        &self,
        key: impl TryInto<Key, Error = impl Into<InvalidInput>>,
    ) -> Result<(), Error> {
        let key = key_of(key)?;
        let request = Request::Delete(Delete { key: key.clone() });
        self.inner.send(request).await.map_err(|error| error.with_context(key))
    }

    /// Adds `step` to the integer value of `key`, wrapping on overflow.
    ///
    /// Sends `ADJUST_INT` (request id 3).
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`] if the key does not exist.
    /// - [`CsError::InvalidParam`] if its value is not an integer.
    /// - [`CsError::Access`] if the key is read-only.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "cmap_inc")]
    #[doc(alias = "cmap_dec")]
    pub async fn adjust(
        &self,
        key: impl TryInto<Key, Error = impl Into<InvalidInput>>,
        step: i32,
    ) -> Result<(), Error> {
        let key = key_of(key)?;
        let request = Request::AdjustInt(AdjustInt { key: key.clone(), step });
        self.inner.send(request).await.map_err(|error| error.with_context(key))
    }

    /// Lists the keys that start with `prefix`. An empty prefix matches every key.
    ///
    /// The client reads all of them at once, even if the future is not polled meanwhile. The result is
    /// not a snapshot: a key that is added during the call may be omitted. Sends `ITER_INIT`,
    /// pipelined `ITER_NEXT` requests and `ITER_FINALIZE` (ids 4 to 6).
    ///
    /// List no more than you need. While any program's listing passes a key, corosync delays that key's
    /// deletion: it then loses a value that was set since, or crashes if the key is deleted again, as
    /// `nodelist.local_node_pos` is by simultaneous reloads. Keys outside the prefix are not affected.
    ///
    /// # Errors
    ///
    /// Fails if the daemon sends no keys for the call timeout, the client is closed, or more than
    /// 1 000 000 keys match.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future releases the daemon's iterator.
    #[doc(alias = "cmap_iter_init")]
    #[doc(alias = "cmap_iter_finalize")]
    pub async fn keys(
        &self,
        prefix: impl TryInto<Prefix, Error = impl Into<InvalidInput>>,
    ) -> Result<Keys, Error> {
        let prefix = prefix_of(prefix)?;
        Keys::read(&self.inner, connected(&self.inner).await?, prefix).await
    }

    /// Returns the keys that start with `prefix`, with their values.
    ///
    /// An empty prefix matches every key. A key that is deleted during the call may be omitted.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`keys`](Self::keys).
    ///
    /// # Cancel safety
    ///
    /// See [`keys`](Self::keys).
    pub async fn entries(
        &self,
        prefix: impl TryInto<Prefix, Error = impl Into<InvalidInput>>,
    ) -> Result<Vec<Entry>, Error> {
        let prefix = prefix_of(prefix)?;
        entries(&self.inner, connected(&self.inner).await?, prefix, Rooms::Growing).await
    }

    /// Returns a handle to the same connection with a different call timeout.
    ///
    /// `None` disables the timeout.
    #[must_use]
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { inner: self.inner.with_timeout(timeout) }
    }

    /// Subscribes to changes to the selected keys.
    ///
    /// Changes made after this method returns are reported. To start with the current values, use
    /// [`Watched::with_current`]. Sends `TRACK_ADD` (request id 7).
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed. Returns
    /// [`InvalidInput`](crate::ErrorKind::InvalidInput) if `watched`:
    ///
    /// - is a string that is not a key, or that ends in a dot, as a [prefix](Self::watch_prefix) does;
    /// - covers `quorum.cancel_wait_for_all`, without [`Watched::allow_daemon_crash`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future cancels the subscription.
    #[doc(alias = "cmap_track_add")]
    pub async fn watch(&self, watched: impl Into<Watched>) -> Result<Changes, Error> {
        Changes::start(self, watched.into()).await
    }

    /// Subscribes to changes to all keys that start with `prefix`.
    ///
    /// # Errors
    ///
    /// Returns the errors of [`watch`](Self::watch), or [`ErrorKind::InvalidInput`](crate::ErrorKind::InvalidInput) if the prefix
    /// is invalid.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future cancels the subscription.
    pub async fn watch_prefix(
        &self,
        prefix: impl TryInto<Prefix, Error = impl Into<Box<dyn std::error::Error + Send + Sync>>>,
    ) -> Result<Changes, Error> {
        self.watch(prefix_of(prefix)?).await
    }

    /// Returns the [configured nodes](Self::configured_nodes), and every other node that has been a
    /// member since the daemon started.
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`keys`](Self::keys).
    pub async fn nodes(&self) -> Result<Nodes, Error> {
        NodeListReader::read_nodes(self, Former::Included).await
    }

    /// Returns the nodes that the daemon is configured with, and their runtime state.
    ///
    /// A reload that corosync refuses still deletes the keys that the file lacked, until a reload
    /// succeeds. This method then briefly opens a second connection, and finds the deleted nodes in
    /// knet's statistics, without their names, addresses and votes. Where it cannot, as with udpu, it
    /// adds only those that are members, and [`Nodes::is_complete`] returns `false`.
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`keys`](Self::keys).
    pub async fn configured_nodes(&self) -> Result<Nodes, Error> {
        NodeListReader::read_nodes(self, Former::Omitted).await
    }

    /// Creates a [`NodesWatch`] and waits for the initial list of nodes.
    ///
    /// With [`Builder::reconnect`](crate::Builder::reconnect) the watch survives daemon restarts,
    /// during which the state is [`NodesState::Unknown`](crate::NodesState::Unknown). Set
    /// [`Builder::keep_alive`](crate::Builder::keep_alive) to detect a paused daemon, which sends
    /// no notifications.
    ///
    /// A change that a reload makes is reported [about 250 ms later](NodesWatch#reloads).
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future cancels the subscription.
    pub async fn watch_nodes(&self) -> Result<NodesWatch, Error> {
        NodesWatch::start(self).await
    }
}

qbipc::client_methods! {
    impl Client {
        #[doc(alias = "cmap_fd_get")]
        event_fd;
        #[doc(alias = "cmap_finalize")]
        close;
    }
}

impl From<qbipc::engine::Client<Cmap>> for Client {
    fn from(inner: Connection) -> Self {
        Self { inner }
    }
}

type InvalidInput = Box<dyn std::error::Error + Send + Sync>;

pub(crate) fn key_of(
    key: impl TryInto<Key, Error = impl Into<InvalidInput>>,
) -> Result<Key, Error> {
    key.try_into().map_err(Error::invalid_input)
}

pub(crate) fn prefix_of(
    prefix: impl TryInto<Prefix, Error = impl Into<InvalidInput>>,
) -> Result<Prefix, Error> {
    prefix.try_into().map_err(Error::invalid_input)
}
