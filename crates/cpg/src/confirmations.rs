use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use quorate_codec::cpg::Sent;
use tokio::sync::oneshot;

/// The position of a delivered message in the group's total order.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[expect(clippy::exhaustive_structs, reason = "a place in an order has no more parts")]
pub struct Delivered {
    /// The number of the configuration in which it was delivered, counted by this member from 1.
    pub view: u64,
    /// The number of messages delivered to this member before it.
    pub position: u64,
}

/// Matches a member's sent messages with their *echoes*: their deliveries to that same member.
///
/// Messages have no id on the wire. The daemon delivers a connection's messages in the order in
/// which they were sent, so the n-th echo belongs to the n-th message. Until a message is sent,
/// only a local id identifies it: its *mark*.
///
/// The daemon can reject a fragmented message after its last fragment was sent, so those cannot be
/// counted in this way. Their echoes arrive as a different kind of event, and are matched in a separate
/// queue. A rejected message leaves that queue before the next one enters it.
#[derive(Debug, Default)]
pub(crate) struct Confirmations {
    state: Mutex<State>,
    /// Whether the member has begun to leave. Kept outside the lock, because every send reads it.
    left: AtomicBool,
}

#[derive(Debug, Default)]
struct State {
    is_leave_cancelled: bool,
    /// Whether the `Events` were dropped before the member had begun to leave.
    are_events_dropped: bool,
    next_mark: u64,
    /// Messages that need a confirmation and have not been sent yet, keyed by mark.
    queued: HashMap<u64, Waiting>,
    /// Unfragmented messages that were sent and need a confirmation, keyed by sequence number: the
    /// value of `sent_count` when they were sent.
    sent: BTreeMap<u64, Waiting>,
    sent_count: u64,
    echo_count: u64,
    /// Fragmented messages whose last fragment has been sent, oldest first.
    parts: VecDeque<SentParts>,
    over: bool,
}

#[derive(Debug)]
struct Waiting {
    payload: Bytes,
    outcome: oneshot::Sender<Option<Delivered>>,
}

#[derive(Debug)]
struct SentParts {
    mark: u64,
    /// `None` if the message needs no confirmation, or no longer does.
    waiting: Option<Waiting>,
}

/// A handle for awaiting the echo of one message.
///
/// Dropping it unregisters the message. One that has been sent keeps its place in the order.
#[derive(Debug)]
pub(crate) struct Confirmation {
    confirmations: Arc<Confirmations>,
    pub(crate) mark: u64,
    /// Receives the message's position, or `None` if another message was echoed in its place: the
    /// daemon has then dropped this message or an earlier one. Closed when the membership ends.
    pub(crate) outcome: oneshot::Receiver<Option<Delivered>>,
}

impl Confirmations {
    pub(crate) fn wait(self: &Arc<Self>, payload: Bytes) -> Confirmation {
        let (sender, outcome) = oneshot::channel();
        let mut state = self.lock();
        let mark = state.mark();
        if !state.over {
            state.queued.insert(mark, Waiting { payload, outcome: sender });
        }
        drop(state);
        Confirmation { confirmations: Arc::clone(self), mark, outcome }
    }

    /// Allocates a mark for a fragmented message that needs no confirmation.
    pub(crate) fn mark(&self) -> u64 {
        self.lock().mark()
    }

    /// Handles the echo of a fragmented message.
    pub(crate) fn echo_of_parts(&self, payload: &Bytes, delivered: Delivered) {
        let waiting = self.lock().parts.pop_front().and_then(|sent| sent.waiting);
        if let Some(Waiting { payload: expected, outcome }) = waiting {
            let _ = outcome.send((expected == *payload).then_some(delivered));
        }
    }

