//! Traits that describe a libqb service to the [session](super::session) and to the `qbipc` engine.

use std::fmt::Debug;
use std::time::Instant;

use bytes::BytesMut;

use super::CsError;
use super::header::ResponseHeader;
use crate::DecodeError;

/// A libqb service: its messages, and how its subscriptions are opened, routed and closed.
///
/// Implementations must be pure: they must not block, lock or read a clock.
///
/// The defaults suit a service without subscriptions, which uses `()` for [`Topic`](Self::Topic),
/// [`Handle`](Self::Handle) and [`View`](Self::View).
pub trait Service: Sized + Send + 'static {
    /// The name of the service's socket.
    const NAME: &'static str;

    /// The message size to negotiate by default, in bytes. The daemon allocates three rings of this
    /// size.
    ///
    /// This must cover the service's largest event. An oversized event is never delivered, and
    /// blocks all later ones.
    const MAX_MSG_SIZE: u32 = 64 * 1024;

    /// The number of subscriptions that one connection supports.
    const SUBSCRIPTIONS: Multiplicity = Multiplicity::One;

    /// How the daemon delivers a subscription's initial state.
    const SNAPSHOT: Snapshot = Snapshot::None;

    /// The policy for readers that fall behind.
    const OVERFLOW: Overflow = Overflow::Lag;

    /// Whether requests stay in the client during flow control.
    ///
    /// A libqb server spins for as long as it leaves a request unread. But a request that waits in the
    /// client can miss a short gap in flow control.
    const WAITS_FOR_FLOW: bool = true;

    /// Whether a connection must stay open until a [late](Class::Late) reply has arrived, even if
    /// the client is closed. Keep-alives continue meanwhile, so the reply to a
    /// [ping](Self::ping) must have another id than any late reply.
    #[doc(hidden)]
    const AWAITS_LATE_REPLY: bool = false;

    /// The request type.
    type Request: Request<Self>;
    /// The type of a successful reply.
    type Reply: Debug + Send;
    /// The event type. It should be cheap to clone, because every reader gets a copy.
    type Event: Clone + Debug + Send;
    /// The subject of a subscription, such as flags, a key or a group.
    type Topic: Clone + Debug + Send;
    /// The daemon's identifier for a subscription: a track handle, an address, or `()`.
    type Handle: Clone + Debug + Send;
    /// The state accumulated from events.
    type View: View<Self>;

    /// Decides whether a response reports success.
    ///
    /// libqb leaves the meaning of the header's `error` field to the service. The default is
    /// corosync's: a `cs_error_t`, where 1 is success. Pacemaker uses 0; `header.error.code()` is the
    /// raw value. To read the body of a failure, return `Ok` here and make the failure a part of
    /// [`Reply`](Self::Reply).
    ///
    /// # Errors
    ///
    /// Returns the status that the call fails with. The body is then discarded.
    #[inline]
    fn status(header: ResponseHeader) -> Result<(), CsError> {
        header.error.into_result()
    }

    /// Decodes a successful reply. `id` is from its header, which has been validated.
    ///
    /// A payload that is kept can be split off `message` without a copy. Replies that
    /// [`status`](Self::status) rejects are never decoded: corosync leaves their body uninitialised.
    ///
    /// # Errors
    ///
    /// Fails if the message is malformed, which makes the connection unusable.
    fn decode_reply(id: i32, message: &mut BytesMut) -> Result<Self::Reply, DecodeError>;

    /// Decodes an event. An unknown id must decode successfully.
    ///
    /// # Errors
    ///
    /// Fails if the message is malformed, which makes the connection unusable.
    fn decode_event(message: &mut BytesMut) -> Result<Self::Event, DecodeError>;

    /// Returns the subscription that an event belongs to.
    fn route(_event: &Self::Event) -> Route {
        Route::Any
    }

    /// Returns the size of an event's heap payload, if it can be large. This counts towards the
    /// byte limit of a reader's queue. For an unknown event it is the length of the body.
    fn held_by(_event: &Self::Event) -> usize {
        0
    }

    /// Returns the next step in opening a subscription, given the replies to earlier steps.
    ///
    /// `instance` is unique to this attempt. If events can carry a client-defined value, pass it
    /// there, so that [`route`](Self::route) can recognize events of earlier subscriptions.
    ///
    /// Every step must be a request with a reply. Only the last may create state in the daemon,
    /// because nothing is cleaned up if the readers are dropped between steps.
    fn open(_topic: &Self::Topic, _instance: u64, _answers: &[Answered<Self>]) -> Open<Self> {
        Open::Refused(CsError::NotSupported)
    }

    /// Returns the request that closes a subscription, or `None` if only disconnecting does. The
    /// request must have a reply, and is retried after a delay on [`CsError::TryAgain`].
    fn close(_topic: &Self::Topic, _handle: &Self::Handle) -> Option<Self::Request> {
        None
    }

    /// Returns `true` if a topic asks only for the current state, not for changes.
    ///
    /// If another reader is tracking changes, such a reader is served from that subscription's
    /// view, without a request. State that the daemon does not announce can then be stale.
    fn is_once(_topic: &Self::Topic) -> bool {
        false
    }

    /// Merges the topics of two readers that share a subscription into one that covers both.
    fn merge(a: Self::Topic, b: &Self::Topic) -> Self::Topic {
        if Self::is_once(&a) { b.clone() } else { a }
    }

    /// Returns a request without side effects that every daemon answers immediately, for
    /// keep-alives; `None` if there is none.
    fn ping() -> Option<Self::Request> {
        None
    }

    /// Returns a request to send before closing a connection with a subscription, for a daemon that
    /// would otherwise count the client until it notices the disconnection. Its reply is not
    /// awaited. Defaults to `None`.
    fn farewell() -> Option<Self::Request> {
        None
    }

    /// Stamps an event with its connection and time of receipt. Does nothing by default.
    fn received(_event: &mut Self::Event, _epoch: Epoch, _now: Instant) {}

    /// Returns a request that releases what the daemon allocated for a cancelled call, given that
    /// call's reply. Defaults to `None`.
    fn undo(_reply: &Self::Reply) -> Option<Self::Request> {
        None
    }

    /// Returns the request for the next item of the iterator that a reply has opened, for
    /// [`Session::iterate`](super::session::Session::iterate). The daemon must answer it with
    /// [`CsError::NoSections`] from the end on, and [`undo`](Self::undo) must release the iterator.
    /// Defaults to `None`.
    fn next_item(_opened: &Self::Reply) -> Option<Self::Request> {
        None
    }

    /// Returns a hint for a refused request, as a clause of the error message. For
    /// [`CsError::Timeout`], it is the likely reason for the missing reply.
    fn remedy(_request: &'static str, _status: CsError) -> Option<&'static str> {
        None
    }
}

