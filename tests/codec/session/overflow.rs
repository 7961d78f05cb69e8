use super::*;

#[test]
fn dropped_events_are_counted_and_coalesced() {
    let (mut client, reader) = tracked::<Tracked>(2);
    client.items(reader);
    (8..=20).for_each(|to| client.added(1, to));
    client.lose();
    let seen = vec![
        Item::Lagged { missed: 10 },
        grown(1, 11, 18),
        grown(1, 1, 19),
        grown(1, 1, 20),
        lost(),
    ];
    assert_eq!(client.items(reader), (seen, None));
}

#[test]
fn capacity_of_one_still_delivers_the_whole_state() {
    let (mut client, reader) = tracked::<Tracked>(1);
    let (late, call) = client.subscribe(Topic::Follow, Begin::Snapshot, 0);
    assert!(client.is_subscribed(call));
    for reader in [reader, late] {
        // The dropped event is delivered again, so no lag is reported.
        let seen = vec![base(1, 0, 3), base(1, 1, 4)];
        assert_eq!(client.items(reader), (seen, None));
    }
    (8..=10).for_each(|to| client.added(1, to));
    let seen = vec![Item::Lagged { missed: 1 }, grown(1, 2, 9), grown(1, 1, 10)];
    assert_eq!(client.items(reader), (seen, None));
}

#[test]
fn overflow_coalesces_events_across_a_reconnect() {
    let (mut client, reader) = tracked::<Tracked>(1);
    client.items(reader);
    client.added(1, 8);
    client.lose();
    client.connect();
    client.go();
    client.state(2, [4, 5]);
    client.established(12);
    client.added(2, 10);
    client.added(2, 11);
    let seen = vec![
        Item::Lagged { missed: 2 },
        lost(),
        base(2, 0, 5),
        base(2, 1, 5),
        Item::Restored,
        grown(2, 1, 11),
    ];
    assert_eq!(client.items(reader), (seen, None));
}

#[test]
fn overflow_keeps_the_restoration_of_a_loss_that_was_read() {
    let (mut client, reader) = tracked::<Tracked>(1);
    client.lose();
    client.items(reader);
    client.connect();
    client.go();
    client.state(2, [4, 5]);
    client.established(12);
    client.added(2, 10);
    client.added(2, 11);
    let seen = vec![
        Item::Lagged { missed: 1 },
        base(2, 0, 5),
        base(2, 1, 5),
        Item::Restored,
        grown(2, 1, 11),
    ];
    assert_eq!(client.items(reader), (seen, None));
}

#[test]
fn overflow_keeps_a_second_loss_after_a_snapshot_that_was_read() {
    let (mut client, reader) = tracked::<Tracked>(1);
    client.lose();
    client.connect();
    client.go();
    client.items(reader);
    client.event(id::BASE, 2, 4);
    client.items(reader);
    client.event(id::BASE + 1, 2, 5);
    assert_eq!(client.items(reader).0, [base(2, 1, 5)]);
    client.established(12);
    client.lose();
    client.connect();
    client.go();
    client.state(3, [6, 7]);
    client.established(13);
    let seen = vec![Item::Restored, lost(), base(3, 0, 6), base(3, 1, 7), Item::Restored];
    assert_eq!(client.items(reader), (seen, None));
}

#[test]
fn repeated_reconnects_do_not_grow_the_queue() {
    for taken in [false, true] {
        let mut client = up::<Plain>();
        let (reader, _) = client.subscribe(Topic::Follow, Begin::Snapshot, 1);
        client.go();
        client.reply(id::TRACK, 11);
        if taken {
            client.lose();
            assert_eq!(client.items(reader).0, [lost()]);
        }
        for _ in 0..100 {
            client.lose();
            client.connect();
            client.go();
            client.reply(id::TRACK, 11);
        }
        let (seen, end) = client.items(reader);
        assert!(seen.len() <= 6, "{seen:?}");
        assert_eq!((seen.first() == Some(&lost()), end), (!taken, None), "{seen:?}");
        assert_eq!(seen.last(), Some(&Item::Restored));
    }
}

#[test]
fn lossless_reader_ends_on_overflow() {
    let (mut client, reader) = tracked::<Group>(2);
    client.items(reader);
    (8..=11).for_each(|to| client.added(0, to));
    let outputs = client.outputs();
    assert_eq!(outputs, [Output::Readable(reader), Output::Leave], "the last one leaves");
    let seen = vec![grown(0, 1, 8), grown(0, 1, 9)];
    assert_eq!(client.items(reader), (seen, Some(End::Overflowed)), "a prefix");
    client.session.unsubscribe(reader);
    client.lose();
    client.assert_idle();
}

#[test]
fn overflow_does_not_end_other_readers() {
    let (mut client, slow) = tracked::<Group>(2);
    let (other, _) = client.follow();
    client.added(0, 8);
    assert_eq!(client.items(slow).1, Some(End::Overflowed));
    let seen = vec![base(0, 0, 3), base(0, 1, 4), grown(0, 1, 8)];
    assert_eq!(client.items(other), (seen, None));
    assert!(!client.outputs().contains(&Output::Leave));
}

#[test]
fn lossless_reader_ends_if_the_snapshot_exceeds_its_capacity() {
    let (mut client, _) = tracked::<Group>(8);
    let (late, call) = client.subscribe(Topic::Follow, Begin::Snapshot, 1);
    assert!(client.is_subscribed(call));
    let outputs = client.outputs();
    assert!(outputs.contains(&Output::Readable(late)), "{outputs:?}");
    assert_eq!(client.items(late), (vec![base(0, 0, 3)], Some(End::Overflowed)));
}

#[test]
fn overflow_stops_a_subscription_that_is_not_shared() {
    let (mut client, reader) = tracked::<Strict>(2);
    client.added(1, 8);
    assert_eq!(client.go(), [(id::UNTRACK, 11)]);
    client.reply(id::UNTRACK, 0);
    client.session.events_drained();
    assert_eq!(client.items(reader).1, Some(End::Overflowed));
    client.session.unsubscribe(reader);
    client.assert_idle();
}

/// Returns a client with one reader, of a service whose reconnections bring no events.
fn without_snapshots(capacity: usize) -> (Client<Plain>, ReaderId) {
    let (mut client, reader) = tracked::<Plain>(capacity);
    client.items(reader);
    (client, reader)
}

fn reconnect(client: &mut Client<Plain>) {
    client.lose();
    client.connect();
    client.go();
    client.reply(id::TRACK, 11);
}

#[test]
fn queue_keeps_two_more_reports_of_losses_and_restorations_than_events() {
    let (mut client, reader) = without_snapshots(2);
    (0..2).for_each(|_| reconnect(&mut client));
    assert_eq!(client.items(reader).0, [lost(), Item::Restored, lost(), Item::Restored]);
}

#[test]
fn repeated_reconnects_do_not_grow_a_queue_that_is_full_of_events() {
    let (mut client, reader) = without_snapshots(2);
    (8..=9).for_each(|to| client.added(0, to));
    (0..100).for_each(|_| reconnect(&mut client));
    let (seen, _) = client.items(reader);
    assert!(seen.len() <= 7, "{seen:?}");
    assert_eq!(seen.last(), Some(&Item::Restored));
}
