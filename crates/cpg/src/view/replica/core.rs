//! One replica, as a function of the view protocol's events. No I/O and no clock.
//!
//! In each view the replicas share [`Report`]s and [`decide`]. One sends a snapshot if any lacks it, each
//! says when it is in sync, and when all have, they serve. A command is applied when it is delivered, and
//! answered when it is confirmed. What is applied beyond that can differ, and the next view settles it.

use std::collections::VecDeque;
use std::time::Instant;
use std::{fmt, mem};

use tokio::sync::oneshot;

use super::decision::{Plan, Report, Rule, Votes, decide};
use super::{Cause, StateMachine, Status, SubmitError};
use crate::view::protocol::Protocol;
use crate::view::{Event, Message, SendError};
use crate::{Address, Bytes};

// The first byte of each message.
const COMMAND: u8 = 0;
const READ: u8 = 1;
const PIECE: u8 = 2;
const LAST_PIECE: u8 = 3;
const IN_SYNC: u8 = 4;

/// The longest piece of a snapshot. Pieces keep it independent of `max_payload`.
const PIECE_LEN: usize = 60 * 1024;

pub(super) type Query<M> = Box<dyn FnOnce(&M) + Send>;
pub(super) type Outcome<M> = Result<Answer<<M as StateMachine>::Output>, SubmitError>;
pub(super) type Reply<M> = oneshot::Receiver<Outcome<M>>;

#[doc(hidden)]
#[derive(Debug)]
#[expect(clippy::exhaustive_enums, reason = "not a stable interface")]
pub enum Answer<T> {
    Output(T),
    /// What the query saw is confirmed.
    Read,
}

/// A command or a read, from the call until its answer.
#[doc(hidden)]
pub struct Request<M: StateMachine> {
    message: Bytes,
    query: Option<Query<M>>,
    deadline: Option<Instant>,
    /// Held back until the message is confirmed.
    answer: Option<Answer<M::Output>>,
    reply: Option<oneshot::Sender<Outcome<M>>>,
}

#[doc(hidden)]
impl<M: StateMachine> Request<M> {
    pub fn command(command: &[u8], deadline: Option<Instant>) -> (Self, Reply<M>) {
        Self::new([&[COMMAND][..], command].concat().into(), None, deadline)
    }

    pub fn read(query: Query<M>, deadline: Option<Instant>) -> (Self, Reply<M>) {
        Self::new(Bytes::from_static(&[READ]), Some(query), deadline)
    }

    fn new(message: Bytes, query: Option<Query<M>>, deadline: Option<Instant>) -> (Self, Reply<M>) {
        let (reply, receiver) = oneshot::channel();
        (Self { message, query, deadline, answer: None, reply: Some(reply) }, receiver)
    }

    fn finish(&mut self, outcome: Outcome<M>) {
        if let Some(reply) = self.reply.take() {
            drop(reply.send(outcome));
        }
    }

    pub(super) fn refuse(mut self, cause: Cause) {
        self.finish(Err(SubmitError::NotApplied(cause)));
    }

    fn is_awaited(&self) -> bool {
        self.reply.as_ref().is_some_and(|reply| !reply.is_closed())
    }
}

#[doc(hidden)]
pub struct Core<M: StateMachine> {
    pub machine: M,
    pub without: Option<Rule>,
    report: Report,
    /// Whether another replica on this node may be a voter too.
    shares_vote: bool,
    status: Status,
    /// The view waits for this replica's report.
    must_share: bool,
    sync: Option<Syncing>,
    /// Requests that have not been sent.
    waiting: VecDeque<Request<M>>,
    /// Those sent in this view and not confirmed. The first `delivered` have come back.
    in_flight: VecDeque<Request<M>>,
    delivered: usize,
    /// Messages of the synchronization that are not confirmed. They precede `in_flight`.
    unconfirmed: usize,
    /// No request's deadline is earlier.
    next_deadline: Option<Instant>,
}

