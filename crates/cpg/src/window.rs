//! Tracks a member's messages while they are in flight, from the send to the *echo*: the delivery of a message
//! to the member that sent it.
//!
//! Messages have no id on the wire, and an overloaded daemon silently drops unfragmented messages. So the
//! echoes are a subsequence of the messages sent. The window matches an echo with the oldest message in flight
//! that has the same [`fingerprint`], and counts all older messages in flight as dropped. Messages with the
//! same fingerprint are *twins*. The window never picks a later message than the echo belongs to, but picks an
//! earlier twin if the daemon has dropped that twin.
//!
//! A match is *exact* if the message has no later twin in flight, or is a fragment that the daemon has
//! accepted, since the daemon never drops an accepted fragment. An exact match also proves all earlier matches,
//! back to the last drop that the window has detected.
//!
//! If the member's own traffic produces no exact match, the window forces an exact match by sending a *marker*:
//! the first fragment of an empty message that is never completed. Receivers ignore markers. The member's leave
//! is ordered after all its messages, so a message that is still in flight when the leave is delivered counts
//! as dropped.
//!
//! If the daemon drops an unfragmented message of more than [`LONG`] bytes, the window sends a copy, the [`Spare`],
//! instead. The window does so only over shared memory (see [`SendWindow::over`]).
//!
//! A few messages that are longer than a fragment are enough to fill the daemon's send queue. The daemon then
//! leaves the next message unread until a new ring has formed, and may drop the message at that point. So the
//! window keeps tracking messages of this size after the member has closed.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use qbipc::engine::{FLUSH_LIMIT, Transport};
use quorate_codec::cpg::{
    Address, Call, Cpg, Event, FragmentType, Fragments, QUEUE_OVERHEAD, Reason, Request, ResponseId,
};
use quorate_codec::qb::CsError;
use quorate_codec::qb::session::Gate;

use crate::GroupName;
use crate::abandoned::{Abandoned, Key};
use crate::confirmations::Confirmations;
use crate::member::FRAGMENT;
use crate::spare::Spare;

/// What one packet of corosync's send queue holds with knet.
const PACKET: usize = 65_436;

/// An unfragmented message needs a [`Spare`] if it is longer than this, and so can take more than 8 packets.
const LONG: usize = 8 * PACKET - 1024;

/// After this long without an exact match, the messages in flight may have been dropped.
const SUSPECT_AFTER: Duration = Duration::from_secs(1);

/// How long a confirmation waits for an exact match before the window sends a marker. A *confirmation* tells a waiting
/// sender whether its message was delivered.
const PROOF_DELAY: Duration = Duration::from_millis(50);

/// How soon a marker is repeated if the daemon has not accepted it.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// How many bytes at each end of a payload go into its fingerprint.
const SAMPLE: usize = 256;

/// Limits the bytes that a member has in flight, and decides its [`Confirmations`].
#[derive(Debug)]
pub(crate) struct SendWindow {
    group: GroupName,
    us: Address,
    limit: usize,
    confirmations: Arc<Confirmations>,
    /// Oldest first.
    in_flight: VecDeque<Sent>,
    bytes: usize,
    /// The number of fragments whose reply is outstanding.
    unanswered: usize,
    /// The number of echoes so far.
    echoes: u64,
    /// The marks of the messages that were matched since the last exact match. A *mark* is the id under which a
    /// message awaits its confirmation in [`Confirmations`].
    unproven: Vec<u64>,
    /// The time from which [`SUSPECT_AFTER`] counts. It is reset by an exact match, by a send into an empty window, and
    /// when the daemon accepts a fragment, because the fragment's echo will reveal any earlier drop.
    exact_at: Instant,
    marker_at: Option<Instant>,
    /// Whether a missing echo proves that no member has the message.
    may_resend: bool,
    spare: Option<Spare>,
    /// Whether a membership change has interrupted a fragmented message, and the last fragment of the new
    /// attempt has not been sent yet.
    is_restarting: bool,
    has_left: bool,
    /// The member's key, and how long the window may keep the connection open after the member has closed.
    lingers: Option<(Key, Duration)>,
    /// Held while the window keeps the connection of a closed member open, so that a new join waits for the
    /// connection to close.
    abandoned: Option<Abandoned>,
}

