//! One round of the driver, and when the driver has to run.

use std::task::{Context, Waker};
use std::time::Instant;

use quorate_codec::qb::service::Service;

use super::{State, now};
use crate::engine::io::Limit;
use crate::engine::{MAX_POLL_INTERVAL, MIN_POLL_INTERVAL};

/// What the driver does after [`State::drive`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(in crate::engine) enum Step {
    Again,
    /// More to do, after other tasks have run.
    Yield,
    Wait,
}

impl<S: Service> State<S> {
    /// Runs one round of the driver. Returns its next step, and when its timer must fire.
    ///
    /// `waker` is set in the first round of a poll. `fired` says that the timer has expired.
    pub(in crate::engine) fn drive(
        &mut self,
        cx: &mut Context<'_>,
        waker: &mut Option<Waker>,
        fired: bool,
    ) -> (Step, Option<Instant>) {
        let now = now();
        let woken = waker.is_some();
        if woken {
            std::mem::swap(&mut self.driver.waker, waker);
        }
        if fired {
            self.driver.timer = None;
            self.handle_timeouts(now);
        }
        let may_wait = self.session.under_way() == 0 && self.short_queues.is_empty();
        let polled = self.link.poll_ready(cx, may_wait, now);
        let ready = polled.map_err(|error| self.finish(error.into(), now)).is_ready();
        let flush = self.driver.flush;
        // Lets runnable calls queue their requests first, so that one write sends them all.
        self.driver.yielded = flush && !ready && !fired && !self.driver.yielded;
        if self.driver.yielded {
            return (Step::Yield, self.driver.timer);
        }
        self.driver.flush = false;
        let more = (woken || ready || fired || flush) && self.pump(Limit::TURN, now);

        let driver = &mut self.driver;
        if ready || self.session.waits_for_flow() {
            driver.poll_interval = MIN_POLL_INTERVAL;
        } else if fired {
            driver.poll_interval = (driver.poll_interval * 2).min(MAX_POLL_INTERVAL);
        }
        let polls = self.link.connection().is_some() && self.session.under_way() > 0;
        // If the clock is paused during a tick, an idle runtime skips to its next timer.
        let during_tick = self.link.is_moderated().then_some(MIN_POLL_INTERVAL);
        let next_poll =
            polls.then_some(driver.poll_interval).or(during_tick).map(|wait| now + wait);
        // A timer that fires too early is cheaper than resetting it.
        driver.timer =
            driver.timer.into_iter().chain(next_poll).chain(self.session.poll_timeout()).min();
        let step = match (more, ready) {
            (true, _) => Step::Yield,
            (false, true) => Step::Again,
            (false, false) => Step::Wait,
        };
        (step, driver.timer)
    }

    /// Returns whether the driver is about to run anyway: at the next reply, or else at its timer,
    /// within [`MIN_POLL_INTERVAL`] and before `deadline`.
    ///
    /// Woken for each call, it would run beside the caller, and send the requests one by one.
    pub(super) fn is_driver_due(&self, now: Instant, deadline: Option<Instant>) -> bool {
        let is_soon =
            |timer| timer <= now + MIN_POLL_INTERVAL && deadline.is_none_or(|due| timer < due);
        self.session.owed() > self.session.held()
            && !self.session.owes_late()
            && self.driver.timer.is_some_and(is_soon)
    }

    pub(super) fn wake_driver(&mut self) {
        if let Some(driver) = self.driver.waker.clone() {
            self.deferred.wake(driver);
        }
    }

    pub(super) fn request_flush(&mut self) {
        if !std::mem::replace(&mut self.driver.flush, true) {
            self.wake_driver();
        }
    }

    /// Wakes the driver if its timer would miss `deadline`, or if it has to poll: nothing announces
    /// the end of flow control, a late reply, or the last event of a snapshot.
    pub(super) fn check_timer(&mut self, deadline: Option<Instant>) {
        let session = &self.session;
        let polls = session.queued() > 0 || session.owes_late() || session.is_settling();
        if polls || deadline.is_some_and(|due| self.driver.timer.is_none_or(|timer| due < timer)) {
            self.wake_driver();
        }
    }

    /// Wakes the driver if a request that was just sent has made the gate set an earlier timer.
    pub(super) fn check_gate(&mut self) {
        self.check_timer(self.session.poll_timeout());
    }

    /// Receives before it expires calls, so that a reply that arrived by its deadline is accepted.
    pub(super) fn handle_timeouts(&mut self, now: Instant) {
        self.pump(Limit::BATCH, now);
        self.session.handle_timeout(now);
        if let Err(error) = self.session.check_held(now) {
            self.lose(error.into());
        }
    }
}
