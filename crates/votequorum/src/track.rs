use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use qbipc::engine::{Begin, Reader};
use quorate_codec::votequorum::{TrackFlags, Votequorum};

use crate::{Client, Error, Event};

/// What happens in the cluster, as a [`Stream`] of [`Event`]s.
///
/// Made by [`Client::track`]. It ends, with `None`:
///
/// - after the current state, if [`TrackFlags::CURRENT`] was all that was asked for;
/// - after an error with the reason why the client is closed.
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
/// Notifications are taken from the daemon whether or not a task reads them, since a daemon that
/// cannot deliver keeps them in its memory without bound. At most
/// [`event_capacity`](crate::Builder::event_capacity) of them wait here. When there are more, the
/// oldest are dropped, and an [`Event::Lagged`] and the state they led to take their place.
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
    /// The current state is an [`Event::Nodelist`], then an [`Event::Quorum`]. It can be read when
    /// this returns. `context` is the value of this reader alone: it comes back in its events, and
    /// means nothing to the daemon.
    ///
    /// While corosync waits for a quorum device, that first state pairs the new members with the
    /// previous quorum. A [`Watch`](crate::Watch) corrects this; a track reports what was sent.
    ///
    /// TRACKSTART, request id 3; a client that tracks already sends nothing.
    ///
    /// # Errors
    ///
    /// If the daemon does not send the current state before the deadline, or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, nothing is tracked.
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
    /// Returns the context that comes back in every event.
    pub fn context(&self) -> u64 {
        self.context
    }

    /// Returns the flags the track was started with.
    pub fn flags(&self) -> TrackFlags {
        self.flags
    }

    /// Waits for the next event; `None` if there are no more.
    ///
    /// Like `next` of a [`Stream`], without the need for another crate.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Closed`](crate::ErrorKind::Closed), once, if the client is closed;
    /// [`ErrorKind::Refused`](crate::ErrorKind::Refused), once, if the daemon refuses to track
    /// after the connection was re-established.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    #[doc(alias = "votequorum_dispatch")]
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }

    /// Returns the next event if there is one already; `None` if not.
    ///
    /// As `votequorum_dispatch` with `CS_DISPATCH_ONE_NONBLOCKING`. It polls the connection
    /// itself, so it works whether or not the runtime runs.
    ///
    /// # Errors
    ///
    /// As [`next`](Self::next).
    #[doc(alias = "CS_DISPATCH_ONE_NONBLOCKING")]
    pub fn try_next(&mut self) -> Result<Option<Event>, Error> {
        let context = self.context;
        Ok(self.reader.try_next()?.map(|item| Event::of(item, context)))
    }

    /// Returns all events there are already.
    ///
    /// As `votequorum_dispatch` with `CS_DISPATCH_ALL`. It polls the connection itself, so it
    /// works whether or not the runtime runs.
    ///
    /// # Errors
    ///
    /// As [`next`](Self::next), when no events are left.
    #[doc(alias = "CS_DISPATCH_ALL")]
    pub fn try_take_all(&mut self) -> Result<Vec<Event>, Error> {
        let items = self.reader.try_take_all()?;
        Ok(items.into_iter().map(|item| Event::of(item, self.context)).collect())
    }

    /// Stops tracking, and waits until the daemon has. If others read the same subscription, only
    /// this one ends.
    ///
    /// TRACKSTOP, request id 4.
    ///
    /// # Errors
    ///
    /// If the daemon does not answer before the deadline or the client is closed; the tracking ends
    /// all the same.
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
