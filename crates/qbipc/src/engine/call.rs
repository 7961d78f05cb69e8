use std::future::Future;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker, ready};
use std::time::{Duration, Instant};

use quorate_codec::qb::CsError;
use quorate_codec::qb::service::{Class, Epoch, Request, Service};
use quorate_codec::qb::session::{Begin, CallError, Capacity, Outcome, ReaderId, Ticket};
use tokio::runtime::Handle;
use tokio::task::yield_now;
use tokio::time::{Sleep, sleep_until};

use super::Error;
use super::channels::Channels;
use super::pass::{Passed, pass};
use super::shared::Shared;
use super::state::State;

/// What a call asks for.
#[derive(Debug)]
pub(super) enum Operation<S: Service> {
    /// Send a request.
    Request(S::Request),
    /// Send a request that means something on this connection only.
    RequestIn(Epoch, S::Request),
    /// Add a reader.
    Subscribe { topic: S::Topic, begin: Begin, capacity: Capacity },
    /// Remove a reader.
    Unsubscribe(ReaderId),
}

/// One operation, from its submission to its outcome.
///
/// Nothing happens until it is polled. Dropped before its request has gone out, it never does;
/// dropped after that, the reply is discarded when it arrives.
#[derive(Debug)]
#[must_use = "a call does nothing until it is awaited"]
pub(super) struct Call<'a, S: Service, C: Channels> {
    shared: &'a Shared<S, C>,
    name: &'static str,
    timeout: Option<Duration>,
    /// When the time is up, once it is submitted.
    deadline: Option<Instant>,
    stage: Stage<S>,
    /// The reader that was added. Until its first state has come, it ends with the call.
    pub(super) reader: Option<ReaderId>,
    /// Set where another runtime than the driver's polls the call: the driver's may not run.
    own_timer: Option<Pin<Box<Sleep>>>,
}

#[derive(Debug)]
enum Stage<S: Service> {
    New(Operation<S>),
    /// It has let others run, and looks for its reply for a moment when it is its turn again.
    GaveWay(Ticket),
    Parked(Ticket),
    Done,
}

// Only the boxed timer is pinned.
impl<S: Service, C: Channels> Unpin for Call<'_, S, C> {}

impl<'a, S: Service, C: Channels> Call<'a, S, C> {
    pub(super) fn new(
        shared: &'a Shared<S, C>,
        operation: Operation<S>,
        timeout: Option<Duration>,
    ) -> Self {
        let name = match &operation {
            Operation::Request(request) | Operation::RequestIn(_, request) => request.name(),
            Operation::Subscribe { .. } => "subscribe",
            Operation::Unsubscribe(_) => "unsubscribe",
        };
        let stage = Stage::New(operation);
        Self { shared, name, timeout, deadline: None, stage, reader: None, own_timer: None }
    }

