//! A reply is held while it could belong to a later request.

use super::*;

const PROBE_AFTER: Duration = Duration::from_millis(250);
const STALL_LIMIT: Duration = Duration::from_secs(30);
const INSTANT: Duration = Duration::from_nanos(1);

impl<V: Variant> Client<V> {
    fn receive(&mut self, id: i32, status: CsError, number: u64) -> Result<(), ProtocolError> {
        self.handle(wire::response(id, status, [number, 0], RESPONSE))
    }

    fn check_held_after(&mut self, time: Duration) -> Result<(), ProtocolError> {
        self.now += time;
        self.session.check_held(self.now)
    }
}

/// Returns a client that has sent these requests, and has received a reply to a `Get`.
fn holding<const N: usize>(requests: [Request; N]) -> (Client<Tracked>, [Ticket; N]) {
    let mut client = up();
    let calls = requests.map(|request| client.call(request));
    assert_eq!(client.go().len(), N);
    client.receive(id::GET, CsError::Ok, 1).unwrap();
    assert_eq!(client.session.held(), 1);
    (client, calls)
}

#[test]
fn stalled_batch_is_probed_once_and_fails_after_30_seconds() {
    let (mut client, _) = holding([1, 2].map(Request::Get));
    client.check_held_after(PROBE_AFTER - INSTANT).unwrap();
    assert_eq!(client.session.queued(), 0);
    client.check_held_after(INSTANT).unwrap();
    assert_eq!(client.session.queued(), 1);
    client.check_held_after(STALL_LIMIT - PROBE_AFTER - INSTANT).unwrap();
    assert_eq!(client.session.queued(), 1);
    assert_eq!(client.go(), [(id::PING, 0)]);
    let missing = ProtocolError::Missing { sent: 3, received: 1 };
    assert_eq!(client.check_held_after(INSTANT), Err(missing));
}

#[test]
fn reply_to_the_probe_reveals_a_dropped_reply() {
    let (mut client, calls) = holding([1, 2].map(Request::Get));
    client.check_held_after(PROBE_AFTER).unwrap();
    client.go();
    let unexpected = ProtocolError::Unexpected { found: id::PING, expected: id::GET };
    assert_eq!(client.receive(id::PING, CsError::Ok, 0), Err(unexpected));
    assert!(calls.into_iter().all(|call| client.outcome(call).is_none()));
}

#[test]
fn batch_is_neither_probed_nor_failed_once_it_is_complete_or_while_a_reply_is_late() {
    let (mut complete, _) = holding([1, 2].map(Request::Get));
    complete.receive(id::GET, CsError::Ok, 2).unwrap();
    let (late, _) = holding([Request::Get(1), Request::Get(2), Request::Late(3)]);
    for mut client in [complete, late] {
        assert_eq!((client.check_held_after(STALL_LIMIT), client.session.queued()), (Ok(()), 0));
    }
}

#[test]
fn only_requests_of_another_kind_are_sent_while_a_reply_is_held() {
    let (mut client, _) = holding([1, 2].map(Request::Get));
    client.call(Request::Ping);
    client.get(3);
    assert_eq!(client.go(), [(id::PING, 0)]);
    client.receive(id::GET, CsError::Ok, 2).unwrap();
    assert_eq!(client.go(), [(id::GET, 3)]);
}

#[test]
fn refusal_without_an_id_is_held_unless_it_is_the_last_reply() {
    let mut client = up::<Tracked>();
    let calls = [Request::Get(1), Request::Ping, Request::Late(3)].map(|call| client.call(call));
    client.go();
    let statuses = [CsError::Access, CsError::Exist, CsError::Busy];
    for (status, held) in statuses.into_iter().zip([1, 2, 0]) {
        client.receive(0, status, 0).unwrap();
        assert_eq!(client.session.held(), held);
    }
    assert_eq!(calls.map(|call| client.error(call)), statuses.map(CallError::Status));
}

#[test]
fn reply_with_the_wrong_id_fails_the_batch_and_releases_nothing() {
    for (found, status) in [(0, CsError::Ok), (id::LATE, CsError::Ok), (id::LATE, CsError::Busy)] {
        let (mut client, [first, ..]) = holding([1, 2, 3].map(Request::Get));
        let unexpected = ProtocolError::Unexpected { found, expected: id::GET };
        assert_eq!(client.receive(found, status, 2), Err(unexpected));
        assert!(client.outcome(first).is_none());
    }
}