/// A message or fragment in flight.
#[derive(Debug)]
struct Sent {
    fingerprint: u64,
    cost: usize,
    kind: Kind,
    /// The message's mark, if the sender awaits a confirmation. Of a fragmented message, only the last fragment
    /// has the mark.
    mark: Option<u64>,
    /// Whether a later twin needs a confirmation.
    has_marked_twin: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Kind {
    Unfragmented,
    /// An unfragmented message that has a [`Spare`].
    Long,
    UnansweredFragment,
    AcceptedFragment,
}

impl SendWindow {
    pub(crate) fn new(
        group: GroupName,
        us: Address,
        limit: usize,
        confirmations: Arc<Confirmations>,
    ) -> Self {
        Self {
            group,
            us,
            limit,
            confirmations,
            in_flight: VecDeque::new(),
            bytes: 0,
            unanswered: 0,
            echoes: 0,
            unproven: Vec::new(),
            exact_at: now(),
            marker_at: None,
            may_resend: false,
            spare: None,
            is_restarting: false,
            has_left: false,
            lingers: None,
            abandoned: None,
        }
    }

    /// Lets the window send a dropped long message again, if the transport loses no events.
    ///
    /// Over a socket, the daemon discards an event that the kernel refuses. An echo can then be missing
    /// although the message was delivered, and a resend would deliver the message to the other members twice.
    pub(crate) fn over(self, transport: Option<Transport>) -> Self {
        Self { may_resend: transport == Some(Transport::Shm), ..self }
    }

    /// Lets the window keep the connection of a closed member open, for up to `limit`.
    pub(crate) fn lingering(self, member: Key, limit: Duration) -> Self {
        Self { lingers: Some((member, limit)), ..self }
    }

    fn has_in_flight(&self, fingerprint: u64) -> bool {
        self.in_flight.iter().any(|sent| sent.fingerprint == fingerprint)
    }

    /// Returns whether the echo of this payload could be mistaken for the echo of a dropped twin.
    fn has_suspect_twin(&self, payload: &[u8]) -> bool {
        self.has_in_flight(fingerprint(None, payload)) && now() >= self.exact_at + SUSPECT_AFTER
    }

    fn push(&mut self, sent: Sent) {
        if self.in_flight.is_empty() {
            self.exact_at = now();
        }
        if sent.mark.is_some() {
            for earlier in &mut self.in_flight {
                earlier.has_marked_twin |= earlier.fingerprint == sent.fingerprint;
            }
        }
        self.bytes += sent.cost;
        self.in_flight.push_back(sent);
    }

    /// Keeps a [`Spare`] of a message that is being sent, if the message is long and may be sent again. Returns
    /// the message's kind.
    fn keep(&mut self, payload: &[u8], mark: Option<u64>) -> Kind {
        if payload.len() <= LONG || !self.may_resend {
            return Kind::Unfragmented;
        }
        let due = now() + SUSPECT_AFTER;
        match &mut self.spare {
            Some(spare) => spare.resent(due),
            None => self.spare = Spare::new(payload, mark, due),
        }
        Kind::Long
    }

    /// Handles an echo. Returns a warning if it shows that earlier messages were dropped.
    fn echo(&mut self, fingerprint: u64, now: Instant) -> Option<String> {
        let number = self.echoes;
        self.echoes += 1;
        let index = self.in_flight.iter().position(|sent| sent.fingerprint == fingerprint)?;
        let warning = if index > 0 { self.discard(index, number) } else { None };
        let sent = self.in_flight.pop_front()?;
        self.bytes -= sent.cost;
        if sent.kind == Kind::Long {
            self.spare = None;
        }
        if let Some(mark) = sent.mark {
            self.confirmations.matched(mark, number);
            self.unproven.push(mark);
        }
        // The search for a twin takes linear time, so skip it unless a confirmation depends on the result.
        let is_awaited = sent.has_marked_twin || !self.unproven.is_empty();
        if sent.kind == Kind::AcceptedFragment
            || self.in_flight.is_empty()
            || (is_awaited && !self.has_in_flight(fingerprint))
        {
            self.decide(true);
            self.record_exact(now);
        } else if is_awaited {
            let due = now + PROOF_DELAY;
            self.marker_at = Some(self.marker_at.map_or(due, |earlier| earlier.min(due)));
        }
        warning
    }

