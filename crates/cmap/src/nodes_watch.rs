use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_core::Stream;
use qbipc::engine::Item;
use quorate_codec::cmap::Event;
use quorate_support::timer::Timer;
use quorate_support::watch::{Failure, Refetch, Source, Watcher};
use tokio::runtime::Handle;
use tracing::debug;

use crate::changes::{RETRY_DELAY, is_transient};
use crate::node_list::{Notifications, subscribe};
use crate::nodes::MEMBERS;
use crate::{Client, Error, Nodes};

/// The prefix of the keys that a reload changes, even if it changes no node or is refused.
const NODELIST: &str = "nodelist.";

/// How long a read waits after a reload, since other nodes may be about to reload too.
const SETTLING_TIME: Duration = Duration::from_millis(250);

/// The state of a [`NodesWatch`].
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub enum NodesState {
    /// The client is disconnected or the daemon is unresponsive. Any earlier list is stale.
    #[default]
    Unknown,
    /// The current nodes, as [`Client::nodes`] returns them.
    Known(Nodes),
}

/// Tracks the cluster's nodes.
///
/// Created by [`Client::watch_nodes`]. Nothing is read in the background: the nodes are reread by
/// the task that polls [`changed`](Self::changed).
///
/// It is also a [`Stream`] of the states that [`changed`](Self::changed) returns. When the client
/// closes, the stream yields the reason as an error, then `None`.
///
/// # Reloads
///
/// Several nodes may reload at once, and the keys [should not be listed](Client::keys) meanwhile. So
/// the next read waits until the watch has seen no reload for 250 ms.
/// Meanwhile [`now`](Self::now) returns [`NodesState::Unknown`]. A watch sees a reload only when it is
/// polled or `now` is called, so allow for the wait in any timeout. Outside the client's runtime, the
/// wait starts one timer thread for the process.
///
/// # Examples
///
/// ```
/// use corosync_cmap::Client;
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.name_of(ServiceName::Cmap)).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// let mut nodes = client.watch_nodes().await?;
/// # fake.leave(3)?;
/// if let Some(nodes) = nodes.changed().await?.known() {
///     println!("{} members", nodes.iter().filter(|node| node.is_member()).count());
/// }
/// # Ok(())
/// # }
/// ```
///
/// # Panics
///
/// Rereading the nodes can panic in a tokio runtime that does not have time enabled. Outside the
/// client's runtime, waiting panics if the timer thread cannot be started.
#[derive(Debug)]
#[must_use = "watching stops when this is dropped"]
pub struct NodesWatch {
    inner: Watcher<Locked>,
}

/// Lets [`NodesWatch::now`] take events through a shared reference.
#[derive(Debug)]
struct Locked(Mutex<NodesSource>);

#[derive(Debug)]
struct NodesSource {
    client: Client,
    node_list: Notifications,
    members: Notifications,
    /// The cached nodes, or `None` if an event or a disconnection has invalidated them.
    nodes: Option<Nodes>,
    /// Incremented when events arrive, so that a read that began earlier is known to be stale.
    version: u64,
    fetch: Refetch<u64, Nodes, Error>,
    /// Holds back the next read after a reload.
    settling: Option<Timer>,
    /// The client's runtime, if the watch was created in it. Any other may lack timers.
    runtime: Option<Handle>,
    /// The last read failed and is being retried.
    retrying: bool,
    error: Option<Error>,
}

impl NodesState {
    /// Returns the nodes, or `None` if the state is unknown.
    pub fn known(&self) -> Option<&Nodes> {
        match self {
            Self::Unknown => None,
            Self::Known(nodes) => Some(nodes),
        }
    }
}

impl NodesWatch {
    pub(crate) async fn start(client: &Client) -> Result<Self, Error> {
        let node_list = subscribe(client, NODELIST).await?;
        let members = subscribe(client, MEMBERS).await?;
        let nodes = client.nodes().await?;
        let source = NodesSource {
            client: client.clone(),
            node_list,
            members,
            nodes: Some(nodes.clone()),
            version: 0,
            fetch: Refetch::new(RETRY_DELAY),
            settling: None,
            runtime: client.inner.is_in_own_runtime().then(Handle::current),
            retrying: false,
            error: None,
        };
        Ok(Self { inner: Watcher::new(Locked(Mutex::new(source)), NodesState::Known(nodes)) })
    }

    /// Returns the current state, after processing pending notifications.
    ///
    /// This neither blocks nor rereads the nodes. After a change, the state is
    /// [`NodesState::Unknown`] until an async method rereads them, such as
    /// [`wait_for(|_| true)`](Self::wait_for).
    pub fn now(&self) -> NodesState {
        self.inner.source().0.lock().unwrap_or_else(PoisonError::into_inner).now()
    }

    /// Returns the state most recently seen, which may be out of date. See [`now`](Self::now).
    pub fn last(&self) -> &NodesState {
        self.inner.last()
    }

