//! A flood stops at each limit on the work of one turn, and the rest arrives later.
//!
//! The numbers are written out, so that a change to a limit fails a test.

use std::assert_matches;
use std::future::poll_fn;
use std::num::NonZeroU8;
use std::pin::pin;

use quorate_models::qb::session::wire::{REQUEST, RESPONSE, response};
use tokio::runtime::Builder;
use tokio::spawn;
use tokio::task::coop::unconstrained;

use super::*;

const KIB: usize = 1024;

/// The length of each event of a flood, their number, and how many of them fit into each batch.
const FLOODS: [(usize, u64, [u64; 3]); 2] =
    [(RESPONSE, 600, [256, 256, 88]), (64 * KIB, 40, [16, 16, 8])];

/// For each of those floods, the driver's turns: for all of it, and for what follows the first batch.
const TURNS: [[&[u64]; 2]; 2] =
    [[&[128, 128, 128, 128, 88], &[128, 128, 88]], [&[16, 16, 8], &[16, 8]]];

/// Queues events without waking the client.
fn queue(wire: &Wire, events: u64, len: usize) {
    let event = |value| response(id::ADDED + 1, CsError::Ok, [1, value], len);
    wire.with(|state| state.events.extend((0..events).map(event)));
}

/// Returns a client with one reader, whose driver is idle and has no timer.
async fn subscribed(wire: &Wire) -> (Client<Made<Tracked>>, Reader<Made<Tracked>>) {
    let client = connect::<Tracked>(wire).await.with_timeout(None);
    let reader = follow(&client).await;
    sleep(SECOND).await;
    (client, reader)
}

/// Runs a test on a runtime that returns to it after each poll of a task.
fn turn_by_turn(test: impl Future<Output = ()>) {
    let mut runtime = Builder::new_current_thread();
    runtime.enable_all().start_paused(true).event_interval(1).build().unwrap().block_on(test);
}

/// Returns by how much `left` falls in each of the driver's next turns that changes it.
async fn progress_per_turn(left: impl Fn() -> u64) -> Vec<u64> {
    let mut samples = Vec::new();
    poll_fn(|cx| {
        samples.push(left());
        cx.waker().wake_by_ref();
        if samples.len() < 32 { Poll::Pending } else { Poll::Ready(()) }
    })
    .await;
    samples.dedup();
    samples.windows(2).map(|pair| pair[0] - pair[1]).collect()
}

#[test]
fn driver_receives_128_events_or_a_mebibyte_per_turn() {
    turn_by_turn(async {
        for ((len, events, _), [turns, _]) in FLOODS.into_iter().zip(TURNS) {
            let wire = Wire::served();
            let (_client, mut reader) = subscribed(&wire).await;
            queue(&wire, events, len);
            wire.ring();
            assert_eq!(progress_per_turn(|| waiting(&wire)).await, turns);
            read_all(&mut reader, events).await;
        }
    });
}

#[test]
fn driver_runs_16_rounds_per_turn() {
    turn_by_turn(async {
        let wire = Wire::served();
        let _subscribed = subscribed(&wire).await;
        wire.with(|state| state.spurious_rings = 40);
        wire.ring();
        let left = || wire.with(|state| state.spurious_rings as u64);
        // The ring that wakes the driver takes the first round.
        assert_eq!(progress_per_turn(left).await, [15, 16, 9]);
    });
}

#[test]
fn call_receives_one_batch_with_its_reply_and_leaves_the_rest_to_the_driver() {
    turn_by_turn(async {
        for ((len, events, [first, ..]), [_, rest]) in FLOODS.into_iter().zip(TURNS) {
            let wire = Wire::served();
            let (client, mut reader) = subscribed(&wire).await;
            queue(&wire, events, len);
            // Nothing rings, so only the call can wake the driver.
            wire.with(|state| {
                state.serves = false;
                state.reply(id::GET, CsError::Ok, 1);
            });
            assert_matches!(poll_once(pin!(get(&client, 1))), Poll::Ready(Ok(_)));
            assert_eq!(waiting(&wire), events - first);
            assert_eq!(progress_per_turn(|| waiting(&wire)).await, rest);
            read_all(&mut reader, events).await;
        }
    });
}

