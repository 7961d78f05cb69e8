use tokio::spawn;

use super::*;

#[tokio::test(start_paused = true)]
async fn calls_that_wait_for_a_connection_go_out_in_one_write() {
    let wire = Wire::served();
    let port = Port::accepting(&wire);
    let client = port.builder::<Made<Tracked>>().reconnect(FAST).connect().await.unwrap();
    wire.end();
    settle().await;
    assert_eq!(client.epoch(), None);
    let calls: Vec<_> = (0..8).map(|number| spawn(get(&client, number))).collect();
    settle().await;
    let next = Wire::served();
    port.decide(Attempt::Accepted(next.clone()));
    for (number, call) in (0..).zip(calls) {
        assert_eq!(call.await.unwrap().unwrap().number, number);
    }
    assert_eq!(next.with(|state| state.writes.clone()), [8]);
}

#[tokio::test(start_paused = true)]
async fn calls_that_are_made_together_go_out_together() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    let calls: Vec<_> = (0..8).map(|number| spawn(get(&client, number))).collect();
    settle().await;
    // The first is alone when it is made.
    assert_eq!(wire.with(|state| state.writes.clone()), [1, 7]);
    wire.serve();
    for call in calls {
        call.await.unwrap().unwrap();
    }
}

/// Returns a client whose driver waits for the replies to seven calls, so that the next is batched.
async fn with_seven_calls_in_flight(wire: &Wire) -> Client<Made<Tracked>> {
    let client = connect::<Tracked>(wire).await;
    for number in 0..7 {
        spawn(get(&client, number));
    }
    settle().await;
    assert_eq!(writes(wire), [1, 6]);
    client
}

fn writes(wire: &Wire) -> Vec<usize> {
    wire.with(|state| state.writes.clone())
}

#[tokio::test(start_paused = true)]
async fn up_to_seven_calls_are_written_before_the_first_is_answered() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    for (number, count) in (0..7).zip(1..) {
        spawn(get(&client, number));
        settle().await;
        assert_eq!(writes(&wire), vec![1; count]);
    }
}

/// Starts `count` calls as `join!` does, and awaits them. Returns how many were not ready at once.
async fn join_calls(client: &Client<Made<Tracked>>, count: u64) -> usize {
    let mut calls: Vec<_> = (0..count).map(|number| Box::pin(get(client, number))).collect();
    calls.retain_mut(|call| poll_once(call.as_mut()).is_pending());
    let pending = calls.len();
    for call in calls {
        call.await.unwrap();
    }
    pending
}