    /// Waits for the state to differ from [`last`](Self::last), and returns the new state.
    ///
    /// Intermediate states may be skipped, but the latest never is.
    ///
    /// # Errors
    ///
    /// Fails if the client is closed, or the daemon permanently refuses to list the nodes.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. No change is lost if the future is dropped.
    pub async fn changed(&mut self) -> Result<&NodesState, Error> {
        self.inner.changed().await
    }

    /// Waits for a state that satisfies `wanted`, and returns it.
    ///
    /// The current state is checked first, after rereading the nodes if changes are pending.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`changed`](Self::changed).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. States already passed to `wanted` are marked as seen; no others
    /// are lost.
    pub async fn wait_for(
        &mut self,
        wanted: impl FnMut(&NodesState) -> bool,
    ) -> Result<&NodesState, Error> {
        self.inner.wait_for(wanted).await
    }
}

impl Stream for NodesWatch {
    type Item = Result<NodesState, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().inner.poll_next(cx)
    }
}

impl NodesSource {
    fn now(&mut self) -> NodesState {
        self.node_list.catch_up();
        self.members.catch_up();
        self.take_events();
        let is_live = self.error.is_none() && self.is_connected();
        self.nodes.clone().filter(|_| is_live).map_or(NodesState::Unknown, NodesState::Known)
    }

    fn is_connected(&self) -> bool {
        self.node_list.view().is_some() && self.members.view().is_some()
    }

    fn invalidate(&mut self) {
        self.nodes = None;
        self.version += 1;
    }

    /// The node list is read-only, so only a reload changes its keys.
    fn handle_node_list(&mut self, item: &Item<Event>) {
        self.invalidate();
        if matches!(item, Item::Event(_) | Item::Lagged { .. }) {
            self.fetch.cancel();
            self.settling = Some(Timer::after_in(SETTLING_TIME, self.runtime.clone()));
        }
    }

    fn take_events(&mut self) {
        match self.node_list.try_take_all() {
            Ok(items) => items.iter().for_each(|item| self.handle_node_list(item)),
            Err(error) => self.error = Some(error),
        }
        match self.members.try_take_all() {
            Ok(items) if items.is_empty() => {}
            Ok(_) => self.invalidate(),
            Err(error) => self.error = Some(error),
        }
    }

    fn poll_events(&mut self, cx: &mut Context<'_>) -> Result<(), Error> {
        while let Poll::Ready(item) = Pin::new(&mut self.node_list).poll_next(cx) {
            let item = item.ok_or_else(|| self.client.inner.close_error())??;
            self.handle_node_list(&item);
        }
        while let Poll::Ready(item) = Pin::new(&mut self.members).poll_next(cx) {
            item.ok_or_else(|| self.client.inner.close_error())??;
            self.invalidate();
        }
        Ok(())
    }

    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<Result<Nodes, Failure<Error>>> {
        if let Some(settling) = &mut self.settling {
            // A runtime that is entered but does not run fires no timer.
            if !settling.remaining().is_zero() {
                ready!(settling.poll_elapsed(cx));
            }
            self.settling = None;
        }
        let request = || {
            let client = self.client.clone();
            async move { client.nodes().await }
        };
        self.fetch.poll(cx, self.version, true, request)
    }

    fn poll_nodes(&mut self, cx: &mut Context<'_>) -> Poll<Result<NodesState, Error>> {
        loop {
            self.poll_events(cx)?;
            if !self.is_connected() {
                self.nodes = None;
                self.fetch.cancel();
                return Poll::Ready(Ok(NodesState::Unknown));
            }
            if let Some(nodes) = &self.nodes {
                return Poll::Ready(Ok(NodesState::Known(nodes.clone())));
            }
            match self.poll_read(cx) {
                Poll::Ready(Ok(nodes)) => {
                    self.nodes = Some(nodes);
                    self.retrying = false;
                }
                Poll::Ready(Err(failure)) if is_transient(&failure.error) => {
                    debug!(error = %failure.error, "retrying the read of the nodes");
                    self.retrying = true;
                }
                Poll::Ready(Err(failure)) => return Poll::Ready(Err(failure.error)),
                Poll::Pending if self.retrying => return Poll::Ready(Ok(NodesState::Unknown)),
                Poll::Pending => return Poll::Pending,
            }
        }
    }
}

impl Locked {
    fn get_mut(&mut self) -> &mut NodesSource {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Source for Locked {
    type State = NodesState;
    type Error = Error;

    fn poll_update(
        &mut self,
        cx: &mut Context<'_>,
        _: &NodesState,
    ) -> Poll<Result<NodesState, Error>> {
        let source = self.get_mut();
        if let Some(error) = &source.error {
            return Poll::Ready(Err(error.clone()));
        }
        source.poll_nodes(cx).map_err(|error| source.error.insert(error).clone())
    }

    fn poll_current(&mut self, cx: &mut Context<'_>) -> Poll<NodesState> {
        self.get_mut().take_events();
        self.poll_update(cx, &NodesState::Unknown).map(Result::unwrap_or_default)
    }
}