#[tokio::test(start_paused = true)]
async fn call_receives_no_event_before_its_reply() {
    let wire = Wire::served();
    let (client, _reader) = subscribed(&wire).await;
    wire.with(|state| state.serves = false);
    queue(&wire, 10, RESPONSE);
    assert!(poll_once(pin!(get(&client, 1))).is_pending());
    assert_eq!(waiting(&wire), 10);
}

#[test]
fn try_next_receives_one_batch_and_leaves_the_rest_to_the_driver() {
    turn_by_turn(async {
        for ((len, events, [first, ..]), [_, rest]) in FLOODS.into_iter().zip(TURNS) {
            let wire = Wire::served();
            let (_client, mut reader) = subscribed(&wire).await;
            queue(&wire, events, len);
            assert!(reader.try_next().unwrap().is_some());
            assert_eq!(waiting(&wire), events - first);
            assert_eq!(progress_per_turn(|| waiting(&wire)).await, rest);
            assert_eq!(reader.try_take_all().unwrap().len() as u64, events - 1);
        }
    });
}

/// Returns the value of the next event, unless the reader has to wait for the driver.
fn next_value(reader: &mut Reader<Made<Tracked>>) -> Option<u64> {
    let Poll::Ready(item) = poll_once(pin!(unconstrained(reader.next()))) else { return None };
    let Some(Ok(Item::Event(event))) = item else { panic!("{item:?}") };
    let What::Added { to, .. } = event.what else { panic!("{event:?}") };
    Some(to)
}

#[tokio::test(start_paused = true)]
async fn reader_receives_one_batch_each_time_its_queue_is_empty() {
    for (len, events, batches) in FLOODS {
        let wire = Wire::served();
        let (_client, mut reader) = subscribed(&wire).await;
        queue(&wire, events, len);
        let mut received = Vec::new();
        for value in 0..events {
            let before = waiting(&wire);
            assert_eq!(next_value(&mut reader), Some(value));
            received.push(before - waiting(&wire));
        }
        received.retain(|&batch| batch > 0);
        assert_eq!(received, batches);
    }
}

#[tokio::test(start_paused = true)]
async fn reader_receives_no_more_than_its_queue_holds() {
    let wire = Wire::served();
    let client = connect::<Tracked>(&wire).await;
    let mut reader = client.subscribe_with(Topic::Follow, Begin::Now, 10).await.unwrap();
    queue(&wire, 30, RESPONSE);
    for value in 0..30 {
        assert_eq!(next_value(&mut reader), Some(value));
        assert_eq!(waiting(&wire), 20 - value / 10 * 10);
    }
}

#[tokio::test(start_paused = true)]
async fn reader_waits_for_the_driver_after_16384_events() {
    let wire = Wire::served();
    let (_client, mut reader) = subscribed(&wire).await;
    flood(&wire, 18_000);
    let mut read = || Vec::from_iter(std::iter::from_fn(|| next_value(&mut reader)));
    assert_eq!(read(), Vec::from_iter(0..16_384));
    settle().await;
    assert_eq!(read(), Vec::from_iter(16_384..18_000));
}

#[tokio::test(start_paused = true)]
async fn try_take_all_receives_16_mebibytes_at_a_time() {
    let wire = Wire::served();
    let (_client, mut reader) = subscribed(&wire).await;
    queue(&wire, 300, 64 * KIB);
    assert_eq!([(); 3].map(|()| reader.try_take_all().unwrap().len()), [256, 44, 0]);
}

