use std::fmt;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use futures_core::Stream;
use qbipc::engine::{Begin, Epoch, Item, LossReason, Reader};
use quorate_codec::cmap::{
    ChangeKind, ChangeKinds, Cmap, Event as Wire, InvalidKey, Key, Map, Notify, Prefix, Target,
    Topic, Value,
};
use quorate_codec::qb::CsError;
use quorate_support::timer::Timer;
use tracing::debug;

use crate::get::{Rooms, get};
use crate::keys::{Entry, entries};
use crate::{Client, Error, ErrorKind};

/// The delay before repeating a read that failed [transiently](is_transient).
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(100);

pub(crate) fn is_transient(error: &Error) -> bool {
    error.is_retryable() || matches!(error.kind(), ErrorKind::Timeout | ErrorKind::Lost)
}

/// Selects the keys and the kinds of change that [`Client::watch`] reports.
///
/// # Examples
///
/// ```
/// use corosync_cmap::{ChangeKinds, Watched};
///
/// let members = Watched::prefix("runtime.members.")?;
/// let token = Watched::key("totem.token")?.kinds(ChangeKinds::MODIFY);
/// # Ok::<(), corosync_cmap::InvalidKey>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Watched {
    /// `None` if converted from text that is not a key.
    target: Option<Target>,
    kinds: ChangeKinds,
}

/// An event yielded by [`Changes`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Event {
    /// A watched key changed.
    #[doc(alias = "cmap_notify_fn_t")]
    Changed(Change),
    /// The reader fell behind, and the oldest changes were dropped. The newest ones follow.
    Lagged {
        /// The number of dropped changes.
        missed: u64,
        /// The current values of the watched keys. They may already reflect the changes that
        /// follow.
        now: Vec<Entry>,
    },
    /// The connection was lost, so changes may be missed.
    ///
    /// Yielded only if [`Builder::reconnect`](crate::Builder::reconnect) is set.
    Lost {
        /// The cause of the disconnection.
        reason: LossReason,
    },
    /// The connection was restored, and changes resume.
    Restored {
        /// The current values of the watched keys. They may already reflect the changes that
        /// follow. A key that is missing was deleted, or was not set again after the daemon
        /// restarted.
        now: Vec<Entry>,
    },
}

/// A change to a key.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
#[doc(alias = "cmap_notify_value")]
pub struct Change {
    /// The key that changed.
    pub key: Key,
    /// Whether the key was added, modified or deleted.
    pub kind: ChangeKind,
    /// The previous value. `None` for a new key, and for some of the daemon's own counters.
    pub old: Option<Value>,
    /// The new value, or `None` if the key was deleted.
    pub new: Option<Value>,
}

/// A [`Stream`] of changes to a key, or to all keys with a prefix.
///
/// Created by [`Client::watch`]; any number of streams can share one client. When the client
/// closes, the stream yields the reason as an error, then `None`. Dropping the stream unsubscribes.
///
/// Up to [`event_capacity`](crate::Builder::event_capacity) changes are buffered. Beyond that, the
/// oldest are replaced by an [`Event::Lagged`]. If the connection ends before its values can be read, the
/// newer changes are dropped too, so that [`Event::Lost`] or the error marks the gap.
///
/// # Examples
///
/// ```
/// use corosync_cmap::{Client, Event, Watched};
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.name_of(ServiceName::Cmap)).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// let mut watch = client.watch(Watched::prefix("example.")?).await?;
/// client.set("example.limit", 250u32).await?;
/// if let Some(Event::Changed(change)) = watch.next().await.transpose()? {
///     println!("{}: {:?} -> {:?}", change.key, change.old, change.new);
/// }
/// # Ok(())
/// # }
/// ```
///
/// # Panics
///
/// Rereading the values can panic in a tokio runtime that does not have time enabled.
#[doc(alias = "cmap_track_handle_t")]
#[must_use = "watching stops when this is dropped"]
pub struct Changes {
    client: Client,
    reader: Reader<Cmap>,
    target: Target,
    /// Whether [`Event::Lost`] has been yielded, and [`Event::Restored`] has not followed yet.
    is_lost: bool,
    /// Whether changes were missed, and no event has reported that yet. Later changes are skipped.
    has_gap: bool,
    reading: Option<Reading>,
    backoff: Option<Timer>,
    has_ended: bool,
}