/// The progress of a view from its decision until it serves.
struct Syncing {
    plan: Plan,
    /// What the donor has yet to send of its snapshot.
    outgoing: Option<Bytes>,
    incoming: Vec<u8>,
    must_announce: bool,
    /// The members that have not said that they are in sync.
    pending: Vec<Address>,
}

#[doc(hidden)]
impl<M: StateMachine> Core<M> {
    /// `id` is random. It also seeds the digest, since initial states may differ.
    pub fn new(machine: M, id: u64) -> Self {
        Self {
            machine,
            without: None,
            report: Report { id, digest: id, ..Report::default() },
            shares_vote: false,
            status: Status::Joining,
            must_share: false,
            sync: None,
            waiting: VecDeque::new(),
            in_flight: VecDeque::new(),
            delivered: 0,
            unconfirmed: 0,
            next_deadline: None,
        }
    }

    pub fn status(&self, protocol: &Protocol) -> Status {
        match protocol.stalled() {
            stalled if stalled.is_empty() || self.refuses() => self.status.clone(),
            stalled => Status::Stalled(stalled.to_vec()),
        }
    }

    pub fn submit(&mut self, mut request: Request<M>) {
        if self.refuses() {
            return request.refuse(Cause::NotServing(self.status.clone()));
        }
        if let Some(query) = request.query.take_if(|_| self.without == Some(Rule::ReadBarrier)) {
            query(&self.machine);
            return request.finish(Ok(Answer::Read));
        }
        // Cancelled calls must not pile up during a stall.
        if self.waiting.len() == self.waiting.capacity() {
            self.waiting.retain(Request::is_awaited);
            self.waiting.reserve(self.waiting.len());
        }
        self.next_deadline = self.next_deadline.into_iter().chain(request.deadline).min();
        self.waiting.push_back(request);
    }

    /// Call [`handle_votes`](Self::handle_votes) after [`Event::View`].
    pub fn handle_event(&mut self, event: Event, protocol: &mut Protocol) {
        let us = protocol.address();
        match event {
            _ if self.is_stopped() => {}
            Event::View(view) => {
                self.shares_vote |= view.members.iter().any(|it| it.node == us.node && *it != us);
                (self.status, self.must_share) = (Status::Joining, true);
            }
            Event::States(view, states) => match decide(&view, states, self.without) {
                Ok(plan) => self.begin(plan, &view.members, protocol),
                Err(status) => self.refuse(status),
            },
            Event::Message(message) if self.status.is_serving() => self.apply(&message, us),
            Event::Message(message) => self.synchronize(&message, protocol),
            Event::Confirmed { .. } if self.unconfirmed > 0 => self.unconfirmed -= 1,
            Event::Confirmed { .. } => {
                self.delivered = self.delivered.saturating_sub(1);
                if let Some(mut request) = self.in_flight.pop_front() {
                    let answer = request.answer.take();
                    request.finish(answer.ok_or(SubmitError::OutcomeUnknown(Cause::ViewEnded)));
                }
            }
            Event::Ended => {
                self.abandon(&Cause::ViewEnded);
                self.status = Status::Joining;
            }
            Event::Disconnected(error) => {
                // The other replica may now use the node's vote in views that this one misses.
                if mem::take(&mut self.shares_vote) && self.without != Some(Rule::SharedVote) {
                    self.report.id = mix(self.report.id, 1);
                }
                self.refuse(Status::Disconnected(error.to_string()));
            }
            Event::Stalled(_) => {}
        }
    }

    /// Returns the votes that this replica has reported, if a change of them could make the view serve.
    pub fn blocking_votes(&self) -> Option<Votes> {
        use Status::{NoMajority, UnknownNodes, WaitingForNodes};
        matches!(self.status, NoMajority(_) | UnknownNodes | WaitingForNodes { .. })
            .then_some(self.report.votes)
    }

