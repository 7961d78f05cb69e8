//! Agreement on views. No I/O and no clock.
//!
//! Whenever something changes, a member proposes a view with the next number. A member that receives a
//! higher number than its own proposes that one too. A view begins when all members have proposed the
//! same number, ring and members since the last configuration. cpg orders proposals and configurations
//! alike, so that is the same point for all.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::frame::Frame;
use super::round::{Fault, Limits, Round};
use super::{Event, SendError, View, ViewId};
use crate::{Address, Bytes, Error, NodeId};

/// What the local daemon has last said about quorum.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Quorum {
    Unknown,
    /// There is no quorum provider, so every ring is quorate.
    Always,
    Decided {
        ring_seq: u64,
        quorate: bool,
    },
}

#[derive(Debug)]
pub(super) struct Protocol {
    limits: Limits,
    us: Address,
    quorum: Quorum,
    configuration: Arc<[Address]>,
    nodes: Arc<[NodeId]>,
    /// The configuration without ghosts.
    members: Arc<[Address]>,
    /// The current view, or the one being proposed.
    id: ViewId,
    phase: Phase,
    /// How many configurations, rings and views there have been.
    changes: u64,
    events: VecDeque<Event>,
}

#[derive(Debug)]
enum Phase {
    /// `received` has the quorum status of each member that has proposed the view.
    Proposing {
        sent: bool,
        received: BTreeMap<Address, bool>,
    },
    InView(Box<Round>),
}

