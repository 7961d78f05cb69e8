//! Replies are matched by order, and never reach the wrong call.

use tokio::spawn;

use super::*;

/// Every pattern of dropped replies, and every position of a refusal, in a batch of four.
#[tokio::test(start_paused = true)]
async fn a_call_gets_its_own_reply_or_fails() {
    for (dropped, refused) in (0..16).flat_map(|mask| (0..5).map(move |refused| (mask, refused))) {
        let wire = Wire::idle();
        let client = connect::<Tracked>(&wire).await;
        let calls = [0, 1, 2, 3].map(|number| spawn(get(&client, number)));
        settle().await;
        wire.with(|state| state.requests.clear());
        for number in (0..4).filter(|number| dropped & (1 << number) == 0) {
            let (id, status) =
                if number == refused { (0, CsError::Access) } else { (id::GET, CsError::Ok) };
            wire.reply(id, status, number);
            settle().await;
        }
        // A later reply must not fill the gap.
        wire.with(|state| state.serves = true);
        let later = spawn(get(&client, 9));
        for (number, call) in (0..).zip(calls).chain([(9, later)]) {
            match call.await.unwrap() {
                Ok(reply) => assert_eq!(reply.number, number, "dropped {dropped:04b}"),
                Err(error) if error.status().is_some() => assert_eq!(number, refused),
                Err(error) => assert_ne!(dropped, 0, "{error}"),
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_daemon_may_stall_in_the_middle_of_a_batch() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await.with_timeout(None);
    let [first, second] = [1, 2].map(|number| spawn(get(&client, number)));
    settle().await;
    wire.with(|state| state.requests.pop_front());
    wire.reply(id::GET, CsError::Ok, 1);
    settle().await;
    let third = spawn(get(&client, 3));
    sleep(20 * SECOND).await;
    // The third request has waited, so it cannot delay the first two any further.
    assert!(wire.with(|state| state.requests.iter().all(|(_, [number, _])| *number != 3)));
    wire.with(|state| state.serves = true);
    wire.serve();
    for (number, call) in (1..).zip([first, second, third]) {
        assert_eq!(call.await.unwrap().unwrap().number, number);
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_never_completes_ends_the_connection() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await.with_timeout(60 * SECOND);
    let calls = [1, 2].map(|number| spawn(get(&client, number)));
    settle().await;
    wire.reply(id::GET, CsError::Ok, 2);
    for call in calls {
        let error = call.await.unwrap().unwrap_err();
        assert!(error.is_closed() && error.may_have_executed(), "{error}");
        assert!(error.to_string().contains("a reply is missing"), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_held_reply_does_not_outlive_its_connection() {
    let wire = Wire::idle();
    let port = Port::open([wire.clone(), Wire::served()].map(Attempt::Accepted));
    let client = port.builder::<Made<Tracked>>().reconnect(FAST).connect().await.unwrap();
    let calls = [1, 2].map(|number| spawn(get(&client, number)));
    settle().await;
    wire.reply(id::GET, CsError::Ok, 2);
    wire.end();
    for call in calls {
        let error = call.await.unwrap().unwrap_err();
        assert_eq!((error.kind(), error.may_have_executed()), (ErrorKind::Lost, true));
    }
    let (third, fourth) = tokio::join!(get(&client, 3), get(&client, 4));
    assert_eq!((third.unwrap().number, fourth.unwrap().number), (3, 4));
}
