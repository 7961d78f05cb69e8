//! What has happened on the HA socket, for judging the events that arrive on other sockets.
//!
//! An event does not name its command, and can arrive after later commands have been answered. That
//! is harmless if each of those causes an event too, but a join ends the node's role without one.
//! The history therefore lists the effects that the commands may have, in order. A reader matches
//! each event with the oldest effect that fits, and so never takes it for newer than it is.

use std::collections::VecDeque;

use quorate_codec::confd_ha::session::Answered;
use quorate_codec::confd_ha::{
    Answer, BeSecondary, HaEvent, HaState, Order, Reply, StatusReply, Wait,
};

use super::roles::{Joined, Roles, sets_role};
use crate::stamp::Stamp;
use crate::{Error, UnknownReason};

/// How many effects are kept. No event is in flight for that many commands.
const CAPACITY: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct History {
    entries: VecDeque<Entry>,
    roles: Roles,
    /// Why there is no HA socket.
    outage: Option<UnknownReason>,
    /// Whether the peer has closed or reset the newest HA socket.
    was_closed_by_peer: bool,
    /// Whether the command in flight has timed out. A join never counts, since its copy can be long.
    is_overdue: bool,
    last_join: Option<BeSecondary>,
    /// Whether nobody can have set the role since `last_join`.
    has_role_of_last_join: bool,
    /// Whether the daemon has yet to answer anything since a join that differs from its predecessor.
    is_moving: bool,
    /// When it last did.
    moved: Stamp,
    /// When it was first known, on the newest HA socket, that no other controller's join is running.
    idle: Option<Stamp>,
    invalidated: Stamp,
    /// When the daemon last acknowledged `be_none` or a promotion.
    left_primary: Stamp,
    /// When an HA socket last ended.
    ended: Stamp,
    opened: Stamp,
    /// The value of `ended` when the newest HA socket opened.
    replaced: Stamp,
}

#[derive(Debug)]
struct Entry {
    effect: Effect,
    sent: Stamp,
    /// When the client learned that the daemon had finished the command.
    finished: Option<Stamp>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Effect {
    /// The role changes without an event.
    Unreported,
    IsPrimary,
    IsNone,
    /// A join has another primary or id than the previous one, so it has events of its own.
    Move,
    Initialized,
    JoinResult,
}

/// How far the events of one subscription have come.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Cursor {
    subscribed: Stamp,
    /// The last entry that was matched with an event.
    matched: Stamp,
}

impl Cursor {
    pub(crate) fn new(subscribed: Stamp) -> Self {
        Self { subscribed, matched: Stamp::default() }
    }

    pub(crate) fn subscribed(self) -> Stamp {
        self.subscribed
    }

    /// Whether an event has been matched with a command that was sent after `time`.
    pub(crate) fn has_passed(self, time: Stamp) -> bool {
        self.matched > time
    }
}

/// How far the events of a watch have come in the client's joins.
///
/// A [`Cursor`] may stay behind for good, which only costs a status. No status shows the end of a
/// copy, so this one passes over the joins that may never report.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct JoinCursor {
    /// The last entry that was matched with an event, or passed over.
    matched: Stamp,
    /// When the last report of a join was read.
    reported: Stamp,
}

impl JoinCursor {
    /// Returns a cursor that expects no report of the joins so far.
    pub(crate) fn at_end() -> Self {
        Self { matched: Stamp::now(), reported: Stamp::now() }
    }
}

/// Reading.
impl History {
    /// When the role may last have changed without an event.
    pub(crate) fn invalidated(&self) -> Stamp {
        self.invalidated
    }

    pub(crate) fn roles(&self) -> &Roles {
        &self.roles
    }

    /// Why there is no HA socket. This does not wait until the cause of a close is known.
    pub(crate) fn outage(&self) -> Option<UnknownReason> {
        self.outage
    }

    /// Whether `error`, a failure to connect, shows that the daemon has stopped.
    ///
    /// Nothing may listen, and the peer must have ended the HA socket. A refused connection alone can mean a
    /// wrong address. After a socket that has timed out, it can mean a firewall in front of a running daemon.
    pub(crate) fn shows_stop(&self, error: &Error) -> bool {
        error.is_not_listening() && self.was_closed_by_peer
    }

