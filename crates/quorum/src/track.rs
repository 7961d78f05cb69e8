use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use qbipc::engine::{Begin, Reader};
use quorate_codec::corosync::TrackFlags;
use quorate_codec::quorum::{Model, Quorum};

use crate::{Client, Error, Event};

/// A [`Stream`] of membership and quorum [`Event`]s.
///
/// Created by [`Client::track`]. With only [`TrackFlags::CURRENT`], the stream ends after the
/// current state. Otherwise it runs until the client closes, and yields the reason as an error,
/// then `None`. Dropping the stream unsubscribes.
///
/// Up to [`event_capacity`](crate::Builder::event_capacity) notifications are buffered. Beyond
/// that, the oldest are replaced by an [`Event::Lagged`] and the resulting state.
///
/// # Examples
///
/// ```
/// use corosync_quorum::{Client, Event, TrackFlags};
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.name_of(ServiceName::Quorum)).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// let mut track = client.track(TrackFlags::CHANGES_ONLY).await?;
/// # fake.leave(3)?;
/// while let Some(event) = track.next().await {
///     if let Event::Nodelist(nodelist) = event? {
///         println!("joined: {:?}, left: {:?}", nodelist.joined, nodelist.left);
/// #         assert_eq!(nodelist.left[..], [3.into()]);
/// #         break;
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "tracking stops when this is dropped"]
pub struct Track {
    reader: Reader<Quorum>,
    flags: TrackFlags,
}

impl Client {
    /// Subscribes to membership and quorum notifications.
    ///
    /// | flags | yields the current state | yields every change |
    /// |---|---|---|
    /// | [`CURRENT`](TrackFlags::CURRENT) | yes | no |
    /// | [`CHANGES`](TrackFlags::CHANGES) | yes | yes |
    /// | [`CHANGES_ONLY`](TrackFlags::CHANGES_ONLY) | no | yes |
    ///
    /// The current state is an [`Event::Nodelist`] followed by an [`Event::Quorum`], or an
    /// [`Event::V0`] with corosync before 3.1. It is ready to read when this method returns.
    ///
    /// Sends `MODEL_GETTYPE` and `TRACKSTART` (request ids 4 and 1), unless the client is already
    /// subscribed. **The first of these aborts corosync 2.**
    ///
    /// # Errors
    ///
    /// Fails if the current state does not arrive before the timeout, or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future cancels the subscription.
    #[doc(alias = "quorum_trackstart")]
    pub async fn track(&self, flags: TrackFlags) -> Result<Track, Error> {
        let begin = if flags.starts_with_current() { Begin::Snapshot } else { Begin::Now };
        let reader = self.inner.subscribe(flags, begin).await?;
        Ok(Track { reader, flags })
    }
}

impl Track {
    /// Returns the flags that this stream was created with.
    pub fn flags(&self) -> TrackFlags {
        self.flags
    }

    /// Returns the notification format, which differs before corosync 3.1, or `None` while
    /// disconnected.
    pub fn model(&self) -> Option<Model> {
        self.reader.handle()
    }

    /// Receives the next event, or `None` if the stream has ended.
    ///
    /// # Errors
    ///
    /// Yields at most one error, then `None`: [`Closed`](crate::ErrorKind::Closed) if the client is
    /// closed, or [`Refused`](crate::ErrorKind::Refused) if the daemon rejects the subscription
    /// after a reconnection.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. No event is lost if the future is dropped.
    #[doc(alias = "quorum_dispatch")]
    #[doc(alias = "dispatch")]
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        Some(self.reader.next().await?.map(Event::from))
    }

    /// Returns the next event if one is ready, without waiting.
    ///
    /// This polls the connection itself, so it works while the runtime is not running.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`next`](Self::next).
    pub fn try_next(&mut self) -> Result<Option<Event>, Error> {
        Ok(self.reader.try_next()?.map(Event::from))
    }

    /// Returns all events that are ready, without waiting.
    ///
    /// This polls the connection itself, so it works while the runtime is not running.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`next`](Self::next), once no events remain.
    pub fn try_take_all(&mut self) -> Result<Vec<Event>, Error> {
        Ok(self.reader.try_take_all()?.into_iter().map(Event::from).collect())
    }

    /// Unsubscribes and waits for the daemon to confirm.
    ///
    /// Other streams that share the subscription are not affected. Sends `TRACKSTOP` (request id
    /// 2).
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed. The subscription ends even on error.
    ///
    /// # Cancel safety
    ///
    /// The subscription ends even if the future is dropped.
    #[doc(alias = "quorum_trackstop")]
    pub async fn stop(self) -> Result<(), Error> {
        self.reader.stop().await
    }
}

impl Stream for Track {
    type Item = Result<Event, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let item = ready!(Pin::new(&mut self.get_mut().reader).poll_next(cx));
        Poll::Ready(item.map(|item| item.map(Event::from)))
    }
}
