//! The role of a daemon and its secondaries, kept up to date.

mod model;
mod source;
mod view;

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_core::Stream;
use quorate_codec::confd_ha::NodeId;
use quorate_support::watch::Watcher;

use self::source::RoleSource;
pub use self::view::{HaView, Secondary, Synchronised, WatchState};
use crate::events::Events;
use crate::{Client, Error};

/// The current role of a node and the secondaries it is connected to, and a [`Stream`] of their
/// changes.
///
/// It is kept from one status at the start and the daemon's events. No task runs for it: events are
/// read by its methods, so keep [`changed`](Self::changed) or the stream polled.
///
/// # What it can know
///
/// - **The role**, from the status and from the events of its changes. A secondary that has lost its
///   primary is in the role none. No event reports that a node was ordered to be a secondary, until it is
///   initialised, or a relay: from such an order of this client on, the state is
///   [`WatchState::Unknown`] until a status shows it. Such an order of *another* controller is not noticed.
/// - **Which secondaries are connected** to a primary, from the status and the primary's events. A
///   primary reports a secondary at the *start* of its initialisation.
/// - **Which of them are initialised** is reported by *their own* daemons alone, and no status shows it.
///   [`add_secondary`](Self::add_secondary) listens to such a daemon too; without, and until it reports
///   anything, a secondary is [`Synchronised::Unknown`]. So a controller that wants to know it listens
///   to the secondaries from the start.
/// - **The primary** of a secondary, and **the secondaries of a relay**, from the status alone: see
///   [`refresh`](Self::refresh).
///
/// # Where the status comes from
///
/// A daemon answers that order on its one HA socket only, and another HA socket would replace the
/// controller and its token. [`Client::watch`] asks over the controller's own, at the start and
/// whenever events leave the role open. [`Watch::new`] never asks: it is [`WatchState::Unknown`]
/// until an event shows the role.
///
/// ```no_run
/// # async fn example(client: confd_ha::Client) -> Result<(), confd_ha::Error> {
/// use confd_ha::{Client, HaState};
///
/// let node2 = Client::builder().tcp("10.0.0.2:4565").events()?.subscribe().await?;
/// let mut watch = client.watch().await?.add_secondary("node2", node2);
/// let state = watch
///     .wait_for(|state| state.known().is_some_and(|view| view.ready().count() > 0))
///     .await?;
/// println!("there is a secondary to fall back to: {state:?}");
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "nothing is watched once this is dropped"]
pub struct Watch {
    inner: Watcher<RoleSource>,
}

impl Client {
    /// Watches the role of the daemon, and its secondaries. Returns when the first state is known.
    ///
    /// It subscribes to events with heartbeats of 10 s, and asks for the status over this client's HA
    /// socket, as an order among the others. With [`Builder::reconnect`](crate::Builder::reconnect) it
    /// goes on through restarts of the daemon; the state is [`WatchState::Unknown`] meanwhile.
    ///
    /// # Errors
    ///
    /// Those of [`subscribe`](crate::events::EventsBuilder::subscribe) and of
    /// [`status`](Self::status).
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, nothing is watched.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime with I/O and time enabled.
    pub async fn watch(&self) -> Result<Watch, Error> {
        // Subscribed first: what happens after the status was made is reported.
        let events = self.events().heartbeat(Duration::from_secs(10)).subscribe().await?;
        let mut source = RoleSource::new(events);
        source.ask(self);
        let initial = source.refresh().await?;
        Ok(Watch { inner: Watcher::new(source, initial) })
    }
}

impl Watch {
    /// Watches a daemon by these events alone; the state is [`WatchState::Unknown`] until one of
    /// them shows the role.
    pub fn new(events: Events) -> Self {
        Self { inner: Watcher::new(RoleSource::new(events), WatchState::Unknown) }
    }

    /// Asks over this client's HA socket for what the events leave unknown.
    pub fn ask(mut self, client: &Client) -> Self {
        self.inner.source_mut().ask(client);
        self
    }

    /// Listens to the daemon of a secondary too, which alone reports when that is initialised.
    ///
    /// The events are those of the daemon of the node `id`, as that id is given in orders. Their end is
    /// not the end of this: the secondary is [`Synchronised::Unknown`] from then on. Let them [connect
    /// again](crate::Builder::reconnect).
    pub fn add_secondary(mut self, id: impl Into<NodeId>, events: Events) -> Self {
        self.inner.source_mut().add_secondary(id.into(), events);
        self
    }

    /// Returns the current state, after reading the events that have arrived.
    ///
    /// This neither blocks nor sends requests. A state that needs a status or a reconnection stays
    /// [`WatchState::Unknown`] until one of the asynchronous methods is polled.
    pub fn now(&self) -> WatchState {
        self.inner.source().now()
    }

    /// Waits for a state other than the last one returned, or than the first, and returns it.
    ///
    /// States in between may be skipped, never the last.
    ///
    /// # Errors
    ///
    /// If the events have ended, with the error that ended them.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    pub async fn changed(&mut self) -> Result<WatchState, Error> {
        self.inner.changed().await.cloned()
    }

    /// Waits for a state for which `wanted` returns true, and returns it. The current state counts.
    ///
    /// # Errors
    ///
    /// If the events have ended, with the error that ended them.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    pub async fn wait_for(
        &mut self,
        wanted: impl FnMut(&WatchState) -> bool,
    ) -> Result<WatchState, Error> {
        self.inner.wait_for(wanted).await.cloned()
    }

    /// Asks the daemon for its status, and returns the state with what no event reports: the primary of a
    /// secondary, and the secondaries of a relay.
    ///
    /// # Errors
    ///
    /// Those of [`Client::status`], [`InvalidInput`](crate::ErrorKind::InvalidInput) if there is no client to
    /// [ask](Self::ask), and if the events have ended, the error that ended them.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime with I/O and time enabled.
    pub async fn refresh(&mut self) -> Result<WatchState, Error> {
        self.inner.source_mut().refresh().await
    }

    /// Sets the interval at which the state is refreshed while [`changed`](Self::changed) or the stream is
    /// polled: at least 1 ms. Defaults to `None`, no refreshing. Without a client to [ask](Self::ask) it has
    /// no effect.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime with time enabled.
    pub fn set_refresh_interval(&mut self, interval: impl Into<Option<Duration>>) {
        self.inner.source_mut().set_refresh_interval(interval.into());
    }
}

impl Stream for Watch {
    type Item = Result<WatchState, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().inner.poll_next(cx)
    }
}
