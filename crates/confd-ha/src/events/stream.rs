use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use futures_core::Stream;
use quorate_codec::confd_ha::handshake::ClientKind;
use quorate_codec::confd_ha::session::{Closed, EventItem, EventSession, SessionError};
use quorate_codec::confd_ha::{Notification, Subscription};
use quorate_codec::{Backoff, Reconnect};
use tokio::time::{Instant, Sleep, sleep};
use tokio_util::codec::{Decoder, Framed, FramedParts};
use tracing::{debug, info};

use super::ack::Link;
use super::{Event, EventsBuilder, SyncGuard};
use crate::connect::{connect, in_time};
use crate::error::{Cause, Error};
use crate::reconnect::{connect_first, keep_trying};
use crate::socket::{self, ReadHalf};
use crate::timer::poll_timer;

/// A [`Stream`] of a daemon's events.
///
/// Poll the stream continuously: it has no background task, and the daemon disconnects a subscriber
/// that stops reading. Dropping the stream closes the connection.
///
/// A malformed notification yields an error, and the stream continues. A connection error ends the
/// stream, unless [reconnection](EventsBuilder::reconnect) is enabled. In that case, each outage
/// yields one [`Event::Lost`] and one [`Event::Restored`].
///
/// # Examples
///
/// ```
/// use confd_ha::{Client, Event, HaEvent};
/// # use quorate_fixtures::confd::FakeConfd;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await?;
/// # let address = fake.tcp_addr().ok_or("it listens")?.to_string();
/// # let client = Client::builder().tcp(&address).token("secret").connect().await?;
/// // Events need neither an HA socket nor a token.
/// let mut events = Client::builder().tcp(address).events()?.subscribe().await?;
/// # client.be_primary("node1").await?;
/// while let Some(event) = events.next().await {
///     if let Event::Ha { event: HaEvent::IsPrimary, .. } = event? {
///         println!("the node is primary now");
/// #         break;
///     }
/// }
/// # Ok(())
/// # }
/// ```
///
/// # Cancel safety
///
/// Waiting for the next event is cancel safe: no event is lost.
#[derive(Debug)]
#[must_use = "streams do nothing unless polled"]
pub struct Events {
    plan: Arc<EventsBuilder>,
    state: State,
    backoff: Option<Backoff>,
    timer: Option<Pin<Box<Sleep>>>,
}

enum State {
    Open(Box<Open>),
    Reconnecting { reason: Error, attempt: Attempt },
    Ended,
}

/// The backoff goes along, and comes back in the end.
type Attempt = Pin<Box<dyn Future<Output = (Result<Open, Error>, Backoff)> + Send + Sync>>;

#[derive(Debug)]
struct Open {
    reader: Framed<ReadHalf, EventSession>,
    link: Arc<Link>,
    since: Instant,
}

impl Events {
    pub(super) async fn subscribe(plan: EventsBuilder) -> Result<Self, Error> {
        let plan = Arc::new(plan);
        let subscribe = || Open::subscribe(Arc::clone(&plan));
        let open = connect_first(plan.reconnect, subscribe).await?;
        let backoff = plan.reconnect.map(Reconnect::backoff);
        Ok(Self { plan, state: State::Open(Box::new(open)), backoff, timer: None })
    }

