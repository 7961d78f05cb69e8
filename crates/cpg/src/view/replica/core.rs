//! One replica, as a function of the view protocol's events. No I/O and no clock.
//!
//! In each view the replicas share [`Report`]s and [`decide`] on a donor. The donor sends a
//! snapshot if any member is behind. Each member announces when it is in sync, and the view serves
//! once all have. A command is applied when it is delivered, and answered when it is confirmed.
//! Replicas can differ in their unconfirmed commands, until the next view brings them in sync.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;
use std::{fmt, mem};

use super::census::{find_witness, has_replica, nodes_of};
use super::decision::{Plan, decide};
use super::lineage::Lineage;
use super::message::{Nodes, Payload, Report, VERSION, Votes};
use super::rejoin::Rejoining;
use super::{Cause, Census, ReplicaState, Request, Reset, StateMachine, Status};
use crate::view::protocol::Protocol;
use crate::view::{Event, Message, SendError};
use crate::{Address, Bytes, RingId};

/// The maximum length of a snapshot piece. Splitting lets a snapshot exceed `max_payload`.
const PIECE_LEN: usize = 60 * 1024;

#[doc(hidden)]
pub struct Core<M: StateMachine> {
    pub machine: M,
    report: Report,
    lineage: Lineage,
    census: Census,
    /// The member of the last view that can tell who all nodes are, if this one cannot.
    witness: Option<Address>,
    /// Whether another replica on this node may be a voter too.
    shares_vote: bool,
    rejoining: Rejoining,
    /// The ring of the last view, unless the connection has been lost since.
    ring: Option<RingId>,
    status: Status,
    /// Empty while there is no view.
    members: Arc<[Address]>,
    /// The view waits for this replica's report.
    must_share: bool,
    sync: Option<Syncing>,
    /// Requests that have not been sent.
    waiting: VecDeque<Request<M>>,
    /// Requests sent in this view and not yet confirmed. The first `applied_in_flight` are applied.
    in_flight: VecDeque<Request<M>>,
    applied_in_flight: usize,
    /// Messages that are delivered and not applied, because the first is an unconfirmed read of this
    /// replica. A query can run only once, so it waits until the state that it sees is confirmed.
    backlog: VecDeque<Message>,
    /// Messages of the synchronization that are not confirmed. They precede `in_flight`.
    unconfirmed_sync: usize,
}