    pub(crate) fn is_overdue(&self) -> bool {
        self.is_overdue
    }

    /// When the newest HA socket opened.
    pub(crate) fn opened(&self) -> Stamp {
        self.opened
    }

    /// When the last HA socket ended that a new one has replaced.
    pub(crate) fn replaced(&self) -> Stamp {
        self.replaced
    }

    /// Moves `cursor` past the oldest command that can have caused `event`. Returns whether there is
    /// one.
    pub(crate) fn advance(&self, cursor: &mut Cursor, event: &HaEvent) -> bool {
        let effect = match event {
            HaEvent::IsPrimary => Effect::IsPrimary,
            HaEvent::IsNone => Effect::IsNone,
            HaEvent::SecondaryInitialized(_) => Effect::Initialized,
            HaEvent::BeSecondaryResult(_) => Effect::JoinResult,
            _ => return false,
        };
        let Some(entry) = self.after(*cursor).find(|entry| entry.effect == effect) else {
            return false;
        };
        cursor.matched = entry.sent;
        true
    }

    /// Whether the role at `cursor` may have ended, with no event to follow.
    pub(crate) fn is_superseded(&self, cursor: Cursor) -> bool {
        let mut effects = self.after(cursor).map(|entry| entry.effect);
        let last = effects.rfind(|effect| matches!(effect, Effect::Unreported | Effect::IsPrimary));
        last == Some(Effect::Unreported)
    }

    /// How many joins can report their result after `cursor`.
    pub(crate) fn join_results_after(&self, cursor: Cursor) -> usize {
        self.after(cursor).filter(|entry| entry.effect == Effect::JoinResult).count()
    }

    /// Whether no join of another controller can report its result after `cursor`.
    pub(crate) fn was_idle_at(&self, cursor: Cursor) -> bool {
        self.idle.is_some_and(|idle| idle < cursor.subscribed)
    }

    /// Whether the daemon may have gone from one of this client's joins to another after `cursor`.
    pub(crate) fn has_moved_after(&self, cursor: Cursor) -> bool {
        self.is_moving || self.moved > cursor.subscribed
    }

    /// Whether `order` equals the last join, and nobody can have set the role since.
    pub(super) fn is_repetition(&self, order: &Order) -> bool {
        self.has_role_of_last_join
            && matches!(order, Order::BeSecondary(join) if self.last_join.as_ref() == Some(join))
    }

    /// Moves `joins` past the join that `event` reports. `events` is the cursor of its subscription.
    pub(crate) fn advance_joins(&self, joins: &mut JoinCursor, events: Cursor, event: &HaEvent) {
        // An earlier join may have reported before the subscription.
        let mut matched = joins.matched.max(events.subscribed);
        if matches!(event, HaEvent::SecondaryInitialized(_)) {
            // A join that `be_none` or a promotion has ended may never report. If this is its event
            // after all, the event of that command follows.
            matched = matched.max(self.left_primary);
        }
        if !matches!(event, HaEvent::BeSecondaryResult(Ok(()))) {
            // A repetition that was sent before the last report may have shared that.
            let repetitions = self
                .sent_after(matched)
                .take_while(|entry| entry.effect != Effect::Move && entry.sent < joins.reported);
            matched = repetitions.last().map_or(matched, |entry| entry.sent);
        }
        let mut cursor = Cursor { matched, ..Cursor::default() };
        self.advance(&mut cursor, event);
        *joins = JoinCursor { matched: cursor.matched, reported: Stamp::now() };
    }

    /// Whether the last join was sent without waiting, and has not reported by `joins`.
    pub(crate) fn is_joining(&self, joins: JoinCursor) -> bool {
        let mut unmatched = self.sent_after(joins.matched);
        let last = unmatched
            .rfind(|entry| matches!(entry.effect, Effect::Initialized | Effect::JoinResult));
        last.filter(|entry| entry.effect == Effect::JoinResult).is_some_and(|join| {
            join.sent > joins.reported || unmatched.any(|entry| entry.effect == Effect::Move)
        })
    }

    fn after(&self, cursor: Cursor) -> impl DoubleEndedIterator<Item = &Entry> {
        let unmatched = self.sent_after(cursor.matched);
        unmatched.filter(move |entry| entry.finished.is_none_or(|time| time > cursor.subscribed))
    }

