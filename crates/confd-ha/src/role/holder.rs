//! [`Holder`], the handle through which a program controls the task, and its builder.

use std::fmt;
use std::future::poll_fn;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_core::Stream;
use tokio::sync::{mpsc, oneshot, watch};

use super::daemon::Daemon;
use super::reporter::Reporter;
use super::task::{Ending, Task};
use super::{Goal, Reason, Report};
use crate::{Builder, Client, NodeId};

/// Keeps a daemon in a role. See the [module](super) for what it does after a fault.
///
/// Clones share the goal, and each waits for changes independently. Dropping the last clone closes the daemon
/// in the background, if the runtime goes on. Call [`close`](Self::close) or [`detach`](Self::detach) before
/// the program ends. A holder that is dropped without the HA socket only blocks writes, because a successor may
/// have the socket.
///
/// As a [`Stream`], a holder yields the results of [`changed`](Self::changed), and ends after the first error. The
/// stream does not start with the current report, so call [`now`](Self::now) first.
#[derive(Clone, Debug)]
#[must_use = "the daemon is closed when this is dropped"]
pub struct Holder {
    report: watch::Sender<Report>,
    seen: watch::Receiver<Report>,
    wakeup: Wakeup,
    /// Whether the stream has yielded its error.
    is_terminated: bool,
    client: watch::Receiver<Option<Client>>,
    endings: mpsc::UnboundedSender<Ending>,
}

/// Configures a [`Holder`]. Created by [`Holder::builder`].
#[derive(Clone, Debug)]
#[must_use = "nothing runs until it is spawned"]
pub struct HolderBuilder {
    confd: Builder,
    node: NodeId,
    heartbeat: Duration,
    keep_primary: bool,
    read_only_secondary: bool,
}

impl Holder {
    /// Spawns a holder with the default settings, as [`HolderBuilder::spawn`] does.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime.
    pub fn spawn(confd: Builder, node: impl Into<NodeId>) -> Self {
        Self::builder(confd, node).spawn()
    }

    /// Returns a builder for the holder of a daemon, whose id in the cluster is `node`.
    ///
    /// `confd` needs the HA [token](Builder::token). Its [reconnection](Builder::reconnect) is not used.
    pub fn builder(confd: Builder, node: impl Into<NodeId>) -> HolderBuilder {
        HolderBuilder {
            confd,
            node: node.into(),
            heartbeat: Duration::from_secs(10),
            keep_primary: false,
            read_only_secondary: true,
        }
    }

    /// Sets the goal, and cancels a copy that is in progress. Does nothing if `goal` is the goal already, or
    /// if the holder has ended.
    ///
    /// **Set [`Goal::Primary`] once for each election.** Setting it again after it has fallen back promotes
    /// the node again. The holder promotes any database, even an incomplete or a stale one.
    pub fn set_goal(&self, goal: Goal) {
        self.report.send_if_modified(|report| {
            // Until `keep_primary` has checked the daemon's role, the report shows `Goal::Closed`, but the task does
            // not pursue that goal yet. Setting the same goal must therefore count as a change.
            let is_new = (report.goal != goal || report.may_keep_primary) && report.end().is_none();
            if is_new {
                report.set_goal(goal);
            }
            is_new
        });
    }

    /// Returns the current report.
    pub fn now(&self) -> Report {
        self.report.borrow().clone()
    }

