use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_core::Stream;
use qbipc::engine::{Begin, Item, LossReason, Reader};
use quorate_codec::cfg::reply_to_shutdown::ReplyToShutdown;
use quorate_codec::cfg::{Cfg, Event as Wire, Received, Request, ShutdownKind, TestShutdown};
use quorate_codec::qb::CsError;
use tokio::time::Instant;

use crate::client::since_3_1_1;
use crate::{Client, Error};

/// An event yielded by [`ShutdownRequests`].
#[derive(Debug)]
#[non_exhaustive]
#[doc(alias = "corosync_cfg_callbacks_t")]
pub enum Event {
    /// The local corosync was asked to shut down, and is waiting for a reply.
    #[doc(alias = "corosync_cfg_shutdown_callback_t")]
    Requested(ShutdownRequest),
    /// The connection was lost: corosync has stopped, or is about to.
    ///
    /// Yielded only if [`Builder::reconnect`](crate::Builder::reconnect) is set.
    Lost {
        /// The cause of the disconnection.
        reason: LossReason,
    },
    /// The connection was restored.
    Restored,
}

/// A [`Stream`] of requests to shut down the local corosync.
///
/// Created by [`Client::shutdown_requests`]. When the client closes, the stream yields the reason
/// as an error, then `None`. Dropping the stream unsubscribes, which allows any pending shutdown.
///
/// # Examples
///
/// ```
/// use corosync_cfg::Event;
///
/// # use corosync_cfg::{Client, ShutdownKind};
/// # use quorate_fixtures::corosync::{FakeCorosync, engine::ServiceName};
/// # #[cfg(not(feature = "admin"))] fn main() {}
/// # #[cfg(feature = "admin")]
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.name_of(ServiceName::Cfg)).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// let mut requests = client.shutdown_requests().await?;
/// # let admin = corosync_cfg::Admin::connect(builder).await?;
/// # tokio::spawn(async move { admin.shut_down(ShutdownKind::Request).await });
/// while let Some(event) = requests.next().await {
///     if let Event::Requested(request) = event? {
///         println!("stepping down before {:?}", request.deadline());
///         request.allow().await?;
///         break;
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "listening stops when this is dropped"]
pub struct ShutdownRequests {
    client: Client,
    reader: Reader<Cfg>,
    /// Lets a [`ShutdownRequest`] detect that this stream was dropped.
    subscription: Arc<()>,
    timeout: Duration,
}

/// A pending request to shut down the local corosync.
///
/// corosync asks each connection once. If several [`ShutdownRequests`] share a connection, only the
/// first reply is sent. Without a reply, corosync waits until the deadline, then treats a
/// [`ShutdownKind::Request`] as refused and any other kind as allowed.
///
/// corosync counts replies without checking their sender or which request they answer. This type
/// therefore never sends a reply that would count for another program or a later shutdown; see
/// [`allow`](Self::allow).
#[derive(Debug)]
#[must_use = "corosync waits for an answer"]
pub struct ShutdownRequest {
    client: Client,
    received: Received,
    /// Dangles once the [`ShutdownRequests`] that yielded this request is dropped.
    subscription: Weak<()>,
    kind: ShutdownKind,
    deadline: Instant,
}

impl ShutdownRequests {
    /// The time that corosync waits for replies, unless `cfg.shutdown_timeout` is set in cmap.
    pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

    pub(crate) async fn subscribe(client: &Client) -> Result<Self, Error> {
        // Each hint of a timeout here ends in "allow more time".
        let explain = |error: Error| match error.hint().filter(|_| error.is_timeout()) {
            Some(hint) => error.with_hint(hint.with_setting(crate::Setting::CallTimeout)),
            None => error,
        };
        let reader = client.inner.subscribe((), Begin::Now).await.map_err(explain);
        let reader = reader.map_err(|error| since_3_1_1(error, "TRACKSTART"))?;
        let timeout = Self::DEFAULT_TIMEOUT;
        Ok(Self { client: client.clone(), reader, subscription: Arc::default(), timeout })
    }

    /// Sets the timeout used to compute [`ShutdownRequest::deadline`].
    ///
    /// corosync does not send its timeout, so this should match `cfg.shutdown_timeout` in cmap,
    /// which is in milliseconds. Defaults to [`DEFAULT_TIMEOUT`](Self::DEFAULT_TIMEOUT).
    pub fn set_timeout(&mut self, timeout: Duration) {
        // A longer one could overflow the clock.
        self.timeout = timeout.min(Duration::from_secs(30 * 365 * 86_400));
    }

