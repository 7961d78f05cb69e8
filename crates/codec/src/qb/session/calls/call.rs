use std::time::Instant;

use super::lanes::Lane;
use crate::qb::service::{Epoch, Service};
use crate::qb::session::error::CallError;
use crate::qb::session::keys::{ReaderId, SubscriptionId};

/// The outcome of a successful call.
#[derive(Debug)]
pub enum Outcome<S: Service> {
    /// The reply.
    Reply(S::Reply),
    /// A one-way request has been sent.
    Sent,
    /// The reader's initial state is available.
    Subscribed,
    /// The reader was removed. The subscription has ended, unless other readers share it.
    Unsubscribed,
}

#[derive(Debug)]
pub(super) struct Call<S: Service> {
    pub(super) deadline: Option<Instant>,
    pub(super) owner: Owner,
    /// The connection on which its request was last sent.
    pub(super) sent_in: Option<Epoch>,
    pub(super) stage: Stage<S>,
}

/// Who gets the answer to a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(in crate::qb::session) enum Owner {
    /// The caller, who takes it.
    User,
    /// The subscription that is started or ended by it.
    Subscription(SubscriptionId),
    /// The keep-alive.
    KeepAlive,
    /// Nobody.
    Detached,
}

/// What a call without a request of its own waits for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(in crate::qb::session) enum Awaited {
    /// The first state of a reader.
    FirstState(ReaderId),
    /// The end of a subscription.
    End(SubscriptionId),
}

#[derive(Debug)]
pub(super) enum Stage<S: Service> {
    Asks(Asks<S>),
    Waits(Awaited),
    Done(Result<Outcome<S>, CallError>),
}

/// A request, and where it is.
#[derive(Debug)]
pub(super) struct Asks<S: Service> {
    pub(super) lane: Lane,
    /// Whether it was sent, and its reply is owed. Otherwise it is in its lane.
    pub(super) sent: bool,
    pub(super) request: S::Request,
}

impl<S: Service> Call<S> {
    /// Whether it waits in its lane.
    #[inline]
    pub(super) fn is_queued(&self) -> bool {
        matches!(self.stage, Stage::Asks(Asks { sent: false, .. }))
    }
}
