//! Example-based tests of the session, on a mock libqb service that can use every feature.

mod backpressure;
mod calls;
mod deadlines;
mod detached;
mod gated;
mod held;
mod iterations;
mod keep_alive;
mod late;
mod lost;
mod once;
mod one_way;
mod opening;
mod overflow;
mod protocol;
mod readers;
mod readiness;
mod sent;
mod size;
mod unsubscribe;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use quorate_codec::qb::CsError;
use quorate_codec::qb::session::{
    Begin, CallError, End, Item, Limits, LossReason, Outcome, Output, ProtocolError, ReaderId,
    Session, Ticket, Window,
};
use quorate_models::qb::session::service::{Event, Made, Request, Topic, What, id};
use quorate_models::qb::session::variant::{
    Group, Keyed, Plain, Stepped, Strict, Tracked, Variant,
};
use quorate_models::qb::session::wire::{self, RESPONSE};

const LIMITS: Limits = Limits {
    window: Window { requests: 4, reply_space: 1 << 16, first: None },
    largest_request: 1 << 16,
};

/// The backoff after a "try again" reply.
const PAUSE: Duration = Duration::from_millis(10);

type Outcomes<V> = Result<Outcome<Made<V>>, CallError>;

/// A session and its simulated clock.
struct Client<V: Variant> {
    session: Session<Made<V>>,
    now: Instant,
}

/// Returns a connected client.
fn up<V: Variant>() -> Client<V> {
    with(LIMITS)
}

fn with<V: Variant>(limits: Limits) -> Client<V> {
    let mut client = Client { session: Session::new(), now: Instant::now() };
    client.session.connected(limits, client.now);
    client
}

impl<V: Variant> Client<V> {
    fn call(&mut self, request: Request) -> Ticket {
        self.session.call(request, None)
    }

    fn get(&mut self, number: u64) -> Ticket {
        self.call(Request::Get(number))
    }

    /// Transmits every request that is ready. Returns the id and the first number of each.
    fn go(&mut self) -> Vec<(i32, u64)> {
        std::iter::from_fn(|| self.go_one()).collect()
    }

    fn go_one(&mut self) -> Option<(i32, u64)> {
        let mut head = BytesMut::new();
        let refused = self.session.transmit(&mut head, |head, body| Err([head, body].concat()));
        let message = match refused {
            Ok(sent) => return sent.then(|| unreachable!("it was refused")),
            Err(message) => message,
        };
        let send = |head: &[u8], body: &[u8]| {
            assert_eq!([head, body].concat(), message, "it is the same until it went");
            Ok::<_, ()>(())
        };
        assert_eq!(self.session.transmit(&mut head, send), Ok(true));
        let (id, [number, _]) = wire::decode_request(&head).unwrap();
        Some((id, number))
    }

    fn handle(&mut self, mut message: BytesMut) -> Result<(), ProtocolError> {
        self.session.receive_response(&mut message, self.now)
    }

    fn reply(&mut self, id: i32, number: u64) {
        self.handle(wire::response(id, CsError::Ok, [number, 0], RESPONSE)).unwrap();
    }

    /// Replies with an error and id 0, as a daemon does that has not dispatched the request.
    fn refuse(&mut self, error: CsError) {
        self.handle(wire::response(0, error, [0; 2], 0)).unwrap();
    }

    fn event(&mut self, id: i32, instance: u64, value: u64) {
        let mut message = wire::response(id, CsError::Ok, [instance, value], RESPONSE);
        self.session.handle_event(&mut message, self.now).unwrap();
    }

    /// Delivers a snapshot as two events. The state is the sum of `parts`.
    fn state(&mut self, instance: u64, parts: [u64; 2]) {
        self.event(id::BASE, instance, parts[0]);
        self.event(id::BASE + 1, instance, parts[1]);
    }

    fn added(&mut self, instance: u64, to: u64) {
        self.event(id::ADDED + 1, instance, to);
    }

    fn subscribe(&mut self, topic: Topic, begin: Begin, capacity: usize) -> (ReaderId, Ticket) {
        self.session.subscribe(topic, begin, capacity, None)
    }

    fn follow(&mut self) -> (ReaderId, Ticket) {
        self.subscribe(Topic::Follow, Begin::Snapshot, 8)
    }

    /// Replies to the subscription request with `handle`, and drains the event channel.
    fn established(&mut self, handle: u64) {
        self.reply(id::TRACK, handle);
        self.session.events_drained();
    }

    fn lose(&mut self) {
        self.session.connection_lost(LossReason::Disconnected);
    }

    fn connect(&mut self) {
        self.session.connected(LIMITS, self.now);
    }

    /// Advances the clock and handles the expired timers.
    fn after(&mut self, time: Duration) {
        self.now += time;
        self.session.handle_timeout(self.now);
    }

    fn items(&mut self, reader: ReaderId) -> (Vec<Item<Event>>, Option<End>) {
        let mut batch = VecDeque::new();
        let end = self.session.take_items(reader, &mut batch);
        (batch.into(), end)
    }

    fn outcome(&mut self, ticket: Ticket) -> Option<Outcomes<V>> {
        self.session.take(ticket)
    }

    /// The error of a call that has failed.
    fn error(&mut self, ticket: Ticket) -> CallError {
        self.outcome(ticket).expect("it is complete").expect_err("it has failed")
    }

    fn is_subscribed(&mut self, ticket: Ticket) -> bool {
        matches!(self.outcome(ticket), Some(Ok(Outcome::Subscribed)))
    }

    fn is_unsubscribed(&mut self, ticket: Ticket) -> bool {
        matches!(self.outcome(ticket), Some(Ok(Outcome::Unsubscribed)))
    }

    fn outputs(&mut self) -> Vec<Output> {
        std::iter::from_fn(|| self.session.poll_output()).collect()
    }

    /// Asserts that the session has no pending request, stored state or timer.
    fn assert_idle(&self) {
        assert_eq!((self.session.under_way(), self.session.stored()), (0, [0; 4]));
        assert!(!self.session.owes_late());
        assert_eq!(self.session.poll_timeout(), None);
    }
}

/// Returns a subscribed client and its reader. The state is 7, the instance 1 and the handle 11.
fn tracked<V: Variant>(capacity: usize) -> (Client<V>, ReaderId) {
    let mut client = up();
    let (reader, call) = client.subscribe(Topic::Follow, Begin::Snapshot, capacity);
    if V::PREPARES {
        assert_eq!(client.go(), [(id::PREPARE, 0)]);
        client.reply(id::PREPARE, 0);
    }
    assert_eq!(client.go(), [(id::TRACK, 1)]);
    client.state(u64::from(V::HAS_INSTANCES), [3, 4]);
    client.established(11);
    assert!(client.is_subscribed(call));
    client.outputs();
    (client, reader)
}

fn base(instance: u64, part: usize, value: u64) -> Item<Event> {
    Item::Event(Event { instance, what: What::Base(part, value) })
}

fn grown(instance: u64, by: u64, to: u64) -> Item<Event> {
    Item::Event(Event { instance, what: What::Added { by, to } })
}

fn lost() -> Item<Event> {
    Item::Lost { reason: LossReason::Disconnected }
}

fn say(number: u64, gated: bool) -> Request {
    Request::Say { number, gated, payload: Bytes::from_static(b"payload") }
}
