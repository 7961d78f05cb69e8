//! The traffic of one view: chunking, loss detection, acknowledgements and flow control. No I/O.

use std::collections::{BTreeMap, VecDeque};
use std::mem;

use bytes::{Bytes, BytesMut};

use super::frame::{Body, Chunk, Frame};
use super::{Event, Message, SendError, View};
use crate::Address;

/// Small enough that cpg never fragments a frame, on either transport.
const CHUNK_LEN: usize = 64 * 1024;

/// The maximum total size of the chunks batched into one frame. It is small, because a message that
/// the program retains keeps its whole frame allocated.
const BATCH_LEN: usize = 4 * 1024;

/// The unacknowledged bytes of all members together. Bounds what queues up for a slow member.
const WINDOW: usize = 4 * 1024 * 1024;

/// What a queued message is assumed to cost beyond its payload, in bytes.
const OVERHEAD: usize = 512;

#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) max_payload: usize,
    pub(super) send_buffer: usize,
}

/// The limits and the version that this member sends with in a view, negotiated from all offers.
#[derive(Debug)]
pub(super) struct Agreed {
    /// The maximum length of a state, in bytes. `message` is the same limit for a message.
    pub(super) state: usize,
    pub(super) message: usize,
    /// The highest version of the payloads that all members read.
    pub(super) version: u8,
    /// The members that read no higher version.
    pub(super) oldest_members: Vec<Address>,
}

/// The view cannot go on: members have received different frames, or this one refuses a message.
#[derive(Debug)]
pub(super) struct Diverged;

#[derive(Debug)]
pub(super) struct Round {
    view: View,
    us: Address,
    limits: Limits,
    agreed: Agreed,
    peers: BTreeMap<Address, Peer>,
    /// `None` once the exchange is complete.
    states: Option<BTreeMap<Address, Bytes>>,
    shared: bool,
    /// Payloads to send; the first may be partly sent.
    outbox: VecDeque<Bytes>,
    outbox_bytes: usize,
    in_flight_bytes: usize,
    next_seq: u64,
    next_position: u64,
    /// How many chunks and probes every member has acknowledged.
    stable: u64,
    /// The chunks and probes that were received, and that some member has yet to acknowledge.
    unstable: VecDeque<Received>,
    digest: u64,
    /// The count in this member's last `Ack`.
    acked: u64,
    probe_due: bool,
    /// How many messages every member has acknowledged.
    stable_messages: u64,
    /// A member whose state exceeds `max_payload`. The view stalls instead of ending, because that
    /// member would send the same state in the next view.
    refused: Option<Address>,
    /// Members from which the layer above awaits a message.
    expected: Vec<Address>,
}

#[derive(Debug, Default)]
struct Peer {
    next_seq: u64,
    acked: u64,
    partial: BytesMut,
}

#[derive(Debug)]
struct Received {
    digest: u64,
    /// The bytes that this chunk contributes to `in_flight_bytes`; 0 for another member's chunk.
    cost: usize,
    /// The position of the message that it completes.
    position: Option<u64>,
    is_ours: bool,
}

impl Round {
    pub(super) fn new(view: View, us: Address, limits: Limits, agreed: Agreed) -> Self {
        Self {
            peers: view.members.iter().map(|member| (*member, Peer::default())).collect(),
            view,
            us,
            limits,
            agreed,
            states: Some(BTreeMap::new()),
            shared: false,
            outbox: VecDeque::new(),
            outbox_bytes: 0,
            in_flight_bytes: 0,
            next_seq: 0,
            next_position: 0,
            stable: 0,
            unstable: VecDeque::new(),
            digest: 0,
            acked: 0,
            probe_due: false,
            stable_messages: 0,
            refused: None,
            expected: Vec::new(),
        }
    }

    pub(super) fn view(&self) -> &View {
        &self.view
    }

    pub(super) fn stable(&self) -> u64 {
        self.stable
    }

    pub(super) fn stable_messages(&self) -> u64 {
        self.stable_messages
    }

    pub(super) fn max_payload(&self) -> usize {
        self.agreed.message
    }

    pub(super) fn version(&self) -> u8 {
        self.agreed.version
    }

    pub(super) fn oldest_members(&self) -> &[Address] {
        &self.agreed.oldest_members
    }

    pub(super) fn has_states(&self) -> bool {
        self.states.is_none()
    }

    pub(super) fn refused(&self) -> Option<Address> {
        self.refused
    }

    pub(super) fn has_room(&self, len: usize) -> bool {
        let queued = self.outbox_bytes + self.outbox.len() * OVERHEAD;
        queued == 0 || queued + len <= self.limits.send_buffer
    }

    pub(super) fn expect(&mut self, members: Vec<Address>) {
        self.expected = members;
    }

    pub(super) fn share(&mut self, state: Bytes) -> Result<(), SendError> {
        if self.shared {
            return Err(SendError::AlreadyShared);
        }
        self.enqueue(state, self.agreed.state)?;
        self.shared = true;
        Ok(())
    }

