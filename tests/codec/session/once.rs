use super::*;

fn once(client: &mut Client<Tracked>) -> (ReaderId, Ticket) {
    client.subscribe(Topic::Once, Begin::Snapshot, 8)
}

#[test]
fn snapshot_reader_ends_after_the_snapshot_without_a_stop_request() {
    let mut client = up::<Tracked>();
    let (reader, call) = once(&mut client);
    client.go();
    client.state(1, [3, 4]);
    client.established(11);
    assert!(client.is_subscribed(call));
    let seen = vec![base(1, 0, 3), base(1, 1, 4)];
    assert_eq!(client.items(reader), (seen, Some(End::Complete)));
    client.session.unsubscribe(reader);
    assert_eq!(client.go(), []);
    client.assert_idle();
}

/// No further drain is needed, because the channel was empty when the snapshot completed.
#[test]
fn finished_snapshot_reader_does_not_delay_the_next_subscription() {
    let mut client = up::<Tracked>();
    let (_kept, _) = once(&mut client);
    client.go();
    client.state(1, [3, 4]);
    client.established(11);
    assert!(!client.session.is_settling());
    client.follow();
    assert_eq!(client.go(), [(id::TRACK, 2)]);
}

#[test]
fn snapshot_is_served_from_an_active_subscription() {
    let (mut client, _) = tracked::<Tracked>(8);
    client.added(1, 8);
    let (reader, call) = once(&mut client);
    assert!(client.is_subscribed(call));
    assert_eq!(client.go(), [], "nothing goes out for it");
    let seen = vec![base(1, 0, 4), base(1, 1, 4)];
    assert_eq!(client.items(reader), (seen, Some(End::Complete)));
}

#[test]
fn subscription_starts_after_a_pending_snapshot_completes() {
    let mut client = up::<Tracked>();
    let (first, _) = once(&mut client);
    client.go();
    let (second, call) = client.follow();
    let (third, _) = once(&mut client);
    client.state(1, [3, 4]);
    client.established(11);
    for reader in [first, third] {
        assert_eq!(client.items(reader).1, Some(End::Complete));
    }
    assert!(client.outcome(call).is_none());
    assert_eq!(client.go(), [(id::TRACK, 2)]);
    client.state(2, [3, 4]);
    client.established(12);
    assert!(client.is_subscribed(call));
    assert_eq!(client.items(second), (vec![base(2, 0, 3), base(2, 1, 4)], None));
    client.session.unsubscribe(second);
    assert_eq!(client.go(), [(id::UNTRACK, 12)]);
}

#[test]
fn queued_snapshot_and_subscription_share_one_request() {
    let mut client = up::<Tracked>();
    client.lose();
    let (first, _) = once(&mut client);
    let (second, _) = client.follow();
    client.connect();
    assert_eq!(client.go(), [(id::TRACK, 1)]);
    client.state(1, [3, 4]);
    client.established(11);
    client.added(1, 8);
    let seen = vec![base(1, 0, 3), base(1, 1, 4)];
    assert_eq!(client.items(first), (seen, Some(End::Complete)));
    assert_eq!(client.items(second).0.len(), 3);
}

#[test]
fn cancelled_snapshot_sends_no_stop_request() {
    let mut client = up::<Tracked>();
    let (reader, _) = once(&mut client);
    client.go();
    let gone = client.session.unsubscribe_call(reader, None);
    client.state(1, [3, 4]);
    client.reply(id::TRACK, 11);
    assert_eq!(client.go(), [], "the daemon knows of none");
    assert!(client.is_unsubscribed(gone));
    client.session.events_drained();
    client.assert_idle();
}

#[test]
fn pending_snapshot_is_requested_again_after_reconnecting() {
    let mut client = up::<Tracked>();
    let (reader, call) = once(&mut client);
    client.go();
    client.event(id::BASE, 1, 3);
    client.lose();
    client.connect();
    client.go();
    client.state(2, [4, 5]);
    client.established(11);
    assert!(client.is_subscribed(call));
    let seen = vec![base(2, 0, 4), base(2, 1, 5)];
    assert_eq!(client.items(reader), (seen, Some(End::Complete)));
}
