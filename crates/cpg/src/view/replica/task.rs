//! The task that connects a replica's [`Core`] to its group, its handles, votequorum and the clock.

use std::future::poll_fn;
use std::hash::{BuildHasher, RandomState};
use std::num::NonZeroU32;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_core::Stream;
use qbipc::engine::Client;
use quorate_codec::qb::service::Service;
use quorate_codec::votequorum::getinfo::GetInfo;
use quorate_codec::votequorum::{self, Votequorum};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, Sleep, sleep};

use super::core::Query;
use super::{Cause, Core, Request, StateMachine, Status, Votes};
use crate::view::builder::sibling;
use crate::view::connection::Pending;
use crate::view::{Event, Group};
use crate::{ConnectOptions, Error};

/// How many events or orders are handled before other tasks get their turn.
const BUDGET: usize = 256;

/// How often a view that lacks nodes checks whether the expected votes were lowered.
const VOTES_INTERVAL: Duration = Duration::from_secs(1);

pub(super) enum Order<M: StateMachine> {
    Request(Request<M>),
    ReadLocal(Query<M>),
    Leave,
}

pub(super) struct Task<M: StateMachine> {
    /// Dropped first, so that the callers of a task that panics find the reason.
    status: Publisher,
    group: Group,
    core: Core<M>,
    nodes: Option<NonZeroU32>,
    votes: Option<Pending<Votes>>,
    timer: Pin<Box<Sleep>>,
    leaving: bool,
    orders: Vec<Order<M>>,
    inbox: mpsc::UnboundedReceiver<Order<M>>,
}

impl<M: StateMachine> Task<M> {
    pub(super) fn new(
        group: Group,
        machine: M,
        nodes: Option<NonZeroU32>,
        inbox: mpsc::UnboundedReceiver<Order<M>>,
        status: watch::Sender<Status>,
    ) -> Self {
        let core = Core::new(machine, RandomState::new().hash_one(group.address()));
        let (timer, status) = (Box::pin(sleep(Duration::ZERO)), Publisher(status));
        Self {
            group,
            core,
            nodes,
            votes: None,
            timer,
            leaving: false,
            orders: Vec::new(),
            inbox,
            status,
        }
    }