    /// Receives the next event, or `None` if the stream has ended.
    ///
    /// Equivalent to `StreamExt::next`, without the import.
    ///
    /// # Errors
    ///
    /// Yields [`Protocol`](crate::ErrorKind::Protocol) for a malformed notification, after which
    /// the stream continues. An error that ends the stream is `Protocol`,
    /// [`Closed`](crate::ErrorKind::Closed) or, with reconnection enabled, any error of
    /// [`EventsBuilder::subscribe`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. No event is lost if the future is dropped.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime with I/O and time enabled.
    #[doc(alias = "confd_read_notification")]
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        poll_fn(|cx| self.poll_item(cx)).await
    }

    /// Takes the items that have arrived, even if the runtime has not noticed them, and returns
    /// whether the socket is now empty. `waker` is that of the task that polls this stream.
    pub(crate) fn drain(&mut self, waker: &Waker) -> (Vec<Result<Event, Error>>, bool) {
        let mut items = Vec::new();
        let State::Open(open) = &mut self.state else { return (items, true) };
        let lasted = open.since.elapsed();
        let complete = open.drain(waker, &mut items).unwrap_or_else(|error| {
            items.push(self.lose(Error::of_session(error, "an acknowledgement"), lasted));
            true
        });
        if !items.is_empty() {
            // The socket no longer will.
            waker.wake_by_ref();
        }
        (items, complete)
    }

    fn poll_item(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Event, Error>>> {
        let item = match &mut self.state {
            State::Ended => None,
            State::Open(open) => match ready!(open.poll(cx, &mut self.timer)) {
                Ok(item) => Some(item),
                Err(reason) => {
                    let lasted = open.since.elapsed();
                    Some(self.lose(reason, lasted))
                }
            },
            State::Reconnecting { attempt, .. } => {
                let (outcome, backoff) = ready!(attempt.as_mut().poll(cx));
                self.backoff = Some(backoff);
                match outcome {
                    Ok(open) => {
                        self.state = State::Open(Box::new(open));
                        Some(Ok(Event::Restored))
                    }
                    Err(error) => {
                        self.state = State::Ended;
                        Some(Err(error.over()))
                    }
                }
            }
        };
        Poll::Ready(item)
    }

    /// Goes on after the loss of a connection that `lasted` for that long.
    fn lose(&mut self, reason: Error, lasted: Duration) -> Result<Event, Error> {
        debug!(%reason, "event socket lost");
        let Some(mut backoff) = self.backoff.take() else {
            self.state = State::Ended;
            return Err(reason.over());
        };
        backoff.lost_after(lasted);
        let Some(pause) = backoff.pause() else {
            self.state = State::Ended;
            return Err(reason.over());
        };
        let plan = Arc::clone(&self.plan);
        let attempt = Box::pin(async move {
            sleep(pause).await;
            let subscribe = || Open::subscribe(Arc::clone(&plan));
            (keep_trying(&mut backoff, subscribe).await, backoff)
        });
        self.state = State::Reconnecting { reason: reason.clone(), attempt };
        Ok(Event::Lost { reason })
    }
}

impl Stream for Events {
    type Item = Result<Event, Error>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_item(cx)
    }
}

impl Open {
    /// Connects, subscribes, and waits until the daemon has accepted.
    async fn subscribe(plan: Arc<EventsBuilder>) -> Result<Self, Error> {
        in_time(&plan.options, Self::subscribe_untimed(&plan)).await
    }

    async fn subscribe_untimed(plan: &EventsBuilder) -> Result<Self, Error> {
        let (connection, _) = connect(&plan.options, ClientKind::EventManager).await?;
        let (now, max_frame) = (Instant::now().into_std(), plan.options.max_frame);
        let mut framed = connection
            .map_codec(|_handshake| EventSession::new(plan.silence, now).max_frame(max_frame));
        socket::send(&mut framed, &plan.subscription).await.map_err(Error::subscribing)?;
        // The first item is the reply.
        let accepted = socket::next(&mut framed).await.unwrap_or(Err(Closed::Eof.into()));
        accepted.map_err(Error::subscribing)?;
        framed.codec_mut().arrived(Instant::now().into_std());
        let endpoint = &plan.options.endpoint;
        info!(%endpoint, mask = plan.subscription.mask.bits(), "subscribed to HA events");

        let FramedParts { io, codec, read_buf, .. } = framed.into_parts();
        let (reader, writer) = socket::split(io);
        let mut parts = FramedParts::new::<&Subscription>(reader, codec);
        parts.read_buf = read_buf;
        let reader = Framed::from_parts(parts);
        Ok(Self { reader, link: Arc::new(Link::new(writer)), since: Instant::now() })
    }

