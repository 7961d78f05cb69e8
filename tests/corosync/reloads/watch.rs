//! When `watch_nodes` lists the keys, and where it can wait for that.

use std::time::Duration;

use corosync_cmap::{NodesState, NodesWatch, Reconnect};
use futures::FutureExt;
use quorate_fixtures::corosync::Fault;
use quorate_tests::runtime;
use tokio::runtime::Runtime;
use tokio::time::{Instant, sleep, timeout};

use super::{Daemons, SECOND, cmap_beside, conf, count, invalid_conf, requests};

const SETTLING: Duration = Duration::from_millis(250);

/// Well below [`SETTLING`].
const MOMENT: Duration = Duration::from_millis(50);

async fn start() -> (Daemons, NodesWatch) {
    let daemons = Daemons::start();
    let client = daemons.cmap().reconnect(Reconnect::new()).connect().await.unwrap();
    (daemons, client.watch_nodes().await.unwrap())
}

/// Only the first of several refusals deletes `nodelist.local_node_pos`.
#[tokio::test(start_paused = true)]
async fn a_burst_of_reloads_causes_one_read_after_the_last() {
    let daemons = Daemons::start();
    let (proxy, options) = daemons.record().await;
    let start = Instant::now();
    let mut watch = cmap_beside(options).await.watch_nodes().await.unwrap();
    let burst = async {
        for text in [conf(7), conf(6)] {
            sleep(4 * MOMENT).await;
            daemons.reload(text).await.unwrap();
        }
        daemons.fake.leave(3).unwrap();
        for text in [invalid_conf(5), invalid_conf(4)] {
            sleep(4 * MOMENT).await;
            daemons.reload(text).await.unwrap_err();
        }
        start.elapsed()
    };
    let (state, last_reload) = tokio::join!(watch.changed(), burst);
    assert_eq!(count(state.unwrap()), Some(6));

    // A read takes two listings, and after a refusal one more of the statistics.
    let listings = requests(&proxy.finish(), "ITER_INIT");
    assert_eq!(listings.len(), 5, "{listings:?}");
    assert!(listings[2].abs_diff(last_reload + SETTLING) < MOMENT / 2, "{listings:?}");
}

