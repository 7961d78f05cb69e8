//! The role of a daemon and its secondaries, kept up to date.

mod model;
mod monitor;
mod source;

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_core::Stream;
use quorate_codec::confd_ha::{HaState, Node, NodeId, Status};
use quorate_support::watch::Watcher;

use self::source::RoleSource;
use crate::events::Events;
use crate::{Client, Error};

pub use self::monitor::Monitor;

/// Tracks a node's role and its connected secondaries.
///
/// A `Watch` starts from one status query and then applies the daemon's events. It is also a
/// [`Stream`] of states. It has no background task, so keep polling [`changed`](Self::changed) or
/// the stream. To read the role without polling, as a health endpoint does, use a [`Monitor`].
///
/// # Examples
///
/// ```
/// use confd_ha::{Client, HaState};
///
/// # use quorate_fixtures::confd::FakeConfd;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await?;
/// # let address = fake.tcp_addr().ok_or("no TCP listener")?.to_string();
/// let client = Client::builder().tcp(address).token("secret").connect().await?;
/// let mut watch = client.watch().await?;
///
/// client.be_primary("node1").await?;
/// watch.wait_for(|state| state.known().is_some_and(|view| view.role == HaState::Primary)).await?;
/// # Ok(())
/// # }
/// ```
///
/// # Panics
///
/// Waiting can panic in a tokio runtime that does not have I/O and time enabled.
///
/// # What is tracked
///
/// - **The role.** A secondary that loses its primary has the role none. The daemon sends no event
///   when a node becomes a relay, or a secondary that is not yet initialised. After such a command
///   from this client, the state is [`WatchState::Unknown`] until a status query shows the role.
///   The same command from *another* controller goes undetected.
/// - **The secondaries connected to a primary.** The primary reports a secondary when its
///   initialisation *starts*.
/// - **A secondary's primary, and a relay's secondaries.** Only a status query shows these; see
///   [`refresh`](Self::refresh).
///
/// # Late events
///
/// Events and replies arrive on different sockets, so an event can be older than a command that has
/// already returned. If that could leave a wrong role in place, a watch with a client is unknown
/// until a status answers. The same holds after missed heartbeats, and after the client has
/// reconnected.
///
/// Events carry no time. A watch that has not been polled takes an old heartbeat for a new one, and
/// cannot order the events of two daemons. A [`Monitor`] avoids such a backlog.
///
/// # Eviction
///
/// A watch does not notice that its client was [evicted](crate::ErrorKind::Evicted). It goes on
/// applying events, so it can report a primary that the new controller has since told to join
/// another node. A [`Monitor`] is unknown after an eviction: use one to act on a loss of the role.
///
/// An evicted client cannot query the status. Once its watch needs one, as after missed heartbeats,
/// the state is unknown until an event reveals the role or the client reconnects.
///
/// # Reconnection
///
/// Once its client has a new HA socket, a watch replaces its subscription and queries the status.
/// [`Client::reconnect`] waits for the new subscription, up to the
/// [connect timeout](crate::Builder::connect_timeout). From then on, the node's events wait for the
/// watch's next poll. Poll it between two reconnections, because the second discards a subscription
/// that has not been read. A watch that has lost its event socket also discards it, and can miss a
/// join until its own backoff has ended.
///
/// If a watch loses its event socket, as when the daemon restarts, it ends unless
/// [reconnection](crate::Builder::reconnect) is enabled. `Client::reconnect` does not revive it:
/// create a new watch.
///
/// # Status queries
///
/// A status query needs the HA socket, and opening another would evict the controller and replace
/// its token. [`Client::watch`] therefore uses the controller's own socket, initially and whenever
/// events leave the role undetermined. [`Watch::new`] never queries, and is [`WatchState::Unknown`]
/// until an event reveals the role.
#[derive(Debug)]
#[must_use = "nothing is watched once this is dropped"]
pub struct Watch {
    inner: Watcher<RoleSource>,
}

impl Watch {
    pub(crate) async fn start(client: &Client) -> Result<Self, Error> {
        // Subscribe first, so that no change after the status query is missed.
        let events = client.events().heartbeat(Duration::from_secs(10)).subscribe().await?;
        let mut source = RoleSource::new(events);
        source.ask(client);
        let initial = source.refresh().await?;
        Ok(Self { inner: Watcher::new(source, initial) })
    }

    /// Creates a watch that relies on `events` alone.
    ///
    /// The state is [`WatchState::Unknown`] until an event reveals the role.
    ///
    /// No event marks the start of a join. This watch therefore goes on reporting a primary that its
    /// controller has told to become a secondary.
    pub fn new(events: Events) -> Self {
        Self { inner: Watcher::new(RoleSource::new(events), WatchState::Unknown) }
    }

    /// Uses `client` to query the status when events leave the state unknown.
    ///
    /// The state is [`WatchState::Unknown`] until the first status has answered.
    pub fn ask(mut self, client: &Client) -> Self {
        self.inner.source_mut().ask(client);
        self
    }