/// The progress of a view from its decision until it serves.
struct Syncing {
    plan: Plan,
    /// What the donor has yet to send of its snapshot.
    outgoing: Option<Bytes>,
    incoming: Vec<u8>,
    /// The checkpoints of the incoming snapshot.
    checkpoints: Vec<u64>,
    /// The reset that this replica carries, or that the plan or another member has announced.
    reset: Option<Reset>,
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
            report: Report { id, digest: id, ..Report::default() },
            lineage: Lineage::default(),
            census: Census::default(),
            witness: None,
            shares_vote: false,
            rejoining: Rejoining::default(),
            ring: None,
            status: Status::Joining,
            members: Arc::default(),
            must_share: false,
            sync: None,
            waiting: VecDeque::new(),
            in_flight: VecDeque::new(),
            applied_in_flight: 0,
            backlog: VecDeque::new(),
            unconfirmed_sync: 0,
        }
    }

    pub fn status(&self, protocol: &Protocol) -> Status {
        match protocol.stalled() {
            _ if self.refuses() => self.status.clone(),
            _ if protocol.is_ring_broken() => Status::RingBroken,
            [] => self.status.clone(),
            stalled => Status::Stalled(stalled.to_vec()),
        }
    }

    /// Counts the commands that have become stable, and returns what a watch shows.
    pub fn state(&mut self, protocol: &Protocol) -> ReplicaState {
        self.lineage.stable(protocol.stable());
        ReplicaState {
            status: self.status(protocol),
            members: Arc::clone(&self.members),
            confirmed: self.lineage.confirmed(),
            resets: self.lineage.resets(),
            last_reset: self.lineage.last_reset(),
        }
    }

    pub fn submit(&mut self, request: Request<M>) {
        if self.refuses() {
            return request.refuse(Cause::NotServing(self.status.clone()));
        }
        // Cancelled calls must not pile up during a stall.
        if self.waiting.len() == self.waiting.capacity() {
            self.waiting.retain(Request::is_awaited);
            self.waiting.reserve(self.waiting.len());
        }
        self.waiting.push_back(request);
    }

    /// Returns whether handling `event` may call the state machine or a query.
    pub(super) fn may_block(&self, event: &Event) -> bool {
        match event {
            Event::States(..) | Event::Message(_) => true,
            Event::Confirmed { .. } | Event::Ended => !self.backlog.is_empty(),
            Event::View(_) | Event::Stalled(_) | Event::RingBroken | Event::Disconnected(_) => {
                false
            }
        }
    }

    /// Returns whether the protocol may advance before `event` is handled, which is safe if the
    /// handler does not depend on the protocol's state.
    pub(super) fn may_defer(&self, event: &Event) -> bool {
        self.status.is_serving() && matches!(event, Event::Message(_) | Event::Confirmed { .. })
    }

    /// Call [`handle_census`](Self::handle_census) after [`Event::View`], after each reload, and at
    /// intervals while it [`needs_polling`](Self::needs_polling).
    pub fn handle_event(&mut self, event: Event, protocol: &mut Protocol) {
        let us = protocol.address();
        match event {
            _ if self.is_stopped() => {}
            Event::View(view) => {
                let is_sibling = |member: &Address| member.node == us.node && *member != us;
                self.shares_vote |= view.members.iter().any(is_sibling);
                if self.ring.replace(view.id.ring) != Some(view.id.ring) {
                    self.report.stayed.clear();
                }
                self.members = view.members;
                self.status = Status::Joining;
                self.must_share = true;
            }
            Event::States(view, states) => {
                self.witness = find_witness(&states).filter(|witness| *witness != us);
                match decide(&view, states) {
                    Ok(plan) => self.begin_sync(plan, protocol),
                    Err(status) => self.stop_serving(self.explain(status, protocol)),
                }
            }
            Event::Message(message) if self.status.is_serving() => {
                self.backlog.push_back(message);
                self.apply_backlog(us);
            }
            Event::Message(message) => self.synchronize(&message, protocol),
            Event::Confirmed { .. } if self.unconfirmed_sync > 0 => self.unconfirmed_sync -= 1,
            Event::Confirmed { position } => self.confirm(position, us),
            Event::Ended => self.end_view(),
            Event::Disconnected(error) => {
                // The other replica may now use the node's vote in views that this one misses.
                if mem::take(&mut self.shares_vote) {
                    self.report.id = mix(self.report.id, 1);
                }
                self.rejoining = Rejoining::default();
                self.ring = None;
                self.stop_serving(Status::Disconnected(error.to_string()));
            }
            Event::Stalled(_) | Event::RingBroken => {}
        }
    }

    /// Returns whether a change of the votes, or the passing of time, could change the view's decision.
    pub fn needs_polling(&self) -> bool {
        self.is_blocked() || self.has_absent_voters()
    }

    fn is_blocked(&self) -> bool {
        use Status::{
            NoMajority, UncertainNodeList, UnknownNodes, WaitingForNodes, WaitingForRejoin,
        };
        matches!(
            self.status,
            NoMajority(_)
                | UncertainNodeList(_)
                | UnknownNodes
                | WaitingForNodes { .. }
                | WaitingForRejoin(_)
        )
    }

    fn has_absent_voters(&self) -> bool {
        let mut voters = self.report.voters.iter().flatten();
        self.status.is_serving() && voters.any(|(node, _)| !has_replica(&self.members, *node))
    }

    /// Shares this replica's report, or starts a new view if the census changes what it has shared.
    pub fn handle_census(&mut self, census: Census, now: Instant, protocol: &mut Protocol) {
        let Some(round) = protocol.round() else { return };
        let view = round.view().id;
        let is_too_old = round.view().quorate && round.version() < VERSION;
        let ring = protocol.ring_nodes();
        let mut rejoining = self.rejoining.update(round.view(), ring, now);
        if census.has_every_replica(&self.members) {
            rejoining.clear();
        }
        let voters = census.without_removed_nodes(&self.report.voters, ring);
        let has_other_voters =
            voters != self.census.without_removed_nodes(&self.report.voters, ring);
        self.census = census;
        let missing = self.census.missing_nodes(&self.members, ring);
        let has_witness = self.witness.is_some_and(|witness| self.members.contains(&witness));
        let votes = self.census.votes(missing.as_ref(), has_witness);

        if mem::take(&mut self.must_share) {
            self.report.votes = votes;
            self.report.rejoining = rejoining;
            let report =
                Report { voters, confirmed: self.lineage.confirmed(), ..self.report.clone() };
            // Without a report every member refuses the view, even one that knows the lower version.
            let state = if is_too_old { Bytes::new() } else { report.encode() };
            if let Err(error) = protocol.share(view, state) {
                self.stop(error.to_string());
            }
            return;
        }
        let has_other_votes = votes != self.report.votes;
        let may_serve =
            self.is_blocked() && (has_other_votes || rejoining != self.report.rejoining);
        let may_have_all_nodes =
            !matches!(votes.expected, Votes::UNKNOWN | Votes::UNCERTAIN | Votes::SOME_MISSING);
        // Voters that no longer count are best dropped now, while the old ones still have their majority.
        let may_drop_voters =
            has_other_voters || (self.has_absent_voters() && has_other_votes && may_have_all_nodes);
        if may_serve || may_drop_voters {
            protocol.propose_next();
        }
    }

    /// Queues synchronisation messages and waiting requests while the send buffer has room. Returns
    /// whether any were queued.
    pub fn flush(&mut self, protocol: &mut Protocol) -> bool {
        let before = self.unconfirmed_sync + self.in_flight.len();
        if let Some(sync) = &mut self.sync {
            while let Some(message) = sync.next_message(&self.lineage, protocol) {
                self.unconfirmed_sync += usize::from(protocol.send(message).is_ok());
            }
        }
        // A request that is held back during a stall can still fail as not applied.
        let is_stalled = protocol.is_ring_broken() || !protocol.stalled().is_empty();
        while self.status.is_serving() && !is_stalled {
            let Some(request) = self.next_request(protocol) else { break };
            self.send(request, protocol);
        }
        self.unconfirmed_sync + self.in_flight.len() > before
    }

    pub(super) fn is_idle(&self) -> bool {
        !self.waiting.iter().chain(&self.in_flight).any(Request::is_awaited)
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.status.is_stopped()
    }

    pub(super) fn stop(&mut self, reason: String) {
        self.stop_serving(Status::Stopped(reason));
        for request in self.in_flight.drain(..) {
            request.fail(Cause::NotServing(self.status.clone()));
        }
        self.forget_view();
    }

    /// Adds to a non-serving status what the reports do not show, such as the nodes that lack a
    /// replica according to the local node list.
    fn explain(&self, status: Status, protocol: &Protocol) -> Status {
        let missing = self.census.missing_nodes(&self.members, protocol.ring_nodes());
        let mut missing: Nodes = missing.unwrap_or_default();
        match status {
            Status::WaitingForNodes { present, expected: Votes::SOME_MISSING, .. } => {
                // The node may be missing only from another member's list.
                let expected = present.saturating_add(self.census.votes_of(&missing).max(1));
                Status::WaitingForNodes { present, expected, missing: Vec::from_iter(missing) }
            }
            Status::NoMajority(voters) => {
                // Omit nodes that already have a replica: their voter has restarted with a new id,
                // and cannot return.
                missing.extend(voters.iter().filter(|node| !has_replica(&self.members, **node)));
                Status::NoMajority(Vec::from_iter(missing))
            }
            Status::Incompatible(members) => {
                let round = protocol.round().filter(|round| round.version() < VERSION);
                Status::Incompatible(round.map_or(members, |round| round.oldest_members().to_vec()))
            }
            status => status,
        }
    }

    fn refuses(&self) -> bool {
        use Status::{Joining, Serving, Syncing, WaitingForRejoin};
        !matches!(self.status, Serving | Joining | Syncing | WaitingForRejoin(_))
    }

    fn stop_serving(&mut self, status: Status) {
        self.report.serving_nodes.clear();
        self.status = status;
        if self.refuses() {
            for request in self.waiting.drain(..) {
                request.refuse(Cause::NotServing(self.status.clone()));
            }
        }
    }

    /// Takes the oldest waiting request, if the send buffer has room for it.
    fn next_request(&mut self, protocol: &Protocol) -> Option<Request<M>> {
        let has_room = protocol.round()?.has_room(self.waiting.front()?.message.len());
        if has_room { self.waiting.pop_front() } else { None }
    }

    fn send(&mut self, mut request: Request<M>, protocol: &mut Protocol) {
        if !request.begin_send() {
            return;
        }
        let message = if request.is_read() {
            request.message.clone()
        } else {
            mem::take(&mut request.message)
        };
        match protocol.send(message) {
            Ok(()) => self.in_flight.push_back(request),
            // The caller does not count the byte that gives the message's kind.
            Err(SendError::TooLong { len, limit }) => {
                request.refuse(Cause::TooLong { len: len - 1, limit: limit.saturating_sub(1) });
            }
            Err(_) => request.refuse(Cause::ViewEnded),
        }
    }

    /// Applies the delivered commands, up to this replica's next read.
    fn apply_backlog(&mut self, us: Address) {
        while let Some(message) = self.backlog.pop_front() {
            let is_ours = message.from == us;
            if is_ours && self.in_flight.get(self.applied_in_flight).is_some_and(Request::is_read) {
                return self.backlog.push_front(message);
            }
            let output = self.apply(&message);
            if let Some(request) =
                self.in_flight.get_mut(self.applied_in_flight).filter(|_| is_ours)
            {
                request.output = output;
                self.applied_in_flight += 1;
            }
        }
    }

    /// Returns the output, if the message is a command.
    fn apply(&mut self, message: &Message) -> Option<M::Output> {
        let Some(Payload::Command(command)) = Payload::decode(&message.payload) else {
            return None;
        };
        // Each sender's messages arrive in order and without gaps, so the senders identify them.
        let sender = u64::from(message.from.node.get()) << 32 | u64::from(message.from.pid);
        let digest = mix(mix(self.report.digest, self.report.epoch), sender);
        self.lineage.applied(message.position, self.report.digest, digest);
        self.report.digest = digest;
        self.report.applied = self.report.applied.wrapping_add(1);
        Some(self.machine.apply(command))
    }

    /// Answers the oldest request in flight, which every member has received at `position`.
    fn confirm(&mut self, position: u64, us: Address) {
        self.lineage.stable(position + 1);
        let Some(request) = self.in_flight.pop_front() else { return };
        if request.is_read() {
            self.backlog.pop_front();
            request.complete(&self.machine);
            self.apply_backlog(us);
        } else {
            self.applied_in_flight = self.applied_in_flight.saturating_sub(1);
            request.complete(&self.machine);
        }
    }

    fn end_view(&mut self) {
        // This replica has acknowledged these, so their senders may have confirmed them.
        while let Some(message) = self.backlog.pop_front() {
            self.apply(&message);
        }
        while let Some(request) = self.in_flight.pop_back() {
            if request.is_read() {
                self.waiting.push_front(request);
            } else {
                request.fail(Cause::ViewEnded);
            }
        }
        self.forget_view();
        self.status = Status::Joining;
    }

    fn forget_view(&mut self) {
        self.lineage.view_ended();
        self.members = Arc::default();
        self.must_share = false;
        self.sync = None;
        self.applied_in_flight = 0;
        self.unconfirmed_sync = 0;
    }

    fn begin_sync(&mut self, plan: Plan, protocol: &mut Protocol) {
        let us = protocol.address();
        let is_behind = plan.behind.contains(&us);
        let adopts_now = plan.donor == us || (!is_behind && plan.is_reset_known_to(&self.report));
        // The reset of a state that is about to be replaced says nothing about the group's.
        let carried = self.lineage.unreported().filter(|_| !is_behind);
        protocol.expect(vec![plan.donor]);
        self.sync = Some(Syncing {
            outgoing: None,
            incoming: Vec::new(),
            checkpoints: Vec::new(),
            reset: carried.or_else(|| plan.reset_for(us, &self.report.voters)),
            must_announce: false,
            pending: self.members.to_vec(),
            plan,
        });
        if adopts_now {
            self.adopt();
        }
        self.status = Status::Syncing;
    }

    /// Records that this replica has the winning state.
    ///
    /// Adopting the new voters erases the evidence that the old ones had no majority. So a member
    /// has to know the donor's reset by now, and carries it into the next view if this one ends.
    fn adopt(&mut self) {
        let Some(sync) = &mut self.sync else { return };
        let target = &sync.plan.target;
        self.report.epoch = target.epoch;
        self.report.applied = target.applied;
        self.report.digest = target.digest;
        self.report.voters.clone_from(&target.voters);
        self.report.serving_nodes.clone_from(&target.serving_nodes);
        self.report.stayed.extend(&sync.plan.present);
        self.lineage.note(sync.reset);
        sync.must_announce = true;
    }

    fn synchronize(&mut self, message: &Message, protocol: &mut Protocol) {
        let Some(sync) = &mut self.sync else { return };
        let us = protocol.address();
        let from = message.from;
        let is_behind = sync.plan.behind.contains(&us);
        match Payload::decode(&message.payload) {
            Some(Payload::Piece { bytes, is_last }) if from == sync.plan.donor => {
                if is_behind {
                    sync.incoming.extend_from_slice(bytes);
                }
                if is_last {
                    sync.plan.behind.clear();
                }
                if is_behind && is_last {
                    if let Err(error) = self.machine.restore(&mem::take(&mut sync.incoming)) {
                        return self.stop(format!("the snapshot of {from} was rejected: {error}"));
                    }
                    let Report { applied, digest, .. } = sync.plan.target;
                    self.lineage.restored(applied, digest, mem::take(&mut sync.checkpoints));
                    self.adopt();
                }
            }
            Some(Payload::InSync { reset, checkpoints }) => {
                sync.pending.retain(|member| *member != from);
                sync.reset = sync.reset.or(reset);
                if from == sync.plan.donor {
                    sync.checkpoints = checkpoints;
                    // Take the snapshot only after the donor's announcement is delivered, so that
                    // the other up-to-date replicas have the new voters if the donor fails
                    // meanwhile.
                    if from == us && !sync.plan.behind.is_empty() {
                        sync.outgoing = Some(self.machine.snapshot().into());
                    }
                    if !is_behind && self.report.epoch != sync.plan.target.epoch {
                        self.adopt();
                    }
                }
            }
            // Any other message means that its sender is already serving, so this member has lost a
            // frame.
            _ => return protocol.propose_next(),
        }
        if let Some(sync) = self.sync.as_ref().filter(|sync| !sync.awaits_donor()) {
            protocol.expect(sync.pending.clone());
            if sync.pending.is_empty() {
                self.lineage.note(sync.reset);
                self.begin_serving(protocol);
            }
        }
    }

    fn begin_serving(&mut self, protocol: &mut Protocol) {
        let us = protocol.address();
        // Every member has the newest set of voters, so the older ones are no longer needed.
        let sets = &mut self.report.voters;
        sets.drain(..sets.len().saturating_sub(1));
        self.shares_vote = sets.iter().flatten().filter(|(node, _)| *node == us.node).count() > 1;
        self.report.stayed.retain(|replica| sets.iter().any(|voters| voters.contains(replica)));
        self.lineage.serving(self.report.applied, self.report.digest);
        self.report.serving_nodes = nodes_of(&self.members);
        self.sync = None;
        self.status = Status::Serving;
    }
}

impl Syncing {
    fn awaits_donor(&self) -> bool {
        !self.plan.behind.is_empty() || self.pending.contains(&self.plan.donor)
    }

    fn next_message(&mut self, lineage: &Lineage, protocol: &Protocol) -> Option<Bytes> {
        let round = protocol.round().filter(|round| round.has_room(1 + PIECE_LEN))?;
        // A donor announces first, so that its checkpoints are known when its snapshot is restored.
        if mem::take(&mut self.must_announce) {
            let transfers = self.plan.donor == protocol.address() && !self.plan.behind.is_empty();
            let limit =
                if transfers { Payload::checkpoints_within(round.max_payload()) } else { 0 };
            let checkpoints = lineage.checkpoints(limit);
            return Some(Payload::InSync { reset: self.reset, checkpoints }.encode());
        }
        let rest = self.outgoing.as_mut()?;
        let len = rest.len().min(PIECE_LEN).min(round.max_payload().saturating_sub(1));
        let piece = rest.split_to(len);
        let is_last = self.outgoing.take_if(|rest| rest.is_empty()).is_some();
        Some(Payload::Piece { bytes: &piece, is_last }.encode())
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