#[tokio::test(start_paused = true)]
async fn a_change_of_members_is_read_at_once_before_and_after_a_reload() {
    let (daemons, mut watch) = start().await;
    for (leaving, configured) in [(3, 4), (2, 5)] {
        daemons.fake.leave(leaving).unwrap();
        let state = timeout(MOMENT, watch.changed()).await.unwrap().unwrap();
        assert!(!state.known().unwrap().get(leaving).unwrap().is_member());
        daemons.reload(conf(configured)).await.unwrap();
        watch.changed().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_reconnection_is_read_at_once() {
    let (daemons, mut watch) = start().await;
    daemons.fake.crash(1).unwrap();
    daemons.fake.join(1).unwrap();
    sleep(60 * SECOND).await;
    let state = timeout(MOMENT, watch.wait_for(|_| true)).await.unwrap().unwrap();
    assert_eq!(count(state), Some(3));
}

#[tokio::test(start_paused = true)]
async fn a_lost_daemon_is_reported_while_reloads_settle() {
    let (daemons, mut watch) = start().await;
    daemons.reload(conf(4)).await.unwrap();
    timeout(MOMENT, watch.changed()).await.unwrap_err();
    daemons.fake.crash(1).unwrap();
    assert_eq!(*timeout(MOMENT, watch.changed()).await.unwrap().unwrap(), NodesState::Unknown);
}

#[tokio::test(start_paused = true)]
async fn cancelling_neither_ends_nor_restarts_the_wait() {
    let (daemons, mut watch) = start().await;
    daemons.reload(conf(4)).await.unwrap();
    for _ in 0..2 {
        assert_eq!(watch.now(), NodesState::Unknown);
        timeout(MOMENT, watch.wait_for(|_| true)).await.unwrap_err();
        timeout(MOMENT, watch.changed()).await.unwrap_err();
    }
    assert_eq!(count(timeout(2 * MOMENT, watch.changed()).await.unwrap().unwrap()), Some(4));
}

#[tokio::test(start_paused = true)]
async fn the_wait_begins_when_now_sees_the_reload() {
    let (daemons, mut watch) = start().await;
    daemons.reload(conf(4)).await.unwrap();
    sleep(MOMENT).await;
    assert_eq!(watch.now(), NodesState::Unknown);
    sleep(SETTLING).await;
    assert_eq!(count(timeout(MOMENT, watch.changed()).await.unwrap().unwrap()), Some(4));
}

#[tokio::test(start_paused = true)]
async fn a_read_that_is_not_polled_keeps_no_iterator_across_a_reload() {
    let (daemons, mut watch) = start().await;
    daemons.fake.leave(3).unwrap();
    sleep(MOMENT).await;
    for _ in 0..2 {
        assert!(watch.changed().now_or_never().is_none());
        sleep(MOMENT).await;
    }
    assert_eq!(daemons.fake.iterations(), 0);

    daemons.reload(conf(4)).await.unwrap();
    timeout(MOMENT, watch.changed()).await.unwrap_err();
    assert_eq!(count(watch.changed().await.unwrap()), Some(4));
}

#[tokio::test(start_paused = true)]
async fn a_read_that_fails_after_a_reload_is_retried() {
    let (daemons, mut watch) = start().await;
    daemons.reload(conf(4)).await.unwrap();
    sleep(MOMENT).await;
    daemons.fake.inject(Fault::DropReplies(2));
    assert_eq!(*watch.changed().await.unwrap(), NodesState::Unknown);
    assert_eq!(count(watch.changed().await.unwrap()), Some(4));
}

/// Returns a watch that has received a reload. Its calls have no timeout, and so need no timer.
fn start_reloaded(runtime: &Runtime) -> (Daemons, NodesWatch) {
    runtime.block_on(async {
        let daemons = Daemons::start();
        let client = daemons.cmap().connect().await.unwrap().with_timeout(None);
        let watch = client.watch_nodes().await.unwrap();
        daemons.reload(conf(4)).await.unwrap();
        while watch.now() != NodesState::Unknown {
            sleep(MOMENT).await;
        }
        (daemons, watch)
    })
}

#[test]
fn the_wait_ends_on_any_executor() {
    let home = runtime::multi_thread(1);
    let (daemons, mut watch) = start_reloaded(&home);
    assert_eq!(count(runtime::without_tokio(watch.changed()).unwrap()), Some(4));

    home.block_on(daemons.reload(conf(5))).unwrap();
    let without_timers = tokio::runtime::Builder::new_current_thread().build().unwrap();
    assert_eq!(count(without_timers.block_on(watch.changed()).unwrap()), Some(5));

    // Each attempt has a runtime of its own.
    home.block_on(daemons.reload(conf(6))).unwrap();
    while runtime::block_on(async { timeout(MOMENT, watch.changed()).await.is_err() }) {}
    assert_eq!(count(watch.last()), Some(6));
}

/// Only the client's runtime is sure to be able to connect for knet's statistics.
#[test]
fn on_another_executor_a_refusal_makes_the_list_incomplete() {
    let home = runtime::multi_thread(1);
    let (daemons, mut watch) = start_reloaded(&home);
    home.block_on(daemons.reload(invalid_conf(3))).unwrap_err();
    let is_incomplete =
        |state: &NodesState| state.known().is_some_and(|nodes| !nodes.is_complete());
    assert_eq!(count(runtime::without_tokio(watch.wait_for(is_incomplete)).unwrap()), Some(3));
}

#[test]
fn another_executor_does_not_repeat_the_wait() {
    let home = runtime::paused();
    let (_daemons, mut watch) = start_reloaded(&home);
    home.block_on(async { sleep(SETTLING + MOMENT).await });
    assert!(watch.changed().now_or_never().is_none());
    let changed = home.block_on(async { timeout(MOMENT, watch.changed()).await });
    assert_eq!(count(changed.unwrap().unwrap()), Some(4));
}

#[test]
fn the_watch_fails_if_the_runtime_is_dropped_during_the_wait() {
    let home = runtime::multi_thread(1);
    let (_daemons, mut watch) = start_reloaded(&home);
    drop(home);
    assert!(runtime::without_tokio(watch.changed()).unwrap_err().is_closed());
}

/// A blocking task is in this position when `main` returns.
#[test]
fn an_unread_reload_causes_no_panic_inside_a_runtime_that_has_shut_down() {
    let home = runtime::paused();
    let (_daemons, mut watch) = home.block_on(async {
        let (daemons, watch) = start().await;
        daemons.reload(conf(4)).await.unwrap();
        sleep(MOMENT).await;
        (daemons, watch)
    });
    let handle = home.handle().clone();
    drop(home);
    handle.block_on(async {
        assert_eq!(watch.now(), NodesState::Unknown);
        assert!(watch.changed().await.unwrap_err().is_closed());
    });
}

#[test]
fn a_read_times_out_if_the_runtime_of_the_client_does_not_run() {
    let home = runtime::current_thread();
    let (_daemons, mut watch) = home.block_on(async {
        let daemons = Daemons::start();
        let client = daemons.cmap().call_timeout(2 * SECOND).connect().await.unwrap();
        let mut watch = client.watch_nodes().await.unwrap();
        daemons.reload(conf(4)).await.unwrap();
        while watch.now() != NodesState::Unknown {
            sleep(MOMENT).await;
        }
        assert!(watch.changed().now_or_never().is_none());
        (daemons, watch)
    });
    let changed = runtime::block_on(async { timeout(60 * SECOND, watch.changed()).await });
    assert_eq!(*changed.unwrap().unwrap(), NodesState::Unknown);
}
