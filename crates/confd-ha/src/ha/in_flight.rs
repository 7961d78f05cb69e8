use quorate_codec::confd_ha::Answer;
use tokio::time::Instant;

use super::Pending;
use crate::error::{Cause, Error};

/// An order that was sent, until it is answered.
#[derive(Debug)]
pub(super) struct InFlight {
    pub(super) name: &'static str,
    /// Whether the order has none, and is done once it is written.
    pub(super) answer: Answer,
    /// Who waits; `None` after its deadline.
    pub(super) pending: Option<Pending>,
}

impl InFlight {
    pub(super) fn new(pending: Pending) -> Self {
        Self { name: pending.name, answer: pending.order.answer(), pending: Some(pending) }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.pending.as_ref().and_then(|pending| pending.deadline)
    }

    /// Whether no caller waits for the answer any more.
    pub(super) fn is_given_up(&self) -> bool {
        self.pending.as_ref().is_none_or(|pending| pending.reply.is_closed())
    }

    /// Stops waiting if its deadline has passed. The answer stays owed.
    pub(super) fn expire(&mut self, now: Instant) {
        if self.deadline().is_some_and(|deadline| deadline <= now) {
            if let Some(pending) = self.pending.take() {
                pending.finish(Err(Error::from(Cause::OrderTimeout(self.name)).sent()));
            }
        }
    }
}
