//! Pings an idle connection, to detect a daemon that has stopped responding.

use std::time::{Duration, Instant};

use super::calls::Calls;
use super::keys::Ticket;
use crate::qb::service::Service;

/// A shorter interval would keep the client busy with nothing else.
const MIN_INTERVAL: Duration = Duration::from_millis(1);

#[derive(Debug, Default)]
pub(super) struct KeepAlive {
    interval: Option<Duration>,
    /// When to check for silence next.
    due: Option<Instant>,
    /// When the last message arrived.
    last_message_at: Option<Instant>,
    /// The pending ping, and since when the daemon has owed an answer.
    ping: Option<(Ticket, Instant)>,
    silent: bool,
}

impl KeepAlive {
    /// Takes effect with the next connection.
    pub(super) fn set_interval(&mut self, interval: Option<Duration>) {
        self.interval = interval.map(|interval| interval.max(MIN_INTERVAL));
    }

    pub(super) fn is_silent(&self) -> bool {
        self.silent
    }

    /// Starts the timer for a new connection.
    pub(super) fn start<S: Service>(&mut self, now: Instant) {
        self.last_message_at = Some(now);
        self.due = S::ping().and_then(|_| self.one_interval_after(now));
    }

    /// Cancels the timer and the ping, because the connection is gone.
    pub(super) fn stop<S: Service>(&mut self, calls: &mut Calls<S>) {
        if let Some((ping, _)) = self.ping.take() {
            calls.remove(ping);
        }
        self.due = None;
        self.silent = false;
    }

    /// Records the arrival of a message. Returns whether the daemon was silent until now.
    #[inline]
    pub(super) fn record_message(&mut self, now: Instant) -> bool {
        self.last_message_at = Some(now);
        std::mem::take(&mut self.silent)
    }

    /// Records that the ping was answered, or cannot be sent.
    pub(super) fn ping_finished(&mut self) {
        self.ping = None;
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.due
    }

    /// Pings the daemon after an interval without messages. Returns whether it has just become silent,
    /// by leaving the ping unanswered for another interval.
    pub(super) fn handle_timeout<S: Service>(
        &mut self,
        now: Instant,
        calls: &mut Calls<S>,
    ) -> bool {
        if self.due.is_none_or(|due| now < due) {
            return false;
        }
        let idle_at = self.last_message_at.and_then(|at| self.one_interval_after(at));
        if idle_at.is_some_and(|at| now < at) {
            self.due = idle_at;
            return false;
        }
        self.due = self.one_interval_after(now);
        let ping_unanswered = self.ping.is_some();
        self.queue_ping(now, calls);
        // Silence proves nothing while a late reply blocks the ping.
        let is_blocked = calls.owes_late() && !S::AWAITS_LATE_REPLY;
        ping_unanswered && !is_blocked && !std::mem::replace(&mut self.silent, true)
    }

    /// Pings the daemon ahead of time, unless a ping is pending. Returns when the ping was queued.
    pub(super) fn ping<S: Service>(
        &mut self,
        now: Instant,
        calls: &mut Calls<S>,
    ) -> Option<Instant> {
        if self.ping.is_none() {
            // The daemon has a whole interval to answer.
            self.due = self.due.and_then(|_| self.one_interval_after(now));
            self.queue_ping(now, calls);
        }
        self.ping.map(|(_, queued_at)| queued_at)
    }

    /// Handles a call that has missed its deadline. Returns whether the daemon has just become silent.
    pub(super) fn assume_silent<S: Service>(
        &mut self,
        deadline: Instant,
        calls: &mut Calls<S>,
    ) -> bool {
        if self.last_message_at > Some(deadline) || calls.epoch().is_none() || S::ping().is_none() {
            return false;
        }
        // The reply to the ping ends the silence.
        self.queue_ping(deadline, calls);
        !std::mem::replace(&mut self.silent, true)
    }

    fn queue_ping<S: Service>(&mut self, now: Instant, calls: &mut Calls<S>) {
        if self.ping.is_none() {
            self.ping = S::ping().map(|request| (calls.call_ping(request), now));
        }
    }

    fn one_interval_after(&self, time: Instant) -> Option<Instant> {
        time.checked_add(self.interval?)
    }
}