    fn sent_after(&self, time: Stamp) -> impl DoubleEndedIterator<Item = &Entry> {
        self.entries.range(self.entries.partition_point(|entry| entry.sent <= time)..)
    }
}

/// Recording.
impl History {
    pub(super) fn sent(&mut self, order: &Order) {
        self.roles.sent(order);
        match order {
            Order::BeSecondary(join) => return self.join_sent(join),
            Order::BePrimary(_) => self.push(Effect::IsPrimary),
            Order::BeRelay => {
                self.invalidated = Stamp::now();
                self.push(Effect::Unreported);
            }
            Order::BeNone => self.push(Effect::IsNone),
            _ => return,
        }
        self.has_role_of_last_join = false;
    }

    fn join_sent(&mut self, join: &BeSecondary) {
        self.invalidated = Stamp::now();
        let previous = self.last_join.replace(join.clone());
        let differs = previous.map(|last| last.node != join.node || last.primary != join.primary);
        self.is_moving |= differs == Some(true);
        let is_move = differs != Some(false);
        if is_move {
            self.push(Effect::Move);
        }
        // A repeated join ends no role.
        if is_move || !self.has_role_of_last_join {
            // A daemon may report that a primary has left its role.
            self.push(Effect::IsNone);
            self.push(Effect::Unreported);
        }
        self.has_role_of_last_join = true;
        self.push(Effect::Initialized);
        if join.wait == Wait::No {
            self.push(Effect::JoinResult);
        }
    }

    /// Records the answer to the last order.
    pub(super) fn answered(&mut self, order: &Order, answer: &Answered) {
        if std::mem::take(&mut self.is_moving) {
            self.moved = Stamp::now();
        }
        self.is_overdue = false;
        if sets_role(order) {
            self.role_answered(answer);
        }
        match (order, answer) {
            (Order::SecondaryDead(_), _) => {}
            (
                Order::BePrimary(_) | Order::BeNone | Order::BeSecondary(_),
                Answered::Reply(Reply::Refused(_)),
            ) => {
                self.entries.pop_back();
            }
            (Order::BeNone | Order::BePrimary(_), Answered::Reply(Reply::Ok)) => {
                self.left_primary = Stamp::now();
                self.finished(self.left_primary);
            }
            (_, Answered::Reply(Reply::Ok)) => self.finished(Stamp::now()),
            // A node that is still joining should have the role none. `JoinCursor` does not rely on it.
            (_, Answered::Status(StatusReply::Status(status))) if status.state != HaState::None => {
                self.finished(Stamp::now());
            }
            _ => {}
        }
    }

    fn role_answered(&mut self, answer: &Answered) {
        match answer {
            Answered::Reply(Reply::Ok) => self.roles.succeeded(),
            Answered::Reply(Reply::Refused(_)) => self.roles.refused(),
            _ => {
                self.roles = Roles::default();
                self.invalidated = Stamp::now();
            }
        }
    }

    pub(super) fn joined(&mut self, joined: &Joined) {
        self.roles.joined(joined);
    }

    /// Records that nobody waits for the answer to the last order any more.
    ///
    /// The role is unknown until that answer arrives. A join without an answer needs no such wait: it
    /// has [invalidated](Self::invalidated) the role, so each watch queries the status.
    pub(super) fn abandoned(&mut self, order: &Order) {
        if sets_role(order) && order.answer() != Answer::Nothing {
            self.roles.abandoned();
        }
    }

    pub(super) fn timed_out(&mut self, order: &Order) {
        self.abandoned(order);
        self.is_overdue = !matches!(order, Order::BeSecondary(_));
    }

    /// Records that the daemon had finished every command by `time`.
    pub(super) fn finished(&mut self, time: Stamp) {
        if time > self.opened {
            self.idle.get_or_insert(time);
        }
        let unfinished = self.entries.iter_mut().rev().take_while(|entry| entry.finished.is_none());
        for entry in unfinished.filter(|entry| entry.sent < time) {
            entry.finished = Some(time);
        }
    }

    pub(super) fn socket_ended(&mut self) {
        self.ended = Stamp::now();
        self.has_role_of_last_join = false;
        self.roles = Roles::default();
        self.outage = Some(UnknownReason::Disconnected);
        self.is_overdue = false;
    }