    pub fn handle_votes(&mut self, votes: Votes, protocol: &mut Protocol) {
        if self.blocking_votes().is_some_and(|reported| reported != votes) {
            protocol.propose_next();
        } else if let Some(view) = protocol.view().filter(|_| mem::take(&mut self.must_share)) {
            self.report.votes = votes;
            if let Err(error) = protocol.share(view.id, self.report.encode()) {
                self.stop(error.to_string());
            }
        }
    }

    /// Queues what there is room for. Returns whether there was anything.
    pub fn flush(&mut self, protocol: &mut Protocol) -> bool {
        let before = self.unconfirmed + self.in_flight.len();
        if let Some(sync) = &mut self.sync {
            while let Some(message) = sync.next_message(protocol) {
                self.unconfirmed += usize::from(protocol.send(message).is_ok());
            }
        }
        // What is held back during a stall can still fail as not applied.
        while self.status.is_serving() && protocol.stalled().is_empty() {
            let fits =
                |it: &Request<M>| protocol.round().is_some_and(|r| r.has_room(it.message.len()));
            if !self.waiting.front().is_some_and(fits) {
                break;
            }
            let Some(mut request) = self.waiting.pop_front().filter(Request::is_awaited) else {
                continue;
            };
            let cause = match protocol.send(mem::take(&mut request.message)) {
                Ok(()) => {
                    self.in_flight.push_back(request);
                    continue;
                }
                Err(SendError::TooLong { len, limit }) => {
                    Cause::TooLong { len: len - 1, limit: limit.saturating_sub(1) }
                }
                Err(_) => Cause::ViewEnded,
            };
            request.refuse(cause);
        }
        self.unconfirmed + self.in_flight.len() > before
    }

    pub fn poll_timeout(&self) -> Option<Instant> {
        self.next_deadline
    }

    pub fn handle_timeout(&mut self, now: Instant, protocol: &Protocol) {
        let cause = Cause::Timeout(self.status(protocol));
        let is_due = |it: &&mut Request<M>| it.deadline.is_some_and(|deadline| deadline <= now);
        for request in self.waiting.iter_mut().filter(is_due) {
            request.finish(Err(SubmitError::NotApplied(cause.clone())));
        }
        for request in self.in_flight.iter_mut().filter(is_due) {
            request.finish(Err(SubmitError::OutcomeUnknown(cause.clone())));
        }
        self.waiting.retain(Request::is_awaited);
        let awaited = self.waiting.iter().chain(&self.in_flight).filter(|it| it.is_awaited());
        self.next_deadline = awaited.filter_map(|request| request.deadline).min();
    }

    pub(super) fn is_idle(&self) -> bool {
        !self.waiting.iter().chain(&self.in_flight).any(Request::is_awaited)
    }

    pub(super) fn is_stopped(&self) -> bool {
        matches!(self.status, Status::Stopped(_))
    }

    pub(super) fn stop(&mut self, reason: String) {
        self.refuse(Status::Stopped(reason));
        self.abandon(&Cause::NotServing(self.status.clone()));
    }

    fn refuses(&self) -> bool {
        !matches!(self.status, Status::Serving | Status::Joining | Status::Syncing)
    }

    fn refuse(&mut self, status: Status) {
        self.waiting
            .drain(..)
            .for_each(|request| request.refuse(Cause::NotServing(status.clone())));
        self.status = status;
    }

    /// Gives up on everything of the current view.
    fn abandon(&mut self, cause: &Cause) {
        for mut request in self.in_flight.drain(..) {
            request.finish(Err(SubmitError::OutcomeUnknown(cause.clone())));
        }
        (self.sync, self.must_share, self.delivered, self.unconfirmed) = (None, false, 0, 0);
    }

    fn begin(&mut self, plan: Plan, members: &[Address], protocol: &mut Protocol) {
        let (us, transfers) = (protocol.address(), !plan.behind.is_empty());
        protocol.expect(if transfers { vec![plan.donor] } else { members.to_vec() });
        let outgoing = (transfers && plan.donor == us).then(|| self.machine.snapshot().into());
        let (incoming, pending) = (Vec::new(), members.to_vec());
        let mut sync = Syncing { plan, outgoing, incoming, must_announce: false, pending };
        if !sync.plan.behind.contains(&us) {
            sync.adopt(&mut self.report);
        }
        (self.sync, self.status) = (Some(sync), Status::Syncing);
    }