/// A read of the watched values that is in flight.
struct Reading {
    /// The number of changes that the reader missed; `None` after a reconnection.
    missed: Option<u64>,
    values: Values,
}

type Values = Pin<Box<dyn Future<Output = Result<Vec<Entry>, Error>> + Send + Sync>>;

impl Watched {
    /// Selects all changes to one key, which need not exist yet.
    ///
    /// # Errors
    ///
    /// Fails if the key is invalid.
    pub fn key(key: &str) -> Result<Self, InvalidKey> {
        Ok(Key::new(key)?.into())
    }

    /// Selects all changes to keys that start with `prefix`. An empty prefix matches every key.
    ///
    /// # Errors
    ///
    /// Fails if the prefix is invalid.
    #[doc(alias = "CMAP_TRACK_PREFIX")]
    pub fn prefix(prefix: &str) -> Result<Self, InvalidKey> {
        Ok(Prefix::new(prefix)?.into())
    }

    /// Restricts the selection to the given kinds of change.
    #[must_use]
    pub fn kinds(mut self, kinds: ChangeKinds) -> Self {
        self.kinds = kinds;
        self
    }

    pub(crate) async fn subscribe(self, client: &Client) -> Result<(Target, Reader<Cmap>), Error> {
        let target = self.target.ok_or_else(|| Error::invalid_input(InvalidKey))?;
        let topic =
            Topic::new(Map::Icmap, target.clone(), self.kinds).map_err(Error::invalid_input)?;
        Ok((target, client.inner.subscribe(topic, Begin::Now).await?))
    }
}

impl From<Key> for Watched {
    fn from(key: Key) -> Self {
        Self { target: Some(Target::Key(key)), kinds: ChangeKinds::all() }
    }
}

/// Selects one key. If the key is invalid, [`Client::watch`] returns [`ErrorKind::InvalidInput`].
impl From<&str> for Watched {
    fn from(key: &str) -> Self {
        Self { target: Key::new(key).ok().map(Target::Key), kinds: ChangeKinds::all() }
    }
}

impl From<String> for Watched {
    fn from(key: String) -> Self {
        key.as_str().into()
    }
}

impl From<&String> for Watched {
    fn from(key: &String) -> Self {
        key.as_str().into()
    }
}

impl From<Prefix> for Watched {
    fn from(prefix: Prefix) -> Self {
        Self { target: Some(Target::Prefix(prefix)), kinds: ChangeKinds::all() }
    }
}

impl Changes {
    pub(crate) async fn start(client: &Client, watched: Watched) -> Result<Self, Error> {
        let (target, reader) = watched.subscribe(client).await?;
        Ok(Self {
            client: client.clone(),
            reader,
            target,
            is_lost: false,
            has_gap: false,
            reading: None,
            backoff: None,
            has_ended: false,
        })
    }

