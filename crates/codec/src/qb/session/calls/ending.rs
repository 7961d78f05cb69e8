//! How calls end, and are forgotten.

use std::time::Instant;

use super::call::{Asks, Call, Outcome, Owner, Stage};
use super::lanes::Lane;
use super::{CallError, Calls};
use crate::qb::service::{Request, Service};
use crate::qb::session::keys::Ticket;

impl<S: Service> Calls<S> {
    /// Returns the outcome of a call that is complete, and forgets the call.
    #[inline]
    pub(in crate::qb::session) fn take(
        &mut self,
        ticket: Ticket,
    ) -> Option<Result<Outcome<S>, CallError>> {
        let call = self.calls.remove_if(ticket, |call| matches!(call.stage, Stage::Done(_)))?;
        match call.stage {
            Stage::Done(outcome) => Some(outcome),
            _ => None,
        }
    }

    /// The caller went away. What the daemon has done for it is undone.
    pub(in crate::qb::session) fn abandon(&mut self, ticket: Ticket) {
        if let Some(Call { stage: Stage::Done(Ok(Outcome::Reply(reply))), sent_in, .. }) =
            self.calls.get(ticket)
        {
            if let (&Some(epoch), Some(request)) = (sent_in, S::undo(reply)) {
                self.call_detached(epoch, request);
            }
        }
        self.remove(ticket);
    }

    /// Ends a call, unless it is over. Only users take an outcome.
    #[inline]
    pub(in crate::qb::session) fn complete(
        &mut self,
        ticket: Ticket,
        outcome: Result<Outcome<S>, CallError>,
    ) {
        let Some(call) = self.calls.get_mut(ticket) else { return };
        if call.owner != Owner::User {
            return self.remove(ticket);
        }
        // In place: requests and outcomes have hundreds of bytes.
        let lane = match &call.stage {
            Stage::Done(_) => return,
            Stage::Waits(_) => {
                call.stage = Stage::Done(outcome);
                None
            }
            &Stage::Asks(Asks { lane, sent, ref request }) => {
                if request.is_users() {
                    let before = std::mem::replace(&mut call.stage, Stage::Done(outcome));
                    if let Stage::Asks(asks) = before {
                        self.garbage.push(asks.request);
                    }
                } else {
                    call.stage = Stage::Done(outcome);
                }
                Some((lane, sent))
            }
        };
        let deadline = call.deadline.take();
        self.detach(ticket, deadline, lane);
        self.completed.push_back(ticket);
    }

    /// Forgets a call. Its reply is discarded when it comes; a request that was not sent never is.
    pub(in crate::qb::session) fn remove(&mut self, ticket: Ticket) {
        let Some(Call { stage, deadline, .. }) = self.calls.remove(ticket) else { return };
        match stage {
            Stage::Asks(Asks { lane, sent, request }) => {
                self.detach(ticket, deadline, Some((lane, sent)));
                self.discard(request);
            }
            Stage::Waits(_) => self.detach(ticket, deadline, None),
            Stage::Done(_) => {}
        }
    }

    /// Takes a call that has ended out of what refers to it: its deadline, and the lane of its request.
    #[inline(always)]
    fn detach(&mut self, ticket: Ticket, deadline: Option<Instant>, lane: Option<(Lane, bool)>) {
        if let Some(at) = deadline {
            self.clear_deadline(ticket, at);
        }
        let Some((lane, sent)) = lane else { return };
        let calls = &self.calls;
        let queue = self.lanes.of_mut(lane);
        if !sent {
            let is_over = |&queued: &Ticket| !calls.get(queued).is_some_and(Call::is_queued);
            queue.calls.ended(&ticket, is_over);
        }
        queue.release(ticket);
    }

    /// A call does not wait for its deadline any more, which was taken from it.
    fn clear_deadline(&mut self, ticket: Ticket, at: Instant) {
        let calls = &self.calls;
        self.deadlines.remove(at, ticket, |at, ticket| {
            calls.get(ticket).is_none_or(|call| call.deadline != Some(at))
        });
    }

    /// Fails all calls that have a request, sent or not.
    pub(super) fn fail_all(&mut self, error: impl Fn(bool) -> CallError) {
        self.owed.release();
        while let Some(owed) = self.owed.pop() {
            self.complete(owed.call, Err(error(true)));
        }
        for lane in Lane::ALL {
            while let Some(&ticket) = self.lanes.of(lane).calls.front() {
                self.complete(ticket, Err(error(false)));
            }
            self.lanes.of_mut(lane).paused_until = None;
        }
    }

    #[inline]
    pub(super) fn discard(&mut self, request: S::Request) {
        if request.is_users() {
            self.garbage.push(request);
        }
    }
}