    pub(super) fn closed_by_peer(&mut self) {
        self.socket_ended();
        self.was_closed_by_peer = true;
    }

    /// Records why there is still no HA socket, and returns whether that has changed.
    pub(super) fn explain_outage(&mut self, reason: UnknownReason) -> bool {
        self.outage.replace(reason) != Some(reason)
    }

    pub(super) fn daemon_lost(&mut self) {
        self.invalidated = Stamp::now();
    }

    /// Another controller may have set the role since the previous socket ended.
    pub(super) fn socket_opened(&mut self) {
        self.outage = None;
        self.was_closed_by_peer = false;
        self.idle = None;
        self.replaced = self.ended;
        self.opened = Stamp::now();
        self.invalidated = self.opened;
    }

    fn push(&mut self, effect: Effect) {
        if self.entries.len() == CAPACITY {
            self.entries.pop_front();
        }
        self.entries.push_back(Entry { effect, sent: Stamp::now(), finished: None });
    }
}

#[cfg(test)]
mod tests {
    use quorate_codec::confd_ha::{BePrimary, CdbInitialized, ErrorCode, Node, Refusal};

    use super::*;

    const INITIALIZED: HaEvent = HaEvent::SecondaryInitialized(CdbInitialized::ByCopy);

    fn join(wait: Wait) -> Order {
        let primary = Node::new("n1", "192.0.2.1");
        Order::BeSecondary(BeSecondary { node: "n2".into(), primary, wait })
    }

    fn promotion() -> Order {
        Order::BePrimary(BePrimary { node: "n2".into() })
    }

    fn after(orders: &[Order]) -> History {
        let mut history = History::default();
        orders.iter().for_each(|order| history.sent(order));
        history
    }

    /// Whether the role that the first join reports may have ended without an event.
    fn is_first_join_superseded(history: &History) -> bool {
        let mut cursor = Cursor::default();
        assert!(history.advance(&mut cursor, &INITIALIZED));
        history.is_superseded(cursor)
    }

    #[test]
    fn equal_join_is_a_repetition_only_if_nobody_can_have_set_the_role_since() {
        for (between, is_new) in [(Order::Status, false), (Order::BeNone, true)] {
            let history = after(&[join(Wait::No), between, join(Wait::No)]);
            assert_eq!(is_first_join_superseded(&history), is_new);
        }
        let mut history = after(&[join(Wait::No)]);
        history.socket_ended();
        history.sent(&join(Wait::No));
        assert!(is_first_join_superseded(&history));
    }

    #[test]
    fn promotion_reports_the_role_that_an_earlier_command_has_hidden() {
        let mut history = after(&[join(Wait::No), Order::BeRelay]);
        assert!(is_first_join_superseded(&history));
        history.sent(&promotion());
        assert!(!is_first_join_superseded(&history));
    }

    #[test]
    fn only_a_join_without_a_reply_explains_a_result() {
        let history = after(&[join(Wait::ForSync), join(Wait::No)]);
        let mut cursor = Cursor::default();
        let result = HaEvent::BeSecondaryResult(Ok(()));
        assert!(history.advance(&mut cursor, &result));
        assert!(!history.advance(&mut cursor, &result));
    }

    #[test]
    fn refused_join_explains_no_event() {
        let mut history = after(&[join(Wait::ForSync)]);
        let refusal = Reply::Refused(Refusal::new(ErrorCode::HaConnect));
        history.answered(&join(Wait::ForSync), &Answered::Reply(refusal));
        assert!(!history.advance(&mut Cursor::default(), &INITIALIZED));
    }

    #[test]
    fn command_is_finished_by_the_first_evidence_that_follows_it() {
        let mut history = after(&[join(Wait::No)]);
        let received = Stamp::now();
        history.sent(&join(Wait::No));
        history.finished(received);
        let subscriber = Cursor::new(Stamp::now());
        assert_eq!(history.join_results_after(subscriber), 1);
        history.finished(Stamp::now());
        assert_eq!(history.join_results_after(subscriber), 1);
    }

    #[test]
    fn history_is_bounded() {
        assert_eq!(after(&vec![promotion(); 2 * CAPACITY]).entries.len(), CAPACITY);
    }
}