    /// Receives the next event, or `None` if the stream has ended.
    ///
    /// # Errors
    ///
    /// Yields one error when the client closes, then `None`. A client that does not reconnect
    /// closes when corosync stops.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. No event is lost if the future is dropped.
    #[doc(alias = "corosync_cfg_dispatch")]
    #[doc(alias = "dispatch")]
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        poll_fn(|cx| self.poll_event(cx)).await
    }

    /// Unsubscribes and waits for the daemon to confirm. This allows any pending shutdown.
    ///
    /// Sends `TRACKSTOP` (request id 11).
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed. The subscription ends even on error.
    ///
    /// # Cancel safety
    ///
    /// The subscription ends even if the future is dropped.
    #[doc(alias = "corosync_cfg_trackstop")]
    pub async fn stop(self) -> Result<(), Error> {
        self.reader.stop().await
    }

    /// Returns the next event if one is ready, without waiting.
    ///
    /// This polls the connection itself, so it works with [`Client::event_fd`] while the runtime is
    /// not running.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`next`](Self::next).
    pub fn try_next(&mut self) -> Result<Option<Event>, Error> {
        while let Some(item) = self.reader.try_next()? {
            if let Some(event) = self.event(item) {
                return Ok(Some(event));
            }
        }
        Ok(None)
    }

    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Event, Error>>> {
        while let Some(item) = ready!(Pin::new(&mut self.reader).poll_next(cx)?) {
            if let Some(event) = self.event(item) {
                return Poll::Ready(Some(Ok(event)));
            }
        }
        Poll::Ready(None)
    }

    fn event(&self, item: Item<Wire>) -> Option<Event> {
        Some(match item {
            Item::Event(Wire::TestShutdown(TestShutdown {
                kind,
                status: CsError::Ok,
                received: Some(received),
                ..
            })) => Event::Requested(ShutdownRequest {
                client: self.client.clone(),
                deadline: Instant::from_std(received.at) + self.timeout,
                received,
                subscription: Arc::downgrade(&self.subscription),
                kind,
            }),
            Item::Lost { reason } => Event::Lost { reason },
            Item::Restored => Event::Restored,
            // Other events need no answer. Requests that were missed have timed out.
            _ => return None,
        })
    }
}

impl Stream for ShutdownRequests {
    type Item = Result<Event, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_event(cx)
    }
}

impl ShutdownRequest {
    /// Returns the kind of shutdown.
    ///
    /// Only a [`ShutdownKind::Request`] can be refused. With [`ShutdownKind::Regardless`], which
    /// `systemctl stop corosync` uses, corosync stops once all subscribers have replied, whatever they
    /// reply, or at the deadline.
    pub fn kind(&self) -> ShutdownKind {
        self.kind
    }

    /// Returns the time at which corosync stops waiting for a reply.
    ///
    /// It is measured from when the client received the request, not from when the stream yielded
    /// it.
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Allows the shutdown. Call this after stepping down.
    ///
    /// Sends `REPLYTOSHUTDOWN` (request id 4).
    ///
    /// # Errors
    ///
    /// - [`CsError::Access`] if the shutdown has already been decided.
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput) if the reply would count for another
    ///   program or a later shutdown, in which case nothing is sent. This happens if the client has
    ///   already replied, corosync has sent a newer request, or the [`ShutdownRequests`] stream was
    ///   dropped, which allowed the shutdown.
    /// - [`Lost`](crate::ErrorKind::Lost) if the connection that received the request was lost.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "corosync_cfg_replyto_shutdown")]
    #[doc(alias = "corosync_cfg_shutdown_reply_flags_t")]
    #[doc(alias = "COROSYNC_CFG_SHUTDOWN_FLAG_YES")]
    pub async fn allow(self) -> Result<(), Error> {
        self.answer(true).await
    }

    /// Refuses the shutdown. corosync keeps running only if it was a [`ShutdownKind::Request`].
    ///
    /// Sends `REPLYTOSHUTDOWN` (request id 4).
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`allow`](Self::allow).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "COROSYNC_CFG_SHUTDOWN_FLAG_NO")]
    pub async fn refuse(self) -> Result<(), Error> {
        self.answer(false).await
    }

    async fn answer(self, allow: bool) -> Result<(), Error> {
        if self.subscription.strong_count() == 0 {
            return Err(Error::invalid_input(
                "the `ShutdownRequests` that yielded this request was dropped; keep it until the \
                 request is answered",
            ));
        }
        if !self.received.take() {
            return Err(Error::invalid_input(
                "the shutdown request was already answered or superseded",
            ));
        }
        let reply = Request::ReplyToShutdown(ReplyToShutdown { allow });
        self.client.inner.send_in(self.received.epoch, reply).await
    }
}