    /// Handles the echo of an unfragmented message.
    ///
    /// An overloaded daemon can drop messages silently, which makes `echo_count` lag behind the
    /// sequence numbers of the echoes. This is detected when an echo differs from the expected
    /// payload. Each mismatch fails that confirmation and skips its number, which compensates for
    /// one dropped message.
    pub(crate) fn echo(&self, payload: &Bytes, delivered: Delivered) {
        loop {
            let mut state = self.lock();
            let number = state.echo_count;
            state.echo_count += 1;
            let waiting = state.sent.remove(&number);
            drop(state);
            let Some(Waiting { payload: expected, outcome }) = waiting else { return };
            let is_it = expected == *payload;
            let _ = outcome.send(is_it.then_some(delivered));
            if is_it {
                return;
            }
        }
    }

    /// Records that the member is leaving voluntarily. Returns `true` on the first call.
    pub(crate) fn leave(&self) -> bool {
        !self.left.swap(true, Ordering::AcqRel)
    }

    pub(crate) fn has_left(&self) -> bool {
        self.left.load(Ordering::Acquire)
    }

    /// Records that the caller no longer waits for the leave to take effect.
    pub(crate) fn cancel_leave(&self) {
        self.lock().is_leave_cancelled = true;
    }

    pub(crate) fn is_leave_cancelled(&self) -> bool {
        self.lock().is_leave_cancelled
    }

    pub(crate) fn events_dropped(&self) {
        self.lock().are_events_dropped = !self.has_left();
        self.end();
    }

    /// Returns whether dropping the `Events` has made the member leave.
    pub(crate) fn are_events_dropped(&self) -> bool {
        self.lock().are_events_dropped
    }

