use std::collections::VecDeque;

use quorate_codec::confd_ha::Order;
use quorate_codec::confd_ha::session::Answered;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::Error;

/// What a client asks of the task that owns its HA socket.
#[derive(Debug)]
pub(crate) enum Command {
    Order(Pending),
    /// Open a new socket in place of one that is closed or owes an answer.
    Reconnect(oneshot::Sender<Result<(), Error>>),
}

/// An order on its way, and the caller that waits for it.
#[derive(Debug)]
pub(crate) struct Pending {
    pub(crate) order: Order,
    pub(crate) name: &'static str,
    pub(crate) deadline: Option<Instant>,
    /// Closed if the caller went away.
    pub(crate) reply: oneshot::Sender<Result<Option<Answered>, Error>>,
}

impl Pending {
    pub(super) fn finish(self, result: Result<Option<Answered>, Error>) {
        // Without effect if the caller went away.
        let _gone = self.reply.send(result);
    }

    fn is_late(&self, now: Instant) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= now)
    }
}

/// The orders that were not sent yet, oldest first.
#[derive(Debug, Default)]
pub(super) struct Queue {
    orders: VecDeque<Pending>,
}

impl Queue {
    /// Adds an order, and forgets those whose callers went away.
    pub(super) fn push(&mut self, order: Pending) {
        self.orders.retain(|order| !order.reply.is_closed());
        self.orders.push_back(order);
    }

    /// Takes the oldest order whose caller still waits.
    pub(super) fn pop(&mut self) -> Option<Pending> {
        loop {
            let order = self.orders.pop_front()?;
            if !order.reply.is_closed() {
                return Some(order);
            }
        }
    }

    /// The earliest deadline.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.orders.iter().filter_map(|order| order.deadline).min()
    }

    /// Fails the orders whose deadline has passed.
    pub(super) fn expire(&mut self, now: Instant, error: impl Fn(&Pending) -> Error) {
        for _ in 0..self.orders.len() {
            let Some(order) = self.orders.pop_front() else { return };
            if order.is_late(now) {
                let error = error(&order);
                order.finish(Err(error));
            } else {
                self.orders.push_back(order);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    type Reply = oneshot::Receiver<Result<Option<Answered>, Error>>;

    fn pending(name: &'static str, deadline: Option<Instant>) -> (Pending, Reply) {
        let (reply, receiver) = oneshot::channel();
        (Pending { order: Order::Status, name, deadline, reply }, receiver)
    }

    #[test]
    fn orders_of_callers_that_went_away_are_not_kept() {
        let mut queue = Queue::default();
        for _ in 0..1000 {
            queue.push(pending("gone", None).0);
        }
        assert_eq!(queue.orders.len(), 1);
        let (kept, _receiver) = pending("kept", None);
        queue.push(kept);
        assert_eq!(queue.pop().unwrap().name, "kept");
        assert!(queue.pop().is_none());
    }

    #[test]
    fn late_orders_fail_and_the_others_keep_their_order() {
        let now = Instant::now();
        let second = Duration::from_secs(1);
        let mut queue = Queue::default();
        let mut replies = Vec::new();
        for (name, deadline) in
            [("a", None), ("b", Some(now)), ("c", Some(now + second)), ("d", Some(now))]
        {
            let (order, reply) = pending(name, deadline);
            queue.push(order);
            replies.push(reply);
        }
        assert_eq!(queue.deadline(), Some(now));
        queue.expire(now, |order| crate::error::Cause::Busy(order.name).into());
        assert_eq!(queue.deadline(), Some(now + second));
        let left: Vec<_> = std::iter::from_fn(|| queue.pop()).map(|order| order.name).collect();
        assert_eq!(left, ["a", "c"]);
        let failed = replies.iter_mut().filter_map(|reply| reply.try_recv().ok()).count();
        assert_eq!(failed, 2);
    }
}
