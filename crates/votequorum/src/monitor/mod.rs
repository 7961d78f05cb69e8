mod builder;
mod clock;
mod companion;
mod evidence;
mod source;
mod task;
mod token;
mod totem;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_core::Stream;
use quorate_support::watch::Watcher;

use self::evidence::{Evidence, Limits};
use self::source::{Shared, VerdictSource};
use crate::{Builder, Error, NodeId, QuorumView};

pub use self::builder::MonitorBuilder;
pub use self::companion::{Companion, CompanionSlot};

/// Monitors whether this partition is quorate: yes, no, or unknown with a reason.
///
/// corosync keeps reporting its last quorum when it is cut off and cannot form a new membership. A
/// monitor therefore also checks that the daemon answers and still receives the token. It waits for
/// corosync to start, and reconnects when it restarts.
///
/// ```
/// use votequorum::{Monitor, Verdict};
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Monitor::builder().service(fake.service()).server_uids([fake.uid()]);
/// # /*
/// let mut quorum = Monitor::connect().await?;
/// # */
/// # let mut quorum = builder.connect().await?;
/// quorum.wait_for(Verdict::is_quorate).await?;
/// // Cheap enough to check before every write.
/// assert!(quorum.now().is_quorate());
/// # fake.partition(&[vec![1], vec![2, 3]])?;
/// let lost = quorum.wait_for(|now| !now.is_quorate()).await?;
/// println!("{lost}");
/// # Ok(())
/// # }
/// ```
///
/// **A yes is neither a lock nor a lease.** Two partitions can both be quorate for a while, whatever the
/// limits. Anything that must not run twice also needs fencing.
///
/// # Limits
///
/// A verdict expires with its evidence. The age is computed on each read, from a clock that also runs
/// during suspend, so a process that was stopped gets unknown on its first read. A node without a
/// token turns unknown at the first check after [`MonitorBuilder::max_age`].
///
/// **Another node's fault can make a healthy node's verdict unknown.** The default limits usually
/// outlast the failure of one node. They can expire in these cases:
///
/// - The other node returns or fails again while the new ring forms, so the ring forms late. A crash loop can do that,
///   or a network outage of about 5 s. corosync itself may then briefly drop the quorum, so longer limits do not always help.
/// - The other node can send but not receive. The ring token may then be missing for one more consensus timeout.
/// - The other node crashes under [heavy cpg traffic](MonitorBuilder#heavy-cpg-traffic).
///
/// While a membership is undecided the previous verdict holds for a limited time, with
/// [`forming`](crate::QuorumView::forming) set. If the new ring needs the vote of a quorum device, the
/// verdict is [unknown until it has it](MonitorBuilder::max_undecided).
///
/// # Clones and cost
///
/// Clones share one task and two connections, which poll corosync twice a second until the last clone
/// is dropped. Each clone sees every change after the last verdict seen before cloning.
///
/// [`now`](Self::now) takes a fraction of a microsecond, or a few microseconds while threads contend for
/// the clones' lock. Each poll of a waiting future makes a system call and sets a timer, which adds a
/// few microseconds to every wake-up of its task.
///
/// As a [`Stream`] it yields the verdicts of [`changed`](Self::changed), and ends after its error. It does
/// not start with the current verdict, so call [`now`](Self::now) first.
///
/// # Panics
///
/// Waiting panics in a tokio runtime that does not have time enabled.
#[derive(Clone)]
#[must_use = "monitoring stops when this is dropped"]
pub struct Monitor {
    inner: Watcher<VerdictSource>,
}

impl Monitor {
    /// Monitors the local corosync with the default limits. Waits until it runs and answers.
    ///
    /// # Errors
    ///
    /// See [`MonitorBuilder::connect`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future stops the monitor.
    ///
    /// # Panics
    ///
    /// Panics outside of a tokio runtime.
    pub async fn connect() -> Result<Self, Error> {
        Self::builder().connect().await
    }

    /// Returns a builder, to set the limits and where to connect.
    pub fn builder() -> MonitorBuilder {
        MonitorBuilder::new()
    }

    async fn spawn(client: Builder, limits: Limits, is_ready: impl Fn(&Evidence) -> bool) -> Self {
        let source = VerdictSource::spawn(client, limits);
        source.shared().wait_until(is_ready).await;
        let initial = source.shared().verdict().0;
        Self { inner: Watcher::new(source, initial) }
    }

    fn shared(&self) -> &Shared {
        self.inner.source().shared()
    }

    /// Returns the current verdict, without calling the daemon or allocating.
    ///
    /// Changes become visible once the monitor's task has run. If it does not run, the verdict
    /// expires.
    pub fn now(&self) -> Verdict {
        self.shared().verdict().0
    }