    fn synchronize(&mut self, message: &Message, protocol: &mut Protocol) {
        let Some(sync) = &mut self.sync else { return };
        let (us, from) = (protocol.address(), message.from);
        match message.payload.split_first() {
            Some((&kind @ (PIECE | LAST_PIECE), piece)) if from == sync.plan.donor => {
                let is_behind = sync.plan.behind.contains(&us);
                if is_behind {
                    sync.incoming.extend_from_slice(piece);
                }
                if kind == PIECE {
                    return;
                }
                if is_behind {
                    if let Err(error) = self.machine.restore(&mem::take(&mut sync.incoming)) {
                        return self.stop(format!("the snapshot of {from} was rejected: {error}"));
                    }
                    sync.adopt(&mut self.report);
                }
                sync.plan.behind.clear();
            }
            Some((&IN_SYNC, _)) => sync.pending.retain(|member| *member != from),
            // Its sender is serving, so this member has lost a frame.
            _ => return protocol.propose_next(),
        }
        if sync.plan.behind.is_empty() {
            protocol.expect(sync.pending.clone());
            if sync.pending.is_empty() {
                let voters = &mut self.report.voters;
                voters.drain(..voters.len().saturating_sub(1));
                self.shares_vote = voters.iter().flatten().filter(|it| it.0 == us.node).count() > 1;
                (self.sync, self.status) = (None, Status::Serving);
            }
        }
    }

    fn apply(&mut self, message: &Message, us: Address) {
        let mut request = self.in_flight.get_mut(self.delivered).filter(|_| message.from == us);
        let answer = if let Some((&COMMAND, command)) = message.payload.split_first() {
            // Each sender's messages arrive in order and without gaps, so the senders identify them.
            let sender = u64::from(message.from.node.get()) << 32 | u64::from(message.from.pid);
            self.report.digest = mix(mix(self.report.digest, self.report.epoch), sender);
            self.report.applied = self.report.applied.wrapping_add(1);
            Answer::Output(self.machine.apply(command))
        } else {
            if let Some(query) = request.as_mut().and_then(|request| request.query.take()) {
                query(&self.machine);
            }
            Answer::Read
        };
        let Some(request) = request else { return };
        self.delivered += 1;
        if self.without == Some(Rule::Confirm) {
            return request.finish(Ok(answer));
        }
        request.answer = Some(answer);
    }
}

impl Syncing {
    /// Records that this replica has the winning state.
    fn adopt(&mut self, report: &mut Report) {
        *report = Report { id: report.id, votes: report.votes, ..self.plan.target.clone() };
        self.must_announce = true;
    }

    fn next_message(&mut self, protocol: &Protocol) -> Option<Bytes> {
        let round = protocol.round().filter(|round| round.has_room(1 + PIECE_LEN))?;
        let Some(rest) = &mut self.outgoing else {
            return mem::take(&mut self.must_announce).then(|| Bytes::from_static(&[IN_SYNC]));
        };
        let piece =
            rest.split_to(rest.len().min(PIECE_LEN).min(round.max_payload().saturating_sub(1)));
        let kind = if rest.is_empty() { LAST_PIECE } else { PIECE };
        self.outgoing.take_if(|rest| rest.is_empty());
        Some([&[kind][..], &piece].concat().into())
    }
}

/// Folds a word into a digest, with the finalizer of SplitMix64.
fn mix(digest: u64, word: u64) -> u64 {
    let x = (digest ^ word).wrapping_add(0x9e37_79b9_7f4a_7c15);
    let x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

impl<M: StateMachine> fmt::Debug for Core<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Core").field(&self.status).field(&self.report).finish()
    }
}

impl<M: StateMachine> fmt::Debug for Request<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Request").field(&self.message).finish()
    }
}