    /// Counts the oldest `count` messages in flight as dropped. Echoes are numbered from 0, and the member's `Events`
    /// stream reports the drop just before it yields echo `number`.
    ///
    /// Returns a warning, unless no message is lost: the daemon never drops a fragment, and a long message is
    /// sent again.
    #[cold]
    fn discard(&mut self, count: usize, number: u64) -> Option<String> {
        if let Some(long) = self.in_flight.range_mut(..count).find(|sent| sent.kind == Kind::Long) {
            if self.spare.as_mut().is_some_and(|spare| spare.dropped(now())) {
                long.mark = None;
            } else {
                long.kind = Kind::Unfragmented;
                self.spare = None;
            }
        }
        let oldest = self.in_flight.iter().take(count);
        let dropped = oldest.filter(|sent| sent.kind == Kind::Unfragmented).count();
        if dropped > 0 {
            // An unproven match may have picked the wrong twin, so its message may be among the real drops.
            self.decide(false);
            self.confirmations.dropped(dropped, number);
        }
        for sent in self.in_flight.drain(..count) {
            self.bytes -= sent.cost;
            if let Some(mark) = sent.mark {
                self.confirmations.decide(mark, false);
            }
        }
        let us = self.us;
        let group = self.group.to_string();
        let verb =
            if self.may_resend { "has dropped" } else { "has not echoed, and may have dropped" };
        (dropped > 0).then(|| {
            format!(
                "corosync {verb} {dropped} of the messages that {us} sent to the group {group:?}"
            )
        })
    }

    fn decide(&mut self, is_delivered: bool) {
        for mark in self.unproven.drain(..) {
            self.confirmations.decide(mark, is_delivered);
        }
    }

    fn record_exact(&mut self, now: Instant) {
        self.exact_at = now;
        self.marker_at = None;
    }
}

impl Gate<Cpg> for SendWindow {
    fn admits(&self, request: &Call) -> bool {
        if let Some(spare) = &self.spare {
            return spare.lets_pass(request);
        }
        let needed = match request {
            Call::Mcast(message, Some(_)) if self.has_suspect_twin(message.payload()) => {
                return false;
            }
            Call::Mcast(message, _) => cost(message.payload().len()),
            Call::Fragments(parts, _) => cost_of(parts),
            Call::Request(_) => 0,
        };
        // A membership change makes the member restart a fragmented message, so the daemon has to accept all fragments
        // between two changes, however slow the ring is. A restarted message therefore waits for an empty window, and
        // may then use twice the limit.
        let limit = match request {
            Call::Fragments(parts, _) if self.is_restarting => match parts.kind() {
                FragmentType::First => 0,
                _ => self.limit.saturating_mul(2),
            },
            _ => self.limit,
        };
        needed == 0 || self.bytes == 0 || self.bytes + needed <= limit
    }

    fn held_back(&mut self) {
        self.marker_at.get_or_insert(self.exact_at + SUSPECT_AFTER);
    }

    fn sent(&mut self, request: &Call) {
        match request {
            Call::Mcast(message, mark) => {
                let kind = self.keep(message.payload(), *mark);
                self.push(Sent {
                    fingerprint: fingerprint(None, message.payload()),
                    cost: cost(message.payload().len()),
                    kind,
                    mark: *mark,
                    has_marked_twin: false,
                });
            }
            Call::Fragments(parts, mark) => {
                self.unanswered += 1;
                self.is_restarting &= parts.kind() != FragmentType::Last;
                self.push(Sent {
                    fingerprint: fingerprint(Some(parts.kind()), parts.fragment()),
                    cost: cost_of(parts),
                    kind: Kind::UnansweredFragment,
                    mark: mark.filter(|_| parts.kind() == FragmentType::Last),
                    has_marked_twin: false,
                });
            }
            Call::Request(request) => self.has_left |= matches!(request, Request::Leave(_)),
        }
    }

