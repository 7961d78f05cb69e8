use super::*;

const SMALL: Limits =
    Limits { window: Window { requests: 64, reply_space: 256, first: None }, largest_request: 100 };

#[test]
fn oversized_request_or_reply_fails_the_call_without_blocking_others() {
    let mut client = with::<Group>(SMALL);
    let payload = Bytes::from(vec![0; 69]);
    let long = client.call(Request::Say { number: 1, gated: false, payload });
    let answer = client.call(Request::Large(2, 249));
    let payload = Bytes::from(vec![0; 68]);
    client.call(Request::Say { number: 3, gated: false, payload });
    client.call(Request::Large(4, 248));
    assert_eq!(client.go(), [(id::SAY, 3), (id::LARGE, 4)]);
    assert_eq!(client.error(long), CallError::TooLarge);
    assert_eq!(client.error(answer), CallError::TooLarge);
    assert_eq!(client.session.garbage().len(), 2);
}

#[test]
fn space_is_reserved_for_every_reply() {
    let mut client = with::<Tracked>(SMALL);
    (1..=12).for_each(|number| _ = client.get(number));
    assert_eq!(client.go().len(), 5, "48 bytes each");
    (1..=5).for_each(|number| client.reply(id::GET, number));
    assert_eq!(client.go().len(), 5);
}

#[test]
fn call_with_a_large_reply_is_not_starved_by_small_ones() {
    let mut client = with::<Tracked>(SMALL);
    (1..=4).for_each(|number| _ = client.get(number));
    client.go();
    client.call(Request::Large(5, 200));
    // The session's own requests go first, so the large call waits behind this subscription.
    let (_, _) = client.follow();
    client.get(6);
    assert_eq!(client.go(), [(id::TRACK, 1)]);
    for number in 1..=4 {
        assert_eq!(client.go(), [], "nothing takes its room");
        client.reply(id::GET, number);
    }
    assert_eq!(client.go(), [(id::LARGE, 5)]);
}

#[test]
fn lane_does_not_take_reply_space_that_another_lane_waits_for() {
    let mut client = with::<Group>(SMALL);
    (1..=4).for_each(|number| _ = client.get(number));
    client.go();
    client.call(Request::Large(5, 200));
    client.call(Request::Parts { number: 6, part: 0, parts: 1 });
    assert_eq!(client.go(), []);
    (1..=4).for_each(|number| client.reply(id::GET, number));
    assert_eq!(client.go(), [(id::LARGE, 5), (id::PARTS, 6)]);
}

#[test]
fn a_subscription_whose_request_does_not_fit_fails() {
    let limits = Limits { largest_request: 31, ..SMALL };
    let mut client = with::<Stepped>(limits);
    let (reader, call) = client.follow();
    assert_eq!(client.go(), []);
    assert_eq!(client.error(call), CallError::TooLarge);
    assert_eq!(client.items(reader).1, Some(End::Refused(CsError::TooBig)));
    client.session.unsubscribe(reader);
    client.session.events_drained();
    client.assert_idle();
}

#[test]
fn payload_is_returned_as_garbage_however_its_call_ends() {
    let mut client = up::<Group>();
    let say = |number| say(number, false);
    let sent = client.call(say(1));
    client.go();
    assert_eq!(client.session.garbage(), [say(1)], "sent");
    client.session.abandon(sent);
    let queued = client.call(say(2));
    client.session.abandon(queued);
    assert_eq!(client.session.garbage(), [say(2)], "given up");
    client.session.call(say(3), Some(client.now));
    client.after(Duration::ZERO);
    assert_eq!(client.session.garbage(), [say(3)], "timed out");
    let owed = client.call(Request::Parts { number: 4, part: 0, parts: 1 });
    client.go();
    assert_eq!(client.session.garbage(), []);
    client.reply(id::PARTS, 4);
    assert_eq!(client.session.garbage().len(), 1, "answered");
    assert!(client.outcome(owed).unwrap().is_ok());
    client.call(say(5));
    client.lose();
    assert_eq!(client.session.garbage(), [say(5)], "lost");
    client.call(say(6));
    client.session.close();
    assert_eq!(client.session.garbage(), [say(6)], "closed");
    client.get(7);
    assert_eq!(client.session.garbage(), [], "others are not theirs");
}

#[test]
fn request_bypasses_the_queue_or_is_sent_up_to_the_exact_size_limit() {
    let largest = LIMITS.largest_request - wire::REQUEST;
    for (len, fits) in [(largest, true), (largest + 1, false)] {
        let mut client = up::<Tracked>();
        let request = Request::Say { number: 1, gated: false, payload: vec![0; len].into() };
        let mut earlier_heads = BytesMut::zeroed(5);
        assert_eq!(client.session.lets_pass(&request, &mut earlier_heads), fits);
        client.call(request);
        assert_eq!(client.go().len(), usize::from(fits));
    }
}
