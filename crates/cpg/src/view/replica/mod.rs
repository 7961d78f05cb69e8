//! A replicated state machine.

mod census;
mod core;
mod daemon;
mod decision;
mod lineage;
mod message;
mod rejoin;
#[cfg(test)]
mod released;
mod request;
mod status;
mod task;
mod watch;

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

pub use self::census::{Census, NodeConfig};
pub use self::core::Core;
pub use self::message::VERSION;
pub use self::request::{Answer, Deadlines, Request};
use self::request::{Outcome, Query, Reply};
pub use self::status::{Cause, ReplicaState, Reset, Status, SubmitError};
use self::task::{Order, Task};
pub use self::watch::Watch;
use self::watch::{Publisher, Shared};
use super::{Builder, Group};
use crate::Error;

/// The state that a [`Replica`] keeps equal on all nodes.
///
/// The methods run one at a time on the runtime's blocking threads. A slow one delays no other task, but
/// the whole group waits for it. If one panics, the replica stops: a command that makes `apply` panic
/// stops **every** replica, and the state is lost.
pub trait StateMachine: Send + 'static {
    /// The result of a command, returned only to its submitter.
    type Output: Send + 'static;

    /// Applies a command.
    ///
    /// The new state must depend only on the old one and the command: not on clocks, random numbers
    /// or the order of a `HashMap`. Avoid side effects, since a command that was never confirmed
    /// can be undone by [`restore`](Self::restore).
    fn apply(&mut self, command: &[u8]) -> Self::Output;

    /// Serializes the whole state, for a replica that lacks it.
    fn snapshot(&self) -> Vec<u8>;

    /// Replaces the whole state with another replica's snapshot.
    ///
    /// # Errors
    ///
    /// Return an error if the snapshot is invalid. The replica then [stops](Status::Stopped), and
    /// the others continue.
    fn restore(&mut self, snapshot: &[u8]) -> Result<(), Box<dyn std::error::Error + Send + Sync>>;
}

