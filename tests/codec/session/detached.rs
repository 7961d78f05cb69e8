use quorate_models::qb::session::service::KEPT;

use super::*;

/// The request that undoes a [`KEPT`] request.
const UNDONE: (i32, u64) = (id::GET, 0);

#[test]
fn effect_of_a_cancelled_or_timed_out_call_is_undone() {
    let mut client = up::<Tracked>();
    let given_up = client.get(KEPT);
    let late = client.session.call(Request::Get(KEPT), Some(client.now));
    let untaken = client.get(KEPT);
    assert_eq!(client.go().len(), 3);
    client.session.abandon(given_up);
    client.session.handle_timeout(client.now);
    assert!(client.outcome(late).unwrap().is_err());
    (0..3).for_each(|_| client.reply(id::GET, KEPT));
    assert_eq!(client.go(), [UNDONE, UNDONE]);
    client.session.abandon(untaken);
    assert_eq!(client.go(), [UNDONE]);
    (0..3).for_each(|_| client.reply(id::GET, 0));
    client.assert_idle();
}

#[test]
fn call_that_was_refused_or_made_on_a_lost_connection_is_not_undone() {
    let mut client = up::<Tracked>();
    let [refused, untaken] = [(); 2].map(|()| client.get(KEPT));
    client.go();
    client.session.abandon(refused);
    client.refuse(CsError::TryAgain);
    client.reply(id::GET, KEPT);
    client.lose();
    client.connect();
    client.session.abandon(untaken);
    assert_eq!(client.go(), []);
    client.assert_idle();
}

#[test]
fn detached_request_waits_for_the_window_and_is_dropped_with_its_connection() {
    let mut client = up::<Tracked>();
    let epoch = client.session.epoch().unwrap();
    let calls: Vec<_> = (1..=4).map(|number| client.get(number)).collect();
    client.session.call_detached(epoch, Request::Get(5));
    assert_eq!(client.go().len(), 4);
    (1..=4).for_each(|number| client.reply(id::GET, number));
    assert_eq!(client.go(), [(id::GET, 5)]);
    client.reply(id::GET, 5);
    for call in calls {
        client.outcome(call).unwrap().unwrap();
    }
    client.assert_idle();
    client.session.call_detached(epoch, Request::Get(6));
    client.lose();
    client.connect();
    client.session.call_detached(epoch, Request::Get(7));
    assert_eq!(client.go(), []);
    client.assert_idle();
}