    fn answered(&mut self, id: i32, status: Result<(), CsError>) {
        if id != ResponseId::PartialMcast.code() {
            return;
        }
        if status == Err(CsError::Interrupt) {
            self.is_restarting = true;
            self.confirmations.restarted();
        }
        self.unanswered = self.unanswered.saturating_sub(1);
        let newest_first = self.in_flight.iter_mut().enumerate().rev();
        let mut fragments = newest_first.filter(|(_, sent)| sent.kind == Kind::UnansweredFragment);
        // The fragment is no longer in flight if its echo has arrived before this reply.
        let Some((index, sent)) = fragments.nth(self.unanswered) else { return };
        if status.is_ok() {
            sent.kind = Kind::AcceptedFragment;
            self.record_exact(now());
        } else {
            self.bytes -= sent.cost;
            self.in_flight.remove(index);
        }
    }

    fn received(&mut self, event: &Event, now: Instant) -> Option<String> {
        match event {
            Event::Deliver(message) if message.from == self.us => {
                self.echo(fingerprint(None, &message.payload), now)
            }
            Event::PartialDeliver(part) if part.from == self.us => {
                self.echo(fingerprint(Some(part.kind), &part.payload), now)
            }
            Event::Confchg(change)
                if self.has_left && change.left.contains(&(self.us, Reason::Leave)) =>
            {
                self.discard(self.in_flight.len(), self.echoes)
            }
            _ => None,
        }
    }

    fn is_all_read(&self) -> bool {
        self.spare.is_none() && self.in_flight.iter().all(|sent| sent.kind != Kind::Unfragmented)
    }

    fn is_undecided(&self) -> bool {
        self.spare.is_some() || self.in_flight.iter().any(|sent| sent.cost > cost(FRAGMENT))
    }

    fn linger(&mut self) -> Duration {
        // `leave` has already waited until its deadline, and its error has told the caller about the messages
        // in flight. So a member that has called `leave` gets no extra time.
        let lingers = self.lingers.as_ref().filter(|_| !self.confirmations.has_left());
        let Some((member, limit)) = lingers else { return FLUSH_LIMIT };
        self.abandoned = member.abandon();
        FLUSH_LIMIT.max(*limit)
    }

    fn poll_timeout(&self) -> Option<Instant> {
        self.spare.as_ref().map(|spare| spare.due).or(self.marker_at).filter(|_| !self.has_left)
    }

    fn handle_timeout(&mut self, now: Instant) -> Option<Call> {
        self.poll_timeout().filter(|due| *due <= now)?;
        self.marker_at = Some(now + RETRY_DELAY);
        if let Some(spare) = &mut self.spare {
            let replacement = spare.replacement();
            spare.due = now + if replacement.is_some() { RETRY_DELAY } else { SUSPECT_AFTER };
            if replacement.is_some() {
                return replacement;
            }
        }
        Some(Call::Fragments(Fragments::new(Bytes::new()).ok()?.into(), None))
    }
}

/// The engine's clock, which tests can pause.
fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}

/// Returns the most room that a payload takes in corosync's send queue. If a message is longer than a packet,
/// corosync leaves the rest of the message's last packet unused.
fn cost(payload_len: usize) -> usize {
    let len = QUEUE_OVERHEAD + payload_len;
    if len < PACKET { len } else { len + PACKET }
}

/// Returns how much of the window the next fragment takes. A marker takes nothing, because it must be sent even
/// when the window is full.
fn cost_of(parts: &Fragments) -> usize {
    if parts.payload().is_empty() { 0 } else { cost(parts.fragment().len()) }
}

