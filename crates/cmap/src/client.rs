use std::future::poll_fn;
use std::task::{Poll, ready};
use std::time::Duration;

use futures_util::StreamExt;
use quorate_codec::cmap::adjust_int::AdjustInt;
use quorate_codec::cmap::delete::Delete;
use quorate_codec::cmap::set::Set;
use quorate_codec::cmap::{Cmap, Key, Prefix, Request, Value};
use quorate_codec::qb::CsError;

use crate::get::{Rooms, get};
use crate::iterate::Connection;
use crate::keys::{Entry, Keys, entries};
use crate::pipeline::{DEPTH, Pipeline, start};
use crate::{Builder, Error, FromValue};

/// A client of the cmap service of the local corosync: its configuration and state.
///
/// Clones share the connection. It is closed, without blocking, when the last clone and all streams
/// made by it are dropped.
///
/// Keys and prefixes are passed as [`Key`] and [`Prefix`] or as text; malformed text is reported as
/// [`InvalidInput`](crate::ErrorKind::InvalidInput).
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
/// # Deadlines
///
/// Every call has one: [`Builder::call_timeout`], or that of [`with_timeout`](Self::with_timeout).
///
/// # Cancel safety
///
/// The future of any call may be dropped at any time. A request that was not sent by then never is;
/// the reply to one that was is discarded when it arrives.
///
/// # Panics
///
/// If a call with a deadline is polled in a runtime without timers, other than the one the client was
/// made in. `enable_all` of tokio's builder enables them.
#[derive(Clone)]
#[doc(alias = "cmap_handle_t")]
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
    /// Dropping the future closes what was opened.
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

    /// Returns a builder, to set where to connect and how the client behaves.
    pub fn builder() -> Builder {
        Builder::new()
    }

    /// Reads the value of a key, as a [`Value`] or as any type that implements [`FromValue`].
    ///
    /// GET, request id 2; twice if the value has more than 512 bytes.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: there is no such key.
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput): the key is malformed, or the value does
    ///   not fit the type; see [`WrongType`](crate::WrongType).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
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
        let value = get(&self.inner, None, key.clone(), Rooms::Growing).await?;
        T::from_value(value).map_err(|error| Error::invalid_input(error).with_context(key))
    }

    /// Reads the value of a key, as [`get`](Self::get) does; `None` if there is no such key.
    ///
    /// # Errors
    ///
    /// As [`get`](Self::get).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    pub async fn find<T: FromValue>(
        &self,
        key: impl TryInto<Key, Error = impl Into<InvalidInput>>,
    ) -> Result<Option<T>, Error> {
        match self.get(key).await {
            Err(error) if error.status() == Some(CsError::NotExist) => Ok(None),
            value => value.map(Some),
        }
    }

    /// The values of those of the keys that exist.
    pub(crate) async fn present(&self, keys: Vec<String>) -> Result<Vec<Entry>, Error> {
        let mut keys = keys.into_iter();
        let (mut values, mut present) = (Pipeline::new(), Vec::new());
        poll_fn(|cx| {
            loop {
                while values.len() < DEPTH {
                    let Some(key) = keys.next() else { break };
                    let (client, key) =
                        (self.clone(), Key::new(&key).map_err(Error::invalid_input)?);
                    values.push_back(start(async move { (client.find(&key).await, key) }, cx));
                }
                match ready!(values.poll_next_unpin(cx)) {
                    Some((value, key)) => present.extend(value?.map(|value| Entry { key, value })),
                    None => return Poll::Ready(Ok(())),
                }
            }
        })
        .await?;
        Ok(present)
    }

    /// Sets the value of a key, and with it its type. If it has that value already, nothing changes, and
    /// no change is announced.
    ///
    /// SET, request id 0.
    ///
    /// # Errors
    ///
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput): the key is malformed, or the value has more
    ///   than 16 384 bytes, is a string with a NUL, or of an unknown type.
    /// - [`CsError::Access`]: the daemon reserves this key.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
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
        let set = Set::new(key_of(key)?, value.into()).map_err(Error::invalid_input)?;
        self.inner.send(Request::Set(set)).await
    }

    /// Removes a key.
    ///
    /// DELETE, request id 1.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: there is no such key.
    /// - [`CsError::Access`]: the daemon reserves this key.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "cmap_delete")]
    pub async fn delete(
        &self,
        key: impl TryInto<Key, Error = impl Into<InvalidInput>>,
    ) -> Result<(), Error> {
        self.inner.send(Request::Delete(Delete { key: key_of(key)? })).await
    }

    /// Adds `step` to an integer. The daemon's addition wraps around.
    ///
    /// ADJUST_INT, request id 3.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: there is no such key.
    /// - [`CsError::InvalidParam`]: its value is not an integer.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "cmap_inc")]
    #[doc(alias = "cmap_dec")]
    pub async fn adjust(
        &self,
        key: impl TryInto<Key, Error = impl Into<InvalidInput>>,
        step: i32,
    ) -> Result<(), Error> {
        self.inner.send(Request::AdjustInt(AdjustInt { key: key_of(key)?, step })).await
    }

    /// Lists the keys that begin with a prefix, as a stream; `""` for all. Several requests are in
    /// flight at a time.
    ///
    /// The daemon is asked for all its keys, of which this picks some: corosync mixes up the prefixes of
    /// iterations with other requests of the same connection.
    ///
    /// ITER_INIT, ITER_NEXT, ITER_FINALIZE, request ids 4 to 6.
    ///
    /// # Errors
    ///
    /// If there is no answer before the deadline, or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the daemon ends the iteration.
    #[doc(alias = "cmap_iter_init")]
    #[doc(alias = "cmap_iter_finalize")]
    pub async fn keys(
        &self,
        prefix: impl TryInto<Prefix, Error = impl Into<InvalidInput>>,
    ) -> Result<Keys, Error> {
        Keys::start(&self.inner, None, prefix_of(prefix)?).await
    }

    /// Reads the keys that begin with a prefix, with their values; `""` for all. A key that is
    /// deleted meanwhile may be left out.
    ///
    /// # Errors
    ///
    /// As [`keys`](Self::keys).
    ///
    /// # Cancel safety
    ///
    /// As [`keys`](Self::keys).
    pub async fn entries(
        &self,
        prefix: impl TryInto<Prefix, Error = impl Into<InvalidInput>>,
    ) -> Result<Vec<Entry>, Error> {
        entries(&self.inner, None, prefix_of(prefix)?, Rooms::Growing).await
    }

    /// Returns a handle to the same connection whose calls use `timeout`; `None` disables the
    /// deadline.
    #[must_use]
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { inner: self.inner.with_timeout(timeout) }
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
