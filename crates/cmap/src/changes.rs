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
use tokio::time::{Sleep, sleep};
use tracing::debug;

use crate::client::prefix_of;
use crate::get::{Rooms, get};
use crate::keys::{Entry, entries};
use crate::{Client, Error, ErrorKind};

/// The delay before repeating a read that failed [transiently](is_transient).
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(100);

pub(crate) fn is_transient(error: &Error) -> bool {
    error.is_retryable() || matches!(error.kind(), ErrorKind::Timeout | ErrorKind::Lost)
}

/// What [`Changes`] are about: a key or a prefix, and which kinds of changes.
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

/// What [`Changes`] report.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Event {
    /// A change.
    #[doc(alias = "cmap_notify_fn_t")]
    Changed(Change),
    /// `missed` changes were dropped because the reader fell behind. The newest follow.
    Lagged {
        /// How many were dropped.
        missed: u64,
        /// The watched values, read since. Changes that follow may be in them already.
        now: Vec<Entry>,
    },
    /// The connection was lost; changes may have been missed.
    ///
    /// Comes only with [`Builder::reconnect`](crate::Builder::reconnect).
    Lost {
        /// Why.
        reason: LossReason,
    },
    /// There is a connection again, and changes follow.
    Restored {
        /// The watched values, read since. Changes that follow may be in them already. What was
        /// there before and is not here was deleted, or not set again by a daemon that restarted.
        now: Vec<Entry>,
    },
}

/// A change of a key.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
#[doc(alias = "cmap_notify_value")]
pub struct Change {
    /// Which key.
    pub key: Key,
    /// How it has changed.
    pub kind: ChangeKind,
    /// Its value before; `None` if it was not there, and for some of the daemon's own counters.
    pub old: Option<Value>,
    /// Its value now; `None` if it was deleted.
    pub new: Option<Value>,
}

/// Changes of a key, or of all that begin with a prefix, as a [`Stream`] of [`Event`]s.
///
/// Made by [`Client::watch`]. It ends, with `None`, after an error with the reason why the client
/// is closed. Dropping it stops the tracking. Any number of them share one client.
///
/// At most [`event_capacity`](crate::Builder::event_capacity) changes wait for it. When there are more,
/// the oldest are dropped, and an [`Event::Lagged`] takes their place.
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
/// Polling it outside of a tokio runtime with time enabled, if values are read again and the daemon does
/// not answer in time.
#[doc(alias = "cmap_track_handle_t")]
#[must_use = "watching stops when this is dropped"]
pub struct Changes {
    client: Client,
    reader: Reader<Cmap>,
    target: Target,
    /// Whether the last event was that the connection is lost.
    is_lost: bool,
    reading: Option<Reading>,
    backoff: Option<Pin<Box<Sleep>>>,
    over: bool,
}

/// The watched values are being read.
struct Reading {
    /// Why: how many changes were missed, or a new connection.
    missed: Option<u64>,
    values: Values,
}

type Values = Pin<Box<dyn Future<Output = Result<Vec<Entry>, Error>> + Send + Sync>>;

impl Watched {
    /// Selects all changes of one key, which need not exist.
    ///
    /// # Errors
    ///
    /// If it is malformed.
    pub fn key(key: &str) -> Result<Self, InvalidKey> {
        Ok(Key::new(key)?.into())
    }

    /// Selects all changes of keys that begin with this prefix; `""` for all keys.
    ///
    /// # Errors
    ///
    /// If no key can begin so.
    #[doc(alias = "CMAP_TRACK_PREFIX")]
    pub fn prefix(prefix: &str) -> Result<Self, InvalidKey> {
        Ok(Prefix::new(prefix)?.into())
    }

    /// Selects only changes of these kinds.
    #[must_use]
    pub fn kinds(mut self, kinds: ChangeKinds) -> Self {
        self.kinds = kinds;
        self
    }
}

impl From<Key> for Watched {
    fn from(key: Key) -> Self {
        Self { target: Some(Target::Key(key)), kinds: ChangeKinds::all() }
    }
}

/// Selects one key. [`Client::watch`] reports malformed text as [`ErrorKind::InvalidInput`].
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