/// A handle to one replica of a [`StateMachine`], which runs in a task of its own.
///
/// Run a replica on every node. Once all are present, they adopt one replica's initial state and
/// start serving. They continue while a quorate majority of the nodes have a replica that is in
/// sync. Clones share the replica, which leaves the group when the last is dropped.
///
/// ```
/// use corosync_cpg::view::{Group, StateMachine};
///
/// struct Log(Vec<u8>);
///
/// impl StateMachine for Log {
///     type Output = usize;
///
///     fn apply(&mut self, command: &[u8]) -> usize {
///         self.0.extend(command);
///         self.0.len()
///     }
///
///     fn snapshot(&self) -> Vec<u8> {
///         self.0.clone()
///     }
///
///     fn restore(&mut self, snapshot: &[u8]) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
///         self.0 = snapshot.to_vec();
///         Ok(())
///     }
/// }
///
/// # use quorate_fixtures::corosync::{FakeCorosync, engine::{Config, ServiceName}};
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::builder(Config::new([1])).unique_name().services(ServiceName::ALL).start()?;
/// # let builder = Group::builder().connect_options(fake.node(1).connect_options());
/// let log = builder.replica("log", Log(Vec::new())).await?;
/// log.watch_state().wait_for(|state| state.status.is_serving()).await?;
/// assert_eq!(log.submit("hello").await?, 5);
/// assert_eq!(log.read(|log| log.0.clone()).await?, b"hello");
/// # Ok(())
/// # }
/// ```
///
/// # Guarantee
///
/// [`submit`](Self::submit) and [`read`](Self::read) are linearizable across all replicas. State is in
/// memory only: once every node has a replica in the group, they serve the latest state that one of
/// them has. So a confirmed command is lost if all replicas that had it are gone by then. Lowering the
/// expected votes, or removing nodes from corosync.conf, makes fewer nodes count as all, and can lose
/// commands in the same way.
///
/// [`ReplicaState::resets`] grows whenever that may have happened, with one exception. A majority of
/// in-sync replicas cannot know that other nodes were made to go on without it. If the replicas on
/// those nodes restart before the two sides meet, the commands that they confirmed are lost **without
/// a reset**. The lower of two nodes is such a majority by itself. To avoid a silent loss, restart your
/// program on the absent nodes before they return.
///
/// # How nodes are counted
///
/// A side serves if it is quorate, and has either a *majority* of the nodes in sync, or a replica
/// on *all* nodes.
///
/// The cluster's nodes are those in corosync's node list. Each node counts once, regardless of its
/// votes and of how many replicas it runs.
///
/// | Case | Rule |
/// |---|---|
/// | A side has exactly half of the nodes | The half with the lowest node id is the majority. With two nodes and a quorum device, only the node with the lower id can serve alone |
/// | You add a node | The node counts towards a majority once its replica has served. If the state has no commands yet, the node counts at once |
/// | A node has no votes | To have all nodes, the node must be in the ring, but needs no replica |
/// | Only some nodes run a replica, or corosync has no quorum provider | Set `Builder::nodes` to the number of nodes that run a replica |
/// | cmap has no node list, or denies access | The replicas compare their nodes' votes with the expected votes instead. With a quorum device, you must then set `Builder::nodes` |
/// | cmap returns any other error | The replica logs the error, and reads the list again |
///
/// Lowered votes make fewer nodes count as all, whether an operator lowers them, or
/// `last_man_standing`, `allow_downscale` or a node whose corosync.conf lists fewer nodes. Lowering
/// the votes works only if the new value is below the value that corosync expects when it starts.
/// In these cases the value cannot be low enough, and you have to remove the nodes instead:
///
/// - One of two nodes is left, with `device { votes: 1 }`. The node and the device have two votes,
///   and corosync also expects two votes after a reboot.
/// - `quorum.expected_votes` in corosync.conf is already at or below the new value.
/// - `expected_votes_tracking` is on, which makes corosync keep the higher value.
///
/// # After a refused reload
///
/// A reload that corosync refuses still deletes from cmap the nodes and settings that the file
/// lacked. They count all the same, and a running replica keeps what it has read. Until a reload
/// succeeds, a replica that starts after the refusal has these limits:
///
/// - With `udp` or `udpu`, it cannot tell who all nodes are. Its side needs a majority in sync, or
///   an in-sync replica that knows the list, or `Builder::nodes`. Otherwise the status is
///   [`Status::UncertainNodeList`]. With knet, it finds the nodes in the statistics.
/// - If an operator has lowered the votes before its start, only a still lower value counts as
///   lowered, unless cmap has `quorum.expected_votes`. A deleted setting would look the same. The
///   replica logs a warning; reload, and then lower the votes again.
/// - A node whose `quorum_votes` were deleted counts as having one vote.
///
/// # The wait for rejoining replicas
///
/// After corosync restarts, the replica on that node reconnects with a backoff. For a few seconds
/// the node is in the ring, but its replica is not yet in the group. That replica may have the
/// latest commands.
///
/// A side that is about to resume serving therefore waits for each node that has just entered the
/// ring without a replica. The status is `WaitingForRejoin`, and calls wait instead of failing.
///
/// The wait ends when the missing replica joins, or when its node has been in the ring for 10 s. If
/// all replicas have just started, the 10 s count from the start of the first one. For a replica to
/// rejoin in time, the longest backoff of `Builder::rejoin` must not exceed its default of 5 s.
///
/// There are two exceptions:
///
/// - A side that has kept serving never waits.
/// - A side that has both a majority and all nodes waits only for nodes that have had a replica
///   before.
///
/// # When two histories meet
///
/// If two sides have served independently, they have different histories. When the sides merge, one
/// history replaces the other, and the replicas that lose commands report `Replaced`. The first of
/// these rules that tells the histories apart picks the winner:
///
/// 1. A history with commands beats a history without commands.
/// 2. A side that was still serving at the merge beats a side that was not. If both were serving,
///    the side with more nodes wins. A side can win by this rule only if a majority of its own
///    nodes take part in the merge.
/// 3. The history that last served in the ring with the higher sequence number wins. If the numbers
///    are equal, the history whose last view began later wins, according to the nodes' clocks.
///
/// Rule 3 does not always pick the history that served last. Each node stores its ring number in
/// corosync's `ringid_*` files, and each start of corosync raises the number. The numbers of two
/// rings show their order only if the rings had a node in common, and that node has kept its files.
/// A new container or a reinstallation loses the files.
///
/// # Ghosts
///
/// corosync sometimes keeps listing a member whose process has exited. The replicas normally
/// exclude such a ghost. In two cases they cannot, and [`Status::Stalled`] names it:
///
/// - No member saw the process exit, and no member runs on the ghost's node. The stall ends when you
///   start a member on that node, or when a new ring forms.
/// - The process exited while its daemon was [overloaded](crate#messages-under-overload), and
///   `corosync-cpgtool` lists it even on its own node. Neither a new member nor a new ring helps.
///   Restart corosync on that node, after stopping what depends on it, such as Pacemaker. Leave the
///   replicas running: they keep the state.
///
/// # Retrying a command
///
/// When the members change, even by an orderly restart of another replica, every command in flight
/// fails with [`SubmitError::OutcomeUnknown`]. A retry is safe if each command has an id, and the
/// state and its snapshots remember the ids. If all attempts fail, the outcome is unknown even if the
/// last error is [`SubmitError::NotApplied`], since an earlier attempt may have succeeded.
///
/// ```
/// use std::collections::BTreeMap;
/// use std::time::Duration;
///
/// use corosync_cpg::view::{Replica, StateMachine, SubmitError};
///
/// /// Part of the state: the number of each client's last command. `apply` skips a command unless it is new.
/// struct Clients(BTreeMap<u64, u64>);
///
/// impl Clients {
///     fn is_new(&mut self, client: u64, number: u64) -> bool {
///         self.0.insert(client, number) != Some(number)
///     }
/// }
///
/// /// A client has a random id, and submits one command at a time.
/// async fn submit_once<M: StateMachine>(replica: &Replica<M>, client: u64, number: u64, body: &[u8]) -> Result<M::Output, SubmitError> {
///     let command = [&client.to_be_bytes()[..], &number.to_be_bytes(), body].concat();
///     for _ in 0..10 {
///         if let Ok(output) = replica.submit(&command).await {
///             return Ok(output);
///         }
///         tokio::time::sleep(Duration::from_millis(200)).await;
///     }
///     replica.submit(&command).await
/// }
/// ```
///
/// If the client needs the output of a skipped command, store the output beside the command's
/// number.
pub struct Replica<M: StateMachine> {
    orders: mpsc::UnboundedSender<Order<M>>,
    shared: Arc<Shared>,
    timeout: Option<Duration>,
}

