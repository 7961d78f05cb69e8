//! The role of a daemon and its secondaries, kept up to date.

mod model;
mod monitor;
mod peer;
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
/// Wait until a secondary has copied the database. Limit the wait, because a watch can
/// [miss that](Self::add_secondary):
///
/// ```no_run
/// # async fn example(client: confd_ha::Client) -> Result<(), confd_ha::Error> {
/// use std::time::Duration;
///
/// use confd_ha::Client;
///
/// let node2 = Client::builder().tcp("10.0.0.2:4565").events()?.subscribe().await?;
/// let mut watch = client.watch().await?.add_secondary("node2", node2);
/// let ready = watch.wait_for(|state| state.known().is_some_and(|view| view.ready().count() > 0));
/// match tokio::time::timeout(Duration::from_secs(600), ready).await {
///     Ok(state) => println!("there is a secondary to fall back to: {}", state?),
///     Err(_elapsed) => println!("node2 is not known to be in sync: repeat its join"),
/// }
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
/// - **Whether a secondary is initialised.** Only the secondary's own daemon reports this, and only
///   as an event. Subscribe to it with [`add_secondary`](Self::add_secondary) before it joins;
///   until that daemon reports, the secondary is [`Synchronised::Unknown`].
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
/// A primary's watch with [`add_secondary`](Self::add_secondary) instead subscribes at its next poll,
/// and `reconnect` need not wait for that. If that node itself joins a primary before the subscription
/// is complete, its [`synchronised`](HaView::synchronised) can stay unknown.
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

    /// Adds the events of a secondary's daemon, to learn when that secondary is initialised.
    ///
    /// `id` must be the id that the secondary joins with. If `events` ends, the watch continues and
    /// the secondary becomes [`Synchronised::Unknown`]. Enable
    /// [reconnection](crate::Builder::reconnect) on `events` to avoid that.
    ///
    /// A secondary's report does not name its primary. If it arrives before this daemon has announced
    /// the secondary, it counts only if a status lists the secondary within 1 s. A watch without a
    /// client instead needs the announcement within 250 ms.
    ///
    /// A secondary that is in sync can therefore stay [`Synchronised::Unknown`]. That happens if it
    /// joins a restarted primary before the client has reconnected, or if its report comes first and
    /// the watch is then not polled for a second. It can stay [`Synchronised::No`] if it joins more than
    /// 5 s before the watch has restored a lost event socket, because it may have left and returned
    /// since. Either can also happen around a new subscription: if its copy is quicker than the daemon's
    /// events or replies, or if it joins twice before the watch has read that subscription.
    ///
    /// Limit any wait for it. To have it report again, repeat its join with
    /// [`be_secondary_joined`](Client::be_secondary_joined).
    pub fn add_secondary(mut self, id: impl Into<NodeId>, events: Events) -> Self {
        self.inner.source_mut().add_secondary(id.into(), events);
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

/// A secondary that is connected to its primary.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Secondary {
    /// The secondary's id and address.
    pub node: Node,
    /// Whether the secondary has the primary's database. Requires
    /// [`Watch::add_secondary`].
    pub synchronised: Synchronised,
}

/// Whether a secondary has its primary's database.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "lowercase"))]
#[non_exhaustive]
pub enum Synchronised {
    /// The secondary's state is not known.
    #[default]
    Unknown,
    /// The secondary is not yet initialised, or is no longer in sync.
    No,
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

    /// Returns the connected secondaries that are known to have completed their copy of the database.
    ///
    /// Promoting one can still lose data: whether it has the latest commits depends on synchronous
    /// replication.
    ///
    /// **Before you promote a secondary, ask its own controller whether its latest join has succeeded.**
    /// The list can include a node that is copying, if the node was moved between primaries:
    ///
    /// - before its last report had arrived and was [confirmed](Watch::add_secondary);
    /// - while the watch was not polled; or
    /// - while the primary's events were late or lost.
    ///
    /// It can also include such a node if that node's daemon sends a successful `BeSecondaryResult`
    /// before the end of the copy. The check `be-secondary-result` of `quorate confd conformance`
    /// tests your daemon for that.
    pub fn ready(&self) -> impl Iterator<Item = &Node> {
        let ready = |secondary: &&Secondary| secondary.synchronised == Synchronised::Yes;
        self.secondaries.iter().filter(ready).map(|secondary| &secondary.node)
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
            Self::No => "not synchronised",
            Self::Yes => "synchronised",
        })
    }
}