    /// Waits for a report that this handle has not seen, and returns it. Intermediate reports may be
    /// skipped, but never the latest.
    ///
    /// # Errors
    ///
    /// Once the holder's last report has been seen, fails with [`Reason::Evicted`] after an eviction, and with
    /// [`Reason::Ended`] otherwise.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn changed(&mut self) -> Result<Report, Reason> {
        poll_fn(|cx| self.poll_changed(cx)).await
    }

    /// Waits for a report that satisfies `wanted`, starting with the current one, and returns it.
    ///
    /// To wait for the outcome of a promotion, use `|now| now.is_at_goal() || now.fell_back.is_some()`.
    ///
    /// # Errors
    ///
    /// Fails like [`changed`](Self::changed).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Reports passed to `wanted` count as seen.
    pub async fn wait_for(
        &mut self,
        mut wanted: impl FnMut(&Report) -> bool,
    ) -> Result<Report, Reason> {
        let mut report = self.seen.borrow_and_update().clone();
        while !wanted(&report) {
            report = self.changed().await?;
        }
        Ok(report)
    }

    /// Tells the primary that one of its secondaries has failed, as [`Client::secondary_dead`] does.
    ///
    /// # Errors
    ///
    /// Fails if there is no connection, or the command fails.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    pub async fn secondary_dead(&self, node: impl Into<NodeId>) -> Result<(), Reason> {
        let client = self.client.borrow().clone().ok_or(Reason::Disconnected)?;
        Ok(client.secondary_dead(node).await?)
    }

    /// Makes the daemon read-only, ends its role, and releases the HA socket. This ends all clones too.
    ///
    /// The last report is [`MayTakeWrites`](super::State::MayTakeWrites), because nothing notices a restart any more.
    ///
    /// # Errors
    ///
    /// Fails unless the daemon has confirmed each step, or has [stopped](super::State::Stopped). Each step is tried
    /// once. After a failure, the daemon may take writes.
    ///
    /// A holder that has lost the HA socket does not take it again here, because a successor may have it. After an
    /// eviction, this method changes nothing and fails with [`Reason::Evicted`]. After a restart that the holder has
    /// not caught up with, it blocks writes and fails with [`Reason::Disconnected`].
    ///
    /// # Cancel safety
    ///
    /// Once the future has been polled, the holder closes even if the future is dropped.
    pub async fn close(self) -> Result<(), Reason> {
        let (sender, closed) = oneshot::channel();
        self.set_goal(Goal::Closed);
        // If the task has ended, the send fails and drops `sender`, so `closed` completes at once with an error.
        drop(self.endings.send(Ending::Close(sender)));
        closed.await.unwrap_or_else(|_| Err(self.now().end().unwrap_or(Reason::Ended)))
    }

    /// Releases the HA socket, and leaves the daemon's role and read-only mode as they are. This ends all clones too.
    ///
    /// Use it to restart the program, whose next holder can [keep the primary](HolderBuilder::keep_primary).
    /// **Until then nothing closes the daemon**, whatever happens to it or to the quorum. A change of role that is in
    /// progress stays unfinished, so detach only at the [goal](Report::is_at_goal).
    ///
    /// If a request to change read-only mode is in flight, this waits for its reply or its timeout. The last report is
    /// [`MayTakeWrites`](super::State::MayTakeWrites).
    ///
    /// # Cancel safety
    ///
    /// Once the future has been polled, the holder detaches even if the future is dropped.
    pub async fn detach(self) {
        let (sender, detached) = oneshot::channel();
        drop(self.endings.send(Ending::Detach(sender)));
        let _has_ended = detached.await;
    }

    fn poll_changed(&mut self, cx: &mut Context<'_>) -> Poll<Result<Report, Reason>> {
        loop {
            let report = self.seen.borrow_and_update();
            if report.has_changed() {
                return Poll::Ready(Ok(report.clone()));
            }
            if let Some(reason) = report.end() {
                return Poll::Ready(Err(reason));
            }
            drop(report);
            ready!(self.wakeup.poll(cx, &self.seen));
        }
    }
}

impl Stream for Holder {
    type Item = Result<Report, Reason>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.is_terminated {
            return Poll::Ready(None);
        }
        let changed = ready!(self.poll_changed(cx));
        self.is_terminated = changed.is_err();
        Poll::Ready(Some(changed))
    }
}