    /// Closes all pending and future confirmations, because the membership has ended.
    pub(crate) fn end(&self) {
        let mut state = self.lock();
        state.over = true;
        let parts = std::mem::take(&mut state.parts);
        let waiting = (std::mem::take(&mut state.queued), std::mem::take(&mut state.sent), parts);
        drop(state);
        drop(waiting);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Sent for Confirmations {
    fn sent(&self, mark: Option<u64>) {
        let mut state = self.lock();
        let number = state.sent_count;
        state.sent_count += 1;
        if let Some(waiting) = mark.and_then(|mark| state.queued.remove(&mark)) {
            state.sent.insert(number, waiting);
        }
    }

    fn last_part_sent(&self, mark: u64, _payload: &Bytes) {
        let mut state = self.lock();
        let waiting = state.queued.remove(&mark);
        state.parts.push_back(SentParts { mark, waiting });
    }

    fn last_part_answered(&self, mark: u64, accepted: bool) {
        if accepted {
            return;
        }
        let mut state = self.lock();
        let Some(at) = state.parts.iter().rposition(|sent| sent.mark == mark) else { return };
        if let Some(waiting) = state.parts.remove(at).and_then(|sent| sent.waiting) {
            state.queued.insert(mark, waiting);
        }
    }
}

impl State {
    fn mark(&mut self) -> u64 {
        let mark = self.next_mark;
        self.next_mark += 1;
        mark
    }

    /// Takes a confirmation that is queued, or that a rejection would queue again.
    fn withdraw(&mut self, mark: u64) -> Option<Waiting> {
        let queued = self.queued.remove(&mark);
        queued.or_else(|| self.parts.iter_mut().find(|sent| sent.mark == mark)?.waiting.take())
    }
}

impl Drop for Confirmation {
    fn drop(&mut self) {
        let waiting = self.confirmations.lock().withdraw(self.mark);
        // Drop the payload after unlocking, because that can run a user's destructor.
        drop(waiting);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Delivered = Delivered { view: 1, position: 0 };

    fn waiting(count: usize) -> (Arc<Confirmations>, Vec<Confirmation>) {
        let confirmations = Arc::<Confirmations>::default();
        let all = (0..count).map(|_| confirmations.wait(Bytes::from_static(b"same"))).collect();
        (confirmations, all)
    }

    #[test]
    fn equal_messages_are_told_apart_by_the_order_they_went() {
        let (confirmations, mut all) = waiting(2);
        confirmations.sent(None);
        confirmations.sent(Some(all[1].mark));
        confirmations.sent(Some(all[0].mark));
        let same = Bytes::from_static(b"same");
        confirmations.echo(&same, FIRST);
        assert!(all[1].outcome.try_recv().is_err());
        confirmations.echo(&same, Delivered { position: 1, ..FIRST });
        assert_eq!(all[1].outcome.try_recv().unwrap().unwrap().position, 1);
        assert!(all[0].outcome.try_recv().is_err());
    }

    #[test]
    fn a_message_that_the_daemon_lost_is_not_confirmed_by_the_next() {
        let (confirmations, mut all) = waiting(1);
        confirmations.sent(Some(all[0].mark));
        confirmations.echo(&Bytes::from_static(b"next"), FIRST);
        assert_eq!(all[0].outcome.try_recv(), Ok(None));
    }

    #[test]
    fn messages_are_confirmed_again_after_some_were_lost() {
        let confirmations = Arc::<Confirmations>::default();
        let confirmed = |payload: u8, is_lost: bool| {
            let payload = Bytes::from(vec![payload]);
            let mut waiting = confirmations.wait(payload.clone());
            confirmations.sent(Some(waiting.mark));
            if !is_lost {
                confirmations.echo(&payload, FIRST);
            }
            waiting.outcome.try_recv().ok().flatten().is_some()
        };
        for payload in 0..3 {
            assert!(!confirmed(payload, true));
        }
        // Confirmations resume. Then a plain send is lost, which fails only the next confirmation.
        assert!(confirmed(3, false));
        confirmations.sent(None);
        assert!(!confirmed(4, false));
        for payload in 5..10 {
            assert!(confirmed(payload, false), "{payload}");
        }
    }

    #[test]
    fn a_message_in_parts_is_confirmed_when_it_comes_back() {
        let (confirmations, mut all) = waiting(3);
        let same = Bytes::from_static(b"same");
        // The daemon rejects the last fragment of the first message, which is resent below.
        confirmations.last_part_sent(all[0].mark, &same);
        confirmations.last_part_answered(all[0].mark, false);
        // A message that needs no confirmation is sent before the retry.
        let between = confirmations.mark();
        confirmations.last_part_sent(between, &same);
        confirmations.last_part_answered(between, true);
        confirmations.last_part_sent(all[0].mark, &same);
        // The echo may arrive before the reply to the last fragment.
        confirmations.echo_of_parts(&same, FIRST);
        assert!(all[0].outcome.try_recv().is_err());
        confirmations.echo_of_parts(&same, Delivered { position: 1, ..FIRST });
        confirmations.last_part_answered(all[0].mark, true);
        assert_eq!(all[0].outcome.try_recv().unwrap().unwrap().position, 1);
        // The echo of an unfragmented message does not confirm a fragmented one.
        confirmations.sent(Some(all[1].mark));
        confirmations.last_part_sent(all[2].mark, &same);
        confirmations.echo(&same, FIRST);
        assert!(all[1].outcome.try_recv().unwrap().is_some());
        assert!(all[2].outcome.try_recv().is_err());
    }

    #[test]
    fn a_cancelled_message_in_parts_takes_an_echo_only_if_it_was_accepted() {
        let same = Bytes::from_static(b"same");
        for accepted in [true, false] {
            let (confirmations, mut all) = waiting(2);
            let cancelled = all[0].mark;
            confirmations.last_part_sent(cancelled, &same);
            drop(all.remove(0));
            confirmations.last_part_answered(cancelled, accepted);
            confirmations.last_part_sent(all[0].mark, &same);
            if accepted {
                confirmations.echo_of_parts(&same, Delivered { position: 1, ..FIRST });
            }
            assert!(all[0].outcome.try_recv().is_err());
            confirmations.echo_of_parts(&same, FIRST);
            assert_eq!(all[0].outcome.try_recv(), Ok(Some(FIRST)));
            assert!(confirmations.lock().queued.is_empty());
        }
    }

    #[test]
    fn the_end_is_told() {
        let (confirmations, mut all) = waiting(1);
        confirmations.end();
        assert_eq!(all[0].outcome.try_recv(), Err(oneshot::error::TryRecvError::Closed));
        let mut late = confirmations.wait(Bytes::new());
        assert_eq!(late.outcome.try_recv(), Err(oneshot::error::TryRecvError::Closed));
    }
}
