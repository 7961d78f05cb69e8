use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_core::Stream;
use futures_util::StreamExt;
use qbipc::engine::Epoch;
use quorate_codec::cmap::iter::KeyInfo;
use quorate_codec::cmap::{Key, Prefix, Value};
use quorate_codec::qb::CsError;

use crate::Error;
use crate::get::{Rooms, get};
use crate::iterate::{Connection, Iterate};
use crate::pipeline::{DEPTH, Pipeline, start};

/// A [`Stream`] of keys, in byte order.
///
/// Created by [`Client::keys`](crate::Client::keys) and [`Stats::keys`](crate::Stats::keys). The
/// stream is not a snapshot: a key added during the iteration is yielded only if it sorts after the
/// current position. Dropping the stream releases the daemon's iterator.
///
/// Do not keep an unfinished stream: across reloads, it [can crash corosync](crate::Client::keys).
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
    inner: Iterate,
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
    pub(crate) async fn start(
        connection: &Connection,
        epoch: Option<Epoch>,
        prefix: Prefix,
    ) -> Result<Self, Error> {
        Ok(Self { inner: Iterate::start(connection, epoch, prefix).await? })
    }

    /// Returns the next key, or `None` at the end of the iteration.
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the connection is lost. An error ends the stream.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. No key is lost if the future is dropped.
    #[doc(alias = "cmap_iter_next")]
    pub async fn next(&mut self) -> Option<Result<KeyInfo, Error>> {
        poll_fn(|cx| self.inner.poll_next(cx)).await
    }

    /// Collects the remaining keys.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`next`](Self::next).
    ///
    /// # Cancel safety
    ///
    /// Dropping the future ends the iteration.
    pub async fn collect(mut self) -> Result<Vec<Key>, Error> {
        let mut keys = Vec::new();
        while let Some(key) = self.next().await {
            keys.push(key?.key);
        }
        Ok(keys)
    }
}

impl Stream for Keys {
    type Item = Result<KeyInfo, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().inner.poll_next(cx)
    }
}

/// Reads the keys that start with `prefix` and their values, all on the same connection. Skips a
/// key that is deleted before its value is read.
pub(crate) async fn entries(
    connection: &Connection,
    epoch: Option<Epoch>,
    prefix: Prefix,
    rooms: Rooms,
) -> Result<Vec<Entry>, Error> {
    let mut keys = Iterate::start(connection, epoch, prefix).await?;
    let epoch = Some(keys.epoch());
    let mut has_keys = true;
    let mut values: Pipeline<(Key, Result<Value, Error>)> = Pipeline::new();
    let mut entries = Vec::new();
    poll_fn(|cx| {
        loop {
            while has_keys && values.len() < DEPTH {
                match keys.poll_next(cx) {
                    Poll::Ready(Some(found)) => {
                        let (connection, key) = (connection.clone(), found?.key);
                        let value = async move {
                            let value = get(&connection, epoch, key.clone(), rooms).await;
                            (key, value)
                        };
                        values.push_back(start(value, cx));
                    }
                    Poll::Ready(None) => has_keys = false,
                    Poll::Pending => break,
                }
            }
            match values.poll_next_unpin(cx) {
                Poll::Ready(Some((key, Ok(value)))) => entries.push(Entry { key, value }),
                Poll::Ready(Some((_, Err(error)))) => match error.status() {
                    Some(CsError::NotExist) => {}
                    _ => return Poll::Ready(Err(error)),
                },
                Poll::Ready(None) if !has_keys => return Poll::Ready(Ok(())),
                Poll::Ready(None) | Poll::Pending => return Poll::Pending,
            }
        }
    })
    .await?;
    Ok(entries)
}