    pub(super) async fn run(mut self) {
        poll_fn(|cx| self.poll(cx)).await;
        let Self { group, mut core, mut inbox, .. } = self;
        let mut leave = Box::pin(group.leave());
        // It leaves even on error. Meanwhile the stopped core refuses each call.
        poll_fn(|cx| {
            while let Poll::Ready(Some(order)) = inbox.poll_recv(cx) {
                if let Order::Request(request) = order {
                    core.submit(request);
                }
            }
            leave.as_mut().poll(cx).map(drop)
        })
        .await;
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.take_orders(cx);
        if (0..BUDGET).all(|_| self.step(cx)) {
            cx.waker().wake_by_ref();
        }
        if self.leaving && self.core.is_idle() && !self.core.is_stopped() {
            self.core.stop(LEFT.into());
        }
        self.status.set(self.core.status(&self.group.protocol));
        if self.core.is_stopped() { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Takes all orders before anything is sent, so that their commands share frames.
    fn take_orders(&mut self, cx: &mut Context<'_>) {
        while let Poll::Ready(count) = self.inbox.poll_recv_many(cx, &mut self.orders, BUDGET) {
            if count == 0 {
                self.leaving = true;
                return;
            }
            for order in self.orders.drain(..) {
                match order {
                    Order::Request(request) if self.leaving => {
                        request.refuse(Cause::NotServing(Status::Stopped(LEFT.into())));
                    }
                    Order::Request(request) => self.core.submit(request),
                    Order::ReadLocal(query) => query(&self.core.machine),
                    Order::Leave => self.leaving = true,
                }
            }
        }
    }

    /// Handles one input. Returns whether there may be more.
    fn step(&mut self, cx: &mut Context<'_>) -> bool {
        if self.core.is_stopped() {
            return false;
        }
        self.core.flush(&mut self.group.protocol);
        match Pin::new(&mut self.group).poll_next(cx) {
            Poll::Ready(Some(Ok(event))) => self.handle_event(event),
            Poll::Ready(Some(Err(error))) => self.core.stop(error.to_string()),
            Poll::Ready(None) => self.core.stop(LEFT.into()),
            Poll::Pending => {
                return self.poll_votes(cx)
                    || self.poll_deadline(cx)
                    || self.core.flush(&mut self.group.protocol);
            }
        }
        true
    }

    fn handle_event(&mut self, event: Event) {
        let begins = matches!(event, Event::View(_));
        if matches!(event, Event::Ended) {
            self.votes = None;
        }
        self.core.handle_event(event, &mut self.group.protocol);
        if begins {
            let known = self.nodes.map(|nodes| Votes { own: 1, expected: nodes.get() });
            self.votes = Some(match self.group.voting_daemon().filter(|_| known.is_none()) {
                Some(daemon) => Pending::new(read_votes(daemon, None)),
                None => Pending::new(async move { Ok(known.unwrap_or_default()) }),
            });
        }
    }

    fn poll_votes(&mut self, cx: &mut Context<'_>) -> bool {
        let blocking = self.core.blocking_votes();
        if blocking.is_some() && self.votes.is_none() && self.nodes.is_none() {
            self.votes = self.group.voting_daemon().map(|daemon| {
                Pending::new(async move {
                    sleep(VOTES_INTERVAL).await;
                    read_votes(daemon, blocking).await
                })
            });
        }
        let Some(Poll::Ready(votes)) = self.votes.as_mut().map(|votes| votes.poll(cx)) else {
            return false;
        };
        self.votes = None;
        // A majority of voters can serve without knowing the votes.
        let votes = votes.ok().or(blocking).unwrap_or_default();
        self.core.handle_votes(votes, &mut self.group.protocol);
        true
    }

    fn poll_deadline(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(deadline) = self.core.poll_timeout() else { return false };
        if self.timer.deadline() != deadline.into() {
            self.timer.as_mut().reset(deadline.into());
        }
        let is_due = self.timer.as_mut().poll(cx).is_ready();
        if is_due {
            self.core.handle_timeout(Instant::now().into_std(), &self.group.protocol);
        }
        is_due
    }
}

const LEFT: &str = "it has left the group";

/// Reads the votes of the node and of all nodes, as soon as they differ from `known`.
async fn read_votes(cpg: ConnectOptions, known: Option<Votes>) -> Result<Votes, Error> {
    let options = sibling(&cpg, Votequorum::NAME).max_msg_size(Votequorum::MAX_MSG_SIZE);
    let client = Client::<Votequorum>::builder().connect_options(options).connect().await?;
    loop {
        let request = votequorum::Request::GetInfo(GetInfo { node: None });
        let votequorum::Reply::GetInfo(info) = client.call(request).await? else {
            return Err(Error::unexpected_reply("GETINFO"));
        };
        let expected = info.highest_expected.saturating_sub(info.qdevice_votes);
        let votes = Votes { own: info.votes, expected };
        if known != Some(votes) {
            return Ok(votes);
        }
        sleep(VOTES_INTERVAL).await;
    }
}

/// Publishes the status, and leaves [`Status::Stopped`] however the task ends.
struct Publisher(watch::Sender<Status>);

impl Publisher {
    fn set(&self, status: Status) {
        if *self.0.borrow() != status {
            self.0.send_replace(status);
        }
    }
}

impl Drop for Publisher {
    fn drop(&mut self) {
        if !matches!(*self.0.borrow(), Status::Stopped(_)) {
            self.set(Status::Stopped(
                "the state machine panicked, or the runtime shut down".into(),
            ));
        }
    }
}