/// The sequence number of a client's connection, starting at 1.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Epoch(u64);

impl Epoch {
    pub(super) fn new(number: u64) -> Self {
        Self(number)
    }
}

/// The result of one step in opening a subscription.
pub type Answered<S> = Result<<S as Service>::Reply, CsError>;

/// A request of a [`Service`].
pub trait Request<S: Service>: Debug + Send {
    /// Returns the name used in errors and traces, as in the daemon's source: `GETINFO`.
    fn name(&self) -> &'static str;

    /// Returns whether and when the daemon replies.
    fn class(&self) -> Class;

    /// Appends the request, without its [body](Self::body). The size in its header covers both.
    fn encode(&self, out: &mut BytesMut);

    /// Returns the payload that follows the [encoded](Self::encode) head. It is copied once,
    /// directly into the ring.
    fn body(&self) -> &[u8] {
        &[]
    }

    /// Returns `true` if dropping the request can run user code. The session hands such requests
    /// back, to be dropped outside of any lock.
    fn is_users(&self) -> bool {
        false
    }

    /// Returns `true` if the request belongs to a stream that flow control paces, as cpg's messages do.
    /// Such requests go one at a time, and after all others.
    fn is_gated(&self) -> bool {
        false
    }

    /// Called once the request has been sent, in transmission order.
    ///
    /// The client is locked during the call, so it must not run user code.
    fn sent(&self) {}

