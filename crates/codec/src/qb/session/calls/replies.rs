//! Replies in.

use std::time::Instant;

use bytes::BytesMut;

use super::call::{Call, Outcome, Owner, Stage};
use super::{CallError, Calls, PAUSE};
use crate::Fields;
use crate::qb::header::ResponseHeader;
use crate::qb::service::{Advance, Answered, Request, Service};
use crate::qb::session::error::ProtocolError;

impl<S: Service> Calls<S> {
    /// Returns whether a response has to be [held](crate::qb::session::held). If not, those held
    /// before it are released.
    #[inline(always)]
    pub(in crate::qb::session) fn hold(&mut self, message: &[u8]) -> Result<bool, ProtocolError> {
        let index = self.owed.held();
        let id = message.first_chunk().map(|id| i32::from_ne_bytes(*id));
        let ambiguous = match self.owed.id_at(index) {
            Some(expected) if id == Some(expected) && expected != 0 => {
                self.owed.expects_from(index + 1, expected)
            }
            _ => self.is_ambiguous(index, message)?,
        };
        if ambiguous {
            self.owed.hold();
        } else {
            self.owed.release();
        }
        Ok(ambiguous)
    }

    /// The general case, which needs the whole header: a refusal with id 0 fits any request.
    #[inline(never)]
    fn is_ambiguous(&self, index: usize, message: &[u8]) -> Result<bool, ProtocolError> {
        let header = ResponseHeader::decode(&mut Fields::new("response", message))?;
        let found = header.id;
        let expected = self.owed.id_at(index).ok_or(ProtocolError::NothingOwed { found })?;
        if found == 0 && S::status(header).is_err() {
            Ok(index + 1 < self.owed())
        } else if found == expected {
            Ok(self.owed.expects_from(index + 1, found))
        } else {
            Err(ProtocolError::Unexpected { found, expected })
        }
    }

    /// Queues a ping, if it can be sent while replies are held.
    pub(in crate::qb::session) fn probe(&mut self) {
        if let Some(ping) = S::ping().filter(|ping| self.owed.allows(ping.class())) {
            self.call_own(ping, Owner::Detached);
        }
    }

    /// Handles a message of the response channel. Returns the answer if it is for a part of the session.
    #[inline(always)]
    pub(in crate::qb::session) fn handle_response(
        &mut self,
        message: &mut BytesMut,
        now: Instant,
    ) -> Result<Option<(Owner, Answered<S>)>, ProtocolError> {
        let header = ResponseHeader::decode(&mut Fields::new("response", message))?;
        // It is owed until it is decoded: a call whose reply is malformed fails with the
        // connection.
        let Some(owed) = self.owed.front() else {
            return Err(ProtocolError::NothingOwed { found: header.id });
        };
        let (len, most) = (message.len(), owed.answer.max_len);
        if len > most as usize {
            return Err(ProtocolError::TooLong { id: header.id, len, most });
        }
        let status = S::status(header);
        // The daemon refuses some requests before it looks at them, with id 0.
        let is_refusal = status.is_err() && header.id == 0;
        if header.id != owed.answer.id && !is_refusal {
            let (found, expected) = (header.id, owed.answer.id);
            return Err(ProtocolError::Unexpected { found, expected });
        }
        let ticket = owed.call;
        // Requests are read in the order they were sent: the answer to the last speaks for all.
        self.one_way.unread &= self.one_way.last || self.owed.len() > 1;
        let call = self.calls.get_mut(ticket);
        let Some(Call { stage: Stage::Asks(asks), owner, .. }) = call else {
            // The call has ended.
            self.owed.pop();
            if status.is_ok() {
                S::decode_reply(header.id, message).iter().for_each(|reply| self.undo(reply));
            }
            return Ok(None);
        };
        let answer = match status {
            Ok(()) => Ok(S::decode_reply(header.id, message)?),
            Err(error) => Err(error),
        };
        self.owed.pop();
        if *owner != Owner::User {
            let owner = *owner;
            self.remove(ticket);
            return Ok(Some((owner, answer)));
        }
        let advance = asks.request.advance(&answer);
        if advance == Advance::Done {
            self.complete(ticket, answer.map(Outcome::Reply).map_err(CallError::Status));
            return Ok(None);
        }
        // The request goes out again.
        asks.sent = false;
        let queue = self.lanes.of_mut(asks.lane);
        queue.calls.push_front(ticket);
        if advance == Advance::Pause {
            queue.paused_until = Some(now + PAUSE);
        }
        Ok(None)
    }

    /// The daemon has answered a call whose caller is gone.
    fn undo(&mut self, reply: &S::Reply) {
        if let (Some(epoch), Some(request)) = (self.connected, S::undo(reply)) {
            self.call_detached(epoch, request);
        }
    }
}
