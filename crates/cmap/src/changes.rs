use std::collections::VecDeque;
use std::fmt;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use futures_core::Stream;
use qbipc::engine::{Epoch, Item, LossReason, Reader};
use quorate_codec::cmap::{
    ChangeKind, ChangeKinds, Cmap, Event as Wire, Key, Notify, Target, Value,
};
use quorate_support::timer::Timer;
use tracing::debug;

use crate::connection::connected;
use crate::get::{Rooms, get_all};
use crate::keys::{Entry, entries};
use crate::mirror::Mirror;
use crate::watched::Watched;
use crate::{Client, Error, ErrorKind};

/// The delay before repeating a read that failed [transiently](is_transient).
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(100);

pub(crate) fn is_transient(error: &Error) -> bool {
    error.is_retryable() || matches!(error.kind(), ErrorKind::Timeout | ErrorKind::Lost)
}

/// An event yielded by [`Changes`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Event {
    /// The first event of a watch [with the current values](Watched::with_current).
    Started {
        /// The current values of the watched keys.
        now: Vec<Entry>,
    },
    /// A watched key changed.
    #[doc(alias = "cmap_notify_fn_t")]
    Changed(Change),
    /// The reader fell behind, and the oldest changes were dropped. The newest ones follow.
    Lagged {
        /// The number of dropped changes.
        missed: u64,
        /// The current values of the watched keys. Without [`Watched::with_current`], they may already
        /// reflect the changes that follow.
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
        /// The current values of the watched keys. Without [`Watched::with_current`], they may already
        /// reflect the changes that follow. A key that is missing was deleted, or was not set again
        /// after the daemon restarted.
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
    kinds: ChangeKinds,
    /// Set for a watch with the current values, which subscribes to every kind of change.
    mirror: Option<Mirror>,
    /// The values for [`Event::Started`], until it is yielded.
    started: Option<Vec<Entry>>,
    /// Items that were taken from the reader, and are handled before its others.
    taken: VecDeque<Item<Wire>>,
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

impl Changes {
    pub(crate) async fn start(client: &Client, watched: Watched) -> Result<Self, Error> {
        let (target, reader) = watched.subscribe(client).await?;
        let mut changes = Self {
            client: client.clone(),
            reader,
            target,
            kinds: watched.kinds,
            mirror: watched.has_current.then(Mirror::default),
            started: None,
            taken: VecDeque::new(),
            is_lost: false,
            has_gap: false,
            reading: None,
            backoff: None,
            has_ended: false,
        };
        if watched.has_current {
            let epoch = connected(&client.inner).await?;
            let listed = read(client.clone(), epoch, changes.target.clone()).await?;
            changes.started = Some(changes.align(listed)?);
        }
        Ok(changes)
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
            } else if self.has_taken() {
                self.handle_taken()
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
            } else if self.has_taken() {
                self.handle_taken()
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

    fn has_taken(&self) -> bool {
        self.started.is_some() || !self.taken.is_empty()
    }

    fn handle_taken(&mut self) -> Option<Event> {
        match self.started.take() {
            Some(now) => Some(Event::Started { now }),
            None => self.taken.pop_front().and_then(|item| self.handle(item)),
        }
    }

    fn handle(&mut self, item: Item<Wire>) -> Option<Event> {
        match item {
            Item::Event(Wire::Notify(notify)) if !self.has_gap => {
                let change = notify.into();
                return self.is_reported(&change).then_some(Event::Changed(change));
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

    fn is_reported(&mut self, change: &Change) -> bool {
        let Some(mirror) = &mut self.mirror else { return true };
        let kind = match change.kind {
            ChangeKind::Add => ChangeKinds::ADD,
            ChangeKind::Delete => ChangeKinds::DELETE,
            _ => ChangeKinds::MODIFY,
        };
        mirror.apply(change) && self.kinds.contains(kind)
    }

    /// For a watch with the current values, applies the changes that arrived during a listing to it.
    /// The listed values are of different moments, and the result is that of the last change.
    fn align(&mut self, listed: Vec<Entry>) -> Result<Vec<Entry>, Error> {
        let Some(mirror) = &mut self.mirror else { return Ok(listed) };
        *mirror = Mirror::new(listed);
        self.taken.extend(self.reader.try_take_all()?);
        match self.taken.iter().position(|item| !matches!(item, Item::Event(_))) {
            // The changes before a gap may be those of another connection, and a new listing follows it.
            Some(gap) => drop(self.taken.drain(..gap)),
            None => {
                for item in self.taken.drain(..) {
                    if let Item::Event(Wire::Notify(notify)) = item {
                        mirror.apply(&notify.into());
                    }
                }
            }
        }
        // The reader is empty, but this stream is not.
        self.reader.snooze_event_fd(false);
        Ok(mirror.entries())
    }

    /// Turns the result of a read into an event, or starts another read.
    fn finish_read(&mut self, values: Result<Vec<Entry>, Error>) -> Result<Option<Event>, Error> {
        let missed = self.reading.take().and_then(|reading| reading.missed);
        self.has_gap &= values.is_err();
        match (values, missed) {
            (Ok(listed), Some(missed)) => {
                Ok(Some(Event::Lagged { missed, now: self.align(listed)? }))
            }
            (Ok(listed), None) => {
                self.is_lost = false;
                Ok(Some(Event::Restored { now: self.align(listed)? }))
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
    match target {
        Target::Prefix(prefix) => entries(&client.inner, epoch, prefix, Rooms::Growing).await,
        Target::Key(key) => get_all(&client.inner, Some(epoch), vec![key], Rooms::Growing).await,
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