    /// Queues the request. One that is alone goes out at once; others wait for the driver, which lets
    /// them go together.
    fn submit(
        &mut self,
        operation: Operation<S>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Outcome<S>, Error>> {
        let now = crate::runtime::Instant::now().into_std();
        let deadline = self.timeout.and_then(|timeout| now.checked_add(timeout));
        self.deadline = deadline;
        let mut waker = Some(cx.waker().clone());
        let mut state = self.shared.lock();
        if let Err(reason) = state.lifecycle.admit() {
            drop(state);
            return Poll::Ready(Err(Error::closed::<S>(reason)));
        }
        let alone = state.session.under_way() == 0;
        let ticket = match self.queue(operation, &mut state, deadline) {
            Ok(ticket) => ticket,
            Err(error) => {
                drop(state);
                return Poll::Ready(Err(self.error(error)));
            }
        };
        self.stage = Stage::Parked(ticket);
        if alone {
            state.send(now);
            if let Some(outcome) = look_once(&mut state, ticket, now) {
                drop(state);
                return Poll::Ready(self.finish(outcome));
            }
            state.check_timer(deadline);
        } else {
            state.request_flush();
        }
        if alone && state.spin.is_worth_it() {
            self.stage = Stage::GaveWay(ticket);
            drop(state);
            // Other tasks may be about to call as well. They are not kept waiting, and their requests
            // go out together. It is polled again soon, so its reply need not wake it.
            let _ = pin!(yield_now()).poll(cx);
            return Poll::Pending;
        }
        state.callers.swap(ticket, &mut waker);
        drop(state);
        if self.poll_own_timer(cx) { self.wait(ticket, cx) } else { Poll::Pending }
    }

    fn queue(
        &mut self,
        operation: Operation<S>,
        state: &mut State<S, C>,
        deadline: Option<Instant>,
    ) -> Result<Ticket, CallError> {
        let session = &mut state.session;
        Ok(match operation {
            Operation::Request(request) => session.call(request, deadline),
            Operation::RequestIn(epoch, request) => session.call_in(epoch, request, deadline)?,
            Operation::Subscribe { topic, begin, capacity } => {
                let (reader, ticket) = session.subscribe(topic, begin, capacity, deadline);
                self.reader = Some(reader);
                ticket
            }
            Operation::Unsubscribe(reader) => session.unsubscribe_call(reader, deadline),
        })
    }

    /// Looks for the reply for a moment.
    fn spin(&self, ticket: Ticket) -> Option<Result<Outcome<S>, CallError>> {
        let mut state = self.shared.lock();
        // Others have called meanwhile: the driver sees to all.
        if state.session.owed() != 1 || state.session.queued() > 0 {
            return state.session.take(ticket);
        }
        let until = state.spin.until()?;
        drop(state);
        loop {
            let now = Instant::now();
            let mut state = self.shared.lock();
            if state.pump_responses(now) {
                state.wake_driver();
            }
            let outcome = state.session.take(ticket);
            if outcome.is_some() || now >= until {
                state.spin.learn(outcome.is_some());
                // The daemon may have asked for another try, after a pause.
                state.check_timer(None);
                return outcome;
            }
            drop(state);
            (0..16).for_each(|_| std::hint::spin_loop());
        }
    }

    fn wait(&mut self, ticket: Ticket, cx: &mut Context<'_>) -> Poll<Result<Outcome<S>, Error>> {
        loop {
            // A call is mostly polled because its outcome is there.
            let outcome = self.shared.lock().session.take(ticket);
            if let Some(outcome) = outcome {
                return Poll::Ready(self.finish(outcome));
            }
            // A waker is cloned and dropped where no lock is held: that runs the user's code.
            let mut waker: Option<Waker> = Some(cx.waker().clone());
            let mut state = self.shared.lock();
            if let Some(outcome) = state.session.take(ticket) {
                drop(state);
                return Poll::Ready(self.finish(outcome));
            }
            state.callers.swap(ticket, &mut waker);
            drop(state);
            if !self.poll_own_timer(cx) {
                return Poll::Pending;
            }
        }
    }

    /// Keeps the deadline where another runtime than the driver's polls the call. Returns whether it
    /// has passed; the calls that are late have failed then.
    fn poll_own_timer(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(deadline) = self.deadline else { return false };
        if self.own_timer.is_none() {
            if self.shared.is_at_home() || Handle::try_current().is_err() {
                return false;
            }
            self.own_timer = Some(Box::pin(sleep_until(deadline.into())));
        }
        let fired = self.own_timer.as_mut().is_some_and(|timer| timer.as_mut().poll(cx).is_ready());
        if fired {
            (self.own_timer, self.deadline) = (None, None);
            let now = crate::runtime::Instant::now().into_std();
            let mut state = self.shared.lock();
            state.handle_timeouts(now);
            // What has waited for that time goes out.
            state.pump(now);
        }
        fired
    }

    #[inline(always)]
    fn finish(&mut self, outcome: Result<Outcome<S>, CallError>) -> Result<Outcome<S>, Error> {
        self.stage = Stage::Done;
        outcome.map_err(|error| self.failed(error))
    }

    #[cold]
    fn failed(&mut self, error: CallError) -> Error {
        // The session keeps a reader until it is removed, also one that never had its first state.
        if let Some(reader) = self.reader.take() {
            let waker = self.shared.lock().unsubscribe(reader);
            // Where no lock is held.
            drop(waker);
        }
        self.error(error)
    }

    fn error(&self, error: CallError) -> Error {
        let state = self.shared.lock();
        // A client that is being closed accepts no call either.
        let (reason, over) = (state.lifecycle.last_reason(), state.lifecycle.admit().is_err());
        drop(state);
        match error {
            CallError::Status(status) => Error::refused::<S>(self.name, status, over),
            CallError::Timeout { sent } => {
                let remedy = S::remedy(self.name, CsError::Timeout);
                Error::timeout(self.name, self.timeout, sent, remedy, over)
            }
            CallError::Lost { sent } if !over => Error::lost(self.name, sent, reason),
            CallError::TooLarge => Error::too_large(self.name),
            CallError::Lost { sent } => Error::closed::<S>(reason).with_may_have_executed(sent),
            // A subscription that was being started.
            _ => Error::closed::<S>(reason).with_may_have_executed(true),
        }
    }
}

/// Sends a request that has no reply, if it can go out at once. Returns whether it has; if not, it
/// never will.
pub(super) fn try_send<S: Service, C: Channels>(
    shared: &Shared<S, C>,
    request: S::Request,
) -> Result<bool, Error> {
    let name = request.name();
    if request.class() != Class::OneWay {
        return Err(Error::unexpected_reply(name).with_may_have_executed(false));
    }
    if pass(shared, &request, false) != Passed::No {
        return Ok(true);
    }
    let now = crate::runtime::Instant::now().into_std();
    let mut state = shared.lock();
    if let Err(reason) = state.lifecycle.admit() {
        drop(state);
        return Err(Error::closed::<S>(reason));
    }
    let ticket = state.session.call(request, None);
    if state.pump(now) {
        state.wake_driver();
    }
    let outcome = state.session.take(ticket);
    if outcome.is_none() {
        // It has no waker yet.
        let _ = state.abandon(ticket);
    }
    let reason = state.lifecycle.last_reason();
    drop(state);
    match outcome {
        None => Ok(false),
        Some(Ok(_)) => Ok(true),
        Some(Err(CallError::TooLarge)) => Err(Error::too_large(name)),
        Some(Err(_)) => Err(Error::closed::<S>(reason)),
    }
}

/// Sends a request for which no caller waits.
pub(super) fn send_detached<S: Service, C: Channels>(
    shared: &Shared<S, C>,
    epoch: Epoch,
    request: S::Request,
) {
    let now = crate::runtime::Instant::now().into_std();
    let mut state = shared.lock();
    state.session.call_detached(epoch, request);
    if state.pump(now) {
        state.wake_driver();
    }
}

/// A daemon that runs on the same processor has answered when the request is sent.
fn look_once<S: Service, C: Channels>(
    state: &mut State<S, C>,
    ticket: Ticket,
    now: Instant,
) -> Option<Result<Outcome<S>, CallError>> {
    if !state.spin.may_look_once() {
        return None;
    }
    if state.pump_responses(now) {
        state.wake_driver();
    }
    state.session.take(ticket)
}

impl<S: Service, C: Channels> Future for Call<'_, S, C> {
    type Output = Result<Outcome<S>, Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = &mut *self;
        match this.stage {
            Stage::Parked(ticket) => this.wait(ticket, cx),
            Stage::GaveWay(ticket) => {
                this.stage = Stage::Parked(ticket);
                match this.spin(ticket) {
                    Some(outcome) => Poll::Ready(this.finish(outcome)),
                    None => this.wait(ticket, cx),
                }
            }
            Stage::New(_) | Stage::Done => match std::mem::replace(&mut this.stage, Stage::Done) {
                Stage::New(operation) => this.submit(operation, cx),
                _ => Poll::Pending,
            },
        }
    }
}

/// A call whose reply is wanted. An async block in its place would move the reply once more.
#[derive(Debug)]
#[must_use = "a call does nothing until it is awaited"]
pub(super) struct Asking<'a, S: Service, C: Channels>(pub(super) Call<'a, S, C>);

impl<S: Service, C: Channels> Future for Asking<'_, S, C> {
    type Output = Result<S::Reply, Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Poll::Ready(match ready!(Pin::new(&mut self.0).poll(cx)) {
            Ok(Outcome::Reply(reply)) => Ok(reply),
            Ok(_) => Err(Error::unexpected_reply(self.0.name)),
            Err(error) => Err(error),
        })
    }
}

/// The caller went away.
impl<S: Service, C: Channels> Drop for Call<'_, S, C> {
    fn drop(&mut self) {
        let (Stage::GaveWay(ticket) | Stage::Parked(ticket)) = self.stage else { return };
        let mut state = self.shared.lock();
        let caller = state.abandon(ticket);
        let reader = self.reader.take().map(|reader| state.unsubscribe(reader));
        // The wakers are dropped after the lock is released.
        drop(state);
        drop((caller, reader));
    }
}
