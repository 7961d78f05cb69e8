//! The limits of a reader's queue, and the pauses that a full one causes.

use quorate_codec::DecodeError;
use quorate_codec::qb::service::{self, Answered, Class, Open, Overflow, Service};
use quorate_codec::qb::session::{Capacity, QueueLimit};

use super::*;

const GRACE: Duration = Duration::from_millis(200);

/// A service without gaps. An event is the number of bytes that it holds.
enum Bulk {}

impl service::Request<Bulk> for () {
    fn name(&self) -> &'static str {
        "NOTHING"
    }

    fn class(&self) -> Class {
        Class::OneWay
    }

    fn encode(&self, _: &mut BytesMut) {}
}

impl Service for Bulk {
    const NAME: &'static str = "bulk";
    const OVERFLOW: Overflow = Overflow::End;
    type Request = ();
    type Reply = ();
    type Event = usize;
    type Topic = ();
    type Handle = ();
    type View = ();

    fn decode_event(message: &mut BytesMut) -> Result<usize, DecodeError> {
        Ok(message.len())
    }

    fn held_by(event: &usize) -> usize {
        *event
    }

    fn decode_reply(_: i32, _: &mut BytesMut) -> Result<(), DecodeError> {
        Ok(())
    }

    fn open((): &(), _: u64, _: &[Answered<Self>]) -> Open<Self> {
        Open::Stands(())
    }
}

/// A session with one reader.
struct Queue {
    session: Session<Bulk>,
    reader: ReaderId,
    now: Instant,
}

impl Queue {
    fn new(events: usize, bytes: usize, grace: Duration) -> Self {
        let mut session = Session::new();
        let now = Instant::now();
        session.connected(LIMITS, now);
        let (reader, _) = session.subscribe((), Begin::Now, Capacity { events, bytes }, None);
        session.set_grace(reader, grace);
        Self { session, reader, now }
    }

    fn push(&mut self, events: usize, len: usize) {
        for _ in 0..events {
            self.session.handle_event(&mut BytesMut::zeroed(len), self.now).unwrap();
        }
    }

    fn take(&mut self) -> Vec<Item<usize>> {
        let mut items = VecDeque::new();
        self.session.end_pause(self.reader, self.now);
        self.session.take_items(self.reader, &mut items);
        items.into()
    }

    /// Returns how long the current pause may still last.
    fn pause(&self) -> Option<Duration> {
        let until = self.session.poll_timeout();
        assert_eq!(self.session.is_paused(), until.is_some());
        until.map(|until| until - self.now)
    }
}

#[test]
fn queue_overflows_at_its_capacity_or_with_grace_at_twice_that() {
    for (grace, factor) in [(Duration::ZERO, 1), (GRACE, 2)] {
        for (len, fits, limit) in [(0, 10, QueueLimit::Events), (20, 5, QueueLimit::Bytes)] {
            let mut queue = Queue::new(if len == 0 { 10 } else { 50 }, 100, grace);
            queue.push(factor * fits, len);
            assert_eq!(queue.session.any_exceeded(), None);
            queue.push(1, len);
            assert_eq!(queue.session.exceeded(queue.reader), Some(limit));
            assert_eq!(queue.session.any_exceeded(), Some(limit));
            assert_eq!(queue.take().len(), factor * fits);
        }
    }
}

#[test]
fn queue_that_is_full_by_both_limits_reports_the_number_of_events() {
    let mut queue = Queue::new(5, 100, Duration::ZERO);
    queue.push(6, 20);
    assert_eq!(queue.session.exceeded(queue.reader), Some(QueueLimit::Events));
}

#[test]
fn reader_that_may_lag_drops_as_many_events_as_a_new_one_needs() {
    let mut queue = Queue::new(50, 100, Duration::ZERO);
    queue.session.allow_lag(queue.reader);
    queue.push(5, 20);
    queue.push(1, 60);
    let kept = [20, 20, 60].map(Item::Event);
    assert_eq!(queue.take(), [[Item::Lagged { missed: 3 }].as_slice(), &kept].concat());
}

#[test]
fn queue_that_is_full_by_either_limit_pauses_until_it_is_taken() {
    for (len, fits) in [(0, 10), (20, 5)] {
        let mut queue = Queue::new(10, 100, GRACE);
        queue.push(fits - 1, len);
        assert_eq!(queue.pause(), None);
        queue.push(1, len);
        let [_, timers, ..] = queue.session.stored();
        assert_eq!((queue.pause(), timers), (Some(GRACE), 1));
        assert_eq!((queue.take().len(), queue.pause()), (fits, None));
    }
}

#[test]
fn events_do_not_prolong_a_pause() {
    let mut queue = Queue::new(10, 100, GRACE);
    queue.push(10, 0);
    queue.now += GRACE / 2;
    queue.push(1, 0);
    assert_eq!(queue.pause(), Some(GRACE / 2));
    queue.take();
    assert_eq!(queue.pause(), None);
}

#[test]
fn pauses_add_up_less_a_microsecond_for_each_event_taken() {
    let mut queue = Queue::new(10, 100, GRACE);
    queue.push(10, 0);
    queue.now += GRACE / 2;
    queue.take();
    queue.push(10, 0);
    assert_eq!(queue.pause(), Some(GRACE / 2 + Duration::from_micros(10)));
}

#[test]
fn reader_whose_grace_has_expired_pauses_again_only_after_catching_up() {
    let mut queue = Queue::new(10, 100, GRACE);
    queue.push(10, 0);
    queue.session.handle_timeout(queue.now);
    assert_eq!(queue.pause(), Some(GRACE));
    queue.now += GRACE;
    queue.session.handle_timeout(queue.now);
    assert_eq!(queue.pause(), None);
    queue.take();
    queue.push(10, 0);
    assert_eq!(queue.pause(), None);
    assert_eq!([queue.take().len(), queue.take().len()], [10, 0]);
    queue.push(10, 0);
    assert_eq!(queue.pause(), Some(GRACE));
}

#[test]
fn reader_that_has_lagged_pauses_no_more() {
    let mut queue = Queue::new(10, 100, GRACE);
    queue.session.allow_lag(queue.reader);
    queue.push(21, 0);
    assert_eq!(queue.take()[0], Item::Lagged { missed: 11 });
    queue.push(10, 0);
    assert_eq!(queue.pause(), None);
}

#[test]
fn reader_causes_no_pause_before_its_initial_state_is_complete() {
    let mut client = up::<Tracked>();
    let (reader, _) = client.subscribe(Topic::Follow, Begin::Snapshot, 1);
    client.session.set_grace(reader, GRACE);
    client.go();
    client.state(1, [3, 4]);
    assert!(!client.session.is_paused());
}
