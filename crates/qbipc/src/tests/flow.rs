use tokio::spawn;
use tokio::time::timeout;

use super::*;

#[tokio::test(start_paused = true)]
async fn every_request_waits_for_the_end_of_flow_control() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await.with_timeout(60 * SECOND);
    wire.set_stopped(true);
    let gated: Vec<_> = (0..3)
        .map(|number| {
            let client = client.clone();
            spawn(async move { client.send(say(number, true)).await })
        })
        .collect();
    let other = spawn(get(&client, 9));
    sleep(10 * SECOND).await;
    assert_eq!(wire.with(|state| state.requests.clone()), []);
    // Nothing rings when the daemon takes requests again.
    wire.set_stopped(false);
    sleep(Duration::from_millis(10)).await;
    let numbers: Vec<_> = wire.with(|state| state.requests.iter().map(|r| r.1[0]).collect());
    assert_eq!(numbers, [9, 0, 1, 2]);
    wire.serve();
    assert_eq!(other.await.unwrap().unwrap().number, 9);
    for call in gated {
        call.await.unwrap().unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn keep_alive_sends_no_ping_under_flow_control() {
    let wire = Wire::idle();
    let port = Port::accepting(&wire);
    let _client = port.builder::<Made<Tracked>>().keep_alive(SECOND).connect().await.unwrap();
    wire.set_stopped(true);
    sleep(10 * SECOND).await;
    assert_eq!(wire.with(|state| state.requests.len()), 0);
    wire.set_stopped(false);
    sleep(Duration::from_millis(10)).await;
    assert_eq!(wire.with(|state| state.requests.len()), 1);
}

#[tokio::test(start_paused = true)]
async fn a_gated_request_that_never_went_says_so() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    wire.set_stopped(true);
    let error = client.send(say(1, true)).await.unwrap_err();
    assert!(error.is_timeout() && error.to_string().contains("was not sent"), "{error}");
    wire.set_stopped(false);
    sleep(SECOND).await;
    assert!(wire.with(|state| state.requests.is_empty()));
}

#[tokio::test(start_paused = true)]
async fn a_request_goes_at_once_or_never() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    assert!(client.try_send(say(1, true)).unwrap());
    wire.set_stopped(true);
    assert!(!client.try_send(say(2, true)).unwrap());
    assert!(!client.try_send(say(3, false)).unwrap());
    let error = client.try_send(Request::Get(4)).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Protocol);
    wire.set_stopped(false);
    sleep(SECOND).await;
    let numbers: Vec<_> = wire.with(|state| state.requests.iter().map(|r| r.1[0]).collect());
    assert_eq!(numbers, [1]);
}

/// The driver has not noticed yet.
#[tokio::test(start_paused = true)]
async fn a_request_that_cannot_be_announced_fails() {
    for waits in [true, false] {
        let wire = Wire::idle();
        let client = connect::<Tracked>(&wire).await;
        wire.with(|state| state.ended = true);
        let sent = match waits {
            true => client.send(say(1, false)).await,
            false => client.try_send(say(1, false)).map(drop),
        };
        let error = sent.unwrap_err();
        assert!(error.is_closed() && error.may_have_executed(), "{error}");
    }
}

/// Runs a test as a task of a runtime with one thread, which runs the driver when the test waits.
fn on_a_worker(test: impl Future<Output = ()> + Send + 'static) {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.unwrap();
    runtime.block_on(runtime.spawn(test)).unwrap();
}

/// Waits for what the driver does.
async fn driven(condition: impl Fn() -> bool) {
    let driven = async {
        while !condition() {
            tokio::task::yield_now().await;
        }
    };
    timeout(60 * SECOND, driven).await.unwrap();
}

