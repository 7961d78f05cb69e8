//! A replicated state machine.

mod core;
mod decision;
#[cfg(test)]
mod released;
mod status;
mod task;

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

pub use self::core::{Answer, Core, Request};
pub use self::decision::{Rule, Votes};
pub use self::status::{Cause, Status, SubmitError};
use self::task::{Order, Task};
use super::{Builder, Group};
use crate::Error;

/// The state that a [`Replica`] keeps equal on all nodes.
///
/// The methods run in the replica's task, and the whole group waits while one of them does. If one
/// panics, the replica stops.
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
/// log.watch().wait_for(|status| status.is_serving()).await?;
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
/// expected votes makes fewer nodes count as all, and can lose commands in the same way.
pub struct Replica<M: StateMachine> {
    orders: mpsc::UnboundedSender<Order<M>>,
    status: watch::Receiver<Status>,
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
        let (publisher, status) = watch::channel(Status::Joining);
        tokio::spawn(Task::new(group, machine, builder.nodes, inbox, publisher).run());
        Self { orders, status, timeout: builder.cpg.member_timeout }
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
        match self.call(Request::command(command.as_ref(), self.deadline())).await? {
            Answer::Output(output) => Ok(output),
            Answer::Read => unreachable!("a command is answered with its output"),
        }
    }

    /// Performs a linearizable read: the state includes every command confirmed so far, and none
    /// that could be undone.
    ///
    /// It takes a round trip through the group, like [`submit`](Self::submit).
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
        let (query, value) = query(read);
        match self.call(Request::read(query, self.deadline())).await {
            Ok(_) => value.await.ok_or_else(|| SubmitError::NotApplied(self.stopped())),
            Err(error) => Err(SubmitError::NotApplied(error.cause().clone())),
        }
    }

    /// Reads this replica's state without asking the others, whether or not it is serving.
    ///
    /// The state may be stale, and may have commands that are undone later.
    ///
    /// # Errors
    ///
    /// Fails if the replica has stopped.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn read_local<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, SubmitError> {
        let (query, value) = query(read);
        drop(self.orders.send(Order::ReadLocal(query)));
        value.await.ok_or_else(|| SubmitError::NotApplied(self.stopped()))
    }

    /// Returns a receiver of this replica's [`Status`].
    ///
    /// The status is not a lock: a replica that is cut off reports [`Status::Serving`] until it notices.
    pub fn watch(&self) -> watch::Receiver<Status> {
        self.status.clone()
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
    /// # Cancel safety
    ///
    /// Once the future has been polled, the replica leaves even if it is dropped.
    pub async fn leave(self) {
        drop(self.orders.send(Order::Leave));
        self.orders.closed().await;
    }

    async fn call(&self, (request, reply): (Request<M>, core::Reply<M>)) -> core::Outcome<M> {
        if self.orders.send(Order::Request(request)).is_err() {
            return Err(SubmitError::NotApplied(self.stopped()));
        }
        reply.await.unwrap_or_else(|_| Err(SubmitError::OutcomeUnknown(self.stopped())))
    }

    fn deadline(&self) -> Option<std::time::Instant> {
        Instant::now().into_std().checked_add(self.timeout?)
    }

    fn stopped(&self) -> Cause {
        Cause::NotServing(self.status.borrow().clone())
    }
}

/// Wraps a read, so that its value or its panic reaches the caller and not the replica's task.
fn query<M, T: Send + 'static>(
    read: impl FnOnce(&M) -> T + Send + 'static,
) -> (core::Query<M>, impl Future<Output = Option<T>>) {
    let (sender, value) = oneshot::channel();
    let query =
        move |machine: &M| drop(sender.send(catch_unwind(AssertUnwindSafe(|| read(machine)))));
    (Box::new(query), async {
        Some(value.await.ok()?.unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

impl<M: StateMachine> Clone for Replica<M> {
    fn clone(&self) -> Self {
        Self { orders: self.orders.clone(), status: self.status.clone(), timeout: self.timeout }
    }
}

impl<M: StateMachine> fmt::Debug for Replica<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica").field("status", &*self.status.borrow()).finish_non_exhaustive()
    }
}
