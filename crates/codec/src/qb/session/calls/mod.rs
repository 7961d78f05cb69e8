//! Requests, the replies the daemon owes for them, and the callers who wait. Subscriptions make calls too:
//! their ids are kept here, and never looked at.

mod call;
mod deadlines;
mod ending;
mod fifo;
mod lanes;
mod limits;
mod owed;
mod replies;
mod transmit;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use self::call::{Asks, Call, Stage};
use self::deadlines::Deadlines;
use self::lanes::{Lane, Lanes};
use self::owed::Owed;
use super::error::CallError;
use super::keys::{CallKey, Ticket};
use super::slots::Slots;
use crate::qb::service::{Epoch, Service};

pub use self::call::Outcome;
pub(super) use self::call::{Awaited, Owner};
pub use self::limits::{Limits, Window};

/// How long after a "try again" the same request is sent again.
pub(super) const PAUSE: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub(super) struct Calls<S: Service> {
    calls: Slots<Call<S>, CallKey>,
    lanes: Lanes,
    owed: Owed,
    deadlines: Deadlines,
    /// Which connection there is, if there is one.
    connected: Option<Epoch>,
    /// How many connections there have been.
    connections: u64,
    closed: bool,
    largest_request: usize,
    /// Whether the daemon asks for flow control.
    stopped: bool,
    one_way: OneWay,
    /// Calls of users whose outcome can be taken.
    completed: VecDeque<Ticket>,
    garbage: Vec<S::Request>,
}

/// What is known of requests that have no reply.
#[derive(Clone, Copy, Debug, Default)]
struct OneWay {
    unread: bool,
    last: bool,
}

impl<S: Service> Default for Calls<S> {
    fn default() -> Self {
        Self {
            calls: Slots::default(),
            lanes: Lanes::default(),
            owed: Owed::new(Window { requests: 0, reply_space: 0, first: None }),
            deadlines: Deadlines::default(),
            connected: None,
            connections: 0,
            closed: false,
            largest_request: 0,
            stopped: false,
            one_way: OneWay::default(),
            completed: VecDeque::new(),
            garbage: Vec::new(),
        }
    }
}

impl<S: Service> Calls<S> {
    /// There is a connection: requests that wait may go out.
    pub(super) fn connected(&mut self, limits: Limits) {
        self.connections += 1;
        self.connected = Some(Epoch::new(self.connections));
        self.owed = Owed::new(limits.window);
        self.one_way = OneWay::default();
        self.largest_request = limits.largest_request;
    }

    /// The connection is lost: the calls that were made on it fail.
    pub(super) fn connection_lost(&mut self) {
        self.connected = None;
        self.stopped = false;
        self.fail_all(|sent| CallError::Lost { sent });
    }

    /// No more calls are accepted.
    pub(super) fn close(&mut self) {
        self.closed = true;
        self.connected = None;
        self.fail_all(|_| CallError::Closed);
    }

    /// Queues a user's request.
    #[inline]
    pub(super) fn call(&mut self, request: S::Request, deadline: Option<Instant>) -> Ticket {
        self.enqueue(Lane::of::<S>(&request), request, deadline, Owner::User)
    }

    /// Queues a user's request that means something on one connection only.
    pub(super) fn call_in(
        &mut self,
        epoch: Epoch,
        request: S::Request,
        deadline: Option<Instant>,
    ) -> Result<Ticket, CallError> {
        if self.connected == Some(epoch) {
            return Ok(self.call(request, deadline));
        }
        self.discard(request);
        Err(if self.closed { CallError::Closed } else { CallError::Lost { sent: false } })
    }

    /// Queues a request behind those of users. Its reply is discarded.
    pub(super) fn call_detached(&mut self, epoch: Epoch, request: S::Request) {
        if self.connected == Some(epoch) {
            self.enqueue(Lane::Main, request, None, Owner::Detached);
        } else {
            self.discard(request);
        }
    }

    /// Queues a request of the session itself before those of users.
    pub(super) fn call_own(&mut self, request: S::Request, owner: Owner) -> Ticket {
        self.enqueue(Lane::Own, request, None, owner)
    }