/// A call that skips its poll leaves the connection busy for the next, which must not count as a
/// batch.
#[tokio::test(start_paused = true)]
async fn a_few_joined_calls_do_not_keep_skipping_their_poll() {
    for count in [2, 3, 4] {
        let wire = Wire::served();
        let client = connect::<Tracked>(&wire).await;
        assert!(join_calls(&client, 64).await > 8, "there was no batch");
        let mut pending = Vec::new();
        for _ in 0..8 {
            pending.push(join_calls(&client, count).await);
        }
        assert_eq!(pending[4..], [0; 4], "{count} calls: {pending:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn calls_that_are_made_before_a_reply_go_out_together_after_it() {
    let wire = Wire::idle();
    let client = with_seven_calls_in_flight(&wire).await;
    for number in 7..14 {
        spawn(get(&client, number));
        settle().await;
    }
    assert_eq!(writes(&wire), [1, 6]);
    wire.serve();
    settle().await;
    assert_eq!(writes(&wire), [1, 6, 7]);
}

#[tokio::test(start_paused = true)]
async fn call_is_sent_within_two_milliseconds_however_long_a_reply_is_overdue() {
    for overdue in (0..200).map(Duration::from_millis) {
        let wire = Wire::idle();
        let client = with_seven_calls_in_flight(&wire).await;
        sleep(overdue).await;
        spawn(get(&client, 7));
        sleep(Duration::from_millis(2)).await;
        assert_eq!(writes(&wire), [1, 6, 1], "after {overdue:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn call_with_a_short_deadline_does_not_wait_for_a_reply() {
    let wire = Wire::idle();
    let client = with_seven_calls_in_flight(&wire).await;
    let call = spawn(get(&client.with_timeout(Duration::from_micros(500)), 7));
    settle().await;
    assert_eq!(writes(&wire), [1, 6, 1]);
    let error = call.await.unwrap().unwrap_err();
    assert!(error.is_timeout() && error.may_have_executed(), "{error}");
}

#[tokio::test(start_paused = true)]
async fn call_that_waits_for_a_reply_is_not_executed_if_it_is_cancelled_or_lost() {
    let wire = Wire::idle();
    let client = with_seven_calls_in_flight(&wire).await;
    assert!(poll_once(std::pin::pin!(get(&client, 7))).is_pending());
    settle().await;
    let lost = spawn(get(&client, 8));
    settle().await;
    wire.end();
    assert!(!lost.await.unwrap().unwrap_err().may_have_executed());
    assert_eq!(writes(&wire), [1, 6]);
}

#[tokio::test(start_paused = true)]
async fn calls_whose_replies_have_not_been_taken_count_towards_a_batch() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    let mut answered: Vec<_> = (0..8).map(|number| Box::pin(get(&client, number))).collect();
    assert!(answered.iter_mut().all(|call| poll_once(call.as_mut()).is_pending()));
    settle().await;
    wire.serve();
    settle().await;
    for number in 8..11 {
        spawn(get(&client, number));
        settle().await;
    }
    wire.serve();
    settle().await;
    assert_eq!(writes(&wire), [1, 7, 1, 2]);
}

/// A daemon that replies during the write would otherwise leave the connection idle for each call.
#[tokio::test(start_paused = true)]
async fn one_task_keeps_pipelining_although_the_daemon_replies_at_once() {
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    for _ in 0..10 {
        join_calls(&client, 20).await;
    }
    assert!(writes(&wire).ends_with(&[1, 19, 1, 19]), "{:?}", writes(&wire));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_alone_takes_its_reply_by_itself() {
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    let mut call = std::pin::pin!(get(&client, 7));
    // It may take a turn that it gives to others.
    let replied = (0..2).find_map(|_| match poll_once(call.as_mut()) {
        Poll::Ready(outcome) => Some(outcome.unwrap().number),
        Poll::Pending => None,
    });
    assert_eq!(replied, Some(7));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_was_not_sent_never_is() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    wire.set_room(Some(0));
    let mut given_up = Box::pin(get(&client, 1));
    assert!(poll_once(given_up.as_mut()).is_pending());
    let kept = spawn(get(&client, 2));
    settle().await;
    drop(given_up);
    wire.set_room(None);
    // Nothing rings; the driver looks again.
    sleep(SECOND).await;
    assert_eq!(wire.with(|state| state.requests.clone()), [(id::GET, [2, 0])]);
    wire.serve();
    assert_eq!(kept.await.unwrap().unwrap().number, 2);
}

#[tokio::test(start_paused = true)]
async fn the_reply_to_a_call_that_was_given_up_is_swallowed() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    let mut given_up = Box::pin(get(&client, 1));
    assert!(poll_once(given_up.as_mut()).is_pending());
    let kept = spawn(get(&client, 2));
    settle().await;
    drop(given_up);
    wire.serve();
    assert_eq!(kept.await.unwrap().unwrap().number, 2);
}

#[tokio::test(start_paused = true)]
async fn eighty_thousand_calls_wait_and_are_answered_or_given_up() {
    const CALLS: u64 = 80_000;
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    let mut calls: Vec<_> = (0..CALLS).map(|number| Box::pin(get(&client, number))).collect();
    calls.iter_mut().for_each(|call| assert!(poll_once(call.as_mut()).is_pending()));
    calls.truncate(1000);
    let calls: Vec<_> = calls.into_iter().map(spawn).collect();
    for (number, call) in (0..).zip(calls) {
        while !call.is_finished() {
            wire.serve();
            settle().await;
        }
        assert_eq!(call.await.unwrap().unwrap().number, number);
    }
    let sent: usize = wire.with(|state| state.writes.iter().sum());
    assert_eq!(sent, 1000, "what was given up before it went never goes");
}

#[tokio::test(start_paused = true)]
async fn requests_without_a_reply_are_done_when_they_are_sent() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    client.send(say(1, false)).await.unwrap();
    assert_eq!(wire.with(|state| state.requests.len()), 1);
    let error = client.call(say(2, false)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Protocol);
}

/// A fragment that the daemon has no room for is sent again after a pause, though nothing rings then.
#[tokio::test(start_paused = true)]
async fn a_request_is_sent_again_after_try_again() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await.with_timeout(None);
    let call = spawn(async move { client.call(Request::Insist(3)).await });
    settle().await;
    for _ in 0..3 {
        assert_eq!(wire.with(|state| state.requests.pop_front()), Some((id::GET, [3, 0])));
        wire.reply(id::GET, CsError::TryAgain, 0);
        sleep(SECOND).await;
    }
    wire.serve();
    assert_eq!(call.await.unwrap().unwrap().number, 3);
}
