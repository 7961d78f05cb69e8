//! Reconciles what the daemon was asked for with what readers want.
//!
//! [`reconcile`](Subscriptions::reconcile) is the only place that starts or ends a subscription, from
//! whatever state: after a reader came or went, an answer, an empty event channel, a pause, a loss, a
//! new connection.

use std::time::Instant;

use super::Subscriptions;
use super::reader::End;
use super::subscription::{Closer, Subscription, Wire};
use crate::qb::CsError;
use crate::qb::service::{Answered, Multiplicity, Open, Service, Snapshot, View};
use crate::qb::session::calls::{Calls, Outcome, Owner, PAUSE};
use crate::qb::session::error::CallError;
use crate::qb::session::keys::SubscriptionId;
use crate::qb::session::output::Output;

impl<S: Service> Subscriptions<S> {
    pub(super) fn reconcile(&mut self, id: SubscriptionId, calls: &mut Calls<S>) {
        while self.reconcile_once(id, calls) {}
    }

    pub(super) fn reconcile_all(&mut self, calls: &mut Calls<S>) {
        let ids: Vec<_> = self.by_id.keys().copied().collect();
        ids.into_iter().for_each(|id| self.reconcile(id, calls));
    }

    /// Returns whether another step may follow at once.
    fn reconcile_once(&mut self, id: SubscriptionId, calls: &mut Calls<S>) -> bool {
        let Some(subscription) = self.by_id.get(&id) else { return false };
        let wanted = !subscription.readers.is_empty();
        match subscription.wire {
            Wire::Idle if wanted => return calls.epoch().is_some() && self.start(id, calls),
            Wire::Idle => {
                self.ended_for_daemon(id, Ok(()), calls);
                self.settling.remove(&id);
                self.by_id.remove(&id);
            }
            _ if wanted => {}
            Wire::Paused => self.drain(id, Ok(()), calls),
            // A request that was not sent never is. What came of one that was is not known yet.
            Wire::Opening { call } if !calls.is_sent(call) => {
                calls.remove(call);
                self.set_wire(id, Wire::Idle);
                return true;
            }
            Wire::Stands { complete, .. } if S::is_once(&subscription.topic) => {
                if complete {
                    // The daemon has sent it all, and follows nothing.
                    self.set_wire(id, Wire::Idle);
                    return true;
                }
                self.drain(id, Ok(()), calls);
            }
            Wire::Stands { .. } => self.ask_to_close(id, calls),
            Wire::Opening { .. } | Wire::Closing { .. } | Wire::Leaving | Wire::Draining => {}
        }
        false
    }

    /// Starts a subscription that serves all its readers. Returns whether there are any.
    fn start(&mut self, id: SubscriptionId, calls: &mut Calls<S>) -> bool {
        let instance = match S::SUBSCRIPTIONS {
            Multiplicity::One => self.next_instance(),
            Multiplicity::Many => id,
        };
        let Some(subscription) = self.by_id.get_mut(&id) else { return false };
        let mut topic: Option<S::Topic> = None;
        for &key in &subscription.readers {
            let Some(reader) = self.readers.get_mut(key) else { continue };
            reader.attached = true;
            topic = Some(match topic {
                Some(topic) => S::merge(topic, &reader.topic),
                None => reader.topic.clone(),
            });
        }
        let Some(topic) = topic else { return false };
        (subscription.topic, subscription.instance) = (topic, instance);
        subscription.view = S::View::default();
        subscription.answers.clear();
        self.open(id, None, calls);
        true
    }

    pub(super) fn next_instance(&mut self) -> u64 {
        self.last_instance += 1;
        self.last_instance
    }

    /// Goes on with starting a subscription.
    fn open(&mut self, id: SubscriptionId, now: Option<Instant>, calls: &mut Calls<S>) {
        let Some(subscription) = self.by_id.get_mut(&id) else { return };
        let Subscription { topic, instance, answers, .. } = &**subscription;
        match S::open(topic, *instance, answers) {
            Open::Send(request) => {
                let call = calls.call_own(request, Owner::Subscription(id));
                self.set_wire(id, Wire::Opening { call });
            }
            Open::Pause => {
                subscription.answers.pop();
                subscription.wire = Wire::Paused;
                // Only an answer makes it pause, so the time is known.
                if let Some(now) = now {
                    self.pause(id, now);
                }
            }
            Open::Stands(handle) => {
                subscription.wire = Wire::Stands { handle, complete: false };
                match S::SNAPSHOT {
                    Snapshot::BeforeReply => _ = self.settling.insert(id),
                    Snapshot::None | Snapshot::AfterReply => self.check_complete(id, calls),
                }
            }
            Open::Refused(status) => self.refuse(id, status, CallError::Status(status), calls),
        }
    }