    /// Begins a call that has no request. Who knows what it waits for [completes](Self::complete) it.
    pub(super) fn wait(&mut self, awaited: Awaited, deadline: Option<Instant>) -> Ticket {
        self.insert(Stage::Waits(awaited), deadline, Owner::User)
    }

    #[inline(always)]
    fn enqueue(
        &mut self,
        lane: Lane,
        request: S::Request,
        deadline: Option<Instant>,
        owner: Owner,
    ) -> Ticket {
        if self.closed {
            self.discard(request);
            let ticket = self.insert(Stage::Done(Err(CallError::Closed)), None, owner);
            self.completed.push_back(ticket);
            return ticket;
        }
        let asks = Asks { lane, sent: false, request };
        let ticket = self.insert(Stage::Asks(asks), deadline, owner);
        self.lanes.of_mut(lane).calls.push_back(ticket);
        ticket
    }

    #[inline(always)]
    fn insert(&mut self, stage: Stage<S>, deadline: Option<Instant>, owner: Owner) -> Ticket {
        let ticket = self.calls.insert(Call { deadline, owner, sent_in: None, stage });
        if let Some(at) = deadline {
            self.deadlines.insert(at, ticket);
        }
        ticket
    }

    pub(super) fn epoch(&self) -> Option<Epoch> {
        self.connected
    }

    pub(super) fn is_closed(&self) -> bool {
        self.closed
    }

    /// Whether the daemon has the request of a call, and may act on it.
    pub(super) fn is_sent(&self, ticket: Ticket) -> bool {
        matches!(
            self.calls.get(ticket),
            Some(Call { stage: Stage::Asks(Asks { sent: true, .. }), .. })
        )
    }

    /// What a call without a request waits for.
    pub(super) fn awaited(&self, ticket: Ticket) -> Option<Awaited> {
        match self.calls.get(ticket)?.stage {
            Stage::Waits(awaited) => Some(awaited),
            _ => None,
        }
    }

    /// How many replies are owed.
    pub(super) fn owed(&self) -> usize {
        self.owed.len() as usize
    }

    pub(super) fn held(&self) -> usize {
        self.owed.held()
    }

    #[inline]
    pub(super) fn is_complete(&self, ticket: Ticket) -> bool {
        self.calls.get(ticket).is_some_and(|call| matches!(call.stage, Stage::Done(_)))
    }

    /// Whether a late reply is owed.
    pub(super) fn owes_late(&self) -> bool {
        self.owed.is_late()
    }

    /// How many requests wait to go out.
    pub(super) fn queued(&self) -> usize {
        self.lanes.len()
    }

    /// Whether a request may be unread that has no reply.
    pub(super) fn has_unread(&self) -> bool {
        self.one_way.unread
    }

    /// Whether the last request that went out has no reply.
    pub(super) fn ends_one_way(&self) -> bool {
        self.one_way.last
    }

    /// How many calls and deadlines are stored.
    pub(super) fn stored(&self) -> [usize; 2] {
        [self.calls.len(), self.deadlines.len()]
    }

    /// When a deadline passes or a pause is over.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.deadlines.next().into_iter().chain(self.lanes.resumes_at()).min()
    }

    /// Ends the pauses that are over.
    pub(super) fn resume(&mut self, now: Instant) {
        self.lanes.resume(now);
    }

    /// A call whose deadline has passed. It is to be [completed](Self::complete).
    pub(super) fn overdue(&self, now: Instant) -> Option<Ticket> {
        self.deadlines.passed(now)
    }

    #[inline]
    pub(super) fn has_output(&self) -> bool {
        !self.completed.is_empty() || !self.garbage.is_empty()
    }

    /// The next call whose outcome can be taken.
    pub(super) fn poll_completed(&mut self) -> Option<Ticket> {
        self.completed.pop_front()
    }

    /// Requests with values of the user's.
    pub(super) fn garbage(&mut self) -> Vec<S::Request> {
        std::mem::take(&mut self.garbage)
    }
}
