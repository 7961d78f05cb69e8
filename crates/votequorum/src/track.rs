use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use qbipc::engine::{Begin, Reader};
use quorate_codec::votequorum::{TrackFlags, Votequorum};

use crate::{Client, Error, Event};

/// A [`Stream`] of membership and quorum [`Event`]s.
///
/// Created by [`Client::track`]. It ends, with `None`:
///
/// - after the current state, if only [`TrackFlags::CURRENT`] is set;
/// - after yielding an error, when the client closes.
///
/// Dropping it stops the tracking. Any number of tracks, watches and quorum devices share one client.
///
/// ```
/// use votequorum::{Client, Event, TrackFlags};
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// let mut track = client.track(TrackFlags::CHANGES, 0).await?;
/// while let Some(event) = track.next().await {
///     match event? {
///         Event::Nodelist(now) => println!("ring {}: {:?}", now.ring_id, now.nodes),
///         Event::Quorum(quorum) => {
///             println!("quorate: {}", quorum.quorate);
/// #             break;
///         }
///         _ => {}
///     }
/// }
/// # Ok(())
/// # }
/// ```
///
/// # Slow readers
///
/// Notifications are received even if no task reads them, because the daemon would otherwise buffer them
/// without bound. Beyond [`event_capacity`](crate::Builder::event_capacity), the oldest are replaced by
/// an [`Event::Lagged`] and the resulting state.
#[derive(Debug)]
#[must_use = "tracking stops when this is dropped"]
pub struct Track {
    reader: Reader<Votequorum>,
    context: u64,
    flags: TrackFlags,
}

impl Client {
    /// Starts tracking cluster changes.
    ///
    /// | flags | reports the current state first | then every change |
    /// |---|---|---|
    /// | [`CURRENT`](TrackFlags::CURRENT) | yes | no |
    /// | [`CHANGES`](TrackFlags::CHANGES) | yes | yes |
    /// | [`CHANGES_ONLY`](TrackFlags::CHANGES_ONLY) | no | yes |
    ///
    /// The current state is an [`Event::Nodelist`], then an [`Event::Quorum`]. It is available when
    /// this method returns. `context` is a user-defined value that is copied into this track's
    /// events.
    ///
    /// While corosync waits for a quorum device, that first state pairs the new members with the
    /// previous quorum. A [`Watch`](crate::Watch) corrects this; a track reports what was sent.
    ///
    /// TRACKSTART, request id 3; nothing is sent if the client is already tracking.
    ///
    /// # Errors
    ///
    /// Fails on timeout, or if the client is closed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    #[doc(alias = "votequorum_trackstart")]
    #[doc(alias = "trackstart")]
    pub async fn track(&self, flags: TrackFlags, context: u64) -> Result<Track, Error> {
        let tells_state = flags.intersects(TrackFlags::CURRENT | TrackFlags::CHANGES);
        let begin = if tells_state { Begin::Snapshot } else { Begin::Now };
        let reader = self.inner.subscribe(flags, begin).await?;
        Ok(Track { reader, context, flags })
    }
}

impl Track {
    /// Returns the context that is copied into every event.
    pub fn context(&self) -> u64 {
        self.context
    }

    /// Returns the flags the track was started with.
    pub fn flags(&self) -> TrackFlags {
        self.flags
    }

    /// Receives the next event, or `None` at the end of the stream.
    ///
    /// Equivalent to `StreamExt::next`.
    ///
    /// # Errors
    ///
    /// Yields at most one error, then `None`: [`Closed`](crate::ErrorKind::Closed) if the client is
    /// closed, or [`Refused`](crate::ErrorKind::Refused) if the daemon refuses to resume tracking
    /// after a reconnection.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    #[doc(alias = "votequorum_dispatch")]
    #[doc(alias = "dispatch")]
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }

    /// Returns the next event without waiting, or `None` if there is none.
    ///
    /// Like `votequorum_dispatch` with `CS_DISPATCH_ONE_NONBLOCKING`. It polls the connection
    /// itself, so it works whether or not the runtime runs.
    ///
    /// # Errors
    ///
    /// See [`next`](Self::next).
    #[doc(alias = "CS_DISPATCH_ONE_NONBLOCKING")]
    pub fn try_next(&mut self) -> Result<Option<Event>, Error> {
        let context = self.context;
        Ok(self.reader.try_next()?.map(|item| Event::of(item, context)))
    }

    /// Returns all pending events without waiting.
    ///
    /// Like `votequorum_dispatch` with `CS_DISPATCH_ALL`. It polls the connection itself, so it
    /// works whether or not the runtime runs.
    ///
    /// # Errors
    ///
    /// See [`next`](Self::next). An error is returned only after the last event.
    #[doc(alias = "CS_DISPATCH_ALL")]
    pub fn try_take_all(&mut self) -> Result<Vec<Event>, Error> {
        let items = self.reader.try_take_all()?;
        Ok(items.into_iter().map(|item| Event::of(item, self.context)).collect())
    }

    /// Stops tracking, and waits for the daemon's confirmation. Other tracks and watches continue.
    ///
    /// TRACKSTOP, request id 4.
    ///
    /// # Errors
    ///
    /// Fails on timeout, or if the client is closed. Tracking stops even on error.
    ///
    /// # Cancel safety
    ///
    /// The tracking ends even if the future is dropped.
    #[doc(alias = "votequorum_trackstop")]
    #[doc(alias = "trackstop")]
    pub async fn stop(self) -> Result<(), Error> {
        self.reader.stop().await
    }
}

impl Stream for Track {
    type Item = Result<Event, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        let item = ready!(Pin::new(&mut this.reader).poll_next(cx));
        Poll::Ready(item.map(|item| item.map(|item| Event::of(item, this.context))))
    }
}