impl Protocol {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            limits,
            us: Address::default(),
            quorum: Quorum::Unknown,
            configuration: Arc::default(),
            nodes: Arc::default(),
            members: Arc::default(),
            id: ViewId::default(),
            phase: Phase::Proposing { sent: false, received: BTreeMap::new() },
            changes: 0,
            events: VecDeque::new(),
        }
    }

    pub(super) fn joined(&mut self, us: Address, quorum: Quorum) {
        (self.us, self.quorum) = (us, quorum);
    }

    pub(super) fn disconnected(&mut self) {
        (self.configuration, self.nodes) = Default::default();
        self.membership_changed();
    }

    pub(super) fn address(&self) -> Address {
        self.us
    }

    pub(super) fn view(&self) -> Option<&View> {
        match &self.phase {
            Phase::InView(round) => Some(round.view()),
            Phase::Proposing { .. } => None,
        }
    }

    pub(super) fn share(&mut self, view: ViewId, state: Bytes) -> Result<(), SendError> {
        match &mut self.phase {
            Phase::InView(round) if view == self.id => round.share(state),
            _ => Ok(()),
        }
    }

    pub(super) fn send(&mut self, payload: Bytes) -> Result<(), SendError> {
        match &mut self.phase {
            Phase::InView(round) => round.send(payload),
            Phase::Proposing { .. } => Err(SendError::NotReady),
        }
    }

    pub(super) fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    pub(super) fn poll_transmit(&mut self) -> Option<Bytes> {
        let quorate = self.quorate();
        let frame = match &mut self.phase {
            Phase::InView(round) => round.poll_transmit()?,
            Phase::Proposing { sent, .. } => {
                let quorate = quorate.filter(|_| !*sent && self.members.contains(&self.us))?;
                *sent = true;
                Frame::Propose(View { id: self.id, members: Arc::clone(&self.members), quorate })
            }
        };
        Some(frame.encode())
    }

    pub(super) fn handle_quorum(&mut self, ring_seq: u64, quorate: bool) {
        let before = self.quorate();
        self.quorum = Quorum::Decided { ring_seq, quorate };
        if before.zip(self.quorate()).is_some_and(|(before, now)| before != now) {
            self.propose_next();
        }
    }

    /// Fails if rejoining would not help.
    pub(super) fn handle_event(&mut self, event: crate::Event) -> Result<(), Error> {
        match event {
            crate::Event::Configuration(now) => {
                self.configuration = now.members;
                self.membership_changed();
            }
            crate::Event::Ring(ring) => {
                (self.id.ring, self.nodes) = (ring.ring_id, ring.nodes);
                self.membership_changed();
            }
            // The proposal comes back when the daemon works again.
            crate::Event::Unresponsive => self.propose_next(),
            crate::Event::Message(message) => return self.handle_message(message),
            // Frames are never fragmented, so a missed message is not one.
            crate::Event::Missed { .. } | crate::Event::Responsive | crate::Event::Unknown(_) => {}
        }
        Ok(())
    }

    fn handle_message(&mut self, message: crate::Message) -> Result<(), Error> {
        let from = message.from;
        match (Frame::decode(message.payload), &mut self.phase) {
            (Some(Frame::Propose(view)), _) => self.handle_proposal(from, view),
            (Some(Frame::InView { view, seq, body }), Phase::InView(round)) if view == self.id => {
                match round.handle_frame(from, seq, body, &mut self.events) {
                    Ok(()) => {}
                    Err(Fault::Diverged) => self.propose_next(),
                    Err(Fault::TooLong) => {
                        let limit = self.limits.max_payload;
                        return Err(Error::missed(format!(
                            "a payload from {from} exceeds `max_payload`, {limit} bytes"
                        )));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn handle_proposal(&mut self, from: Address, mut view: View) {
        let current = view.id.ring == self.id.ring && view.members == self.members;
        if !current || view.id < self.id || !self.members.contains(&from) {
            return;
        }
        if view.id > self.id {
            self.propose(view.id.number);
        }
        let Phase::Proposing { received, .. } = &mut self.phase else { return };
        received.insert(from, view.quorate);
        if received.len() == self.members.len() {
            view.quorate = received.values().all(|quorate| *quorate);
            self.phase = Phase::InView(Box::new(Round::new(view.clone(), self.us, self.limits)));
            self.changes += 1;
            self.events.push_back(Event::View(view));
        }
    }

    /// Returns a value that changes with any progress; `None` if nothing is outstanding.
    pub(super) fn progress(&self) -> Option<(u64, u64)> {
        self.waiting_for().next()?;
        match &self.phase {
            Phase::InView(round) => Some((self.changes, round.stable())),
            Phase::Proposing { .. } => Some((self.changes, 0)),
        }
    }

    /// There has been no progress for a while, perhaps because a frame was lost.
    pub(super) fn handle_timeout(&mut self) {
        self.events.push_back(Event::Stalled(self.waiting_for().collect()));
        match &mut self.phase {
            Phase::InView(round) => round.probe(),
            Phase::Proposing { .. } => self.propose_next(),
        }
    }

    fn waiting_for(&self) -> impl Iterator<Item = Address> {
        self.members.iter().copied().filter(|member| match &self.phase {
            Phase::InView(round) => round.waits_for(*member),
            Phase::Proposing { received, .. } => !received.contains_key(member),
        })
    }

    /// The quorum status of the ring that cpg has reported last. A ring that is superseded before this
    /// member gets to it has none, and so never has a view.
    fn quorate(&self) -> Option<bool> {
        match self.quorum {
            Quorum::Always => Some(true),
            Quorum::Decided { ring_seq, quorate } if ring_seq == self.id.ring.seq => Some(quorate),
            Quorum::Decided { .. } | Quorum::Unknown => None,
        }
    }

    fn membership_changed(&mut self) {
        let members = self.configuration.iter().filter(|member| self.nodes.contains(&member.node));
        self.members = members.copied().collect();
        self.changes += 1;
        self.propose_next();
    }

    fn propose_next(&mut self) {
        self.propose(self.id.number.saturating_add(1));
    }

    fn propose(&mut self, number: u64) {
        if self.view().is_some() {
            self.events.push_back(Event::Ended);
        }
        self.id.number = number;
        self.phase = Phase::Proposing { sent: false, received: BTreeMap::new() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Configuration, Delivered, Message, RingId, TotemConfchg};

    /// Runs three members that each send one message in every view, and drops the deliveries with
    /// these numbers. Returns the number of deliveries.
    fn run(lost: &[usize]) -> usize {
        let nodes = [1, 2, 3].map(NodeId::new);
        let addresses = nodes.map(|node| Address::new(node, 7));
        let mut members = addresses.map(|us| {
            let mut member = Protocol::new(Limits { max_payload: 10, send_buffer: 10 });
            member.joined(us, Quorum::Always);
            let ring = TotemConfchg::new(RingId::new(nodes[0], 4), nodes);
            member
                .handle_event(crate::Event::Configuration(Configuration::new(addresses)))
                .unwrap();
            member.handle_event(crate::Event::Ring(ring)).unwrap();
            member
        });
        let mut logs = BTreeMap::<ViewId, [Vec<Address>; 3]>::new();
        let (mut bus, mut deliveries, mut confirmed) = (VecDeque::new(), 0, [false; 3]);
        for _ in 0..1000 {
            for (index, member) in members.iter_mut().enumerate() {
                while let Some(event) = member.poll_event() {
                    let logs = logs.entry(member.id).or_default();
                    match event {
                        Event::View(view) => member.share(view.id, Bytes::new()).unwrap(),
                        Event::States(..) => member.send("message".into()).unwrap(),
                        Event::Message(message) => logs[index].push(message.from),
                        Event::Confirmed { position } => {
                            let prefix = &logs[index][..=usize::try_from(position).unwrap()];
                            assert!(logs.iter().all(|log| log.starts_with(prefix)), "{lost:?}");
                            confirmed[index] = true;
                        }
                        Event::Ended => confirmed[index] = false,
                        _ => {}
                    }
                }
                while let Some(frame) = member.poll_transmit() {
                    bus.push_back(Message::new(
                        member.us,
                        frame,
                        Delivered { view: 1, position: 0 },
                    ));
                }
            }
            if let Some(message) = bus.pop_front() {
                for member in &mut members {
                    if !lost.contains(&deliveries) {
                        member.handle_event(crate::Event::Message(message.clone())).unwrap();
                    }
                    deliveries += 1;
                }
            } else if members.iter().all(|member| member.progress().is_none()) {
                assert_eq!(confirmed, [true; 3], "{lost:?}");
                return deliveries;
            } else {
                let waiting = members.iter_mut().filter(|member| member.progress().is_some());
                waiting.for_each(Protocol::handle_timeout);
            }
        }
        panic!("no agreement after losing {lost:?}");
    }

    #[test]
    fn any_two_lost_frames_cause_neither_a_false_confirmation_nor_a_deadlock() {
        for first in 0..run(&[]) {
            for second in first..run(&[first]) {
                run(&[first, second]);
            }
        }
    }
}