#[test]
fn requests_to_a_daemon_that_is_behind_go_together() {
    on_a_worker(async {
        let wire = Wire::idle();
        let client = connect::<Tracked>(&wire).await;
        let writes = || wire.with(|state| state.writes.clone());
        for number in 0..5 {
            client.send(say(number, false)).await.unwrap();
        }
        assert_eq!(writes(), [1], "the first at once, and nothing waits for the others");
        driven(|| writes() == [1, 4]).await;
        client.send(say(5, false)).await.unwrap();
        assert!(client.try_send(say(6, false)).unwrap());
        assert_eq!(writes(), [1, 4, 2], "no task is needed for that");
        client.send(say(7, false)).await.unwrap();
        let last = get(&client, 8);
        client.send(say(9, false)).await.unwrap();
        let last = spawn(last);
        driven(|| wire.with(|state| state.requests.len() == 10)).await;
        let numbers: Vec<_> = wire.with(|state| state.requests.iter().map(|r| r.1[0]).collect());
        assert_eq!(
            numbers,
            [0, 1, 2, 3, 4, 5, 6, 7, 9, 8],
            "in the order in which they were polled"
        );
        wire.serve();
        last.await.unwrap().unwrap();
    });
}

#[test]
fn a_request_that_was_held_back_is_sent_when_the_client_ends() {
    on_a_worker(async {
        let wire = Wire::idle();
        let client = connect::<Tracked>(&wire).await;
        client.send(say(1, false)).await.unwrap();
        client.send(say(2, false)).await.unwrap();
        drop(client);
        // What follows is the request whose answer says that the daemon has read them.
        let writes = || wire.with(|state| state.writes.clone());
        assert_eq!(writes().get(..2), Some(&[1, 1][..]));
        wire.serve();
        wait_until(|| wire.has_parted());
        assert_eq!(writes(), [1, 1, 1]);
    });
}

#[test]
fn no_more_is_held_back_than_the_daemon_needs_to_go_on() {
    on_a_worker(async {
        let wire = Wire::idle();
        let client = connect::<Tracked>(&wire).await;
        for number in 0..100 {
            client.send(say(number, false)).await.unwrap();
        }
        let writes = wire.with(|state| state.writes.clone());
        assert!(writes.len() > 2 && writes.iter().all(|&written| written <= 32), "{writes:?}");
    });
}

#[tokio::test(start_paused = true)]
async fn requests_without_room_go_out_when_there_is_some() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    wire.set_room(Some(2));
    let calls: Vec<_> = (0..5).map(|number| spawn(get(&client, number))).collect();
    while wire.with(|state| state.writes.iter().sum::<usize>()) < 5 {
        wire.serve();
        sleep(SECOND / 10).await;
    }
    assert!(wire.with(|state| state.writes.iter().all(|&written| written <= 2)));
    wire.serve();
    for (number, call) in (0..).zip(calls) {
        assert_eq!(call.await.unwrap().unwrap().number, number);
    }
}

/// The driver has to look though it has no deadline to keep.
#[tokio::test(start_paused = true)]
async fn driver_polls_for_flow_control_and_late_replies_without_a_deadline() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await.with_timeout(None);
    settle().await;
    wire.set_stopped(true);
    let gated = spawn({
        let client = client.clone();
        async move { client.send(say(1, true)).await }
    });
    settle().await;
    wire.set_stopped(false);
    timeout(60 * SECOND, gated).await.unwrap().unwrap().unwrap();

    let late = spawn(async move { client.call(Request::Late(1)).await });
    settle().await;
    wire.with(|state| state.reply(id::LATE, CsError::Ok, 1));
    assert_eq!(timeout(60 * SECOND, late).await.unwrap().unwrap().unwrap().number, 1);
}

#[tokio::test(start_paused = true)]
async fn one_way_request_without_room_waits_or_is_reported_as_not_sent() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    wire.set_room(Some(0));
    assert!(!client.try_send(say(1, false)).unwrap());
    let mut sending = Box::pin(client.send(say(2, false)));
    assert!(poll_once(sending.as_mut()).is_pending());
    wire.set_room(None);
    sending.await.unwrap();
    assert_eq!(wire.with(|state| state.requests.clone()), [(id::SAY, [2, 0])]);
}