impl HolderBuilder {
    /// Sets how often the daemon sends a heartbeat, and the holder checks its role. Defaults to 10 s.
    ///
    /// A daemon that is silent for one and a half intervals counts as hung. The interval is at least 1 s, and
    /// at most a day.
    pub fn heartbeat(mut self, interval: Duration) -> Self {
        self.heartbeat = interval.clamp(Duration::from_secs(1), Duration::from_hours(24));
        self
    }

    /// Sets whether the holder keeps a daemon that is already the primary. Defaults to `false`.
    ///
    /// The holder then reads the daemon's role before it changes anything. If it finds a primary, its goal becomes
    /// [`Goal::Primary`], and it turns read-only mode off. No write is refused, and the secondaries stay connected.
    /// If it finds another role, or gets no answer within 2 s, it closes the daemon as usual. Keeping never promotes.
    ///
    /// **Pass `true` only if this node is quorate, and your election still names it as the primary.** The daemon's role
    /// is no evidence of that: the previous holder may have failed to end the role. Setting
    /// [`Goal::Closed`] or [`Goal::Secondary`] cancels the keeping, even before the holder has read the role.
    pub fn keep_primary(mut self, keep: bool) -> Self {
        self.keep_primary = keep;
        self
    }

    /// Sets whether a secondary stays in read-only mode. Defaults to `true`.
    ///
    /// Turn it off for a daemon that fails the conformance check `read-only-replication`. The state during a
    /// copy is then [`MayTakeWrites`](super::State::MayTakeWrites), and a secondary that loses its primary
    /// is writable until the holder has blocked it.
    pub fn read_only_secondary(mut self, is_read_only: bool) -> Self {
        self.read_only_secondary = is_read_only;
        self
    }

    /// Spawns the holder's task, with the goal [`Goal::Closed`].
    ///
    /// The task waits for the daemon, and evicts its previous controller. It then ends the daemon's role, unless it
    /// [keeps a primary](Self::keep_primary). A mistake in the settings shows as [`Report::last_error`].
    ///
    /// This call reads the [token file](Builder::token_file) and the [access file](Builder::access_file), with
    /// blocking I/O. The holder reads a file again only if it was unreadable, or if the daemon rejects the access secret.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime.
    pub fn spawn(self) -> Holder {
        let first = Report { may_keep_primary: self.keep_primary, ..Report::default() };
        let (report, seen) = watch::channel(first);
        let (connected, client) = watch::channel(None);
        let (endings, requested) = mpsc::unbounded_channel();
        let daemon = Daemon::new(self.confd, self.node, self.heartbeat, connected);
        let task = Task::new(daemon, Reporter::new(report.clone()), self.read_only_secondary);
        tokio::spawn(task.run(requested));
        Holder { report, seen, wakeup: Wakeup(None), is_terminated: false, client, endings }
    }
}

/// Wakes the task that polls a handle when the report changes. A `watch::Receiver` has no method for polling.
struct Wakeup(Option<Pin<Box<dyn Future<Output = ()> + Send + Sync>>>);

// The future runs no user code.
impl UnwindSafe for Wakeup {}
impl RefUnwindSafe for Wakeup {}

impl Wakeup {
    /// Returns `Ready` if there may be a report that the receiver `seen` has not seen.
    fn poll(&mut self, cx: &mut Context<'_>, seen: &watch::Receiver<Report>) -> Poll<()> {
        let changed = self.0.get_or_insert_with(|| {
            let mut seen = seen.clone();
            // This cannot fail, because the handle has a sender.
            Box::pin(async move { seen.changed().await.unwrap_or_default() })
        });
        ready!(changed.as_mut().poll(cx));
        self.0 = None;
        Poll::Ready(())
    }
}

/// A clone starts without a future, because another task polls the cloned handle.
impl Clone for Wakeup {
    fn clone(&self) -> Self {
        Self(None)
    }
}

impl fmt::Debug for Wakeup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Wakeup").finish_non_exhaustive()
    }
}