    pub(super) fn send(&mut self, payload: Bytes) -> Result<(), SendError> {
        if self.states.is_some() {
            return Err(SendError::NotReady);
        }
        self.enqueue(payload, self.agreed.message)
    }

    fn enqueue(&mut self, payload: Bytes, limit: usize) -> Result<(), SendError> {
        let len = payload.len();
        if len > limit {
            return Err(SendError::TooLong { len, limit });
        }
        if !self.has_room(len) {
            return Err(SendError::Full);
        }
        self.outbox_bytes += len;
        self.outbox.push_back(payload);
        Ok(())
    }

    pub(super) fn poll_transmit(&mut self) -> Option<Frame> {
        let received = self.stable + self.unstable.len() as u64;
        // One `Ack` is in flight at a time, so under load each covers many frames.
        let body = if self.acked < received && self.peers.get(&self.us)?.acked == self.acked {
            self.acked = received;
            Body::Ack { count: received, digest: self.digest }
        } else if mem::take(&mut self.probe_due) {
            Body::Probe
        } else {
            Body::Chunks(self.next_chunks()?)
        };
        self.next_seq += 1;
        Some(Frame::InView { view: self.view.id, seq: self.next_seq - 1, body })
    }

    /// Takes the next chunk, and the queued payloads that fit into its frame.
    fn next_chunks(&mut self) -> Option<Vec<Chunk>> {
        let (mut chunks, mut len) = (Vec::new(), 0);
        while let Some(chunk) = self.next_chunk() {
            len += chunk.encoded_len();
            chunks.push(chunk);
            if self.outbox.front().is_none_or(|next| len + Chunk::HEAD_LEN + next.len() > BATCH_LEN)
            {
                break;
            }
        }
        (!chunks.is_empty()).then_some(chunks)
    }

    fn next_chunk(&mut self) -> Option<Chunk> {
        if self.in_flight_bytes >= WINDOW / self.peers.len() {
            return None;
        }
        let payload = self.outbox.front_mut()?;
        let bytes = payload.split_to(payload.len().min(CHUNK_LEN));
        let last = payload.is_empty();
        if last {
            self.outbox.pop_front();
        }
        self.outbox_bytes -= bytes.len();
        self.in_flight_bytes += bytes.len() + OVERHEAD;
        Some(Chunk { last, bytes })
    }

    pub(super) fn handle_frame(
        &mut self,
        from: Address,
        seq: u64,
        body: Body,
        events: &mut VecDeque<Event>,
    ) -> Result<(), Diverged> {
        let peer = self.peers.get_mut(&from).filter(|_| self.refused.is_none());
        let Some(peer) = peer else { return Ok(()) };
        if seq != peer.next_seq {
            return Err(Diverged);
        }
        peer.next_seq += 1;
        match body {
            Body::Ack { count, digest } => {
                let index =
                    count.checked_sub(self.stable + 1).and_then(|n| usize::try_from(n).ok());
                let ours = index.and_then(|index| self.unstable.get(index));
                if ours.is_none_or(|ours| ours.digest != digest) {
                    return Err(Diverged);
                }
                peer.acked = count;
                self.confirm(events);
            }
            Body::Probe => self.record(from, 0, None),
            Body::Chunks(chunks) => {
                chunks.into_iter().try_for_each(|chunk| self.handle_chunk(from, chunk, events))?;
            }
        }
        Ok(())
    }

    fn handle_chunk(
        &mut self,
        from: Address,
        Chunk { last, bytes }: Chunk,
        events: &mut VecDeque<Event>,
    ) -> Result<(), Diverged> {
        let Some(Peer { partial, .. }) = self.peers.get_mut(&from) else { return Ok(()) };
        if self.refused.is_some() || partial.len() + bytes.len() > self.limits.max_payload {
            *partial = BytesMut::new();
            self.refused = Some(from);
            return if self.states.is_some() { Ok(()) } else { Err(Diverged) };
        }
        let cost = bytes.len() + OVERHEAD;
        let payload = if last && partial.is_empty() {
            Some(bytes)
        } else {
            partial.extend_from_slice(&bytes);
            last.then(|| mem::take(partial).freeze())
        };
        let position = match payload {
            Some(payload) => self.deliver(from, payload, events)?,
            None => None,
        };
        self.record(from, cost, position);
        Ok(())
    }

    /// Returns the position of the payload, unless it is a state.
    fn deliver(
        &mut self,
        from: Address,
        payload: Bytes,
        events: &mut VecDeque<Event>,
    ) -> Result<Option<u64>, Diverged> {
        let Some(states) = &mut self.states else {
            let position = self.next_position;
            self.next_position += 1;
            events.push_back(Event::Message(Message { from, payload, position }));
            return Ok(Some(position));
        };
        if states.insert(from, payload).is_some() {
            // A second payload is a message, so its sender has received a state that this member
            // has missed.
            return Err(Diverged);
        }
        if let Some(states) = self.states.take_if(|states| states.len() == self.peers.len()) {
            events.push_back(Event::States(self.view.clone(), states));
        }
        Ok(None)
    }