    /// Asks the daemon to end a subscription, or for the end of the connection.
    fn ask_to_close(&mut self, id: SubscriptionId, calls: &mut Calls<S>) {
        let Some(subscription) = self.by_id.get_mut(&id) else { return };
        match std::mem::replace(&mut subscription.wire, Wire::Leaving) {
            Wire::Stands { handle, .. } | Wire::Closing { handle, .. } => {
                match S::close(&subscription.topic, &handle) {
                    Some(request) => {
                        let call = calls.call_own(request, Owner::Subscription(id));
                        self.set_wire(id, Wire::Closing { handle, call });
                    }
                    None => self.output.push_back(Output::Leave),
                }
            }
            wire => subscription.wire = wire,
        }
    }

    /// A subscription is refused: ends the readers for which it was started.
    fn refuse(
        &mut self,
        id: SubscriptionId,
        status: CsError,
        error: CallError,
        calls: &mut Calls<S>,
    ) {
        // The daemon may have sent events all the same.
        self.drain(id, Ok(()), calls);
        let Some(subscription) = self.by_id.get(&id) else { return };
        for key in subscription.readers.clone() {
            if self.readers.get(key).is_some_and(|reader| reader.attached) {
                self.end_reader(key, End::Refused(status), Err(error), calls);
            }
        }
    }

    /// The request of a subscription was answered.
    pub(in crate::qb::session) fn answered(
        &mut self,
        id: SubscriptionId,
        answer: Answered<S>,
        now: Instant,
        calls: &mut Calls<S>,
    ) {
        let Some(subscription) = self.by_id.get_mut(&id) else { return };
        match (&subscription.wire, answer) {
            (Wire::Opening { .. }, answer) => {
                subscription.answers.push(answer);
                self.open(id, Some(now), calls);
            }
            (Wire::Closing { .. }, Err(CsError::TryAgain)) => self.pause(id, now),
            (Wire::Closing { .. }, answer) => self.drain(id, answer.map(drop), calls),
            _ => {}
        }
        // Its readers may have gone since it was asked.
        self.reconcile(id, calls);
    }

    /// The request of a subscription can never be sent, or never be answered.
    pub(in crate::qb::session) fn too_large(&mut self, id: SubscriptionId, calls: &mut Calls<S>) {
        self.refuse(id, CsError::TooBig, CallError::TooLarge, calls);
    }

    /// The daemon answered the request of a subscription with "try again".
    fn pause(&mut self, id: SubscriptionId, now: Instant) {
        if let Some(subscription) = self.by_id.get_mut(&id) {
            let at = now + PAUSE;
            subscription.again_at = Some(at);
            self.again.insert((at, id));
        }
    }

    /// Sends the requests again whose pauses are over.
    pub(in crate::qb::session) fn resume(&mut self, now: Instant, calls: &mut Calls<S>) {
        while let Some((_, id)) = self.again.first().copied().filter(|&(at, _)| at <= now) {
            self.again.pop_first();
            let Some(subscription) = self.by_id.get_mut(&id) else { continue };
            subscription.again_at = None;
            match subscription.wire {
                Wire::Paused => self.open(id, None, calls),
                Wire::Closing { .. } => self.ask_to_close(id, calls),
                _ => {}
            }
            self.reconcile(id, calls);
        }
    }

    /// A subscription has ended for the daemon, and its events may still be in the channel.
    fn drain(&mut self, id: SubscriptionId, outcome: Result<(), CsError>, calls: &mut Calls<S>) {
        self.set_wire(id, Wire::Draining);
        self.settling.insert(id);
        self.ended_for_daemon(id, outcome, calls);
    }

    pub(super) fn set_wire(&mut self, id: SubscriptionId, wire: Wire<S>) {
        let Some(subscription) = self.by_id.get_mut(&id) else { return };
        subscription.wire = wire;
        if let Some(at) = subscription.again_at.take() {
            self.again.remove(&(at, id));
        }
    }

    /// A subscription has ended for the daemon, or has a reader again: completes the calls that wait
    /// for that.
    pub(super) fn ended_for_daemon(
        &mut self,
        id: SubscriptionId,
        outcome: Result<(), CsError>,
        calls: &mut Calls<S>,
    ) {
        let Some(subscription) = self.by_id.get_mut(&id) else { return };
        for Closer(call) in std::mem::take(&mut subscription.closers) {
            let outcome = outcome.map(|()| Outcome::Unsubscribed).map_err(CallError::Status);
            calls.complete(call, outcome);
        }
    }

    /// Tells readers if all of the first state has come. [`reconcile`](Self::reconcile) has to follow.
    pub(super) fn check_complete(&mut self, id: SubscriptionId, calls: &mut Calls<S>) {
        let Some(subscription) = self.by_id.get_mut(&id) else { return };
        let Wire::Stands { handle, complete: complete @ false } = &mut subscription.wire else {
            return;
        };
        if S::SNAPSHOT != Snapshot::None && !subscription.view.is_complete(handle) {
            if S::SNAPSHOT == Snapshot::BeforeReply {
                self.settling.insert(id);
            }
            return;
        }
        *complete = true;
        self.settling.remove(&id);
        for key in subscription.readers.clone() {
            self.first_state_told(key, calls);
        }
        if let Some(subscription) = self.by_id.get_mut(&id) {
            if S::is_once(&subscription.topic) {
                // Readers that came meanwhile want more than that.
                subscription.wire = Wire::Idle;
            }
        }
    }
}
