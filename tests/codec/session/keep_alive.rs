use super::*;

const INTERVAL: Duration = Duration::from_secs(1);

fn watched() -> (Client<Tracked>, ReaderId) {
    let (mut client, reader) = tracked::<Tracked>(8);
    client.session.set_keep_alive(Some(INTERVAL));
    client.lose();
    client.connect();
    client.go();
    client.state(2, [3, 4]);
    client.established(11);
    client.items(reader);
    client.outputs();
    (client, reader)
}

#[test]
fn unanswered_ping_marks_the_daemon_silent_until_it_replies() {
    let (mut client, reader) = watched();
    assert_eq!(client.session.poll_timeout(), Some(client.now + INTERVAL));
    client.after(INTERVAL);
    assert_eq!(client.go(), [(id::PING, 0)]);
    assert!(!client.session.is_silent());
    client.after(INTERVAL);
    assert!(client.session.is_silent());
    assert_eq!(client.session.view(reader), None, "what it said may be out of date");
    assert_eq!(client.outputs(), [Output::Readable(reader)]);
    assert_eq!(client.items(reader), (vec![], None));
    client.after(INTERVAL);
    assert_eq!(
        (client.go(), client.outputs()),
        (vec![], vec![]),
        "it is asked once, and told once"
    );
    client.reply(id::PING, 0);
    assert!(!client.session.is_silent());
    assert_eq!(client.session.view(reader).and_then(|view| view.value()), Some(7));
    assert_eq!(client.outputs(), [Output::Readable(reader)]);
}

#[test]
fn event_ends_the_silence_and_postpones_the_next_ping() {
    let (mut client, reader) = watched();
    (0..2).for_each(|_| client.after(INTERVAL));
    assert!(client.session.is_silent());
    client.go();
    client.added(2, 8);
    assert!(!client.session.is_silent());
    client.items(reader);
    client.after(INTERVAL);
    assert!(client.session.is_silent(), "it has not answered yet");
    client.reply(id::PING, 0);
    assert!(!client.session.is_silent());
    for _ in 0..5 {
        client.added(2, 9);
        client.after(INTERVAL / 2);
        assert_eq!(client.go(), []);
    }
}

#[test]
fn finished_reader_is_not_notified_of_silence() {
    let (mut client, reader) = watched();
    let (once, _) = client.subscribe(Topic::Once, Begin::Snapshot, 8);
    assert_eq!(client.items(once).1, Some(End::Complete));
    client.outputs();
    (0..2).for_each(|_| client.after(INTERVAL));
    assert_eq!(client.outputs(), [Output::Readable(reader)]);
}

#[test]
fn snapshot_waits_for_a_silent_daemon_and_its_pending_events() {
    let (mut client, _) = watched();
    (0..2).for_each(|_| client.after(INTERVAL));
    let (once, call) = client.subscribe(Topic::Once, Begin::Snapshot, 8);
    assert_eq!(client.go(), [(id::PING, 0)]);
    client.session.events_drained();
    client.reply(id::PING, 0);
    client.added(2, 8);
    assert!(client.outcome(call).is_none());
    client.session.events_drained();
    assert!(client.is_subscribed(call));
    assert_eq!(client.items(once), (vec![base(2, 0, 4), base(2, 1, 4)], Some(End::Complete)));
}

#[test]
fn refused_ping_ends_the_silence() {
    let (mut client, _) = watched();
    (0..2).for_each(|_| client.after(INTERVAL));
    client.go();
    client.refuse(CsError::InvalidParam);
    assert!(!client.session.is_silent());
    client.after(INTERVAL);
    assert!(!client.session.is_silent());
    assert_eq!(client.go(), [(id::PING, 0)], "it is asked each time");
}

#[test]
fn connection_loss_resets_the_keep_alive() {
    let (mut client, reader) = watched();
    (0..2).for_each(|_| client.after(INTERVAL));
    client.go();
    client.lose();
    assert!(!client.session.is_silent());
    assert_eq!(client.session.poll_timeout(), None);
    client.connect();
    assert_eq!(client.session.poll_timeout(), Some(client.now + INTERVAL));
    client.session.set_keep_alive(None);
    client.lose();
    client.connect();
    assert_eq!(client.session.poll_timeout(), None);
    client.session.unsubscribe(reader);
    client.assert_idle();
}

#[test]
fn close_clears_a_pending_ping() {
    let (mut client, reader) = watched();
    (0..2).for_each(|_| client.after(INTERVAL));
    client.session.close();
    assert!(!client.session.is_silent());
    client.session.unsubscribe(reader);
    client.assert_idle();
}

