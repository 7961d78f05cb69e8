//! The task that owns the HA socket for as long as there is a client.
//!
//! It also reads while idle, so it notices a close at once, and it discards the reply to a cancelled
//! order before it sends the next one.

mod history;
mod link;
mod queue;
mod roles;
mod socket;
mod witness;

use std::future::{Future, poll_fn};
use std::mem;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use quorate_codec::Backoff;
use quorate_codec::confd_ha::session::Answered;
use quorate_codec::confd_ha::{Answer, Order};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, Sleep, sleep};
use tracing::{debug, info};

use crate::builder::Options;
use crate::connect::{Outage, is_outage};
use crate::error::{Cause, Error};
use crate::stamp::Stamp;
use crate::timer::poll_timer;
use crate::{ErrorKind, Reconnect, UnknownReason};
use link::LinkState;
use queue::{InFlight, Queue};
use socket::End;
use witness::Witness;

pub(crate) use history::{Cursor, History, JoinCursor};
pub(crate) use link::Link;
pub(crate) use queue::{Command, JoinOptions, Pending};
pub(crate) use roles::{Confirmed, Joined, RoleCommand};
pub(crate) use socket::HaSocket;

/// An attempt to connect that lasts this long was not refused outright.
const REFUSAL_WINDOW: Duration = Duration::from_millis(250);

/// Sends orders on the HA socket, and reopens it when it closes.
///
/// ```text
/// Open ──► Diagnosing ──► Opening ──► Open      Diagnosing, Opening ──► Closed ──► Opening
/// ```
///
/// It ends when the last client is dropped.
pub(crate) struct Driver {
    options: Arc<Options>,
    commands: mpsc::UnboundedReceiver<Command>,
    state: watch::Sender<LinkState>,
    history: watch::Sender<History>,
    phase: Phase,
    /// The liveness connection, present while the HA socket is open.
    witness: Witness,
    queue: Queue,
    /// The order that awaits its reply.
    in_flight: Option<InFlight>,
    /// Callers that wait for a new socket.
    reconnects: Vec<oneshot::Sender<Result<(), Error>>>,
    backoff: Option<Backoff>,
    outage: Outage,
    timer: Option<Pin<Box<Sleep>>>,
}

enum Phase {
    Open(Box<HaSocket>),
    /// The socket has closed, and the cause is being determined.
    Diagnosing(Pin<Box<dyn Future<Output = Error> + Send>>),
    Opening(Opening),
    Closed {
        reason: Error,
        /// Whether `reason` has been returned to a caller. Later callers get "already closed".
        reported: bool,
    },
}

/// Opening a socket, now or after a pause.
struct Opening {
    pause: Option<Pin<Box<Sleep>>>,
    attempt: Attempt,
    /// Runs from the start of the attempt.
    refusal_window: Option<Pin<Box<Sleep>>>,
    /// Whether the backoff started this attempt. One that a caller requested is not retried.
    scheduled: bool,
}

type Attempt = Pin<Box<dyn Future<Output = Result<HaSocket, Error>> + Send>>;

impl Driver {
    /// Starts the task, on the current runtime.
    pub(crate) fn spawn(
        options: Arc<Options>,
        socket: HaSocket,
    ) -> (mpsc::UnboundedSender<Command>, Link) {
        let (sender, commands) = mpsc::unbounded_channel();
        let state = watch::Sender::new(LinkState::Open { last_loss: None });
        let history = watch::Sender::default();
        let link = Link::new(&state, &history);
        let mut driver = Self {
            backoff: options.reconnect.map(Reconnect::backoff),
            outage: Outage::default(),
            witness: Witness::open(&options),
            options,
            commands,
            state,
            history,
            phase: Phase::Open(Box::new(socket)),
            queue: Queue::default(),
            in_flight: None,
            reconnects: Vec::new(),
            timer: None,
        };
        tokio::spawn(async move { poll_fn(|cx| driver.poll(cx)).await });
        (sender, link)
    }

