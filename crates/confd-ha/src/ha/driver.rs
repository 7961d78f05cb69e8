use std::future::{Future, poll_fn};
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

use super::ending::End;
use super::in_flight::InFlight;
use super::queue::Queue;
use super::witness::Witness;
use super::{Command, HaSocket, Link, LinkState};
use crate::error::{Cause, Error};
use crate::options::Options;
use crate::timer::poll_timer;
use crate::{ErrorKind, Reconnect};

/// The task that owns an HA socket, and opens another in its place.
///
/// ```text
/// Open ──► Judging ──► Opening ──► Open      Judging, Opening ──► Closed ──► Opening
/// ```
///
/// It ends when the last client is dropped.
pub(crate) struct Driver {
    options: Arc<Options>,
    commands: mpsc::UnboundedReceiver<Command>,
    state: watch::Sender<LinkState>,
    phase: Phase,
    /// Beside the HA socket while that is open.
    witness: Witness,
    queue: Queue,
    /// The order that was sent last, until it is answered.
    in_flight: Option<InFlight>,
    /// Callers that wait for a new socket.
    reconnects: Vec<oneshot::Sender<Result<(), Error>>>,
    backoff: Option<Backoff>,
    timer: Option<Pin<Box<Sleep>>>,
}

enum Phase {
    Open(Box<HaSocket>),
    /// The socket has ended; why is being found out.
    Judging(Pin<Box<dyn Future<Output = Error> + Send>>),
    Opening(Opening),
    Closed {
        reason: Error,
        /// Whether a caller got the reason itself.
        told: bool,
    },
}

