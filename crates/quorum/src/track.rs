use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use qbipc::engine::{Begin, Item, LossReason, Reader};
use quorate_codec::corosync::TrackFlags;
use quorate_codec::quorum::{
    Model, NodelistNotification, Quorum, QuorumNotification, UnknownEvent, V0Notification,
};

use crate::{Client, Error};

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

impl Track {
    pub(crate) async fn start(client: &Client, flags: TrackFlags) -> Result<Self, Error> {
        let begin = if flags.starts_with_current() { Begin::Snapshot } else { Begin::Now };
        let reader = client.inner.subscribe(flags, begin).await?;
        Ok(Self { reader, flags })
    }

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

/// An event yielded by [`Track`].
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
#[doc(alias = "quorum_callbacks_t")]
#[doc(alias = "quorum_model_data_t")]
#[doc(alias = "quorum_model_v0_data_t")]
#[doc(alias = "quorum_model_v1_data_t")]
pub enum Event {
    /// The membership changed (corosync 3.1 and later).
    ///
    /// This is the first event of every membership change. In the initial state and after
    /// [`Lagged`](Self::Lagged), the lists of joined and left nodes are empty, so compare the
    /// members with the previous ones.
    #[doc(alias = "quorum_v1_nodelist_notification_fn_t")]
    Nodelist(NodelistNotification),
    /// The partition's quorum was decided (corosync 3.1 and later).
    ///
    /// This is the last event of every membership change. A client that subscribes during a change
    /// receives the new members, then the *previous* membership's quorum, so compare the ring ids.
    #[doc(alias = "quorum_v1_quorum_notification_fn_t")]
    Quorum(QuorumNotification),
    /// The members and their quorum, as reported by corosync before 3.1.
    #[doc(alias = "quorum_notification_fn_t")]
    V0(V0Notification),
    /// An unrecognized notification.
    Unknown(UnknownEvent),
    /// The reader fell behind, and the oldest notifications were dropped.
    ///
    /// The resulting state follows, then the newest notifications in order.
    Lagged {
        /// The number of dropped notifications.
        missed: u64,
    },
    /// The connection was lost, and the previous state is stale.
    ///
    /// Yielded only if [`Builder::reconnect`](crate::Builder::reconnect) is set. After
    /// reconnecting, the stream yields the current state, then [`Restored`](Self::Restored).
    Lost {
        /// The cause of the disconnection.
        reason: LossReason,
    },
    /// The connection was restored, and the events since [`Lost`](Self::Lost) describe the complete
    /// current state.
    Restored,
}

impl From<quorate_codec::quorum::Event> for Event {
    fn from(event: quorate_codec::quorum::Event) -> Self {
        use quorate_codec::quorum::Event as Wire;
        match event {
            Wire::Nodelist(message) => Self::Nodelist(message),
            Wire::Quorum(message) => Self::Quorum(message),
            Wire::V0(message) => Self::V0(message),
            Wire::Unknown(message) => Self::Unknown(message),
        }
    }
}

impl From<Item<quorate_codec::quorum::Event>> for Event {
    fn from(item: Item<quorate_codec::quorum::Event>) -> Self {
        match item {
            Item::Event(event) => event.into(),
            Item::Lagged { missed } => Self::Lagged { missed },
            Item::Lost { reason } => Self::Lost { reason },
            _ => Self::Restored,
        }
    }
}