/// Hashes the length and both ends of a payload. A collision is harmless: the two messages are merely treated
/// as twins.
fn fingerprint(fragment: Option<FragmentType>, payload: &[u8]) -> u64 {
    let mix =
        |hash: u64, word: u64| (hash.rotate_left(26) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let (head, rest) = payload.split_at(payload.len().min(SAMPLE));
    let (_, tail) = rest.split_at(rest.len().saturating_sub(SAMPLE));
    let mut hash = mix(fragment.map_or(0, FragmentType::code).into(), payload.len() as u64);
    for mut bytes in [head, tail] {
        while let Some((word, later)) = bytes.split_first_chunk() {
            hash = mix(hash, u64::from_ne_bytes(*word));
            bytes = later;
        }
        hash = bytes.iter().fold(hash, |hash, byte| mix(hash, (*byte).into()));
    }
    hash
}

#[cfg(test)]
mod tests {
    use quorate_codec::cpg::{Deliver, Mcast, PartialDeliver};

    use super::*;
    use crate::Delivered;

    const LEN: u32 = 6;

    fn group() -> GroupName {
        GroupName::new("g").unwrap()
    }

    /// Sends six messages, each with one of two payloads, and then a marker. The daemon drops some of the
    /// messages. `payloads`, `dropped` and `marked` have one bit per message. At most `lag` messages are sent
    /// ahead of their echoes.
    fn check(payloads: u32, dropped: u32, marked: u32, lag: usize) {
        let us = Address::default();
        let confirmations = Arc::<Confirmations>::default();
        let mut window = SendWindow::new(group(), us, usize::MAX, Arc::clone(&confirmations));
        let mut position = 0;
        let mut reported = 0;
        let mut deliver = |window: &mut SendWindow, event: Event| {
            window.received(&event, now());
            reported += confirmations.yielded(position, Some(Delivered { view: 1, position }));
            position += 1;
        };
        let mut ring = VecDeque::new();
        let mut expected = Vec::new();
        let mut delivered = 0;
        for bit in (0..LEN).map(|index| 1 << index) {
            let payload = Bytes::from_static(if payloads & bit == 0 { b"a" } else { b"b" });
            let confirmation = (marked & bit != 0).then(|| confirmations.wait());
            let mark = confirmation.as_ref().map(|confirmation| confirmation.mark);
            window.sent(&Call::Mcast(Mcast::new(payload.clone()).unwrap(), mark));
            let position = (dropped & bit == 0).then_some(delivered);
            expected.extend(confirmation.map(|confirmation| (confirmation, position)));
            if position.is_some() {
                delivered += 1;
                ring.push_back(Event::Deliver(Deliver { group: Bytes::new(), from: us, payload }));
            }
            if ring.len() > lag {
                deliver(&mut window, ring.pop_front().unwrap());
            }
        }
        window.held_back();
        let marker = window.handle_timeout(now() + 2 * SUSPECT_AFTER).unwrap();
        window.sent(&marker);
        window.answered(ResponseId::PartialMcast.code(), Ok(()));
        ring.push_back(Event::PartialDeliver(PartialDeliver {
            group: Bytes::new(),
            total: 0,
            from: us,
            kind: FragmentType::First,
            payload: Bytes::new(),
        }));
        ring.into_iter().for_each(|event| deliver(&mut window, event));

        assert_eq!((window.bytes, window.in_flight.len(), window.marker_at), (0, 0, None));
        assert_eq!(reported, dropped.count_ones() as usize);
        for (mut confirmation, position) in expected {
            let outcome = confirmation.outcome.try_recv().unwrap().map(|at| at.position);
            let may_fail = dropped != 0 && outcome.is_none();
            assert!(outcome == position || may_fail, "{payloads:b} {dropped:b} {marked:b} {lag}");
        }
    }

    #[test]
    fn no_pattern_of_drops_confirms_wrongly_or_leaks() {
        for payloads in 0..1 << (LEN - 1) {
            for dropped in 0..1 << LEN {
                for marked in [0b11_1111, 0b00_0001, 0b00_0100, 0b01_0010, 0b10_0000] {
                    [0, 2, 6].into_iter().for_each(|lag| check(payloads, dropped, marked, lag));
                }
            }
        }
    }

    #[test]
    fn a_reply_belongs_to_the_oldest_unanswered_fragment() {
        let mut window = SendWindow::new(group(), Address::default(), 1, Arc::default());
        for payload in ["cancelled", "next"] {
            window.sent(&Call::Fragments(Fragments::new(payload.into()).unwrap().into(), None));
        }
        window.answered(ResponseId::PartialMcast.code(), Err(CsError::TryAgain));
        window.answered(ResponseId::LocalGet.code(), Err(CsError::TryAgain));
        window.answered(ResponseId::PartialMcast.code(), Ok(()));
        assert_eq!(window.bytes, QUEUE_OVERHEAD + "next".len());
    }
}
