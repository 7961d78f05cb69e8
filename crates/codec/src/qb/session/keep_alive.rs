//! Whether the daemon is alive: it is asked for a sign of life when nothing has come for a while.

use std::time::{Duration, Instant};

use super::calls::{Calls, Owner};
use super::keys::Ticket;
use crate::qb::service::Service;

/// A shorter interval would keep the client busy with nothing else.
const SHORTEST: Duration = Duration::from_millis(1);

#[derive(Debug, Default)]
pub(super) struct KeepAlive {
    interval: Option<Duration>,
    /// When to look whether anything came.
    due: Option<Instant>,
    /// When something came last.
    heard_at: Option<Instant>,
    /// The request that asks for a sign of life, until it is answered.
    ping: Option<Ticket>,
    silent: bool,
}

impl KeepAlive {
    /// Takes effect with the next connection.
    pub(super) fn set_interval(&mut self, interval: Option<Duration>) {
        self.interval = interval.map(|interval| interval.max(SHORTEST));
    }

    pub(super) fn is_silent(&self) -> bool {
        self.silent
    }

    /// There is a connection.
    pub(super) fn start<S: Service>(&mut self, now: Instant) {
        self.heard_at = Some(now);
        self.due = S::ping().and_then(|_| self.an_interval_after(now));
    }

    /// The connection is over.
    pub(super) fn stop<S: Service>(&mut self, calls: &mut Calls<S>) {
        if let Some(ping) = self.ping.take() {
            calls.remove(ping);
        }
        (self.due, self.silent) = (None, false);
    }

    /// Something came from the daemon. Returns whether it had been silent.
    #[inline]
    pub(super) fn heard(&mut self, now: Instant) -> bool {
        self.heard_at = Some(now);
        std::mem::take(&mut self.silent)
    }

    /// The request for a sign of life was answered, or cannot be made.
    pub(super) fn ping_over(&mut self) {
        self.ping = None;
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.due
    }

    /// Asks for a sign of life if nothing came for an interval. Returns whether the daemon has become
    /// silent: it has not answered that for another.
    pub(super) fn handle_timeout<S: Service>(
        &mut self,
        now: Instant,
        calls: &mut Calls<S>,
    ) -> bool {
        if self.due.is_none_or(|due| now < due) {
            return false;
        }
        let quiet_at = self.heard_at.and_then(|at| self.an_interval_after(at));
        if quiet_at.is_some_and(|at| now < at) {
            self.due = quiet_at;
            return false;
        }
        self.due = self.an_interval_after(now);
        let asked = self.ping.is_some();
        self.ask(calls);
        // While a late reply is owed, the daemon cannot be asked.
        asked && !calls.owes_late() && !std::mem::replace(&mut self.silent, true)
    }

    /// The daemon did not answer a call as it should have. Returns whether it has become silent.
    pub(super) fn assume_silent<S: Service>(
        &mut self,
        deadline: Instant,
        calls: &mut Calls<S>,
    ) -> bool {
        if self.heard_at > Some(deadline) || calls.epoch().is_none() || S::ping().is_none() {
            return false;
        }
        // Its answer ends the silence.
        self.ask(calls);
        !std::mem::replace(&mut self.silent, true)
    }

    fn ask<S: Service>(&mut self, calls: &mut Calls<S>) {
        if self.ping.is_none() {
            self.ping = S::ping().map(|request| calls.call_own(request, Owner::KeepAlive));
        }
    }

    fn an_interval_after(&self, time: Instant) -> Option<Instant> {
        time.checked_add(self.interval?)
    }
}
