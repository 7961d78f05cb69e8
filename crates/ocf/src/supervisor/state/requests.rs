//! Answers to Pacemaker's actions and to operators.

use super::{Failure, Polling, Supervisor};
use crate::daemon::{DaemonState, Mark};
use crate::ledger::{Ledger, Names};
use crate::outcome::{Code, Outcome};
use crate::report::Role;
use crate::supervisor::policy::{agreement, health, promotion, secondary, status};
use crate::supervisor::protocol::{Action, Lane, Request, RequestId};
use crate::supervisor::timers::Timer;
use crate::supervisor::view::View;

impl Supervisor {
    pub(super) fn on_request(&mut self, id: RequestId, request: Request) {
        let View { timers, cluster, .. } = &mut self.view;
        match &request {
            Request::Stopped(nodes) => {
                let absent = nodes.iter().filter(|node| cluster.peer(node).is_none());
                let absent: Names = absent.cloned().collect();
                cluster.stopped.extend(absent);
            }
            Request::Promote => {
                timers.start(Timer::Promotion);
                timers.stop(Timer::Relaunch);
                self.invalidate_cib();
            }
            Request::Demote => timers.start(Timer::Handover),
            Request::Leave => {
                timers.start(Timer::Stop);
                timers.start(Timer::Removal);
            }
            _ if request.is_query() => {
                if !timers.is_running(Timer::Monitor) {
                    timers.start(Timer::Monitor);
                }
                if request == Request::Monitor {
                    timers.start(Timer::Answer);
                }
                self.invalidate_score();
            }
            _ => {}
        }
        if !matches!(request, Request::Stopped(_) | Request::Leave) {
            self.request_poll();
        }
        if self.failure == Failure::AwaitsAction {
            self.failure = Failure::Unreported;
        }
        self.requests.insert(id, request);
    }

    /// Answers one request. Returns `false` if none can be answered yet.
    pub(super) fn answer_one(&mut self) -> bool {
        for (id, request) in self.requests.clone() {
            let is_decided = self.decided.contains(&id);
            let answer = if is_decided { self.answer_decision() } else { self.answer(&request) };
            let Some(outcome) = answer else { continue };
            let is_decision = matches!(request, Request::Force(_) | Request::Discard);
            if is_decision && !is_decided && outcome.code == Code::Success {
                self.decided.insert(id);
            } else {
                self.decided.remove(&id);
                self.reply(id, outcome);
            }
            return true;
        }
        false
    }

    fn answer(&mut self, request: &Request) -> Option<Outcome> {
        let view = &self.view;
        let is_starting = view.has(Mark::Starting);
        let is_known =
            self.polling == Polling::Fresh || is_starting || view.daemon == DaemonState::Silent;
        let is_late = !view.timers.is_running(Timer::Monitor);
        let success = |condition: bool| condition.then(|| Code::Success.into());
        let failure = || health::failure(view).map(|it| Code::Failed.because(health::cause(&it)));
        let is_ready = is_late || (is_known && (self.cause.is_some() || self.is_verified()));
        match request {
            Request::Stopped(_) => success(true),
            Request::Leave => {
                success(secondary::has_left(view) || !view.timers.is_running(Timer::Removal))
            }
            Request::Show => is_ready.then(|| Code::Success.because(status::text(view))),
            Request::Describe => is_ready.then(|| Code::Success.because(status::json(view))),
            Request::Probe => is_ready.then(|| health::monitor(view)),
            Request::Monitor => {
                // The poll of a slow daemon goes on, and a failure that it finds is reported then.
                let is_slow = view.daemon.is_running() && !view.timers.is_running(Timer::Answer);
                (is_known || is_slow || is_late).then(|| health::monitor(view).without_remark())
            }
            _ if !is_known => None,
            Request::Start => failure().or_else(|| {
                let is_in_the_way = is_starting && promotion::is_failover_waiting(view);
                success(health::is_settled(view) || (is_in_the_way && health::is_score_set(view)))
            }),
            Request::Settle => {
                failure().or_else(|| success(is_starting || health::is_settled(view)))
            }
            Request::Promote => failure().or_else(|| self.answer_promotion()),
            Request::Demote => match &view.daemon {
                _ if is_starting => success(true),
                DaemonState::Gone | DaemonState::NoRole | DaemonState::Secondary(_) => {
                    Some(self.answer_demotion())
                }
                DaemonState::Silent if view.rules.managed => None,
                DaemonState::Primary(_) => {
                    let error = view.errors.get(&Lane::Northbound).filter(|_| !view.rules.managed);
                    error.filter(|_| !view.is_closed()).map(|error| Code::Failed.because(error))
                }
                daemon => Some(Code::Failed.because(format_args!("the daemon {daemon}"))),
            },
            Request::Force(node) => self.force(node),
            Request::Discard => Some(self.discard()),
        }
    }

