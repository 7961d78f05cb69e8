//! The task that connects a replica's [`Core`] to its group, its handles, its daemon and the clock.
//!
//! The program's own code may take any time, so it runs on a blocking thread, in batches. The group is
//! not polled during a batch, which is the backpressure for a slow state machine. Deadlines still fire.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::hash::{BuildHasher, RandomState};
use std::num::NonZeroU32;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, UNIX_EPOCH};

use futures_core::Stream;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, Sleep, sleep};

use super::daemon::Daemon;
use super::watch::Publisher;
use super::{Cause, Core, Deadlines, Request, StateMachine, Status, VERSION};
use crate::view::{Event, Group};

/// How many events or orders are handled before other tasks get their turn.
const BUDGET: usize = 256;

/// How long local reads run before the group gets its turn.
const READ_SLICE: Duration = Duration::from_millis(1);

const LEFT: &str = "it has left the group";
const PANICKED: &str = "the state machine panicked";

pub(super) enum Order<M: StateMachine> {
    Request(Request<M>),
    ReadLocal(Request<M>),
    Leave,
}

pub(super) struct Task<M: StateMachine> {
    publisher: Publisher,
    inbox: Inbox<M>,
    is_leaving: bool,
    nodes: Option<NonZeroU32>,
    /// From the first view of a connection until it is lost.
    daemon: Option<Daemon>,
}

/// Everything that moves to a blocking thread for a batch, and back.
struct Worker<M: StateMachine> {
    group: Group,
    core: Core<M>,
    /// The events of the next batch.
    events: Vec<Event>,
    local_reads: VecDeque<Request<M>>,
}

/// The orders of the handles, and their deadlines.
struct Inbox<M: StateMachine> {
    receiver: mpsc::UnboundedReceiver<Order<M>>,
    /// Received, and not yet given to the worker.
    orders: Vec<Order<M>>,
    /// Whether the last handle has been dropped.
    is_closed: bool,
    deadlines: Deadlines<M>,
    timer: Pin<Box<Sleep>>,
}

impl<M: StateMachine> Task<M> {
    pub(super) fn new(
        nodes: Option<NonZeroU32>,
        receiver: mpsc::UnboundedReceiver<Order<M>>,
        publisher: Publisher,
    ) -> Self {
        let inbox = Inbox {
            receiver,
            orders: Vec::new(),
            is_closed: false,
            deadlines: Deadlines::default(),
            timer: Box::pin(sleep(Duration::ZERO)),
        };
        Self { publisher, inbox, is_leaving: false, nodes, daemon: None }
    }

    pub(super) async fn run(mut self, mut group: Group, machine: M) {
        group.protocol.set_version(VERSION);
        let core = Core::new(machine, RandomState::new().hash_one(group.address()));
        let mut worker =
            Box::new(Worker { group, core, events: Vec::new(), local_reads: VecDeque::new() });
        loop {
            poll_fn(|cx| self.poll(&mut worker, cx)).await;
            if worker.core.is_stopped() {
                return self.leave(worker).await;
            }
            let Some(returned) = self.run_batch(worker).await else { return };
            worker = returned;
        }
    }

    /// Runs the worker's batch on a blocking thread, while still timing out calls. Returns `None` if
    /// the runtime shuts down.
    async fn run_batch(&mut self, worker: Box<Worker<M>>) -> Option<Box<Worker<M>>> {
        let mut job = spawn_blocking(move || worker.run_batch());
        poll_fn(|cx| {
            let finished = Pin::new(&mut job).poll(cx);
            if finished.is_pending() {
                self.inbox.poll(&self.publisher, cx);
            }
            finished.map(Result::ok)
        })
        .await
    }

    /// Leaves the group, even on error. Meanwhile the stopped core refuses each call.
    async fn leave(mut self, worker: Box<Worker<M>>) {
        let Worker { group, mut core, local_reads, .. } = *worker;
        local_reads.into_iter().for_each(|request| core.submit(request));
        let mut leave = Box::pin(group.leave());
        poll_fn(move |cx| {
            self.inbox.poll(&self.publisher, cx);
            for order in self.inbox.orders.drain(..) {
                if let Order::Request(request) | Order::ReadLocal(request) = order {
                    core.submit(request);
                }
            }
            leave.as_mut().poll(cx).map(drop)
        })
        .await;
    }

