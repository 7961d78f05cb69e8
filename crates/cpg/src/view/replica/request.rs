//! A call to a replica, from the caller until its answer or its deadline. No I/O and no clock.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Instant;

use tokio::sync::oneshot;

use super::message::Payload;
use super::{Cause, StateMachine, Status, SubmitError};
use crate::Bytes;

pub(super) type Query<M> = Box<dyn FnOnce(&M) + Send>;
pub(super) type Outcome<M> = Result<Answer<<M as StateMachine>::Output>, SubmitError>;
pub(super) type Reply<M> = oneshot::Receiver<Outcome<M>>;

#[doc(hidden)]
#[derive(Debug)]
#[expect(clippy::exhaustive_enums, reason = "not a stable interface")]
pub enum Answer<T> {
    Output(T),
    /// The query has run.
    Read,
}

/// A command or a read.
#[doc(hidden)]
pub struct Request<M: StateMachine> {
    /// What is sent to the group. A read sends it again in the next view.
    pub(super) message: Bytes,
    query: Option<Query<M>>,
    /// The output of a command, held back until the command is confirmed.
    pub(super) output: Option<M::Output>,
    deadline: Option<Instant>,
    /// Shared with [`Deadlines`], which can answer while the state machine is busy.
    caller: Arc<Mutex<Caller<M>>>,
}

struct Caller<M: StateMachine> {
    reply: Option<oneshot::Sender<Outcome<M>>>,
    is_sent: bool,
}

impl<M: StateMachine> Caller<M> {
    fn is_waiting(&self) -> bool {
        self.reply.as_ref().is_some_and(|reply| !reply.is_closed())
    }

    fn answer(&mut self, outcome: Outcome<M>) {
        if let Some(reply) = self.reply.take() {
            drop(reply.send(outcome));
        }
    }

    fn fail(&mut self, cause: Cause) {
        let error =
            if self.is_sent { SubmitError::OutcomeUnknown } else { SubmitError::NotApplied };
        self.answer(Err(error(cause)));
    }
}

fn lock<M: StateMachine>(caller: &Mutex<Caller<M>>) -> MutexGuard<'_, Caller<M>> {
    caller.lock().unwrap_or_else(PoisonError::into_inner)
}

#[doc(hidden)]
impl<M: StateMachine> Request<M> {
    pub fn command(command: &[u8], deadline: Option<Instant>) -> (Self, Reply<M>) {
        Self::new(Payload::Command(command).encode(), None, deadline)
    }

    pub fn read(query: Query<M>, deadline: Option<Instant>) -> (Self, Reply<M>) {
        Self::new(Payload::Read.encode(), Some(query), deadline)
    }

    fn new(message: Bytes, query: Option<Query<M>>, deadline: Option<Instant>) -> (Self, Reply<M>) {
        let (reply, receiver) = oneshot::channel();
        let caller = Arc::new(Mutex::new(Caller { reply: Some(reply), is_sent: false }));
        (Self { message, query, output: None, deadline, caller }, receiver)
    }

    pub(super) fn is_read(&self) -> bool {
        self.query.is_some()
    }

    pub(super) fn is_awaited(&self) -> bool {
        lock(&self.caller).is_waiting()
    }

    /// Marks the request as sent. Returns `false` if it was cancelled or has timed out, and so must
    /// not be sent.
    pub(super) fn begin_send(&self) -> bool {
        let mut caller = lock(&self.caller);
        caller.is_sent = true;
        caller.is_waiting()
    }

    /// Answers a read from `machine`, or a command with its output.
    pub(super) fn complete(mut self, machine: &M) {
        let answer = match (self.query.take(), self.output.take()) {
            (Some(query), _) if self.is_awaited() => {
                query(machine);
                Answer::Read
            }
            (_, Some(output)) => Answer::Output(output),
            _ => return self.fail(Cause::ViewEnded),
        };
        lock(&self.caller).answer(Ok(answer));
    }

    /// Fails a request that has not reached the group.
    pub(super) fn refuse(self, cause: Cause) {
        lock(&self.caller).answer(Err(SubmitError::NotApplied(cause)));
    }

    /// Fails a request. Its outcome is unknown if it was sent.
    pub(super) fn fail(self, cause: Cause) {
        lock(&self.caller).fail(cause);
    }
}

impl<M: StateMachine> fmt::Debug for Request<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Request").field(&self.message).finish()
    }
}

/// Fails requests at their deadlines, wherever they are queued.
#[doc(hidden)]
pub struct Deadlines<M: StateMachine> {
    callers: Vec<(Instant, Weak<Mutex<Caller<M>>>)>,
    /// A lower bound on the pending deadlines. It may belong to a request that was already
    /// answered.
    next: Option<Instant>,
}

#[doc(hidden)]
impl<M: StateMachine> Deadlines<M> {
    pub fn insert(&mut self, request: &Request<M>) {
        let Some(deadline) = request.deadline else { return };
        // Answered requests are removed in bulk, in amortised constant time.
        if self.callers.len() == self.callers.capacity() {
            self.callers.retain(|(_, caller)| caller.strong_count() > 0);
            self.callers.reserve(self.callers.len());
        }
        self.callers.push((deadline, Arc::downgrade(&request.caller)));
        self.next = Some(self.next.map_or(deadline, |next| next.min(deadline)));
    }

    pub fn poll_timeout(&self) -> Option<Instant> {
        self.next
    }

    pub fn handle_timeout(&mut self, now: Instant, status: &Status) {
        self.callers.retain(|(deadline, caller)| {
            let Some(caller) = caller.upgrade() else { return false };
            if *deadline <= now {
                lock(&caller).fail(Cause::Timeout(status.clone()));
            }
            *deadline > now
        });
        self.next = self.callers.iter().map(|(deadline, _)| *deadline).min();
    }
}

impl<M: StateMachine> Default for Deadlines<M> {
    fn default() -> Self {
        Self { callers: Vec::new(), next: None }
    }
}

impl<M: StateMachine> fmt::Debug for Deadlines<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Deadlines").field("next", &self.next).finish_non_exhaustive()
    }
}