    /// Waits until the verdict differs from the one last seen by this method or
    /// [`wait_for`](Self::wait_for), and returns it. The first call compares with the initial verdict.
    ///
    /// Intermediate verdicts may be skipped, but never the latest.
    ///
    /// # Errors
    ///
    /// Fails if the runtime that started the monitor has shut down.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn changed(&mut self) -> Result<Verdict, Error> {
        self.inner.changed().await.cloned()
    }

    /// Waits for a verdict that satisfies `wanted`, and returns it. It starts with the current one,
    /// which reflects everything the daemon has announced.
    ///
    /// # Errors
    ///
    /// Fails if the runtime that started the monitor has shut down.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Verdicts passed to `wanted` count as seen.
    pub async fn wait_for(
        &mut self,
        wanted: impl FnMut(&Verdict) -> bool,
    ) -> Result<Verdict, Error> {
        self.inner.wait_for(wanted).await.cloned()
    }

    /// Returns the id of the local node, or `None` if corosync has not answered yet.
    ///
    /// It is known once [`connect`](Self::connect) has returned, and while the verdict is. The last
    /// id is kept while corosync is down.
    #[doc(alias("local_nodeid", "local_get"))]
    pub fn node_id(&self) -> Option<NodeId> {
        self.shared().evidence().node_id
    }

    /// Returns an upper bound on the time since this node received the token, or `None` if there is
    /// no evidence of one. It overestimates by up to 1.5 s.
    pub fn token_age(&self) -> Option<Duration> {
        let shared = self.shared();
        shared.evidence().token_age(shared.clock.now())
    }

    /// Returns the current limit on [`token_age`](Self::token_age).
    pub fn max_age(&self) -> Duration {
        self.shared().evidence().max_age()
    }

    /// Returns the error that prevents connecting or reading the token's age, if any.
    pub fn last_error(&self) -> Option<Error> {
        self.shared().evidence().error().cloned()
    }
}

impl Stream for Monitor {
    type Item = Result<Verdict, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().inner.poll_next(cx)
    }
}

impl fmt::Debug for Monitor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Monitor").field("now", &self.now()).finish_non_exhaustive()
    }
}

/// A [`Monitor`]'s answer to whether this partition is quorate.
///
/// The view's [`info`](QuorumView::info) is always `None`; [`Client::local_info`](crate::Client::local_info)
/// returns the votes.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[expect(clippy::exhaustive_enums, reason = "a question has these three answers")]
pub enum Verdict {
    /// The partition is quorate, and the evidence for that is recent.
    Yes(Arc<QuorumView>),
    /// The partition is not quorate.
    No(Arc<QuorumView>),
    /// There is no recent evidence either way. Treat this as `No`.
    Unknown(Reason),
}

/// The reason why a [`Verdict`] is unknown.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Reason {
    /// There is no connection to corosync. [`Monitor::last_error`](crate::Monitor::last_error) has the
    /// cause.
    Disconnected,
    /// The monitor has seen no recent reply from corosync.
    ///
    /// The monitor's own task may not have run: one task that blocks can stall even a multi-threaded
    /// runtime. Otherwise this process or corosync may be paused, or corosync is overloaded, as while
    /// [its send queue is full](MonitorBuilder#heavy-cpg-traffic).
    Silent,
    /// corosync answers, but there is no recent evidence that it receives the token, so its
    /// membership may be out of date. This can also follow [`Silent`](Self::Silent) for a moment.
    NoToken,
    /// The membership has changed, and corosync has not decided on its quorum. It may be waiting for a
    /// quorum device, or be delayed by [queued cpg messages](MonitorBuilder#heavy-cpg-traffic).
    Undecided,
    /// The token's age cannot be read, as on corosync 2.
    /// [`Monitor::last_error`](crate::Monitor::last_error) has the cause.
    TokenUnreadable,
}

impl Verdict {
    /// Returns `true` if the verdict is [`Yes`](Self::Yes).
    pub fn is_quorate(&self) -> bool {
        matches!(self, Self::Yes(_))
    }

    /// Returns the membership, unless the verdict is unknown.
    pub fn known(&self) -> Option<&QuorumView> {
        match self {
            Self::Yes(view) | Self::No(view) => Some(view),
            Self::Unknown(_) => None,
        }
    }

    /// Returns whether a watch may report its own state, whose ring has the number `ring_seq`.
    #[doc(hidden)]
    pub fn backs(&self, ring_seq: u64, quorate: bool) -> bool {
        match self {
            Self::Yes(_) => true,
            // corosync notifies its clients one after the other.
            Self::No(view) => !quorate || ring_seq >= view.ring_id.seq,
            Self::Unknown(_) => false,
        }
    }
}

/// Formats `quorate`, `not quorate`, or `unknown` with the reason.
///
/// `{:#}` adds the membership, as in `quorate, ring 1.9: members 1 2 3`.
impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (answer, view) = match self {
            Self::Yes(view) => ("quorate", view),
            Self::No(view) => ("not quorate", view),
            Self::Unknown(reason) => return write!(f, "unknown: {reason}"),
        };
        f.write_str(answer)?;
        if !f.alternate() {
            return Ok(());
        }
        write!(f, ", ring {}: members", view.ring_id)?;
        view.members.iter().try_for_each(|member| write!(f, " {member}"))?;
        view.forming.map_or(Ok(()), |ring| write!(f, "; ring {ring} is forming"))
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Disconnected => "not connected to corosync",
            Self::Silent => {
                "no recent reply from corosync (possible causes: a blocked tokio runtime, or a \
                 paused or overloaded corosync)"
            }
            Self::NoToken => "no recent evidence that corosync receives the token",
            Self::Undecided => "the quorum is undecided",
            Self::TokenUnreadable => "the age of the token cannot be read",
        })
    }
}