    /// Records a received chunk or probe, and adds its sender to the digest.
    ///
    /// Sequence numbers rule out gaps in each member's frames, so the order of senders identifies
    /// the history.
    fn record(&mut self, from: Address, cost: usize, position: Option<u64>) {
        const FNV_PRIME: u64 = 0x100_0000_01b3;
        for word in [from.node.get(), from.pid] {
            self.digest = (self.digest ^ u64::from(word)).wrapping_mul(FNV_PRIME);
        }
        let is_ours = from == self.us;
        let cost = if is_ours { cost } else { 0 };
        self.unstable.push_back(Received { digest: self.digest, cost, position, is_ours });
    }

    fn confirm(&mut self, events: &mut VecDeque<Event>) {
        let stable = self.peers.values().map(|peer| peer.acked).min().unwrap_or(0);
        while self.stable < stable {
            let Some(Received { cost, position, is_ours, .. }) = self.unstable.pop_front() else {
                break;
            };
            self.stable += 1;
            self.in_flight_bytes = self.in_flight_bytes.saturating_sub(cost);
            if let Some(position) = position {
                self.stable_messages = position + 1;
                events.extend(is_ours.then_some(Event::Confirmed { position }));
            }
        }
    }

    pub(super) fn probe(&mut self) {
        self.probe_due = true;
    }

    /// Whether a payload, an acknowledgement or the echo of a frame is outstanding from `member`.
    pub(super) fn waits_for(&self, member: Address) -> bool {
        if let Some(refused) = self.refused {
            return member == refused;
        }
        self.peers.get(&member).is_some_and(|peer| {
            let all_acked = self.unstable.is_empty();
            (peer.acked == self.stable && !all_acked)
                || (member == self.us && peer.next_seq < self.next_seq)
                // A member that has sent part of its state may be blocked by flow control, waiting
                // for another member's acknowledgement.
                || (self.lacks_state_of(member) && peer.partial.is_empty())
                || (self.awaits_payload_of(member) && all_acked)
        })
    }

    /// Whether a chunk from `member` counts as progress on an awaited payload.
    pub(super) fn is_receiving_from(&self, member: Address) -> bool {
        self.refused.is_none() && self.awaits_payload_of(member)
    }

    pub(super) fn awaits_payload_of(&self, member: Address) -> bool {
        self.lacks_state_of(member) || self.expected.contains(&member)
    }

    fn lacks_state_of(&self, member: Address) -> bool {
        self.states.as_ref().is_some_and(|states| !states.contains_key(&member))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeId;
    use crate::view::ViewId;

    /// Delivers a lone member's frames to itself until it is idle. Returns the chunks in each frame.
    fn run(round: &mut Round, events: &mut VecDeque<Event>) -> Vec<usize> {
        let mut counts = Vec::new();
        while let Some(frame) = round.poll_transmit() {
            let Some(Frame::InView { seq, body, .. }) = Frame::decode(frame.encode()) else {
                panic!("{frame:?} does not decode");
            };
            if let Body::Chunks(chunks) = &body {
                counts.push(chunks.len());
            }
            round.handle_frame(round.us, seq, body, events).unwrap();
        }
        counts
    }

    #[test]
    fn short_messages_share_frames_and_are_confirmed_one_by_one() {
        let us = Address::new(NodeId::new(1), 7);
        let view = View { id: ViewId::default(), members: [us].into(), quorate: true };
        let limits = Limits { max_payload: usize::MAX, send_buffer: 1 << 20 };
        let agreed = Agreed {
            state: usize::MAX,
            message: usize::MAX,
            version: 1,
            oldest_members: Vec::new(),
        };
        let (mut round, mut events) = (Round::new(view, us, limits, agreed), VecDeque::new());
        round.share(Bytes::new()).unwrap();
        assert_eq!(run(&mut round, &mut events), [1]);
        let lens = [0, 10, BATCH_LEN - 10 - 3 * Chunk::HEAD_LEN, 0, CHUNK_LEN + 1, 20];
        let sent: Vec<_> =
            (1..).zip(lens).map(|(byte, len)| Bytes::from(vec![byte; len])).collect();
        sent.iter().for_each(|payload| round.send(payload.clone()).unwrap());
        assert_eq!(run(&mut round, &mut events), [3, 1, 1, 2]);
        let (mut received, mut confirmed) = (Vec::new(), Vec::new());
        for event in events {
            match event {
                Event::Message(message) => received.push(message.payload),
                Event::Confirmed { position } => confirmed.push(position),
                _ => {}
            }
        }
        assert!(received == sent);
        assert_eq!(confirmed, [0, 1, 2, 3, 4, 5]);
    }
}
