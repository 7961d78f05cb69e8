use std::collections::VecDeque;
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_core::Stream;
use quorate_codec::qb::service::{Epoch, Service, Snapshot};
use quorate_codec::qb::session::{Begin, Capacity, End, Item, ReaderId};
use tokio::task::coop;

use super::Error;
use super::call::Call;
use super::io::{DRAIN_LIMIT, MAX_EVENTS};
use super::shared::Handle;
use super::state::Operation;
use crate::runtime::Arc;

/// A [`Stream`] of a subscription's [`Item`]s.
///
/// Created by [`Client::subscribe`](super::Client::subscribe). It ends, with `None`:
///
/// - after the snapshot, if the topic does not track changes;
/// - after an error: the client is closed, the daemon refuses to resubscribe, or the reader was too
///   slow for a service that allows no gaps.
///
/// Dropping it ends the subscription, unless other readers share it.
///
/// # Slow readers
///
/// Up to [`event_capacity`](super::Builder::event_capacity) events are queued for a reader. When
/// the queue is full, the client stops receiving events until the reader drains it, so a reader
/// that keeps up misses nothing. Calls continue meanwhile; other readers of the client wait.
///
/// The daemon buffers undelivered events without limit, so these pauses may add up to only 200 ms.
/// Then the client receives regardless, until the reader has caught up. The oldest events are
/// replaced by [`Item::Lagged`], or the stream ends with
/// [`Overflowed`](super::ErrorKind::Overflowed), depending on the service.
///
/// A capacity below 256 events never pauses the client. Events are still received during a pause by
/// the non-blocking methods, and when the connection closes. A queue can then grow to twice its
/// capacity.
///
/// Each item consumes the task's [cooperative budget](tokio::task::coop), as with tokio's channels.
#[must_use = "the subscription ends when this is dropped"]
pub struct Reader<S: Service> {
    handle: Arc<Handle<S>>,
    id: ReaderId,
    timeout: Option<Duration>,
    /// How many events to receive at a time, so that they fit into the queue.
    refill: usize,
    /// Taken from the session, and not returned yet.
    batch: VecDeque<Item<S::Event>>,
    /// The end of the stream, if it follows the batch.
    end: Option<End>,
    over: bool,
}

impl<S: Service> Reader<S> {
    pub(super) async fn subscribe(
        handle: &Arc<Handle<S>>,
        topic: S::Topic,
        begin: Begin,
        capacity: Capacity,
        timeout: Option<Duration>,
    ) -> Result<Self, Error> {
        if S::SNAPSHOT == Snapshot::BeforeReply {
            handle.shared().lock().refresh_views();
        }
        let operation = Operation::Subscribe { topic, begin, capacity };
        Self::start(handle, operation, capacity.events.clamp(1, MAX_EVENTS), timeout).await
    }

    pub(super) async fn subscribe_latest(
        handle: &Arc<Handle<S>>,
        topic: S::Topic,
        timeout: Option<Duration>,
    ) -> Result<Self, Error> {
        Self::start(handle, Operation::SubscribeLatest(topic), 1, timeout).await
    }

    async fn start(
        handle: &Arc<Handle<S>>,
        operation: Operation<S>,
        refill: usize,
        timeout: Option<Duration>,
    ) -> Result<Self, Error> {
        let mut call = Call::new(handle.shared(), operation, timeout);
        (&mut call).await?;
        let Some(id) = call.reader else { return Err(Error::unexpected_reply("subscribe")) };
        let (handle, batch) = (Arc::clone(handle), VecDeque::new());
        Ok(Self { handle, id, timeout, refill, batch, end: None, over: false })
    }

