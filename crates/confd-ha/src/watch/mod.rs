//! The role of a daemon and its secondaries, kept up to date.

mod commanded;
mod model;
mod monitor;
mod reason;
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
pub use self::reason::UnknownReason;

/// Tracks a node's role and its connected secondaries.
///
/// Create it with [`Client::watch`], in the program that assigns the roles. It starts from one status
/// query and then applies the daemon's events. It is also a [`Stream`] of states.
///
/// Keep polling [`changed`](Self::changed) or the stream: only then does it query the status and
/// reconnect. To read the role without polling, as a health endpoint does, use a [`Monitor`], which
/// reports the same states.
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
/// let daemon = Client::builder().tcp(address).token("secret");
/// # let daemon = daemon.trust_any_listener(true);
/// let client = daemon.connect().await?;
/// let mut watch = client.watch().await?;
///
/// client.be_primary("node1").await?;
/// assert_eq!(watch.now().known().map(|view| view.role), Some(HaState::Primary));
/// # Ok(())
/// # }
/// ```
///
/// # Panics
///
/// Waiting can panic in a tokio runtime that does not have I/O and time enabled.
///
/// # After a command
///
/// Once a command of the client or of a clone has set the role, the watch shows that role at once, unless
/// something later is known. Late events of earlier commands do not undo it. This holds for each
/// command that is sent after the watch has got its client, but for a join with
/// [`Wait::No`](crate::Wait::No), which returns before its result.
///
/// The state is unknown all the same while a heartbeat is overdue, and after a join while the watch has
/// no subscription that would report the loss of the primary. If a command is cancelled or times out,
/// the previous role is not shown until the daemon has answered.
///
/// A command does not replace polling. If the watch needs a status or a new subscription, and lacks it
/// for as long as a hang can go unnoticed, the state becomes unknown.
///
/// # When the state is unknown
///
/// [`view`](Self::view) returns the [reason](UnknownReason).
///
/// | Cause | What to do |
/// |---|---|
/// | A join or `be_relay` is running or has failed, or the client has reconnected | Keep polling, until a status shows the role |
/// | The client is [evicted](crate::ErrorKind::Evicted) or closed | If you are still in charge, call [`Client::reconnect`] |
/// | A heartbeat is overdue | Treat the daemon as hung. The watch recovers when the daemon does |
/// | The event socket is lost, as in a restart | Enable [reconnection](crate::Builder::reconnect), or else create a new watch |
///
/// After a daemon hangs, its last role is reported for up to 15 s, unless you
/// [shorten that](Client::watch_with_heartbeat); if you block the runtime, for up to twice as long. One
/// that hangs only in part may go on sending heartbeats, so probe its northbound interfaces too.
///
/// A watch that has subscribed again while another runtime polled it loses its event socket when
/// that runtime is dropped.
///
/// # What events do not show
///
/// - **A secondary's primary, and a relay's secondaries.** Call [`refresh`](Self::refresh).
/// - **Whether a primary's secondary has finished its copy.** Read
///   [`synchronised`](HaView::synchronised) from that secondary's own watch.
#[derive(Debug)]
#[must_use = "nothing is watched once this is dropped"]
pub struct Watch {
    inner: Watcher<RoleSource>,
}

impl Watch {
    pub(crate) async fn start(client: &Client, heartbeat: Duration) -> Result<Self, Error> {
        // Subscribe first, so that no change after the status query is missed.
        let events = client.events().heartbeat(heartbeat).subscribe().await?;
        let mut source = RoleSource::new(events);
        source.ask(client);
        let initial = source.refresh().await?;
        Ok(Self { inner: Watcher::new(source, initial) })
    }

    /// Creates a watch from a subscription of your own, such as one with its own schedule of reconnection.
    ///
    /// Give it the controller's client with [`ask`](Self::ask). Without one, it reports only the role
    /// none, and is otherwise [`WatchState::Unknown`]: a join ends any other role without an event.
    pub fn new(events: Events) -> Self {
        Self { inner: Watcher::new(RoleSource::new(events), WatchState::Unknown) }
    }

    /// Uses `client` to query the status when events leave the state unknown.
    ///
    /// The state is [`WatchState::Unknown`] until the first status has answered, or a later
    /// [command](Self#after-a-command) has set the role.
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

    /// Returns the current view like [`now`](Self::now), or the reason why the state is unknown.
    ///
    /// # Errors
    ///
    /// Fails exactly when `now` would return [`WatchState::Unknown`].
    pub fn view(&self) -> Result<HaView, UnknownReason> {
        self.inner.source().view()
    }

    /// Waits for the state to change, and returns the new state.
    ///
    /// The state is compared with the one last returned, or with the initial state. Intermediate
    /// states may be skipped, but the latest never is.
    ///
    /// # Errors
    ///
    /// Fails once the event stream has ended, or the client's runtime has shut down.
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
    /// Fails once the event stream has ended, or the client's runtime has shut down.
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
    /// an event left the role undetermined. [`Watch::view`] and [`Monitor::view`] say which.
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
    /// Events do not name the primary, so this is set only by a status query, or by a join that has
    /// waited for its result. Otherwise it is cleared when the node is initialised again.
    pub primary: Option<Node>,
    /// Whether the node, if it is a secondary, has its primary's database.
    ///
    /// No status shows this, so create the watch before the first join, and keep polling it. A join
    /// with [`Wait::No`](crate::Wait::No) makes this [`Synchronised::Unknown`] until its end.
    /// If it stays unknown on a secondary, call [`be_none`](Client::be_none), and join again.
    ///
    /// Promoting a synchronised node can still lose data: whether it has the latest commits depends
    /// on synchronous replication.
    pub synchronised: Synchronised,
    /// The connected secondaries, in the order in which they joined.
    ///
    /// A relay sends no events for its secondaries, so its list is from the last status query. If
    /// a command repeats a role that was unknown, the list is empty until a status has answered.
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
    fn of(view: Result<HaView, UnknownReason>) -> Self {
        view.map_or(Self::Unknown, Self::Known)
    }

    /// Returns the view, or `None` if the state is unknown.
    pub fn known(&self) -> Option<&HaView> {
        match self {
            Self::Unknown => None,
            Self::Known(view) => Some(view),
        }
    }
}

impl HaView {
    pub(crate) fn new(role: HaState) -> Self {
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