#[test]
fn daemon_is_not_silent_while_a_late_request_blocks_the_ping() {
    let mut client = up::<Keyed>();
    client.lose();
    client.session.set_keep_alive(Some(INTERVAL));
    client.connect();
    client.call(Request::Late(1));
    client.go();
    (0..5).for_each(|_| client.after(INTERVAL));
    assert_eq!(client.go(), []);
    assert!(!client.session.is_silent());
    client.reply(id::LATE, 1);
    assert_eq!(client.go(), [(id::PING, 0)]);
    (0..2).for_each(|_| client.after(INTERVAL));
    assert!(client.session.is_silent());
}

#[test]
fn ping_passes_an_awaited_late_request_a_full_window_and_blocked_requests() {
    let mut client = up::<Tracked>();
    client.lose();
    client.session.set_keep_alive(Some(INTERVAL));
    let window = Window { requests: 1, ..LIMITS.window };
    client.session.connected(Limits { window, ..LIMITS }, client.now);
    client.call(Request::Late(1));
    client.go();
    client.follow();
    for _ in 0..5 {
        client.after(INTERVAL);
        assert_eq!(client.go(), [(id::PING, 0)]);
        assert!(!client.session.is_silent());
        client.reply(id::PING, 0);
    }
    (0..2).for_each(|_| client.after(INTERVAL));
    assert!(client.session.is_silent());
}

#[test]
fn late_call_gets_its_own_reply_beside_a_ping_unless_both_are_refused() {
    let response = |(id, status)| wire::response(id, status, [1, 0], RESPONSE);
    for late in [(id::LATE, CsError::Ok), (0, CsError::Exist)] {
        for ping in [(id::PING, CsError::Ok), (0, CsError::TryAgain)] {
            for [first, second] in [[late, ping], [ping, late]] {
                let (mut client, _) = watched();
                let call = client.call(Request::Late(1));
                client.go();
                client.after(INTERVAL);
                assert_eq!(client.go(), [(id::PING, 0)]);
                client.handle(response(first)).unwrap();
                let handled = client.handle(response(second));
                let outcome = client.outcome(call).map(|outcome| outcome.map(drop));
                if late.0 == ping.0 {
                    assert!(handled.is_err() && outcome.is_none());
                } else {
                    assert_eq!(outcome, Some(late.1.into_result().map_err(CallError::Status)));
                    assert_eq!((handled, client.session.owed()), (Ok(()), 0));
                }
            }
        }
    }
}

#[test]
fn keep_alive_is_off_for_a_service_without_a_ping() {
    let mut client = up::<Plain>();
    client.lose();
    client.session.set_keep_alive(Some(INTERVAL));
    client.connect();
    client.assert_idle();
}

#[test]
fn zero_interval_does_not_spin() {
    let (mut client, _) = watched();
    client.session.set_keep_alive(Some(Duration::ZERO));
    client.lose();
    client.connect();
    assert!(client.session.poll_timeout() > Some(client.now));
}

#[test]
fn missed_deadline_marks_the_daemon_silent_until_it_replies() {
    let (mut client, reader) = watched();
    client.session.assume_silent(client.now);
    assert!(client.session.is_silent());
    assert_eq!(client.outputs(), [Output::Readable(reader)]);
    assert_eq!(client.go(), [(id::PING, 0)]);
    client.session.assume_silent(client.now);
    assert_eq!((client.go(), client.outputs()), (vec![], vec![]));
    client.reply(id::PING, 0);
    assert!(!client.session.is_silent());
    client.lose();
    client.session.assume_silent(client.now);
    assert!(!client.session.is_silent(), "there is no connection that could be heard again");
}

#[test]
fn deadline_missed_before_the_last_message_does_not_mark_the_daemon_silent() {
    let (mut client, _) = watched();
    let deadline = client.now;
    client.after(INTERVAL / 2);
    client.added(2, 8);
    client.session.assume_silent(deadline);
    assert!(!client.session.is_silent());
}

#[test]
fn only_an_awaited_late_reply_is_pinged_ahead_of_time_and_only_once() {
    let (mut client, _) = watched();
    assert_eq!(client.session.ping_behind_late(client.now), None);
    client.call(Request::Late(1));
    client.go();
    assert!(client.session.awaits_late());
    client.after(INTERVAL / 2);
    let pinged_at = client.now;
    for expected in [vec![(id::PING, 0)], vec![]] {
        assert_eq!(client.session.ping_behind_late(client.now), Some(pinged_at));
        assert_eq!(client.go(), expected);
        assert_eq!(client.session.poll_timeout(), Some(pinged_at + INTERVAL));
        client.after(INTERVAL / 4);
    }

    let mut client = up::<Keyed>();
    client.call(Request::Late(1));
    client.go();
    assert_eq!(client.session.ping_behind_late(client.now), None);
}
