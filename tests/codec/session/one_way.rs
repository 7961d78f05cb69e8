//! Only the reply to a later request shows that the daemon has read a one-way request.

use super::*;

fn is_unread_and_last(client: &Client<Tracked>) -> (bool, bool) {
    (client.session.has_unread(), client.session.ends_one_way())
}

#[test]
fn one_way_request_is_unread_until_a_later_request_is_answered() {
    let mut client = up::<Tracked>();
    client.get(1);
    client.go();
    assert_eq!(is_unread_and_last(&client), (false, false));
    client.call(say(2, false));
    client.go();
    assert_eq!(is_unread_and_last(&client), (true, true));
    client.call(Request::Ping);
    client.go();
    client.reply(id::GET, 1);
    assert_eq!(is_unread_and_last(&client), (true, false));
    client.reply(id::PING, 0);
    assert_eq!(is_unread_and_last(&client), (false, false));
}

#[test]
fn request_that_bypassed_the_queue_is_unread_after_an_earlier_one_is_answered() {
    let mut client = up::<Tracked>();
    client.get(1);
    client.go();
    client.session.passed(&say(1, false));
    client.reply(id::GET, 1);
    assert_eq!(is_unread_and_last(&client), (true, true));
    client.lose();
    client.connect();
    assert_eq!(is_unread_and_last(&client), (false, false));
}

#[test]
fn replies_alone_leave_nothing_unread() {
    let mut client = up::<Tracked>();
    client.get(1);
    client.call(Request::Ping);
    client.go();
    client.reply(id::GET, 1);
    assert!(!client.session.has_unread());
}
