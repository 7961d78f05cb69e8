//! A full queue leaves events in the connection, but not for long.

use std::assert_matches;

use tokio::spawn;
use tokio::time::Instant;

use super::*;

const CAPACITY: u64 = 1024;
const GRACE: Duration = Duration::from_millis(200);
const TICK: Duration = Duration::from_millis(2);

#[tokio::test(start_paused = true)]
async fn readers_that_keep_up_miss_nothing_whoever_receives() {
    const EVENTS: u64 = 50_000;
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    let readers = [follow(&client).await, follow(&client).await];
    let before = Instant::now();
    flood(&wire, EVENTS);
    let tasks = readers.map(|mut reader| spawn(async move { read_all(&mut reader, EVENTS).await }));
    for number in 0..1000 {
        get(&client, number).await.unwrap();
    }
    for task in tasks {
        task.await.unwrap();
    }
    assert_eq!(before.elapsed(), Duration::ZERO, "no wake-up was left to a timer");
}

/// On a shared processor, each pause would be charged with the time that other processes run.
#[tokio::test(start_paused = true)]
async fn the_driver_does_not_fill_the_queue_of_a_reader_that_only_counts() {
    const EVENTS: u64 = 50_000;
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    let mut reader = follow(&client).await;
    flood(&wire, EVENTS);
    let counting = spawn(async move {
        for taken in 1..=EVENTS {
            reader.next().await.unwrap().unwrap();
            let queued = EVENTS - waiting(&wire) - taken;
            assert!(queued < CAPACITY, "{queued} events are queued after {taken}");
        }
    });
    counting.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_reader_may_be_late_each_time_it_has_caught_up() {
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    let mut reader = follow(&client).await;
    for _ in 0..3 {
        flood(&wire, 5000);
        sleep(GRACE - TICK).await;
        assert_eq!(waiting(&wire), 5000 - CAPACITY);
        read_all(&mut reader, 5000).await;
        assert!(poll_once(std::pin::pin!(reader.next())).is_pending());
    }
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_has_stopped_pauses_the_client_once() {
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    let mut stopped = follow(&client).await;
    // Its future is cancelled while it waits.
    assert!(poll_once(std::pin::pin!(stopped.next())).is_pending());
    let mut other = follow(&client).await;
    for pause in [GRACE, Duration::ZERO] {
        let before = Instant::now();
        flood(&wire, 5000);
        read_all(&mut other, 5000).await;
        assert!((pause..pause + TICK).contains(&before.elapsed()), "{:?}", before.elapsed());
    }
    let items = stopped.try_take_all().unwrap();
    assert_matches!(items[0], Item::Lagged { .. }, "{:?}", items[0]);
    assert!(items.len() as u64 <= CAPACITY + 3, "{}", items.len());
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_is_polled_but_too_slow_cannot_make_the_daemon_buffer() {
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    let mut reader = follow(&client).await;
    flood(&wire, 50_000);
    // It takes its queue several times within the grace period.
    let reading = spawn(async move {
        for count in 1.. {
            if let Item::Lagged { .. } = reader.next().await.unwrap().unwrap() {
                break;
            }
            if count % 100 == 0 {
                sleep(TICK).await;
            }
        }
        reader
    });
    sleep(2 * GRACE).await;
    assert_eq!(waiting(&wire), 0);
    assert!(reading.is_finished());
}

#[tokio::test(start_paused = true)]
async fn a_member_that_has_stopped_overflows() {
    let wire = Wire::served();
    let client = connect::<Group>(&wire).await;
    let mut reader = follow(&client).await;
    flood(&wire, 5000);
    sleep(GRACE + TICK).await;
    read_all(&mut reader, CAPACITY).await;
    assert_eq!(reader.next().await.unwrap().unwrap_err().kind(), ErrorKind::Overflowed);
}

#[tokio::test(start_paused = true)]
async fn dropping_a_full_reader_resumes_at_once() {
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    let (full, mut other) = (follow(&client).await, follow(&client).await);
    let before = Instant::now();
    flood(&wire, 5000);
    let reading = spawn(async move { read_all(&mut other, 5000).await });
    settle().await;
    assert_eq!(waiting(&wire), 5000 - CAPACITY);
    drop(full);
    reading.await.unwrap();
    assert_eq!(before.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn events_that_were_held_back_outlive_the_connection() {
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    let mut reader = follow(&client).await;
    flood(&wire, 2 * CAPACITY);
    settle().await;
    wire.end();
    client.closed().await;
    read_all(&mut reader, 2 * CAPACITY).await;
    assert!(reader.next().await.unwrap().unwrap_err().is_closed());
}

#[tokio::test(start_paused = true)]
async fn catching_up_ignores_a_pause_and_stays_bounded() {
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    let mut reader = follow(&client).await;
    flood(&wire, 5000);
    settle().await;
    reader.catch_up();
    assert_eq!(waiting(&wire), 0);
    assert_matches!(reader.next().await, Some(Ok(Item::Lagged { .. })));
}

#[tokio::test(start_paused = true)]
async fn a_client_is_idle_after_a_flood_whether_or_not_it_was_read() {
    for reads in [true, false] {
        let wire = Wire::served();
        let client = connect::<Tracked>(&wire).await.with_timeout(None);
        let mut reader = follow(&client).await;
        flood(&wire, 5000);
        settle().await;
        read_all(&mut reader, if reads { 5000 } else { 0 }).await;
        sleep(SECOND).await;
        let polls = wire.with(|state| state.polls);
        sleep(3600 * SECOND).await;
        assert_eq!((wire.with(|state| state.polls), waiting(&wire)), (polls, 0));
    }
}

/// The clock is paused, so no timer does it.
#[tokio::test(start_paused = true)]
async fn notification_bytes_are_read_while_a_reader_receives() {
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await.with_timeout(None);
    let mut reader = follow(&client).await;
    for _ in 0..3 {
        let polls = wire.with(|state| state.polls);
        flood(&wire, 10_000);
        read_all(&mut reader, 10_000).await;
        assert!(wire.with(|state| state.polls) > polls);
    }
}
