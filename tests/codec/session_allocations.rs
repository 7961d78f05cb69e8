//! Allocation counts of a session in its steady state, and of decoding a votequorum notification.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use allocation_counter::measure;
use bytes::BytesMut;
use quorate_codec::qb::CsError;
use quorate_codec::qb::session::{Begin, Limits, ReaderId, Session, Ticket, Window};
use quorate_codec::votequorum::{Event, Node, NodeState, QuorumNotification};
use quorate_models::qb::session::service::{Made, Request, Topic, id};
use quorate_models::qb::session::variant::Plain;
use quorate_models::qb::session::wire::{self, RESPONSE};

const LIMITS: Limits = Limits {
    window: Window { requests: 64, reply_space: 1 << 16, first: None },
    largest_request: 1 << 16,
};

/// A session with reusable buffers for sending and receiving.
struct Client {
    session: Session<Made<Plain>>,
    now: Instant,
    head: BytesMut,
    /// The buffer into which each received message is copied, as from a ring.
    message: BytesMut,
}

fn up() -> Client {
    let (mut session, now) = (Session::new(), Instant::now());
    session.connected(LIMITS, now);
    Client { session, now, head: BytesMut::with_capacity(64), message: BytesMut::with_capacity(64) }
}

impl Client {
    fn go(&mut self) {
        while self.session.transmit(&mut self.head, |_, _| Ok::<_, ()>(())) == Ok(true) {}
    }

    fn take_in(&mut self, message: &[u8]) {
        self.message.clear();
        self.message.extend_from_slice(message);
    }

    /// Makes and completes `width` concurrent calls, each with a deadline.
    fn calls(&mut self, width: usize, response: &[u8], tickets: &mut Vec<Ticket>) {
        self.now += Duration::from_micros(1);
        for number in 0..width as u64 {
            let deadline = self.now + Duration::from_secs(5);
            tickets.push(self.session.call(Request::Get(number), Some(deadline)));
        }
        self.go();
        for _ in 0..width {
            self.take_in(response);
            self.session.receive_response(&mut self.message, self.now).unwrap();
            while self.session.poll_output().is_some() {}
        }
        for ticket in tickets.drain(..) {
            assert!(self.session.take(ticket).unwrap().is_ok());
            self.session.handle_timeout(self.now);
        }
    }

    fn reader(&mut self) -> ReaderId {
        let (reader, call) = self.session.subscribe(Topic::Follow, Begin::Now, 64, None);
        self.go();
        if self.session.owed() > 0 {
            self.take_in(&wire::response(id::TRACK, CsError::Ok, [1, 0], RESPONSE));
            self.session.receive_response(&mut self.message, self.now).unwrap();
        }
        self.session.events_drained();
        assert!(self.session.take(call).unwrap().is_ok());
        reader
    }
}

#[test]
fn a_call_allocates_nothing() {
    for width in [1, 64] {
        let mut client = up();
        let response = wire::response(id::GET, CsError::Ok, [0; 2], RESPONSE);
        let mut tickets = Vec::with_capacity(64);
        let mut run = |rounds| {
            for _ in 0..rounds {
                client.calls(width, &response, &mut tickets);
            }
        };
        run(200);
        let allocated = measure(|| run(200));
        assert_eq!(allocated.count_total, 0, "{width} at a time");
    }
}

#[test]
fn an_event_allocates_nothing() {
    for width in [1, 3] {
        let mut client = up();
        let readers: Vec<_> = (0..width).map(|_| client.reader()).collect();
        let event = wire::response(id::ADDED + 1, CsError::Ok, [0, 1], RESPONSE);
        let mut batch = VecDeque::new();
        let mut run = |rounds| {
            for _ in 0..rounds {
                for _ in 0..32 {
                    client.take_in(&event);
                    client.session.handle_event(&mut client.message, Instant::now()).unwrap();
                }
                client.session.events_drained();
                while client.session.poll_output().is_some() {}
                for &reader in &readers {
                    assert_eq!(client.session.take_items(reader, &mut batch), None);
                    assert_eq!(batch.len(), 32);
                    batch.clear();
                }
            }
        };
        run(200);
        let allocated = measure(|| run(200));
        assert_eq!(allocated.count_total, 0, "{width} readers");
    }
}

#[test]
fn decoding_up_to_four_nodes_does_not_allocate() {
    for (count, expected) in [(0, 0), (1, 0), (4, 0), (5, 1), (32, 1)] {
        let nodes: Vec<_> =
            (1..=count).map(|id: u32| Node::new(id.into(), NodeState::Member)).collect();
        let sent = Event::Quorum(QuorumNotification::new(7, true, nodes));
        let mut message = BytesMut::new();
        sent.encode(&mut message);
        let mut received = None;
        let allocated = measure(|| received = Some(Event::decode(&message)));
        assert_eq!((received, allocated.count_total), (Some(Ok(sent)), expected), "{count} nodes");
    }
}