    fn answer_decision(&self) -> Option<Outcome> {
        match self.view.errors.get(&Lane::Disk) {
            Some(error) => Some(Code::Success.because(format_args!("warning: {error}"))),
            None => (self.on_disk == self.view.state).then(|| Code::Success.into()),
        }
    }

    /// The daemon is not primary any more. No monitor need follow to find out why: Pacemaker stops
    /// a node right after its demotion if it has failed before.
    fn answer_demotion(&self) -> Outcome {
        let view = &self.view;
        let must_tell =
            view.has_lost_role && view.rules.fast_fail && self.failure != Failure::Reported;
        match health::failure(view).filter(|_| must_tell) {
            Some(failure) => Code::NotRunning.because(health::cause(&failure)),
            None => Code::Success.into(),
        }
    }

    fn answer_promotion(&self) -> Option<Outcome> {
        let view = &self.view;
        let is_late = !view.timers.is_running(Timer::Promotion);
        if view.is_leader() {
            return (agreement::is_in_cib(view) || is_late).then(|| Code::Success.into());
        }
        if self.claimed_ledger().is_some() {
            return None;
        }
        let refusal = promotion::may_lead(view).err()?;
        // With the score lowered first, Pacemaker chooses another node next.
        let is_final = !refusal.is_transient() && health::is_score_set(view);
        let is_reading = !view.cluster.cib_is_fresh && self.in_flight.contains_key(&Lane::Cib);
        ((is_final || is_late) && !is_reading)
            .then(|| Code::Failed.because(format_args!("cannot promote: {refusal}")))
    }

    fn force(&mut self, node: &str) -> Option<Outcome> {
        let view = &self.view;
        let is_local = node == view.me;
        // Forcing the primary itself is for one that is stray, or blocked for want of other nodes.
        let is_working = view.is_leader() && view.primary.committed == view.state.ledger;
        let own = (is_working || (view.daemon.is_primary() && !is_local)).then_some(&view.me);
        if let Some(primary) = view.other_primary().map(|peer| &peer.node).or(own) {
            return Some(Code::Failed.because(format_args!("{primary} is primary: stop it first")));
        }
        if !is_local && view.cluster.peer(node).is_none() {
            let names = view.cluster.peers().map(|peer| peer.node.as_str());
            let names = names.chain([view.me.as_str()]).collect::<Vec<_>>().join(", ");
            let reason = format!("{node} has not reported: the running nodes are {names}");
            return Some(Code::Failed.because(reason));
        }
        if !view.cluster.cib_is_fresh
            || (is_local && !(view.is_checked() && view.daemon.is_running()))
        {
            return None;
        }
        let forced = Ledger::forced(view.ledger(), node, self.wall);
        self.log(format!("an operator has forced {node}: {forced}"));
        if is_local {
            self.assume_authority(forced);
        } else {
            self.adopt(forced);
        }
        if self.view.daemon.is_primary() {
            self.claim();
        }
        Some(Code::Success.into())
    }

    fn discard(&mut self) -> Outcome {
        if self.view.role() != Role::None {
            return Code::Failed.because(format_args!("the daemon {}", self.view.daemon));
        }
        (self.view.state.outdated, self.view.state.diverged) = (true, false);
        Code::Success.into()
    }

    pub(super) fn request(&self, wanted: &Request) -> Option<RequestId> {
        self.requests.iter().find(|(_, request)| *request == wanted).map(|(id, _)| *id)
    }

    pub(super) fn reply(&mut self, id: RequestId, outcome: Outcome) {
        let Some(request) = self.requests.remove(&id) else { return };
        if request.is_query() && !self.requests.values().any(Request::is_query) {
            self.view.timers.stop(Timer::Monitor);
        }
        if request.returns_failures() && !outcome.code.is_running() {
            self.failure = Failure::Reported;
            self.view.timers.start(Timer::Recovery);
        }
        if matches!(request, Request::Promote | Request::Demote) {
            self.log(format!("{request}: {outcome}"));
        }
        self.actions.push_back(Action::Reply(id, outcome));
    }
}
