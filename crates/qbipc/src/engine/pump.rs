//! Messages moved, and what follows from that.

use std::task::{Context, Poll};
use std::time::Instant;

use quorate_codec::qb::service::Service;
use quorate_codec::qb::session::{Output, Session};

use super::after::After;
use super::channels::Channels;
use super::state::State;
use super::transfer::{Look, MAX_BYTES, MAX_EVENTS, receive, send, take_events, take_responses};
use crate::Rung;

impl<S: Service, C: Channels> State<S, C> {
    /// Moves whatever can be moved now: responses in, then events in, then requests out. Returns
    /// whether there is more to receive.
    pub(super) fn pump(&mut self, now: Instant) -> bool {
        self.pump_up_to(MAX_EVENTS, now)
    }

    fn pump_up_to(&mut self, events: usize, now: Instant) -> bool {
        match receive(&mut self.link, &mut self.session, now, events) {
            Ok(more) => self.send(now) && more,
            Err(reason) => {
                self.lose(reason);
                false
            }
        }
    }

    /// Sends requests, as many as may and can go. Returns whether there still is a connection.
    pub(super) fn send(&mut self, now: Instant) -> bool {
        match send(&mut self.link, &mut self.session) {
            Ok(()) => true,
            Err(reason) => {
                self.finish(reason, now);
                false
            }
        }
    }

    /// As [`pump`](Self::pump) if a response has come; otherwise does nothing, without a system call.
    pub(super) fn pump_responses(&mut self, now: Instant) -> bool {
        let (link, session) = (&mut self.link, &mut self.session);
        let taken = match take_responses(link, session, now, Look::IfWorthIt) {
            Ok(true) => take_events(link, session, now, MAX_EVENTS),
            other => other,
        };
        match taken {
            Ok(more) if self.session.queued() > 0 => self.send(now) && more,
            Ok(more) => more,
            Err(reason) => {
                self.lose(reason);
                false
            }
        }
    }

    /// Takes in what has come, for a reader that does not wait for the driver. After each event it gets to
    /// `take` what there is for it, so it does not fall behind. Returns whether there is more.
    pub(super) fn pump_by_hand(
        &mut self,
        now: Instant,
        mut take: impl FnMut(&mut Session<S>),
    ) -> bool {
        let drained = self.link.connection.as_mut().map(C::drain_wakeups);
        self.link.events_announced = true;
        let enough = self.link.received + MAX_BYTES;
        for _ in 0..MAX_EVENTS {
            let more = self.pump_up_to(1, now);
            take(&mut self.session);
            if !more {
                // What was sent before the end has been received.
                if let Some(Err(error)) = drained {
                    self.finish(error.into(), now);
                }
                return false;
            }
            if self.link.received >= enough {
                break;
            }
        }
        self.wake_driver();
        true
    }

    /// Fails the calls whose deadline has passed. What has arrived is received before that.
    pub(super) fn handle_timeouts(&mut self, now: Instant) {
        self.pump(now);
        self.session.handle_timeout(now);
    }

    /// Waits until something may have come.
    pub(super) fn poll_rung(&mut self, cx: &mut Context<'_>, now: Instant) -> Poll<()> {
        let Some(connection) = &self.link.connection else { return Poll::Pending };
        connection.poll_rung(cx).map(|rung| match rung {
            Ok(Rung::Any) => self.link.events_announced = true,
            Ok(Rung::Response) => {}
            Err(error) => self.finish(error.into(), now),
        })
    }

    /// Whether no task has to be woken, which is so nearly every time.
    #[inline]
    pub(super) fn is_settled(&self) -> bool {
        !self.session.has_output() && self.after.is_idle() && !self.lifecycle.is_draining()
    }

    /// Turns the session's outputs into what is done after the lock is released; `None` if that is
    /// nothing.
    pub(super) fn settle(&mut self) -> Option<After<S, C>> {
        self.end_if_drained();
        while let Some(output) = self.session.poll_output() {
            let waker = match output {
                Output::Completed(ticket) => self.callers.take(ticket),
                Output::Readable(reader) => {
                    self.signal.set(reader, true);
                    self.readers.take(reader)
                }
                Output::Leave => {
                    self.leave();
                    None
                }
            };
            waker.into_iter().for_each(|waker| self.after.wake(waker));
        }
        self.after.drop_payloads(self.session.garbage());
        (!self.after.is_idle()).then(|| std::mem::take(&mut self.after))
    }
}
