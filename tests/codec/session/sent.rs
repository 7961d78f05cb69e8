//! Whether a call that timed out was sent.

use super::*;

fn timed_out<V: Variant>(client: &mut Client<V>, call: Ticket) -> bool {
    client.after(PAUSE);
    match client.error(call) {
        CallError::Timeout { sent } => sent,
        error => panic!("{error:?}"),
    }
}

#[test]
fn timed_out_call_counts_as_sent_only_while_in_flight() {
    let mut client = up::<Group>();
    let deadline = Some(client.now + PAUSE);
    let owed = client.session.call(Request::Get(2), deadline);
    let insists = client.session.call(Request::Insist(3), deadline);
    client.go();
    client.session.set_stopped(true);
    let queued = client.session.call(say(1, true), deadline);
    client.go();
    client.reply(id::GET, 2);
    client.refuse(CsError::TryAgain);
    assert!(client.outcome(owed).unwrap().is_ok());
    assert!(!timed_out(&mut client, queued));
    assert_eq!(client.error(insists), CallError::Timeout { sent: false }, "it was turned away");
    client.session.set_stopped(false);
    let deadline = Some(client.now + PAUSE);
    let owed = client.session.call(Request::Get(4), deadline);
    client.go();
    assert!(timed_out(&mut client, owed));
}

#[test]
fn timed_out_subscribe_counts_as_sent_only_if_its_own_request_was() {
    let subscribe = |client: &mut Client<Stepped>| {
        let deadline = Some(client.now + PAUSE);
        client.session.subscribe(Topic::Follow, Begin::Snapshot, 8, deadline)
    };
    let mut client = up();
    let (_, call) = subscribe(&mut client);
    assert!(!timed_out(&mut client, call));
    let mut client = up();
    let (_, call) = subscribe(&mut client);
    client.go();
    assert!(timed_out(&mut client, call));
    let mut client = up();
    let (_, call) = subscribe(&mut client);
    client.go();
    client.reply(id::PREPARE, 0);
    client.go();
    client.established(11);
    assert!(timed_out(&mut client, call), "its state has not come");
    // The old subscription has to stop first, so the new one's request is not sent.
    let (_, call) = subscribe(&mut client);
    assert_eq!(client.go(), [(id::UNTRACK, 11)]);
    assert!(!timed_out(&mut client, call));
}

#[test]
fn timed_out_unsubscribe_counts_as_sent_only_if_the_stop_request_was() {
    for goes in [false, true] {
        let (mut client, reader) = tracked::<Tracked>(8);
        let call = client.session.unsubscribe_call(reader, Some(client.now + PAUSE));
        if goes {
            client.go();
        }
        assert_eq!(timed_out(&mut client, call), goes);
    }
    let mut client = up::<Tracked>();
    let (reader, _) = client.follow();
    client.go();
    let call = client.session.unsubscribe_call(reader, Some(client.now + PAUSE));
    assert!(!timed_out(&mut client, call), "only the start was sent");
}

#[test]
fn call_that_is_timed_out_or_aborted_counts_as_sent_only_while_in_flight() {
    let mut client = up::<Tracked>();
    let in_flight = [client.get(1), client.get(2)];
    client.go();
    let queued = [client.get(3), client.get(4)];
    client.session.time_out(in_flight[0]);
    client.session.time_out(queued[0]);
    client.session.abort();
    for (calls, sent) in [(in_flight, true), (queued, false)] {
        let expected = [CallError::Timeout { sent }, CallError::Lost { sent }];
        assert_eq!(calls.map(|call| client.error(call)), expected);
    }
}