impl Client {
    /// Starts tracking changes. Those that are made after this returns are reported.
    ///
    /// TRACK_ADD, request id 7.
    ///
    /// # Errors
    ///
    /// If the daemon does not answer before the deadline, or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, nothing is tracked.
    #[doc(alias = "cmap_track_add")]
    pub async fn watch(&self, watched: impl Into<Watched>) -> Result<Changes, Error> {
        let (target, reader) = self.subscribe(watched.into()).await?;
        let client = self.clone();
        Ok(Changes {
            client,
            reader,
            target,
            is_lost: false,
            reading: None,
            backoff: None,
            over: false,
        })
    }

    /// Starts tracking all keys that begin with `prefix`, as [`watch`](Self::watch) does for one.
    ///
    /// # Errors
    ///
    /// As [`watch`](Self::watch), and [`ErrorKind::InvalidInput`] if the prefix is malformed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, nothing is tracked.
    pub async fn watch_prefix(
        &self,
        prefix: impl TryInto<Prefix, Error = impl Into<Box<dyn std::error::Error + Send + Sync>>>,
    ) -> Result<Changes, Error> {
        self.watch(prefix_of(prefix)?).await
    }

    pub(crate) async fn subscribe(
        &self,
        watched: Watched,
    ) -> Result<(Target, Reader<Cmap>), Error> {
        let target = watched.target.ok_or_else(|| Error::invalid_input(InvalidKey))?;
        let topic =
            Topic::new(Map::Icmap, target.clone(), watched.kinds).map_err(Error::invalid_input)?;
        Ok((target, self.inner.subscribe(topic, Begin::Now).await?))
    }
}

impl Changes {
    /// Waits for the next event; `None` if there are no more.
    ///
    /// # Errors
    ///
    /// Once, before the end: [`Closed`](ErrorKind::Closed) if the client is closed,
    /// [`Refused`](ErrorKind::Refused) if the daemon refuses to track after the connection
    /// was re-established, or permanently refuses to read the watched values.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    #[doc(alias = "cmap_dispatch")]
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        poll_fn(|cx| self.poll_event(cx)).await
    }

    /// Stops tracking, and waits until the daemon has.
    ///
    /// TRACK_DELETE, request id 8.
    ///
    /// # Errors
    ///
    /// If the daemon does not answer before the deadline or the client is closed; the tracking ends
    /// all the same.
    ///
    /// # Cancel safety
    ///
    /// The tracking ends even if the future is dropped.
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
    /// As [`next`](Self::next).
    pub fn try_next(&mut self) -> Result<Option<Event>, Error> {
        while !self.over {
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
        while !self.over {
            if let Some(backoff) = &mut self.backoff {
                ready!(backoff.as_mut().poll(cx));
                self.backoff = None;
            }
            let event = if let Some(reading) = &mut self.reading {
                let values = ready!(reading.values.as_mut().poll(cx));
                let event = self.finish_read(values)?;
                self.backoff = self.reading.is_some().then(|| Box::pin(sleep(RETRY_DELAY)));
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
            Item::Event(Wire::Notify(notify)) => return Some(Event::Changed(notify.into())),
            Item::Event(_) => {}
            Item::Lagged { missed } => self.read(Some(missed)),
            // An outage lasts until the values have been read, and is reported once.
            Item::Lost { reason } => {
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
        match (values, missed) {
            (Ok(now), Some(missed)) => Ok(Some(Event::Lagged { missed, now })),
            (Ok(now), None) => {
                self.is_lost = false;
                Ok(Some(Event::Restored { now }))
            }
            // The reader reports this next, and a reconnection reads everything again.
            (Err(error), _) if error.kind() == ErrorKind::Lost || error.is_closed() => Ok(None),
            (Err(error), _) if is_transient(&error) => {
                debug!(%error, "retrying the read of the watched values");
                self.read(missed);
                Ok(None)
            }
            (Err(error), _) => {
                self.over = true;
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
    /// Makes a change as [`Changes`] report it, for tests and for code that handles events of both
    /// maps alike.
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
