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
/// [`ReplicaState::resets`] grows whenever that may have happened.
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

    /// Returns a tokio receiver of this replica's [`Status`]. Prefer [`watch_state`](Self::watch_state).
    ///
    /// The results of the receiver's `borrow` and `wait_for` are read locks. While one is held, that
    /// receiver and its clones get no new status. The replica and other receivers go on.
    ///
    /// While there are receivers, each change of the status starts one short-lived thread for all of
    /// them. A receiver that is borrowed at that moment keeps a thread, and delays the replica and the other
    /// receivers once, by about 100 ms.
    pub fn watch(&self) -> tokio::sync::watch::Receiver<Status> {
        self.shared.subscribe()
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