    /// Does all non-blocking work. Returns `Ready` if there is a batch to run, or if the replica has
    /// stopped.
    fn poll(&mut self, worker: &mut Worker<M>, cx: &mut Context<'_>) -> Poll<()> {
        worker.group.protocol.set_time(UNIX_EPOCH.elapsed().unwrap_or_default());
        self.take_orders(worker, cx);
        if (0..BUDGET).all(|_| self.step(worker, cx)) {
            cx.waker().wake_by_ref();
        }
        let is_idle = || worker.local_reads.is_empty() && worker.core.is_idle();
        if self.is_leaving && !worker.core.is_stopped() && is_idle() {
            worker.core.stop(LEFT.into());
        }
        self.publisher.publish(worker.core.state(&worker.group.protocol));
        if worker.has_batch() || worker.core.is_stopped() { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Takes the orders before anything is sent, so that their commands share frames.
    fn take_orders(&mut self, worker: &mut Worker<M>, cx: &mut Context<'_>) {
        self.inbox.poll(&self.publisher, cx);
        for order in self.inbox.orders.drain(..) {
            match order {
                Order::Request(request) | Order::ReadLocal(request) if self.is_leaving => {
                    request.refuse(Cause::NotServing(Status::Stopped(LEFT.into())));
                }
                Order::Request(request) => worker.core.submit(request),
                Order::ReadLocal(request) => worker.local_reads.push_back(request),
                Order::Leave => self.is_leaving = true,
            }
        }
        self.is_leaving |= self.inbox.is_closed;
    }

    /// Handles one input. Returns whether there may be more before the next batch.
    fn step(&mut self, worker: &mut Worker<M>, cx: &mut Context<'_>) -> bool {
        if worker.core.is_stopped() {
            return false;
        }
        worker.core.flush(&mut worker.group.protocol);
        match Pin::new(&mut worker.group).poll_next(cx) {
            Poll::Ready(Some(Ok(event))) => self.handle_event(worker, event),
            Poll::Ready(Some(Err(error))) => {
                worker.core.stop(error.to_string());
                self.publisher.set_error(error);
                false
            }
            Poll::Ready(None) => {
                worker.core.stop(LEFT.into());
                false
            }
            Poll::Pending => {
                self.poll_census(worker, cx) || worker.core.flush(&mut worker.group.protocol)
            }
        }
    }

    /// Handles an event, or adds it to the batch. Returns whether the group may be polled again first.
    fn handle_event(&mut self, worker: &mut Worker<M>, event: Event) -> bool {
        match &event {
            Event::View(_) => match (&mut self.daemon, worker.group.daemon()) {
                (Some(daemon), _) => daemon.view_began(),
                (None, Some((options, has_votes))) => {
                    self.daemon = Some(Daemon::spawn(options, has_votes, self.nodes));
                }
                // The connection has ended, and with it the view.
                (None, None) => {}
            },
            Event::Disconnected(error) => {
                self.daemon = None;
                self.publisher.set_error(error.clone());
            }
            _ => {}
        }
        if worker.events.is_empty() && !worker.core.may_block(&event) {
            worker.core.handle_event(event, &mut worker.group.protocol);
            return true;
        }
        let may_defer = worker.core.may_defer(&event);
        worker.events.push(event);
        may_defer
    }

    /// Returns whether there was a new census.
    fn poll_census(&mut self, worker: &mut Worker<M>, cx: &mut Context<'_>) -> bool {
        let needs_polling = worker.core.needs_polling();
        let Some(census) = self.daemon.as_mut().and_then(|daemon| daemon.poll(needs_polling, cx))
        else {
            return false;
        };
        worker.core.handle_census(census, Instant::now().into_std(), &mut worker.group.protocol);
        true
    }
}

impl<M: StateMachine> Worker<M> {
    fn has_batch(&self) -> bool {
        !self.events.is_empty() || !self.local_reads.is_empty()
    }

    /// Runs the program's code: for all deferred events, and then for some local reads.
    fn run_batch(mut self: Box<Self>) -> Box<Self> {
        let handle_events = AssertUnwindSafe(|| {
            for event in self.events.drain(..) {
                self.core.handle_event(event, &mut self.group.protocol);
            }
        });
        if catch_unwind(handle_events).is_err() {
            self.core.stop(PANICKED.into());
        }
        let start = std::time::Instant::now();
        while !self.core.is_stopped() {
            let Some(request) = self.local_reads.pop_front() else { break };
            request.complete(&self.core.machine);
            if start.elapsed() >= READ_SLICE {
                break;
            }
        }
        self
    }
}

impl<M: StateMachine> Inbox<M> {
    /// Receives a limited number of orders, and fails those whose deadlines have passed.
    fn poll(&mut self, publisher: &Publisher, cx: &mut Context<'_>) {
        // Draining the channel could exhaust the task's cooperative budget, and starve the group.
        // The second poll usually finds the channel empty, and registers the waker.
        if self.receive(cx) && self.receive(cx) {
            cx.waker().wake_by_ref();
        }
        while let Some(deadline) = self.deadlines.poll_timeout() {
            if self.timer.deadline() != deadline.into() {
                self.timer.as_mut().reset(deadline.into());
            }
            if self.timer.as_mut().poll(cx).is_pending() {
                return;
            }
            self.deadlines.handle_timeout(Instant::now().into_std(), &publisher.status());
            // Calls that time out during a long batch must not pile up.
            self.orders.retain(|order| order.request().is_none_or(Request::is_awaited));
        }
    }

    /// Returns whether there were any orders.
    fn receive(&mut self, cx: &mut Context<'_>) -> bool {
        let Poll::Ready(count) = self.receiver.poll_recv_many(cx, &mut self.orders, BUDGET) else {
            return false;
        };
        for request in self.orders.iter().rev().take(count).filter_map(Order::request) {
            self.deadlines.insert(request);
        }
        self.is_closed = count == 0;
        count > 0
    }
}

impl<M: StateMachine> Order<M> {
    fn request(&self) -> Option<&Request<M>> {
        match self {
            Self::Request(request) | Self::ReadLocal(request) => Some(request),
            Self::Leave => None,
        }
    }
}
