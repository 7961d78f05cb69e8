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

/// What [`ShutdownRequests`] report.
#[derive(Debug)]
#[non_exhaustive]
#[doc(alias = "corosync_cfg_callbacks_t")]
pub enum Event {
    /// The local corosync was asked to shut down, and waits for an answer.
    #[doc(alias = "corosync_cfg_shutdown_callback_t")]
    Requested(ShutdownRequest),
    /// The connection was lost: corosync has ended, or is about to.
    ///
    /// Comes only with [`Builder::reconnect`](crate::Builder::reconnect).
    Lost {
        /// Why.
        reason: LossReason,
    },
    /// There is a connection again.
    Restored,
}

/// Requests to shut down the local corosync, as a [`Stream`] of [`Event`]s.
///
/// Made by [`Client::shutdown_requests`]. It ends, with `None`, after an error with the reason why
/// the client is closed. Dropping it stops the listening; that counts as consent.
///
/// ```no_run
/// # async fn example(client: corosync_cfg::Client) -> Result<(), corosync_cfg::Error> {
/// use corosync_cfg::Event;
///
/// let mut requests = client.shutdown_requests().await?;
/// while let Some(event) = requests.next().await {
///     if let Event::Requested(request) = event? {
///         println!("stepping down before {:?}", request.deadline());
///         request.allow().await?;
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
    /// There as long as this is.
    listens: Arc<()>,
    timeout: Duration,
}

/// A request to shut down the local corosync, which waits for this process's answer.
///
/// corosync asks a connection once, however many [`ShutdownRequests`] share it, and the first of them to
/// answer answers for all. If none does, corosync waits until the deadline and then counts *no* for
/// [`ShutdownKind::Request`], and *yes* for the others.
///
/// corosync counts answers without looking at whose they are, or to which request. So this sends none
/// that would count for another program, or for a later shutdown: see [`allow`](Self::allow).
#[derive(Debug)]
#[must_use = "corosync waits for an answer"]
pub struct ShutdownRequest {
    client: Client,
    received: Received,
    /// Whether the [`ShutdownRequests`] it comes from still listen.
    listens: Weak<()>,
    kind: ShutdownKind,
    deadline: Instant,
}

impl Client {
    /// Starts listening for shutdowns of the local corosync.
    ///
    /// A listener takes part in every shutdown: one that never answers delays it by
    /// [`DEFAULT_TIMEOUT`](ShutdownRequests::DEFAULT_TIMEOUT).
    ///
    /// TRACKSTART, request id 10; a client that listens already sends nothing. **corosync 2 aborts** at
    /// it.
    ///
    /// # Errors
    ///
    /// [`NotSupported`](crate::ErrorKind::NotSupported): corosync is older than 3.1.1.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the client does not listen.
    #[doc(alias = "corosync_cfg_trackstart")]
    pub async fn shutdown_requests(&self) -> Result<ShutdownRequests, Error> {
        let reader = self.inner.subscribe((), Begin::Now).await;
        let reader = reader.map_err(|error| since_3_1_1(error, "TRACKSTART"))?;
        let timeout = ShutdownRequests::DEFAULT_TIMEOUT;
        Ok(ShutdownRequests { client: self.clone(), reader, listens: Arc::default(), timeout })
    }
}

impl ShutdownRequests {
    /// How long corosync waits for answers, unless `cfg.shutdown_timeout` in cmap is set.
    pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

    /// Sets how long corosync waits for answers, from which [`ShutdownRequest::deadline`] is
    /// computed. corosync does not send it; it is the value of `cfg.shutdown_timeout` in cmap, in
    /// milliseconds. Defaults to [`DEFAULT_TIMEOUT`](Self::DEFAULT_TIMEOUT).
    pub fn set_timeout(&mut self, timeout: Duration) {
        // A longer one could overflow the clock.
        self.timeout = timeout.min(Duration::from_secs(30 * 365 * 86_400));
    }

    /// Waits for the next event; `None` if there are no more.
    ///
    /// # Errors
    ///
    /// Once, before the end, if the client is closed. A client that does not reconnect is closed
    /// when corosync ends.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    #[doc(alias = "corosync_cfg_dispatch")]
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        poll_fn(|cx| self.poll_event(cx)).await
    }

    /// Stops listening, and waits until the daemon has confirmed. A pending request counts as
    /// answered with yes.
    ///
    /// TRACKSTOP, request id 11.
    ///
    /// # Errors
    ///
    /// If the daemon does not answer before the deadline or the client is closed; the listening
    /// ends all the same.
    ///
    /// # Cancel safety
    ///
    /// The listening ends even if the future is dropped.
    #[doc(alias = "corosync_cfg_trackstop")]
    pub async fn stop(self) -> Result<(), Error> {
        self.reader.stop().await
    }

    /// Returns the next event if one is ready, without waiting.
    ///
    /// This polls the connection itself, so it works with [`Client::event_fd`] while the runtime is not
    /// running.
    ///
    /// # Errors
    ///
    /// As [`next`](Self::next).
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
                listens: Arc::downgrade(&self.listens),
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
    /// Returns how corosync was asked to end. Only a [`ShutdownKind::Request`] can be refused; with
    /// [`ShutdownKind::Regardless`], what `systemctl stop corosync` uses, any answer ends it at
    /// once.
    pub fn kind(&self) -> ShutdownKind {
        self.kind
    }

    /// Returns until when corosync waits for an answer, counted from when the client received the
    /// request, not from when it was read.
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Allows the shutdown: this process has stepped down.
    ///
    /// REPLYTOSHUTDOWN, request id 4.
    ///
    /// # Errors
    ///
    /// - [`CsError::Access`](crate::CsError::Access): it was decided before.
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput): nothing was sent, since the answer would count
    ///   for another program or for a later shutdown. This client has answered already, or corosync has
    ///   asked again since, or the [`ShutdownRequests`] were dropped, which counted as consent.
    /// - [`Lost`](crate::ErrorKind::Lost): the connection on which corosync asked is gone.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "corosync_cfg_replyto_shutdown")]
    #[doc(alias = "corosync_cfg_shutdown_reply_flags_t")]
    #[doc(alias = "COROSYNC_CFG_SHUTDOWN_FLAG_YES")]
    pub async fn allow(self) -> Result<(), Error> {
        self.answer(true).await
    }

    /// Refuses: corosync goes on, if it was a [`ShutdownKind::Request`].
    ///
    /// REPLYTOSHUTDOWN, request id 4.
    ///
    /// # Errors
    ///
    /// As [`allow`](Self::allow).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "COROSYNC_CFG_SHUTDOWN_FLAG_NO")]
    pub async fn refuse(self) -> Result<(), Error> {
        self.answer(false).await
    }

    async fn answer(self, allow: bool) -> Result<(), Error> {
        if self.listens.strong_count() == 0 || !self.received.take() {
            return Err(Error::invalid_input(
                "the shutdown request was already answered or superseded",
            ));
        }
        let reply = Request::ReplyToShutdown(ReplyToShutdown { allow });
        self.client.inner.send_in(self.received.epoch, reply).await
    }
}
