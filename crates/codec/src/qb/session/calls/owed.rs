use std::collections::VecDeque;

use super::limits::Window;
use crate::qb::service::{Answer, Class};
use crate::qb::session::keys::Ticket;

/// The replies the daemon owes, in order.
///
/// Of a call that has ended, only its void ticket is kept here, until the reply comes and is
/// discarded.
#[derive(Debug)]
pub(super) struct Owed {
    replies: VecDeque<Reply>,
    /// How many of them, from the front, have arrived and are held.
    held: usize,
    /// What they may take of the response channel.
    bytes: u32,
    late: bool,
    window: Window,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Reply {
    pub(super) answer: Answer,
    late: bool,
    pub(super) call: Ticket,
}

impl Owed {
    pub(super) fn new(window: Window) -> Self {
        Self { replies: VecDeque::new(), held: 0, bytes: 0, late: false, window }
    }

    /// Whether a request of this class may go out now.
    pub(super) fn allows(&self, class: Class) -> bool {
        // A request without a reply does not disturb the order.
        let Some(answer) = class.answer() else { return true };
        let most = self.window.first.map_or(self.window.requests, |n| n.min(self.window.requests));
        let room = self.bytes.saturating_add(cost(answer)) <= self.window.reply_space;
        let inside = self.replies.is_empty() || (room && self.len() < most.max(1));
        inside && !self.late && (self.held == 0 || !self.prolongs_hold(answer))
    }

    /// Another request of a kind that is in flight would keep held replies ambiguous for longer.
    #[cold]
    #[inline(never)]
    fn prolongs_hold(&self, answer: Answer) -> bool {
        self.expects_from(0, answer.id)
    }

    /// Whether a reply with this id is owed at `index` or later.
    #[inline(always)]
    pub(super) fn expects_from(&self, index: usize, id: i32) -> bool {
        (index..self.replies.len()).any(|index| self.id_at(index) == Some(id))
    }

    #[inline(always)]
    pub(super) fn id_at(&self, index: usize) -> Option<i32> {
        self.replies.get(index).map(|reply| reply.answer.id)
    }

    #[inline]
    pub(super) fn held(&self) -> usize {
        self.held
    }

    #[inline]
    pub(super) fn hold(&mut self) {
        self.held += 1;
    }

    #[inline]
    pub(super) fn release(&mut self) {
        self.held = 0;
    }

    /// Whether its reply can ever have room.
    pub(super) fn can_be_answered(&self, class: Class) -> bool {
        class.answer().is_none_or(|answer| cost(answer) <= self.window.reply_space)
    }

    /// A request was sent.
    #[inline]
    pub(super) fn push(&mut self, answer: Answer, late: bool, call: Ticket) {
        self.bytes = self.bytes.saturating_add(cost(answer));
        self.late |= late;
        self.replies.push_back(Reply { answer, late, call });
    }

    /// The reply that comes next.
    #[inline]
    pub(super) fn front(&self) -> Option<&Reply> {
        self.replies.front()
    }

    #[inline]
    pub(super) fn pop(&mut self) -> Option<Reply> {
        let reply = self.replies.pop_front()?;
        self.bytes = self.bytes.saturating_sub(cost(reply.answer));
        self.late &= !reply.late;
        self.window.first = None;
        Some(reply)
    }

    pub(super) fn len(&self) -> u32 {
        u32::try_from(self.replies.len()).unwrap_or(u32::MAX)
    }

    /// Whether the reply to a late request is owed.
    pub(super) fn is_late(&self) -> bool {
        self.late
    }
}

/// What a reply takes of the response channel: two words before it, and whole words.
fn cost(answer: Answer) -> u32 {
    answer.max_len.checked_next_multiple_of(4).unwrap_or(u32::MAX).saturating_add(8)
}