    /// Makes all possible progress. Ready once every client is dropped.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            while let Poll::Ready(command) = self.commands.poll_recv(cx) {
                match command {
                    Some(Command::Order(order)) => self.queue.push(order),
                    Some(Command::Reconnect(reply)) => self.reconnects.push(reply),
                    Some(Command::JoinEnded(time)) => self.join_ended(time),
                    Some(Command::Joined(joined, _recorded)) => {
                        self.history.send_modify(|history| history.joined(&joined));
                    }
                    None => return Poll::Ready(()),
                }
            }
            let progress = match &mut self.phase {
                Phase::Open(_) => self.poll_open(cx),
                Phase::Diagnosing(reason) => match reason.as_mut().poll(cx) {
                    Poll::Ready(reason) => {
                        self.reconnect_or_close(reason);
                        Poll::Ready(())
                    }
                    Poll::Pending => Poll::Pending,
                },
                Phase::Opening(_) => self.poll_opening(cx),
                Phase::Closed { .. } => self.poll_closed(),
            };
            if progress.is_pending() && self.poll_deadlines(cx).is_pending() {
                return Poll::Pending;
            }
        }
    }

    fn poll_open(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Phase::Open(socket) = &mut self.phase else { return Poll::Ready(()) };
        // Read before writing. If the socket has already closed, the next order can then fail as
        // not sent, instead of with an unknown outcome.
        match socket.poll_answer(cx) {
            Poll::Ready(Ok(answered)) => {
                if let Some(in_flight) = &self.in_flight {
                    self.record(&in_flight.order, |history| {
                        history.answered(&in_flight.order, &answered);
                    });
                }
                self.finish(Ok(Some(answered)));
                return Poll::Ready(());
            }
            Poll::Ready(Err(end)) => {
                self.socket_ended(end);
                return Poll::Ready(());
            }
            Poll::Pending => self.witness.poll(cx, &self.options, socket),
        }
        if let Some(in_flight) = &mut self.in_flight
            && in_flight.poll_cancelled(cx).is_ready()
        {
            self.history.send_modify(|history| history.abandoned(&in_flight.order));
        }
        if !self.reconnects.is_empty() {
            let is_abandoned = match &self.in_flight {
                Some(in_flight) => in_flight.is_abandoned(),
                None => socket.has_abandoned_join(),
            };
            if is_abandoned {
                debug!("no longer waiting for the outstanding reply");
                socket.fail_joins(&Cause::Replaced.into());
                self.history.send_modify(History::socket_ended);
                self.in_flight = None;
                self.open(None);
                return Poll::Ready(());
            }
            // The socket is usable, so there is nothing to reconnect.
            self.reconnected(&Ok(()));
        }
        let Phase::Open(socket) = &mut self.phase else { return Poll::Ready(()) };
        match socket.poll_flush(cx) {
            Poll::Ready(Ok(())) => {}
            Poll::Ready(Err(end)) => {
                self.socket_ended(end);
                return Poll::Ready(());
            }
            Poll::Pending => return Poll::Pending,
        }
        match &self.in_flight {
            // An order without a reply is complete once it is written.
            Some(in_flight) if in_flight.order.answer() == Answer::Nothing => {
                self.finish(Ok(None));
                Poll::Ready(())
            }
            Some(_) => Poll::Pending,
            None => self.poll_next_order(),
        }
    }

    /// Passes the next queued order to the socket, which must have none in flight.
    fn poll_next_order(&mut self) -> Poll<()> {
        let Phase::Open(socket) = &mut self.phase else { return Poll::Ready(()) };
        if socket.has_arrived() {
            // Read that first. The runtime is about to wake this task for it.
            return Poll::Pending;
        }
        let Some(mut pending) = self.queue.pop() else { return Poll::Pending };
        if pending.is_expired(Instant::now()) {
            pending.finish(Err(Cause::Expired.into()));
            return Poll::Ready(());
        }
        if pending.join.is_repetition && !self.history.borrow().is_repetition(&pending.order) {
            pending.finish(Err(Cause::Unconfirmed.into()));
            return Poll::Ready(());
        }
        match socket.begin(&mut pending) {
            Ok(()) => {
                self.record(&pending.order, |history| history.sent(&pending.order));
                self.in_flight = Some(InFlight::new(pending));
            }
            Err(End::TooLong(len)) => {
                let error = Error::too_long(pending.name, len);
                pending.finish(Err(error));
            }
            Err(end) => {
                self.in_flight = Some(InFlight::new(pending));
                self.socket_ended(end);
            }
        }
        Poll::Ready(())
    }

    /// Updates the history. A status query changes no role, so it wakes no watch unless it is overdue.
    fn record(&self, order: &Order, update: impl FnOnce(&mut History)) {
        self.history.send_if_modified(|history| {
            let was_overdue = history.is_overdue();
            update(history);
            was_overdue || !matches!(order, Order::Status)
        });
    }

    /// Records the result of a join, which its caller has received as an event.
    fn join_ended(&mut self, time: Stamp) {
        self.history.send_modify(|history| history.finished(time));
        let is_idle = self.in_flight.is_none()
            && self.history.borrow().join_results_after(Cursor::new(time)) == 0;
        if let (Phase::Open(socket), true) = (&mut self.phase, is_idle) {
            socket.delivered();
        }
    }

    /// Completes the order in flight.
    fn finish(&mut self, result: Result<Option<Answered>, Error>) {
        let Some(in_flight) = self.in_flight.take() else { return };
        match in_flight.pending {
            Some(pending) if !pending.reply.is_closed() => {
                pending.finish(result.map_err(Error::sent));
            }
            _ => info!(order = in_flight.name, ?result, "a cancelled command has completed"),
        }
    }

    /// Starts to determine why the socket closed.
    fn socket_ended(&mut self, end: End) {
        let placeholder = Phase::Diagnosing(Box::pin(std::future::pending()));
        let Phase::Open(socket) = mem::replace(&mut self.phase, placeholder) else {
            unreachable!("only an open socket can end");
        };
        let record = if end.is_by_peer() { History::closed_by_peer } else { History::socket_ended };
        self.history.send_modify(record);
        let uptime = socket.since.elapsed();
        debug!(?end, "HA socket closed");
        if let Some(backoff) = &mut self.backoff {
            backoff.lost_after(uptime);
        }
        let options = Arc::clone(&self.options);
        let witness = mem::replace(&mut self.witness, Witness::Absent);
        self.phase = Phase::Diagnosing(Box::pin(socket.diagnose(end, options, witness)));
    }

    /// Reconnects if the daemon stopped and reconnection is enabled. Closes the client otherwise.
    fn reconnect_or_close(&mut self, reason: Error) {
        info!(%reason, "HA socket lost");
        if reason.kind() == ErrorKind::Lost {
            self.history.send_modify(History::daemon_lost);
        }
        let pause = match &mut self.backoff {
            Some(backoff) if reason.kind() == ErrorKind::Lost => backoff.pause(),
            _ => None,
        };
        if let Some(pause) = pause {
            self.finish(Err(reason.clone()));
            self.state.send_replace(LinkState::Lost(reason));
            self.open(Some(pause));
        } else {
            let reported =
                self.in_flight.as_ref().is_some_and(|in_flight| !in_flight.is_abandoned());
            // A caller that gets the error can at once ask its watch for the reason.
            self.close(reason.clone(), reported);
            self.finish(Err(reason.closed()));
        }
    }

    /// Starts opening a socket: after the backoff's `pause`, or at once for a caller.
    fn open(&mut self, pause: Option<Duration>) {
        let options = Arc::clone(&self.options);
        self.phase = Phase::Opening(Opening {
            scheduled: pause.is_some(),
            pause: pause.map(|pause| Box::pin(sleep(pause))),
            attempt: Box::pin(async move { HaSocket::open(&options).await }),
            refusal_window: None,
        });
    }

    fn poll_opening(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Phase::Opening(opening) = &mut self.phase else { return Poll::Ready(()) };
        if !self.reconnects.is_empty() {
            // An explicit reconnect skips the backoff.
            opening.pause = None;
        }
        if let Some(pause) = &mut opening.pause {
            std::task::ready!(pause.as_mut().poll(cx));
            opening.pause = None;
        }
        let Poll::Ready(opened) = opening.attempt.as_mut().poll(cx) else {
            let window =
                opening.refusal_window.get_or_insert_with(|| Box::pin(sleep(REFUSAL_WINDOW)));
            if window.as_mut().poll(cx).is_ready()
                && self.history.borrow().outage() == Some(UnknownReason::NotListening)
            {
                self.explain_outage(UnknownReason::Disconnected);
            }
            return Poll::Pending;
        };
        match opened {
            Ok(socket) => {
                self.phase = Phase::Open(Box::new(socket));
                self.outage = Outage::default();
                self.witness = Witness::open(&self.options);
                self.history.send_modify(History::socket_opened);
                self.state.send_if_modified(LinkState::reopen);
                self.reconnected(&Ok(()));
            }
            Err(error) => {
                let scheduled = opening.scheduled;
                let asked = !self.reconnects.is_empty();
                self.reconnected(&Err(error.clone()));
                let pause = match &mut self.backoff {
                    Some(backoff) if scheduled && is_outage(&error) => backoff.pause(),
                    _ => None,
                };
                match pause {
                    Some(_) => {
                        self.outage.log(&error);
                        self.explain_outage(self.reason_to_retry(&error));
                        self.open(pause);
                    }
                    None => self.close(error, asked),
                }
            }
        }
        Poll::Ready(())
    }

    fn reason_to_retry(&self, error: &Error) -> UnknownReason {
        if self.history.borrow().shows_stop(error) {
            UnknownReason::NotListening
        } else if error.is_timeout() {
            UnknownReason::Unresponsive
        } else {
            UnknownReason::Disconnected
        }
    }

    fn explain_outage(&self, reason: UnknownReason) {
        self.history.send_if_modified(|history| history.explain_outage(reason));
    }

    /// Closes the client until a caller reconnects.
    fn close(&mut self, reason: Error, reported: bool) {
        self.explain_outage(match reason.kind() {
            ErrorKind::Evicted => UnknownReason::Evicted,
            _ => UnknownReason::Closed,
        });
        self.state.send_replace(LinkState::Closed(reason.clone().closed()));
        self.phase = Phase::Closed { reason, reported };
    }

    fn poll_closed(&mut self) -> Poll<()> {
        let Phase::Closed { reason, reported } = &mut self.phase else { return Poll::Ready(()) };
        while let Some(pending) = self.queue.pop() {
            let error = if *reported {
                Cause::AlreadyClosed(reason.clone()).into()
            } else {
                reason.clone()
            };
            *reported = true;
            pending.finish(Err(error.closed()));
        }
        if self.reconnects.is_empty() {
            return Poll::Pending;
        }
        self.open(None);
        Poll::Ready(())
    }

    fn reconnected(&mut self, result: &Result<(), Error>) {
        for reply in self.reconnects.drain(..) {
            // Ignored if the receiver was dropped.
            let _ = reply.send(result.clone());
        }
    }

    /// Fails the orders whose deadline has passed, unless unread data may hold the reply.
    fn poll_deadlines(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let sent = self.in_flight.as_ref().and_then(InFlight::deadline);
        let Some(deadline) = sent.into_iter().chain(self.queue.deadline()).min() else {
            return Poll::Pending;
        };
        std::task::ready!(poll_timer(&mut self.timer, deadline, cx));
        if matches!(&self.phase, Phase::Open(socket) if socket.has_arrived()) {
            // Read that first. The runtime is about to wake this task for it.
            return Poll::Pending;
        }
        let now = Instant::now();
        if let Some(pending) = self.in_flight.as_mut().and_then(|order| order.take_expired(now)) {
            if matches!(self.phase, Phase::Open(_)) {
                self.history.send_modify(|history| history.timed_out(&pending.order));
            }
            let error = Error::from(Cause::OrderTimeout(pending.name)).sent();
            pending.finish(Err(error));
        }
        let busy = self.in_flight.as_ref().map(|in_flight| in_flight.name);
        self.queue.expire(now, |_| match busy {
            Some(other) => Cause::Busy(other).into(),
            None => Cause::Disconnected(self.options.endpoint.clone()).into(),
        });
        Poll::Ready(())
    }
}