    /// Returns the current state, after reading the events that have arrived.
    ///
    /// This neither blocks nor sends requests. A state that needs a status or a reconnection stays
    /// [`WatchState::Unknown`] until one of the asynchronous methods is polled. A [`Monitor`] does
    /// that in the background.
    pub fn now(&self) -> WatchState {
        self.inner.source().now()
    }

    /// Waits for the state to change, and returns the new state.
    ///
    /// The state is compared with the one last returned, or with the initial state. Intermediate
    /// states may be skipped, but the latest never is.
    ///
    /// # Errors
    ///
    /// Returns the error that ended the event stream, if it has ended.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. No change is lost if the future is dropped.
    pub async fn changed(&mut self) -> Result<WatchState, Error> {
        self.inner.changed().await.cloned()
    }

    /// Waits for a state that satisfies `wanted`, and returns it.
    ///
    /// The current state is checked first.
    ///
    /// # Errors
    ///
    /// Returns the error that ended the event stream, if it has ended.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn wait_for(
        &mut self,
        wanted: impl FnMut(&WatchState) -> bool,
    ) -> Result<WatchState, Error> {
        self.inner.wait_for(wanted).await.cloned()
    }

    /// Queries the daemon's status and returns the updated state.
    ///
    /// This fills in what events do not report: a secondary's primary, and a relay's secondaries.
    ///
    /// # Errors
    ///
    /// Returns the errors of [`Client::status`], [`InvalidInput`](crate::ErrorKind::InvalidInput)
    /// if no client was set with [`ask`](Self::ask), or the error that ended the event stream.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime with I/O and time enabled.
    pub async fn refresh(&mut self) -> Result<WatchState, Error> {
        self.inner.source_mut().refresh().await
    }

    /// Sets how often the state is refreshed while [`changed`](Self::changed) or the stream is
    /// polled.
    ///
    /// The minimum is 1 ms. Defaults to `None`, which disables periodic refreshes. Has no effect
    /// unless the watch has a [client](Self::ask).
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

/// The state of a [`Watch`].
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum WatchState {
    /// The role is unknown, and any earlier view is stale.
    ///
    /// The role has not been reported yet, the connection is down, the daemon is unresponsive, or
    /// an event left the role undetermined.
    Unknown,
    /// The state last reported by the daemon.
    Known(HaView),
}

/// A node's role and the nodes that it is connected to.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct HaView {
    /// The node's role.
    pub role: HaState,
    /// The primary of a secondary or relay.
    ///
    /// Events do not name the primary, so this is set only by a status query, and cleared when the
    /// node is initialised again.
    pub primary: Option<Node>,
    /// Whether the node, if it is a secondary, has its primary's database.
    ///
    /// Once the watch's client has sent a join with [`Wait::No`](crate::Wait::No), this is
    /// [`Synchronised::Unknown`] until the daemon reports the end of that join, whatever its status
    /// says. If the daemon leaves a join unreported, this can stay unknown after later ones too. Call
    /// [`be_none`](Client::be_none) then, and join again. If a join with `Wait::No` has failed
    /// while the watch was still subscribing, this stays unknown through later joins as well, until
    /// the latest one is repeated.
    ///
    /// Reports do not name their join. One of an earlier join can count for the last if the watch
    /// subscribed between the two, has not been polled since a reconnection, or is three joins behind.
    pub synchronised: Synchronised,
    /// The connected secondaries, in the order in which they joined.
    ///
    /// A relay sends no events for its secondaries, so its list is from the last status query.
    pub secondaries: Vec<Secondary>,
}

/// A secondary that is connected to its primary, and may still be copying the database.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Secondary {
    /// The secondary's id and address.
    pub node: Node,
}

/// Whether a secondary has its primary's database.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "lowercase"))]
#[non_exhaustive]
pub enum Synchronised {
    /// The node has not reported the end of a copy.
    #[default]
    Unknown,
    /// The secondary is initialised: it copied the database, or already had it.
    Yes,
}

impl WatchState {
    /// Returns the view, or `None` if the state is unknown.
    pub fn known(&self) -> Option<&HaView> {
        match self {
            Self::Unknown => None,
            Self::Known(view) => Some(view),
        }
    }
}

impl HaView {
    fn new(role: HaState) -> Self {
        Self { role, primary: None, synchronised: Synchronised::Unknown, secondaries: Vec::new() }
    }

    /// Returns the connected secondary with the given id.
    pub fn secondary(&self, id: &NodeId) -> Option<&Secondary> {
        self.secondaries.iter().find(|secondary| secondary.node.id == *id)
    }
}

/// Formats the view, or `unknown`.
impl fmt::Display for WatchState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown => f.write_str("unknown"),
            Self::Known(view) => view.fmt(f),
        }
    }
}

/// Formats the role and the connected nodes, like a [`Status`].
impl fmt::Display for HaView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let secondaries = self.secondaries.iter().map(|secondary| &secondary.node);
        Status::new(self.role, self.primary.iter().chain(secondaries).cloned().collect()).fmt(f)
    }
}

impl fmt::Display for Synchronised {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unknown => "unknown",
            Self::Yes => "synchronised",
        })
    }
}