#[tokio::test(start_paused = true)]
async fn catch_up_receives_16_mebibytes_and_leaves_the_rest_to_the_driver() {
    let wire = Wire::served();
    let (_client, mut reader) = subscribed(&wire).await;
    queue(&wire, 300, 64 * KIB);
    reader.catch_up();
    assert_eq!(waiting(&wire), 44);
    settle().await;
    assert_eq!(waiting(&wire), 0);
    read_all(&mut reader, 300).await;
}

/// No ring holds more, so only a daemon that still sends can have a rest.
#[tokio::test(start_paused = true)]
async fn client_receives_16_mebibytes_after_a_hangup() {
    let wire = Wire::served();
    let (client, mut reader) = subscribed(&wire).await;
    queue(&wire, 300, 64 * KIB);
    wire.end();
    client.closed().await;
    read_all(&mut reader, 256).await;
    assert!(reader.try_next().unwrap_err().is_closed());
}

#[tokio::test(start_paused = true)]
async fn lingering_connection_discards_256_events_per_poll() {
    let wire = Wire::idle();
    let client = connect::<Tracked>(&wire).await;
    assert!(poll_once(pin!(client.call(Request::Late(1)))).is_pending());
    queue(&wire, 600, RESPONSE);
    client.close_now();
    wait_until(|| wire.with(|state| state.backlogs.len() >= 3));
    wire.serve();
    wait_until(|| wire.has_parted());
    assert_eq!(wire.with(|state| state.backlogs[..3].to_vec()), [344, 88, 0]);
}

#[tokio::test(start_paused = true)]
async fn sender_receives_and_yields_after_32_requests_or_256_kibibytes() {
    for (len, batch) in [(REQUEST, 32), (32 * KIB, 8), (32 * KIB - 1, 9)] {
        let wire = Wire::served();
        let (client, _reader) = subscribed(&wire).await;
        wire.with(|state| state.serves = false);
        let payload = Bytes::from(vec![0; len - REQUEST]);
        for number in 1..=3 * batch {
            queue(&wire, 1, RESPONSE);
            let request = Request::Say { number, gated: false, payload: payload.clone() };
            let has_yielded = poll_once(pin!(client.send(request))).is_pending();
            assert_eq!((has_yielded, waiting(&wire)), (number % batch == 0, number % batch));
        }
        let sent = wire.with(|state| std::mem::take(&mut state.requests));
        assert!(sent.into_iter().map(|(_, [number, _])| number).eq(1..=3 * batch));
    }
}

#[tokio::test(start_paused = true)]
async fn caller_yields_after_32_calls_that_are_answered_at_once() {
    let client = connect::<Tracked>(&Wire::served()).await;
    let mut yielded = Vec::new();
    for number in 1..=70 {
        let mut call = pin!(get(&client, number));
        let reply = match poll_once(call.as_mut()) {
            Poll::Ready(reply) => reply,
            Poll::Pending => {
                yielded.push(number);
                call.await
            }
        };
        assert_eq!(reply.unwrap().number, number);
    }
    assert_eq!(yielded, [33, 66]);
}

#[tokio::test(start_paused = true)]
async fn calls_in_flight_stop_at_the_window_of_the_transport() {
    for (wire, window, expected) in [
        (Wire::idle(), 100, [100, 20].as_slice()),
        (Wire::idle_sockets(), 100, &[1, 64, 55]),
        (Wire::idle_sockets(), 50, &[1, 50, 50, 19]),
    ] {
        let port = Port::accepting(&wire);
        let builder = port.builder::<Made<Tracked>>().window(NonZeroU8::new(window).unwrap());
        let client = builder.connect().await.unwrap();
        let calls = Vec::from_iter((0..120).map(|number| spawn(get(&client, number))));
        for &in_flight in expected {
            sleep(SECOND / 10).await;
            assert_eq!(wire.with(|state| state.requests.len()), in_flight);
            wire.serve();
        }
        for (number, call) in (0..).zip(calls) {
            assert_eq!(call.await.unwrap().unwrap().number, number);
        }
    }
}
