use std::pin::Pin;
use std::task::{Context, Poll};

use futures_core::Stream;
use qbipc::engine::Epoch;
use quorate_codec::cmap::iter::{IterInit, KeyInfo};
use quorate_codec::cmap::{Key, Prefix, Reply, Request, Value};

use crate::Error;
use crate::connection::Connection;
use crate::get::{Rooms, get_all};

/// The most keys in one listing.
const MAX_KEYS: usize = 1_000_000;

/// A [`Stream`] of keys, in byte order.
///
/// Created by [`Client::keys`](crate::Client::keys) and [`Stats::keys`](crate::Stats::keys), which
/// read all of them. The stream holds nothing in the daemon, and never waits or fails.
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
/// let mut keys = client.keys("runtime.members.").await?;
/// while let Some(found) = keys.next().await {
///     let found = found?;
///     println!("{}: {:?}, {} bytes", found.key, found.value_type, found.value_len);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[doc(alias = "cmap_iter_handle_t")]
pub struct Keys {
    inner: std::vec::IntoIter<KeyInfo>,
}

/// A key and its value.
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub struct Entry {
    /// The key.
    pub key: Key,
    /// Its value.
    pub value: Value,
}

impl Keys {
    /// Lists the keys that start with `prefix`, on the connection of `epoch`.
    pub(crate) async fn read(
        connection: &Connection,
        epoch: Epoch,
        prefix: Prefix,
    ) -> Result<Self, Error> {
        let open = Request::IterInit(IterInit { prefix: prefix.clone() });
        let replies = connection.iterate_in(epoch, open, MAX_KEYS + 1).await?;
        if replies.len() > MAX_KEYS {
            let prefix = prefix.as_str();
            let problem =
                format!("more than {MAX_KEYS} keys start with `{prefix}`; list a longer prefix");
            return Err(Error::invalid_input(problem));
        }
        let key_of = |reply| match reply {
            Reply::IterNext(found) => Ok(found),
            _ => Err(Error::unexpected_reply("ITER_NEXT")),
        };
        let mut keys = replies.into_iter().map(key_of).collect::<Result<Vec<_>, _>>()?;
        // A key that is added meanwhile can split a node of libqb's trie. The iterator then repeats a
        // key, or leaves its prefix.
        keys.retain(|found| found.key.as_str().starts_with(prefix.as_str()));
        keys.dedup_by(|one, other| one.key == other.key);
        Ok(Self { inner: keys.into_iter() })
    }

    /// Returns the next key, or `None` after the last.
    ///
    /// # Errors
    ///
    /// This never fails.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    #[doc(alias = "cmap_iter_next")]
    pub async fn next(&mut self) -> Option<Result<KeyInfo, Error>> {
        futures_util::StreamExt::next(self).await
    }

    /// Collects the remaining keys.
    ///
    /// # Errors
    ///
    /// This never fails.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future drops the keys.
    pub async fn collect(mut self) -> Result<Vec<Key>, Error> {
        let mut keys = Vec::with_capacity(self.inner.len());
        while let Some(found) = self.next().await {
            keys.push(found?.key);
        }
        Ok(keys)
    }
}

impl Stream for Keys {
    type Item = Result<KeyInfo, Error>;

    fn poll_next(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        Poll::Ready(self.get_mut().inner.next().map(Ok))
    }
}

/// Reads the keys that start with `prefix` and their values, on the connection of `epoch`. Skips a
/// key that is deleted before its value is read.
pub(crate) async fn entries(
    connection: &Connection,
    epoch: Epoch,
    prefix: Prefix,
    rooms: Rooms,
) -> Result<Vec<Entry>, Error> {
    let keys = Keys::read(connection, epoch, prefix).await?.collect().await?;
    get_all(connection, Some(epoch), keys, rooms).await
}