impl<M: StateMachine> Replica<M> {
    /// Joins a group on the local corosync with the default settings.
    ///
    /// # Errors
    ///
    /// See [`Builder::replica`].
    ///
    /// # Cancel safety
    ///
    /// See [`Builder::replica`].
    pub async fn join(group: impl AsRef<[u8]>, machine: M) -> Result<Self, Error> {
        Builder::new().replica(group, machine).await
    }

    pub(super) fn spawn(group: Group, machine: M, builder: &Builder) -> Self {
        // Each order belongs to a caller that waits for it, which bounds the queue.
        let (orders, inbox) = mpsc::unbounded_channel();
        let shared = Arc::default();
        let task = Task::new(builder.nodes, inbox, Publisher(Arc::clone(&shared)));
        tokio::spawn(task.run(group, machine));
        Self { orders, shared, timeout: builder.cpg.member_timeout }
    }

    /// Applies a command on all replicas, and returns its result once every replica in the view has it.
    ///
    /// It waits for room in the [send buffer](Builder::send_buffer), and for a change of members to
    /// finish, within the [deadline](Self::with_timeout). It fails at once if this replica is
    /// disconnected or its partition is not allowed to serve.
    ///
    /// # Errors
    ///
    /// [`SubmitError::NotApplied`] is safe to retry. After [`SubmitError::OutcomeUnknown`] a retry may
    /// apply the command twice.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the command is applied once or not at all.
    pub async fn submit(&self, command: impl AsRef<[u8]>) -> Result<M::Output, SubmitError> {
        let (request, reply) = Request::command(command.as_ref(), self.deadline());
        match self.call(Order::Request(request), reply).await? {
            Answer::Output(output) => Ok(output),
            Answer::Read => unreachable!("a command is answered with its output"),
        }
    }

