//! What the session tells its engine about pending work.

use super::*;

#[test]
fn completed_call_is_an_output_until_it_is_polled() {
    let mut client = up::<Tracked>();
    let call = client.get(1);
    client.go();
    assert!(!client.session.has_output() && !client.session.is_complete(call));
    client.reply(id::GET, 1);
    assert!(client.session.has_output() && client.session.is_complete(call));
    client.outputs();
    assert!(!client.session.has_output());
}

#[test]
fn garbage_is_an_output_until_it_is_taken() {
    let mut client = up::<Tracked>();
    let call = client.call(say(1, false));
    client.session.abandon(call);
    assert!(client.session.has_output());
    assert_eq!(client.session.garbage(), [say(1, false)]);
    assert!(!client.session.has_output());
}

#[test]
fn reader_is_readable_from_an_event_until_it_takes_its_items() {
    let (mut client, reader) = tracked::<Tracked>(8);
    client.items(reader);
    assert!(!client.session.has_output() && !client.session.is_readable(reader));
    client.added(1, 8);
    assert!(client.session.has_output() && client.session.is_readable(reader));
}

#[test]
fn rearmed_reader_is_reported_again_although_it_has_taken_nothing() {
    let (mut client, reader) = tracked::<Tracked>(8);
    client.session.rearm(reader);
    client.added(1, 8);
    assert_eq!(client.outputs(), [Output::Readable(reader)]);
}

#[test]
fn events_are_expected_until_a_closed_subscription_has_settled() {
    let expects_and_settles =
        |client: &Client<Tracked>| (client.session.expects_events(), client.session.is_settling());
    let (mut client, reader) = tracked::<Tracked>(8);
    assert_eq!(expects_and_settles(&client), (true, false));
    client.session.unsubscribe(reader);
    client.go();
    client.reply(id::UNTRACK, 0);
    assert_eq!(expects_and_settles(&client), (true, true));
    client.session.events_drained();
    assert_eq!(expects_and_settles(&client), (false, false));
}