/// Opening a socket, now or after a pause.
struct Opening {
    pause: Option<Pin<Box<Sleep>>>,
    attempt: Attempt,
    /// Whether it was the schedule that asked for it, not a caller alone.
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
        let (state, link) = Link::new();
        let mut driver = Self {
            backoff: options.reconnect.map(Reconnect::backoff),
            witness: Witness::open(&options),
            options,
            commands,
            state,
            phase: Phase::Open(Box::new(socket)),
            queue: Queue::default(),
            in_flight: None,
            reconnects: Vec::new(),
            timer: None,
        };
        tokio::spawn(async move { poll_fn(|cx| driver.poll(cx)).await });
        (sender, link)
    }

    /// Does all that can be done now; ready when there are no more clients.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            while let Poll::Ready(command) = self.commands.poll_recv(cx) {
                match command {
                    Some(Command::Order(order)) => self.queue.push(order),
                    Some(Command::Reconnect(reply)) => self.reconnects.push(reply),
                    None => return Poll::Ready(()),
                }
            }
            let stepped = match &mut self.phase {
                Phase::Open(_) => self.poll_open(cx),
                Phase::Judging(reason) => match reason.as_mut().poll(cx) {
                    Poll::Ready(reason) => {
                        self.lose(reason);
                        Poll::Ready(())
                    }
                    Poll::Pending => Poll::Pending,
                },
                Phase::Opening(_) => self.poll_opening(cx),
                Phase::Closed { .. } => self.poll_closed(),
            };
            if stepped.is_pending() && self.poll_deadlines(cx).is_pending() {
                return Poll::Pending;
            }
        }
    }

    fn poll_open(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Phase::Open(socket) = &mut self.phase else { return Poll::Ready(()) };
        // What has arrived comes first: an answer that is owed, or an end, so that the next order is
        // certainly not obeyed.
        match socket.poll_answer(cx) {
            Poll::Ready(Ok(answered)) => {
                self.finish(Ok(Some(answered)));
                return Poll::Ready(());
            }
            Poll::Ready(Err(end)) => {
                self.end(end);
                return Poll::Ready(());
            }
            Poll::Pending => self.witness.poll(cx, &self.options),
        }
        if !self.reconnects.is_empty() {
            if self.in_flight.as_ref().is_some_and(InFlight::is_given_up) {
                debug!("no longer waiting for the outstanding reply");
                self.in_flight = None;
                self.open(None);
                return Poll::Ready(());
            }
            // This socket is the one that is wanted, whether it is busy or not.
            self.reconnected(&Ok(()));
        }
        let Phase::Open(socket) = &mut self.phase else { return Poll::Ready(()) };
        match socket.poll_flush(cx) {
            Poll::Ready(Ok(())) => {}
            Poll::Ready(Err(end)) => {
                self.end(end);
                return Poll::Ready(());
            }
            Poll::Pending => return Poll::Pending,
        }
        match &self.in_flight {
            Some(InFlight { answer: Answer::Nothing, .. }) => {
                self.finish(Ok(None));
                return Poll::Ready(());
            }
            Some(_) => return Poll::Pending,
            None => {}
        }
        let Phase::Open(socket) = &mut self.phase else { return Poll::Ready(()) };
        if socket.has_arrived() {
            // The runtime is about to report it, which wakes this task.
            return Poll::Pending;
        }
        let Some(pending) = self.queue.pop() else { return Poll::Pending };
        match socket.begin(&pending.order) {
            Ok(()) => {
                if matches!(pending.order, Order::BeSecondary(_) | Order::BeRelay) {
                    // No event reports that it is obeyed, or fails: see `Link::role_doubted`.
                    self.state.send_replace(LinkState::Open);
                }
                self.in_flight = Some(InFlight::new(pending));
            }
            Err(End::TooLong(len)) => {
                let error = Error::too_long(pending.name, len);
                pending.finish(Err(error));
            }
            Err(end) => {
                self.in_flight = Some(InFlight::new(pending));
                self.end(end);
            }
        }
        Poll::Ready(())
    }

    /// The order in flight has ended.
    fn finish(&mut self, result: Result<Option<Answered>, Error>) {
        let Some(in_flight) = self.in_flight.take() else { return };
        match in_flight.pending {
            Some(pending) if !pending.reply.is_closed() => {
                pending.finish(result.map_err(Error::sent));
            }
            _ => info!(order = in_flight.name, ?result, "a cancelled command has completed"),
        }
    }

    /// The socket has ended.
    fn end(&mut self, end: End) {
        let Phase::Open(socket) = &self.phase else { return };
        let (answered, lasted) = (socket.answered, socket.since.elapsed());
        debug!(?end, "HA socket closed");
        if let Some(backoff) = &mut self.backoff {
            backoff.lost_after(lasted);
        }
        let options = Arc::clone(&self.options);
        let witness = std::mem::replace(&mut self.witness, Witness::Absent);
        self.phase = Phase::Judging(Box::pin(end.reason(options, witness, answered)));
    }

    /// Why the socket ended is known. One whose daemon went away is opened again, if that was asked for.
    fn lose(&mut self, reason: Error) {
        info!(%reason, "HA socket lost");
        let pause = match &mut self.backoff {
            Some(backoff) if reason.kind() == ErrorKind::Lost => backoff.pause(),
            _ => None,
        };
        if let Some(pause) = pause {
            self.finish(Err(reason.clone()));
            self.state.send_replace(LinkState::Lost(reason));
            self.open(Some(pause));
        } else {
            let told = self.in_flight.as_ref().is_some_and(|in_flight| !in_flight.is_given_up());
            self.finish(Err(reason.clone().over()));
            self.close(reason, told);
        }
    }

    /// Opens a socket: after a pause if it is the schedule that asks for it, at once for a caller.
    fn open(&mut self, pause: Option<Duration>) {
        let options = Arc::clone(&self.options);
        self.phase = Phase::Opening(Opening {
            scheduled: pause.is_some(),
            pause: pause.map(|pause| Box::pin(sleep(pause))),
            attempt: Box::pin(async move { HaSocket::open(&options).await }),
        });
    }

    fn poll_opening(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Phase::Opening(opening) = &mut self.phase else { return Poll::Ready(()) };
        if !self.reconnects.is_empty() {
            // A caller does not wait for the schedule.
            opening.pause = None;
        }
        if let Some(pause) = &mut opening.pause {
            std::task::ready!(pause.as_mut().poll(cx));
            opening.pause = None;
        }
        match std::task::ready!(opening.attempt.as_mut().poll(cx)) {
            Ok(socket) => {
                self.phase = Phase::Open(Box::new(socket));
                self.witness = Witness::open(&self.options);
                self.state.send_replace(LinkState::Open);
                self.reconnected(&Ok(()));
            }
            Err(error) => {
                let scheduled = opening.scheduled;
                debug!(%error, "no HA socket yet");
                let asked = !self.reconnects.is_empty();
                self.reconnected(&Err(error.clone()));
                let pause = match &mut self.backoff {
                    Some(backoff) if scheduled && error.is_retryable() => backoff.pause(),
                    _ => None,
                };
                match pause {
                    Some(_) => self.open(pause),
                    None => self.close(error, asked),
                }
            }
        }
        Poll::Ready(())
    }

    /// There is no socket until a caller reconnects.
    fn close(&mut self, reason: Error, told: bool) {
        self.state.send_replace(LinkState::Closed(reason.clone().over()));
        self.phase = Phase::Closed { reason, told };
    }

    fn poll_closed(&mut self) -> Poll<()> {
        let Phase::Closed { reason, told } = &mut self.phase else { return Poll::Ready(()) };
        while let Some(pending) = self.queue.pop() {
            let error =
                if *told { Cause::AlreadyClosed(reason.clone()).into() } else { reason.clone() };
            *told = true;
            pending.finish(Err(error.over()));
        }
        if self.reconnects.is_empty() {
            return Poll::Pending;
        }
        self.open(None);
        Poll::Ready(())
    }

    fn reconnected(&mut self, result: &Result<(), Error>) {
        for reply in self.reconnects.drain(..) {
            let _gone = reply.send(result.clone());
        }
    }

    /// Fails the orders whose deadline has passed. What has arrived is read before that is judged: it
    /// may be the answer.
    fn poll_deadlines(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let sent = self.in_flight.as_ref().and_then(InFlight::deadline);
        let Some(deadline) = sent.into_iter().chain(self.queue.deadline()).min() else {
            return Poll::Pending;
        };
        std::task::ready!(poll_timer(&mut self.timer, deadline, cx));
        if matches!(&self.phase, Phase::Open(socket) if socket.has_arrived()) {
            // The runtime is about to report it, which wakes this task.
            return Poll::Pending;
        }
        let now = Instant::now();
        if let Some(in_flight) = &mut self.in_flight {
            in_flight.expire(now);
        }
        let busy = self.in_flight.as_ref().map(|in_flight| in_flight.name);
        self.queue.expire(now, |_| match busy {
            Some(other) => Cause::Busy(other).into(),
            None => Cause::Disconnected(self.options.endpoint.clone()).into(),
        });
        Poll::Ready(())
    }
}