    /// Receives the next item, or `None` if the stream has ended.
    ///
    /// Equivalent to `StreamExt::next`.
    ///
    /// # Errors
    ///
    /// Yields at most one error, then ends. See [`Reader`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn next(&mut self) -> Option<Result<Item<S::Event>, Error>> {
        poll_fn(|cx| self.poll_item(cx)).await
    }

    /// Receives the next item without waiting, or `None` if there is none.
    ///
    /// It polls the connection itself, so it works whether or not the runtime runs.
    ///
    /// # Errors
    ///
    /// Yields at most one error, then ends. See [`Reader`].
    pub fn try_next(&mut self) -> Result<Option<Item<S::Event>>, Error> {
        if let Some(item) = self.next_in_batch() {
            return item.map(Some);
        }
        self.receive();
        self.fill();
        self.next_in_batch().transpose()
    }

    /// Receives all pending items without waiting.
    ///
    /// It polls the connection itself, so it works whether or not the runtime runs. It receives no
    /// more than the largest ring holds, so it returns even if the daemon keeps sending.
    ///
    /// # Errors
    ///
    /// Returns at most one error, after the last item. See [`Reader`].
    pub fn try_take_all(&mut self) -> Result<VecDeque<Item<S::Event>>, Error> {
        let enough = self.received() + DRAIN_LIMIT;
        while self.receive() && self.received() < enough {}
        let mut items = std::mem::take(&mut self.batch);
        self.fill();
        items.append(&mut self.batch);
        if items.is_empty() || self.is_over() {
            items.extend(self.next_in_batch().transpose()?);
        }
        Ok(items)
    }

    /// Returns `true` if the stream has ended.
    pub fn is_over(&self) -> bool {
        self.over || (self.batch.is_empty() && self.end == Some(End::Complete))
    }

    /// Returns the state after all received events, including those not read yet. Returns `None`
    /// while disconnected, before the snapshot is complete, or while the daemon misses keep-alives.
    ///
    /// Events are received while the runtime runs, and by [`catch_up`](Self::catch_up).
    pub fn view(&self) -> Option<S::View> {
        self.view_with_epoch().map(|(_, view)| view)
    }

    /// Like [`view`](Self::view), but also returns the connection's epoch.
    pub fn view_with_epoch(&self) -> Option<(Epoch, S::View)> {
        let state = self.handle.shared().lock();
        let session = state.session();
        Some((session.epoch()?, session.view(self.id)?.clone()))
    }

    /// Receives pending messages, detects a closed connection and handles a due keep-alive, even if
    /// the runtime is not running. This does not wait, and receives
    /// no more than the largest ring holds.
    pub fn catch_up(&self) {
        self.handle.shared().lock().catch_up();
    }

    /// Sets whether the caller waits for a reply before it reads on. If so, the event descriptor becomes
    /// readable after a backoff, instead of staying readable for the queued events.
    #[doc(hidden)]
    pub fn snooze_event_fd(&self, is_waiting: bool) {
        self.handle.shared().lock().snooze(self.id, is_waiting);
    }

    /// Stops this reader from keeping the event descriptor readable, because the descriptor's user
    /// cannot take its items. They notify the client's observers instead.
    #[doc(hidden)]
    pub fn into_internal(self) -> Self {
        self.handle.shared().lock().set_internal(self.id);
        self
    }

    /// Returns the daemon's handle for the subscription, while it is established.
    pub fn handle(&self) -> Option<S::Handle> {
        self.handle.shared().lock().session().handle(self.id).cloned()
    }

    /// Unsubscribes, and waits for the daemon's confirmation. Other readers that share the
    /// subscription continue.
    ///
    /// # Errors
    ///
    /// Fails on timeout, or if the client is closed. The subscription ends even on error.
    ///
    /// # Cancel safety
    ///
    /// The subscription ends even if the future is dropped.
    ///
    /// # Panics
    ///
    /// See [`Client`](super::Client).
    pub async fn stop(self) -> Result<(), Error> {
        let operation = Operation::Unsubscribe(self.id);
        Call::new(self.handle.shared(), operation, self.timeout).await.map(drop)
    }

    fn poll_item(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Item<S::Event>, Error>>> {
        let budget = ready!(coop::poll_proceed(cx));
        if self.is_exhausted() {
            let (shared, events) = (self.handle.shared(), self.refill);
            // Cloning or dropping a waker can run user code, so both happen outside the lock.
            let mut waker = Some(cx.waker().clone());
            self.end = shared.lock().poll_items(self.id, events, &mut self.batch, &mut waker);
            if self.is_exhausted() {
                return Poll::Pending;
            }
        }
        budget.made_progress();
        Poll::Ready(self.next_in_batch())
    }

    /// Receives pending messages. Returns whether there are more.
    fn receive(&mut self) -> bool {
        self.handle.shared().lock().receive_items(self.id, &mut self.batch, &mut self.end)
    }

    /// Returns the bytes of events that the client has received, for all its readers.
    fn received(&self) -> u64 {
        self.handle.shared().lock().link().received()
    }

    /// Returns the next item of the batch, or the error that ends the stream.
    #[inline(always)]
    fn next_in_batch(&mut self) -> Option<Result<Item<S::Event>, Error>> {
        if let Some(item) = self.batch.pop_front() {
            return Some(Ok(item));
        }
        let end = self.end.filter(|_| !self.over)?;
        self.over = true;
        self.handle.shared().lock().end_reader(self.id, end).map(Err)
    }

    /// Returns whether the batch is empty and the stream has not ended.
    fn is_exhausted(&self) -> bool {
        self.batch.is_empty() && self.end.is_none()
    }

    /// Refills an empty batch from the session.
    fn fill(&mut self) {
        if self.is_exhausted() {
            self.end = self.handle.shared().lock().take_items(self.id, &mut self.batch, None);
        }
    }
}

impl<S: Service> Stream for Reader<S> {
    type Item = Result<Item<S::Event>, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_item(cx)
    }
}

impl<S: Service> Unpin for Reader<S> {}

impl<S: Service> fmt::Debug for Reader<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Omits the batch, which can hold a thousand events.
        f.debug_struct("Reader")
            .field("service", &S::NAME)
            .field("taken", &self.batch.len())
            .field("over", &self.over)
            .finish_non_exhaustive()
    }
}

impl<S: Service> Drop for Reader<S> {
    fn drop(&mut self) {
        let mut state = self.handle.shared().lock();
        let waker = state.unsubscribe(self.id);
        drop(state);
        drop(waker);
    }
}