    /// Decides how to proceed after a reply.
    ///
    /// One call can consist of many requests, such as the fragments of a cpg message. Between two
    /// of them, the call counts as not sent.
    fn advance(&mut self, _answer: &Answered<S>) -> Advance {
        Advance::Done
    }
}

/// The way in which the daemon replies to a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Class {
    /// The reply arrives in request order.
    Ordinary(Answer),
    /// Replies to later requests can overtake the reply. Until it arrives, the session sends only
    /// one-way requests, and votequorum's keep-alives.
    Late(Answer),
    /// There is no reply.
    OneWay,
}

/// The description of an expected reply.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Answer {
    /// The reply's id.
    pub id: i32,
    /// The maximum length in bytes. The session reserves this much room in the response channel,
    /// because the daemon drops a reply that does not fit.
    pub max_len: u32,
}

impl Class {
    /// Returns the expected reply, if any.
    pub fn answer(self) -> Option<Answer> {
        match self {
            Self::Ordinary(answer) | Self::Late(answer) => Some(answer),
            Self::OneWay => None,
        }
    }

    /// Returns `true` if this is [`Late`](Self::Late).
    pub fn is_late(self) -> bool {
        matches!(self, Self::Late(_))
    }
}

/// The action to take after a reply. Returned by [`Request::advance`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Advance {
    /// Complete the call with this reply.
    Done,
    /// Send the request, which has advanced to its next step.
    Send,
    /// Resend the request after a delay.
    Pause,
}

/// The next step in opening a subscription.
#[derive(Debug)]
pub enum Open<S: Service> {
    /// Send this request.
    Send(S::Request),
    /// Discard the last reply, and repeat its request after a delay. Valid only after a reply.
    Pause,
    /// The subscription is established, with this handle.
    Stands(S::Handle),
    /// The daemon refused the subscription.
    Refused(CsError),
}

/// The subscription that an event belongs to.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Route {
    /// The only subscription. If the daemon replies while events are still queued, events of a
    /// closed subscription can arrive after the next has opened, and cannot be told from its own.
    Any,
    /// The subscription opened with this instance. If it has ended, the event is dropped.
    Instance(u64),
}

/// The number of subscriptions that one connection supports.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Multiplicity {
    /// One subscription, shared by all readers.
    One,
    /// One subscription per reader.
    Many,
}

/// The way in which the daemon delivers a subscription's initial state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Snapshot {
    /// There is no initial state. A subscription is ready once it is established.
    None,
    /// The state is queued before the reply. A subscription is ready once the reply has arrived,
    /// the event channel has then been drained, and the view is complete. (With a full ring, the
    /// reply can overtake the events.)
    BeforeReply,
    /// The state follows the reply. A subscription is ready once the view is complete.
    AfterReply,
}

/// The policy for a reader that falls behind.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Overflow {
    /// Drop the oldest events. The reader gets their count, then the resulting state.
    Lag,
    /// End the stream with an error, after the queued events.
    End,
}

/// The current state, accumulated from events. It is replayed to readers that join late or lag.
pub trait View<S: Service>: Clone + Debug + Default + Send {
    /// Applies an event to the state.
    fn fold(&mut self, event: &S::Event);

    /// Returns the shortest sequence of events that describes the state to a new reader.
    fn replay(&self) -> Vec<S::Event>;

    /// Returns whether [`replay`](Self::replay) alters or invents an event, beyond omitting some.
    #[doc(hidden)]
    fn alters_events(&self) -> bool {
        false
    }

    /// Returns `true` once the whole initial state has been received.
    fn is_complete(&self, handle: &S::Handle) -> bool;
}

/// The view of a stateless service.
impl<S: Service> View<S> for () {
    fn fold(&mut self, _event: &S::Event) {}

    fn replay(&self) -> Vec<S::Event> {
        Vec::new()
    }

    fn is_complete(&self, _handle: &S::Handle) -> bool {
        true
    }
}