    /// Receives the next event, or `None` if the stream has ended.
    ///
    /// # Errors
    ///
    /// Yields at most one error, then `None`: [`Closed`](crate::ErrorKind::Closed) if the client is
    /// closed, or [`Refused`](crate::ErrorKind::Refused) if the daemon rejects the subscription
    /// after a reconnection or permanently refuses to read the watched values.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. No event is lost if the future is dropped.
    #[doc(alias = "cmap_dispatch")]
    #[doc(alias = "dispatch")]
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        poll_fn(|cx| self.poll_event(cx)).await
    }

    /// Unsubscribes and waits for the daemon to confirm.
    ///
    /// Sends `TRACK_DELETE` (request id 8).
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed. The subscription ends even on error.
    ///
    /// # Cancel safety
    ///
    /// The subscription ends even if the future is dropped.
    #[doc(alias = "cmap_track_delete")]
    pub async fn stop(self) -> Result<(), Error> {
        self.reader.stop().await
    }

    /// Returns the next event if one is ready, without waiting.
    ///
    /// This polls the connection itself, so it works with [`Client::event_fd`] while the runtime is not
    /// running. [`Event::Lagged`] and [`Event::Restored`] take several calls, since they carry freshly
    /// read values; the descriptor becomes readable again after a backoff of up to 100 ms.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`next`](Self::next).
    pub fn try_next(&mut self) -> Result<Option<Event>, Error> {
        while !self.has_ended {
            let event = if let Some(reading) = &mut self.reading {
                self.reader.catch_up();
                let polled = reading.values.as_mut().poll(&mut Context::from_waker(Waker::noop()));
                self.reader.snooze_event_fd(polled.is_pending());
                let Poll::Ready(values) = polled else { break };
                self.finish_read(values)?
            } else {
                let Some(item) = self.reader.try_next()? else { break };
                self.handle(item)
            };
            if event.is_some() {
                return Ok(event);
            }
        }
        Ok(None)
    }

    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Event, Error>>> {
        while !self.has_ended {
            if let Some(backoff) = &mut self.backoff {
                ready!(backoff.poll_elapsed(cx));
                self.backoff = None;
            }
            let event = if let Some(reading) = &mut self.reading {
                let values = ready!(reading.values.as_mut().poll(cx));
                let event = self.finish_read(values)?;
                self.backoff = self.reading.is_some().then(|| Timer::after(RETRY_DELAY));
                event
            } else {
                let Some(item) = ready!(Pin::new(&mut self.reader).poll_next(cx)?) else { break };
                self.handle(item)
            };
            if let Some(event) = event {
                return Poll::Ready(Some(Ok(event)));
            }
        }
        Poll::Ready(None)
    }

    fn handle(&mut self, item: Item<Wire>) -> Option<Event> {
        match item {
            Item::Event(Wire::Notify(notify)) if !self.has_gap => {
                return Some(Event::Changed(notify.into()));
            }
            Item::Event(_) => {}
            Item::Lagged { missed } => {
                self.has_gap = true;
                self.read(Some(missed));
            }
            // An outage lasts until the values have been read, and is reported once.
            Item::Lost { reason } => {
                self.has_gap = false;
                return (!std::mem::replace(&mut self.is_lost, true))
                    .then_some(Event::Lost { reason });
            }
            _ => self.read(None),
        }
        None
    }

    /// Turns the result of a read into an event, or starts another read.
    fn finish_read(&mut self, values: Result<Vec<Entry>, Error>) -> Result<Option<Event>, Error> {
        let missed = self.reading.take().and_then(|reading| reading.missed);
        self.has_gap &= values.is_err();
        match (values, missed) {
            (Ok(now), Some(missed)) => Ok(Some(Event::Lagged { missed, now })),
            (Ok(now), None) => {
                self.is_lost = false;
                Ok(Some(Event::Restored { now }))
            }
            // The reader reports the disconnection next, and a reconnection rereads all values.
            (Err(error), _) if error.kind() == ErrorKind::Lost || error.is_closed() => Ok(None),
            (Err(error), _) if is_transient(&error) => {
                debug!(%error, "retrying the read of the watched values");
                self.read(missed);
                Ok(None)
            }
            (Err(error), _) => {
                self.has_ended = true;
                Err(error)
            }
        }
    }

    /// Starts to read the watched values on the current connection. Without one, the reader reports
    /// the loss next, and a reconnection reads everything again.
    fn read(&mut self, missed: Option<u64>) {
        self.reading = self.client.inner.epoch().map(|epoch| {
            let values = Box::pin(read(self.client.clone(), epoch, self.target.clone()));
            Reading { missed, values }
        });
    }
}

async fn read(client: Client, epoch: Epoch, target: Target) -> Result<Vec<Entry>, Error> {
    let epoch = Some(epoch);
    match target {
        Target::Prefix(prefix) => entries(&client.inner, epoch, prefix, Rooms::Growing).await,
        Target::Key(key) => match get(&client.inner, epoch, key.clone(), Rooms::Growing).await {
            Ok(value) => Ok(vec![Entry { key, value }]),
            Err(error) if error.status() == Some(CsError::NotExist) => Ok(Vec::new()),
            Err(error) => Err(error),
        },
    }
}

impl Stream for Changes {
    type Item = Result<Event, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_event(cx)
    }
}

impl Change {
    /// Creates a `Change`, for tests or for code that handles events from both maps uniformly.
    pub fn new(key: Key, kind: ChangeKind, old: Option<Value>, new: Option<Value>) -> Self {
        Self { key, kind, old, new }
    }
}

impl From<Notify> for Change {
    fn from(notify: Notify) -> Self {
        let Notify { key, kind, old, new, .. } = notify;
        Self::new(key, kind, old, new)
    }
}

impl fmt::Debug for Changes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Changes").field("target", &self.target).finish_non_exhaustive()
    }
}