    /// The next item, or how the connection was lost.
    fn poll(
        &mut self,
        cx: &mut Context<'_>,
        timer: &mut Option<Pin<Box<Sleep>>>,
    ) -> Poll<Result<Result<Event, Error>, Error>> {
        loop {
            // A daemon that takes no acknowledgements gets no more of its events read: there would
            // be ever more to keep for it.
            let reads = self.link.poll_flush(cx).is_ready();
            if reads {
                let item = Pin::new(&mut self.reader).poll_next(cx);
                self.reader.codec_mut().arrived(Instant::now().into_std());
                match item {
                    Poll::Ready(Some(Ok(item))) => match self.event(item) {
                        Some(event) => return Poll::Ready(Ok(event)),
                        None => continue,
                    },
                    Poll::Ready(Some(Err(error))) => {
                        return Poll::Ready(Err(Error::of_session(error, "an acknowledgement")));
                    }
                    Poll::Ready(None) => return Poll::Ready(Err(Error::session(&Closed::Eof))),
                    Poll::Pending => {}
                }
            }
            // What has arrived is read before a silence is judged. The runtime learns of arrivals only
            // between polls: a task that was busy would find none.
            let session = self.reader.codec();
            let now = Instant::now().into_std();
            let due = session.deadline().is_some_and(|deadline| deadline <= now);
            if due && reads && socket::half_has_arrived(self.reader.get_ref()) {
                return Poll::Pending;
            }
            let session = self.reader.codec_mut();
            if let Some(silent_for) = session.silence(now) {
                return Poll::Ready(Ok(Ok(Event::Missed { silent_for })));
            }
            let Some(deadline) = session.deadline() else { return Poll::Pending };
            ready!(poll_timer(timer, deadline.into(), cx));
        }
    }

    /// Reads at most 256 KiB, so that a flood cannot hold the caller.
    fn drain(
        &mut self,
        waker: &Waker,
        items: &mut Vec<Result<Event, Error>>,
    ) -> Result<bool, SessionError> {
        if self.link.poll_flush(&mut Context::from_waker(waker)).is_pending() {
            return Ok(false);
        }
        let mut buffer = std::mem::take(self.reader.read_buffer_mut());
        let read = socket::read_available(self.reader.get_ref(), &mut buffer, 256 * 1024);
        while let Some(item) = self.reader.codec_mut().decode(&mut buffer)? {
            items.extend(self.event(item));
        }
        let complete = match read? {
            socket::Stop::Eof if buffer.is_empty() => return Err(Closed::Eof.into()),
            socket::Stop::Eof => return Err(Closed::EofInFrame.into()),
            socket::Stop::Empty => true,
            socket::Stop::Limit => false,
        };
        *self.reader.read_buffer_mut() = buffer;
        let (session, now) = (self.reader.codec_mut(), Instant::now().into_std());
        session.arrived(now);
        items.extend(session.silence(now).map(|silent_for| Ok(Event::Missed { silent_for })));
        Ok(complete)
    }

    fn event(&self, item: EventItem) -> Option<Result<Event, Error>> {
        let guard = || self.reader.codec().blocks_ha().then(|| SyncGuard::new(&self.link));
        Some(match item {
            EventItem::Notification(Notification::HaInfo(event)) => {
                Ok(Event::Ha { event, ack: guard() })
            }
            EventItem::Notification(Notification::Heartbeat) => Ok(Event::Heartbeat),
            EventItem::Notification(Notification::HealthCheck) => Ok(Event::HealthCheck),
            EventItem::Notification(Notification::SystemGoingDown(notification)) => {
                Ok(Event::SystemGoingDown(notification))
            }
            EventItem::Notification(Notification::Compaction(notification)) => {
                Ok(Event::Compaction(notification))
            }
            EventItem::Notification(Notification::Other(other)) => Ok(Event::Other(other)),
            EventItem::Malformed(error) => {
                // The daemon waits for an acknowledgement all the same.
                if error.is_in_ha_event() {
                    drop(guard());
                }
                Err(Cause::MalformedNotification(error).into())
            }
            _ => return None,
        })
    }
}

impl std::fmt::Debug for State {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Open(open) => open.fmt(f),
            Self::Reconnecting { reason, .. } => write!(f, "Reconnecting({reason})"),
            Self::Ended => f.write_str("Ended"),
        }
    }
}
