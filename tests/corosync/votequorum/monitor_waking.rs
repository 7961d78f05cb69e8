//! When a task that waits for a `Monitor` is woken, and what it sees when the monitor's runtime ends.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};

use quorate_fixtures::corosync::Fault;
use quorate_tests::runtime;
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};
use votequorum::{ErrorKind, Monitor, Reason, Verdict};

use super::monitor::{SECOND, TICK, builder, quorate, three};

const DISCONNECTED: Verdict = Verdict::Unknown(Reason::Disconnected);

/// Reads the verdict inside `wake`, like an executor that polls there.
struct ReadingWaker {
    monitor: Monitor,
    seen: Mutex<Option<Verdict>>,
}

impl ReadingWaker {
    fn new(monitor: &Monitor) -> Arc<Self> {
        Arc::new(Self { monitor: monitor.clone(), seen: Mutex::default() })
    }

    fn poll<F: Future>(self: &Arc<Self>, future: F) -> Poll<F::Output> {
        pin!(future).poll(&mut Context::from_waker(&Waker::from(Arc::clone(self))))
    }

    fn seen(&self) -> Option<Verdict> {
        self.seen.lock().unwrap().clone()
    }
}

impl Wake for ReadingWaker {
    fn wake(self: Arc<Self>) {
        *self.seen.lock().unwrap() = Some(self.monitor.now());
    }
}

#[tokio::test(start_paused = true)]
async fn renewed_verdict_wakes_no_waiter() {
    let fake = three();
    let mut monitor = quorate(builder(&fake)).await;
    let mut changed = pin!(monitor.changed());
    let mut polls = 0;
    let counting = poll_fn(|cx| {
        polls += 1;
        changed.as_mut().poll(cx)
    });
    assert!(timeout(3 * SECOND, counting).await.is_err());
    assert_eq!(polls, 2, "once at the start, and once at the timeout");
}

/// The wait begins at each stage of the announcement's way to the monitor's task.
#[tokio::test(start_paused = true)]
async fn waiter_is_woken_after_news_that_changes_nothing() {
    let mut waits = 0;
    for yields in 0..4 {
        let fake = three();
        let mut monitor = quorate(builder(&fake)).await;
        // Between two polls of the daemon.
        sleep(SECOND / 4).await;
        fake.inject(Fault::Flood(1));
        for _ in 0..yields {
            yield_now().await;
        }
        let waker = ReadingWaker::new(&monitor);
        if waker.poll(monitor.wait_for(Verdict::is_quorate)).is_pending() {
            waits += 1;
            sleep(TICK).await;
            assert!(waker.seen().is_some(), "after {yields} yields");
        }
        assert!(waker.poll(monitor.wait_for(Verdict::is_quorate)).is_ready());
    }
    assert!(waits > 0, "no wait has begun before the task knew the news");
}

#[tokio::test(start_paused = true)]
async fn closed_connection_ends_the_verdict_and_wakes_a_waiter_at_once() {
    let fake = three();
    let mut monitor = quorate(builder(&fake)).await;
    let waker = ReadingWaker::new(&monitor);
    assert!(waker.poll(monitor.changed()).is_pending());
    fake.crash(1).unwrap();
    sleep(SECOND / 10).await;
    assert_eq!((monitor.now(), waker.seen()), (DISCONNECTED, Some(DISCONNECTED)));
}

/// An unknown verdict does not expire, so the waiter has no timer that could wake it.
#[test]
fn end_of_the_runtime_wakes_a_waiter_with_the_last_error() {
    let first = runtime::current_thread();
    let (_fake, mut monitor) = first.block_on(async {
        let fake = three();
        fake.crash(1).unwrap();
        let monitor = builder(&fake).start().await;
        (fake, monitor)
    });
    let waker = ReadingWaker::new(&monitor);
    assert!(waker.poll(monitor.changed()).is_pending());
    drop(first);
    assert_eq!(waker.seen(), Some(DISCONNECTED));

    let Poll::Ready(Err(error)) = waker.poll(monitor.changed()) else { panic!("it has not ended") };
    assert_eq!((error.kind(), error.is_retryable()), (ErrorKind::Unavailable, false));
    assert!(error.to_string().contains("runtime has shut down"), "{error}");
}

#[test]
fn connect_does_not_outlast_the_runtime_of_its_monitor() {
    let first = runtime::current_thread();
    let fake = first.block_on(async { three() });
    fake.crash(1).unwrap();
    let builder = builder(&fake);
    let mut connecting = pin!(builder.connect());
    first.block_on(async { timeout(TICK, &mut connecting).await.unwrap_err() });
    drop(first);
    let connected = connecting.poll(&mut Context::from_waker(Waker::noop()));
    let Poll::Ready(Ok(monitor)) = connected else { panic!("{connected:?}") };
    assert_eq!(monitor.now(), DISCONNECTED);
}