    /// Performs a linearizable read: the state includes every command confirmed so far, and none
    /// that could be undone.
    ///
    /// It takes a round trip through the group, like [`submit`](Self::submit). If the view ends
    /// first, it is retried in the next one, within the deadline.
    ///
    /// # Errors
    ///
    /// See [`submit`](Self::submit). The error is always [`SubmitError::NotApplied`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, SubmitError> {
        self.query(Order::Request, read).await
    }

    /// Reads this replica's state without asking the others, whether or not it is serving.
    ///
    /// The state may be stale, and may have commands that are undone later.
    ///
    /// # Errors
    ///
    /// Fails if the replica has stopped, or the [deadline](Self::with_timeout) passes while the state
    /// machine is busy.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn read_local<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, SubmitError> {
        self.query(Order::ReadLocal, read).await
    }

    /// Returns a watch of this replica's status, its members, its confirmed commands and its resets.
    ///
    /// The status is not a lock: a replica that is cut off reports [`Status::Serving`] until it notices.
    pub fn watch_state(&self) -> Watch {
        Watch::new(Arc::clone(&self.shared))
    }

    /// Returns a handle to the same replica whose calls use `timeout`; `None` disables the deadline.
    ///
    /// Defaults to the [`call_timeout`](crate::Builder::call_timeout) of the cpg connection, 60 s.
    #[must_use]
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { timeout: timeout.into(), ..self.clone() }
    }

    /// Stops the replica for all clones: refuses new calls, finishes those in flight, and leaves the
    /// group.
    ///
    /// Call it before the program exits, so that no call is left with an unknown outcome.
    ///
    /// # Cancel safety
    ///
    /// Once the future has been polled, the replica leaves even if it is dropped.
    pub async fn leave(self) {
        drop(self.orders.send(Order::Leave));
        self.orders.closed().await;
    }

    async fn call(&self, order: Order<M>, reply: Reply<M>) -> Outcome<M> {
        if self.orders.send(order).is_err() {
            return Err(SubmitError::NotApplied(self.shared.stop_cause()));
        }
        reply.await.unwrap_or_else(|_| Err(SubmitError::OutcomeUnknown(self.shared.stop_cause())))
    }

    async fn query<T: Send + 'static>(
        &self,
        order: fn(Request<M>) -> Order<M>,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, SubmitError> {
        let (query, value) = wrap_read(read);
        let (request, reply) = Request::read(query, self.deadline());
        match self.call(order(request), reply).await {
            Ok(_) => value.await.ok_or_else(|| SubmitError::NotApplied(self.shared.stop_cause())),
            Err(error) => Err(SubmitError::NotApplied(error.cause().clone())),
        }
    }

    fn deadline(&self) -> Option<std::time::Instant> {
        Instant::now().into_std().checked_add(self.timeout?)
    }
}

/// Wraps a read, so that its value or its panic reaches the caller and not the replica's task.
fn wrap_read<M, T: Send + 'static>(
    read: impl FnOnce(&M) -> T + Send + 'static,
) -> (Query<M>, impl Future<Output = Option<T>>) {
    let (sender, value) = oneshot::channel();
    let query =
        move |machine: &M| drop(sender.send(catch_unwind(AssertUnwindSafe(|| read(machine)))));
    (Box::new(query), async {
        Some(value.await.ok()?.unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

impl<M: StateMachine> Clone for Replica<M> {
    fn clone(&self) -> Self {
        Self {
            orders: self.orders.clone(),
            shared: Arc::clone(&self.shared),
            timeout: self.timeout,
        }
    }
}

impl<M: StateMachine> fmt::Debug for Replica<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica").field("status", &self.shared.status()).finish_non_exhaustive()
    }
}
