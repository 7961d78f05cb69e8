use super::*;

#[test]
fn second_reader_gets_a_snapshot_and_shares_the_subscription() {
    let (mut client, first) = tracked::<Tracked>(8);
    client.added(1, 8);
    let (second, call) = client.follow();
    assert!(client.is_subscribed(call));
    assert_eq!(client.go(), [], "nothing goes out for it");
    client.added(1, 9);
    let seen = vec![base(1, 0, 3), base(1, 1, 4), grown(1, 1, 8), grown(1, 1, 9)];
    assert_eq!(client.items(first), (seen, None));
    let seen = vec![base(1, 0, 4), base(1, 1, 4), grown(1, 1, 9)];
    assert_eq!(client.items(second), (seen, None));
    client.session.unsubscribe(first);
    assert_eq!(client.go(), []);
    client.session.unsubscribe(second);
    assert_eq!(client.go(), [(id::UNTRACK, 11)], "the last one ends it");
}

#[test]
fn begin_now_skips_the_initial_snapshot() {
    let mut client = up::<Tracked>();
    let (first, _) = client.subscribe(Topic::Follow, Begin::Now, 8);
    client.go();
    client.state(1, [3, 4]);
    let (second, _) = client.subscribe(Topic::Follow, Begin::Now, 8);
    client.established(11);
    let (third, call) = client.subscribe(Topic::Follow, Begin::Now, 8);
    assert!(client.is_subscribed(call));
    for reader in [first, second, third] {
        assert_eq!(client.items(reader), (vec![], None));
    }
    client.added(1, 8);
    for reader in [first, second, third] {
        assert_eq!(client.items(reader), (vec![grown(1, 1, 8)], None));
    }
}

#[test]
fn begin_now_delivers_a_snapshot_after_reconnecting() {
    for begin in [Begin::Now, Begin::Snapshot] {
        let mut client = up::<Tracked>();
        let (reader, call) = client.subscribe(Topic::Follow, begin, 8);
        client.go();
        client.state(1, [3, 4]);
        client.established(11);
        assert!(client.is_subscribed(call));
        client.items(reader);
        client.lose();
        client.connect();
        client.go();
        client.state(2, [5, 6]);
        client.established(12);
        client.added(2, 12);
        let seen = vec![lost(), base(2, 0, 5), base(2, 1, 6), Item::Restored, grown(2, 1, 12)];
        assert_eq!(client.items(reader), (seen, None));
    }
}

#[test]
fn events_of_an_ended_instance_reach_no_reader() {
    let (mut client, first) = tracked::<Tracked>(8);
    client.session.unsubscribe(first);
    assert_eq!(client.go(), [(id::UNTRACK, 11)]);
    let (second, call) = client.follow();
    client.added(1, 8);
    client.reply(id::UNTRACK, 0);
    client.added(1, 9);
    assert_eq!(client.go(), [], "events of the old one may be in the channel");
    client.session.events_drained();
    assert_eq!(client.go(), [(id::TRACK, 2)]);
    client.added(1, 10);
    client.state(2, [5, 5]);
    client.established(12);
    assert!(client.is_subscribed(call));
    assert_eq!(client.items(second), (vec![base(2, 0, 5), base(2, 1, 5)], None));
}

#[test]
fn readers_added_and_removed_while_a_subscription_closes_leave_no_state() {
    let (mut client, first) = tracked::<Stepped>(8);
    client.session.unsubscribe(first);
    client.go();
    let (second, call) = client.follow();
    client.session.unsubscribe(second);
    assert!(client.outcome(call).is_none(), "its caller has gone with it");
    let (third, _) = client.follow();
    client.reply(id::UNTRACK, 0);
    client.session.unsubscribe(third);
    let (fourth, _) = client.follow();
    client.session.unsubscribe(fourth);
    client.session.events_drained();
    assert_eq!(client.go(), []);
    client.assert_idle();
}

#[test]
fn each_reader_of_a_keyed_service_has_its_own_subscription() {
    let mut client = up::<Keyed>();
    let (first, one) = client.follow();
    let (second, two) = client.follow();
    assert_eq!(client.go(), [(id::TRACK, 1), (id::TRACK, 2)]);
    client.reply(id::TRACK, 11);
    client.reply(id::TRACK, 22);
    assert!(client.is_subscribed(one) && client.is_subscribed(two), "no state is waited for");
    client.added(2, 8);
    client.added(99, 8);
    assert_eq!(client.items(first), (vec![], None));
    assert_eq!(client.items(second), (vec![grown(2, 1, 8)], None));
    client.lose();
    client.connect();
    assert_eq!(client.go(), [(id::TRACK, 1), (id::TRACK, 2)]);
    client.reply(id::TRACK, 33);
    assert_eq!(client.session.handle(second), None);
    client.session.unsubscribe(second);
    assert_eq!(client.go(), []);
    // The second reader's handle arrives only with this reply.
    client.reply(id::TRACK, 44);
    assert_eq!(client.go(), [(id::UNTRACK, 44)]);
    assert_eq!(client.session.handle(first), Some(&33), "handles are new");
    client.session.unsubscribe(first);
    assert_eq!(client.go(), [(id::UNTRACK, 33)]);
    client.reply(id::UNTRACK, 0);
    client.reply(id::UNTRACK, 0);
    client.session.events_drained();
    client.assert_idle();
}

#[test]
fn reader_is_notified_once_until_it_takes_its_items() {
    let (mut client, reader) = tracked::<Tracked>(8);
    client.items(reader);
    client.added(1, 8);
    client.added(1, 9);
    assert_eq!(client.outputs(), [Output::Readable(reader)]);
    client.items(reader);
    client.added(1, 10);
    assert_eq!(client.outputs(), [Output::Readable(reader)]);
    client.lose();
    assert_eq!(client.outputs(), []);
    assert_eq!(client.items(reader).0, [grown(1, 1, 10), lost()]);
}

#[test]
fn unsubscribed_reader_is_closed_and_has_no_view() {
    let (mut client, reader) = tracked::<Tracked>(8);
    client.session.unsubscribe(reader);
    client.session.unsubscribe(reader);
    assert_eq!(client.items(reader), (vec![], Some(End::Closed)));
    assert_eq!((client.session.view(reader), client.session.handle(reader)), (None, None));
}

#[test]
fn close_ends_a_reader_at_every_step_of_subscribing() {
    for moment in 0..6 {
        let mut client = up::<Stepped>();
        let (reader, call) = client.follow();
        let steps: [fn(&mut Client<Stepped>); 5] = [
            |client| assert_eq!(client.go(), [(id::PREPARE, 0)]),
            |client| client.refuse(CsError::TryAgain),
            |client| client.after(PAUSE),
            |client| {
                client.go();
                client.reply(id::PREPARE, 0);
                client.go();
            },
            |client| client.reply(id::TRACK, 11),
        ];
        steps.iter().take(moment).for_each(|step| step(&mut client));
        client.session.close();
        assert_eq!(client.error(call), CallError::Closed, "moment {moment}");
        assert_eq!(client.items(reader), (vec![], Some(End::Closed)));
        let (after, call) = client.follow();
        assert_eq!(client.error(call), CallError::Closed);
        assert_eq!(client.items(after), (vec![], Some(End::Closed)));
        client.session.unsubscribe(reader);
        let gone = client.session.unsubscribe_call(after, None);
        assert!(client.is_unsubscribed(gone));
        client.assert_idle();
    }
}
