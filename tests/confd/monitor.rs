//! `Monitor`, whose state stays current although nobody polls it.

use std::time::Duration;

use confd_ha::{HaEvent, HaState, Monitor, Reconnect, Wait, Watch, WatchState};
use futures::StreamExt;
use quorate_fixtures::confd::FakeConfd;
use quorate_tests::runtime::{Background, current_thread};
use quorate_tests::warnings::Warnings;
use tokio::time::{sleep, timeout};

use crate::common::{Daemon, LONG, builder, node0, on_both_runtimes};

fn role(monitor: &Monitor) -> Option<HaState> {
    monitor.now().known().map(|view| view.role)
}

/// Reads the role as a health endpoint does, until it is `wanted`.
async fn wait_for(monitor: &Monitor, wanted: Option<HaState>) {
    let reading = async {
        while role(monitor) != wanted {
            sleep(Duration::from_millis(5)).await;
        }
    };
    assert!(timeout(LONG, reading).await.is_ok(), "{}, not {wanted:?}", monitor.now());
}

#[test]
fn role_is_known_again_after_a_join_and_after_a_restart() {
    on_both_runtimes(async || {
        let daemon = Daemon::start(FakeConfd::builder().peer(node0())).await;
        let address = daemon.tcp_addr().unwrap().to_string();
        let reconnect = Reconnect::new().longest_pause(Duration::from_millis(10));
        let client = daemon.builder().reconnect(reconnect).connect().await.unwrap();
        let first = Monitor::spawn(client.watch().await.unwrap());
        let monitor = first.clone();
        drop(first);
        assert_eq!(role(&monitor), Some(HaState::None));

        client.be_secondary("node1", node0(), Wait::ForSync).await.unwrap();
        wait_for(&monitor, Some(HaState::Secondary)).await;

        daemon.fake.stop().await;
        wait_for(&monitor, None).await;
        let _daemon = FakeConfd::builder().tcp(address).start().await.unwrap();
        wait_for(&monitor, Some(HaState::None)).await;
        client.be_primary("node1").await.unwrap();
        wait_for(&monitor, Some(HaState::Primary)).await;
    });
}

#[tokio::test(start_paused = true)]
async fn stream_yields_each_change_and_ends_after_its_error() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = daemon.client().await;
    let mut monitor = Monitor::spawn(client.watch().await.unwrap());
    timeout(LONG, monitor.next()).await.expect_err("the current state is no change");
    client.be_primary("n1").await.unwrap();
    let state = monitor.next().await.unwrap().unwrap();
    assert_eq!(state.known().unwrap().role, HaState::Primary);
    daemon.fake.stop().await;
    let rest: Vec<_> = timeout(LONG, monitor.collect()).await.unwrap();
    assert!(matches!(rest[..], [Ok(WatchState::Unknown), Err(_)]), "{rest:?}");
}

#[tokio::test(start_paused = true)]
async fn role_is_unknown_while_the_daemon_hangs() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let monitor = Monitor::spawn(daemon.client().await.watch().await.unwrap());
    daemon.hang();
    wait_for(&monitor, None).await;
    daemon.recover();
    wait_for(&monitor, Some(HaState::None)).await;
}

#[test]
fn former_role_is_not_reported_while_the_task_does_not_run() {
    let background = Background::start(None);
    let fake = FakeConfd::builder().tcp("127.0.0.1:0").start();
    let runtime = current_thread();
    let fake = runtime.block_on(background.handle().spawn(fake)).unwrap().unwrap();
    let monitor = runtime.block_on(async {
        let client = builder(&fake).connect().await.unwrap();
        client.be_primary("node1").await.unwrap();
        Monitor::spawn(client.watch().await.unwrap())
    });
    assert_eq!(role(&monitor), Some(HaState::Primary));
    fake.emit(HaEvent::IsNone);
    quorate_fixtures::live::wait_until("the event is read", || {
        role(&monitor) == Some(HaState::None)
    });
}

#[tokio::test]
async fn watch_that_ends_is_warned_of_and_leaves_the_role_unknown() {
    let warnings = Warnings::collect();
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let monitor = Monitor::spawn(daemon.client().await.watch().await.unwrap());
    daemon.fake.stop().await;
    warnings.wait_for(1, "no longer monitored").await;
    assert_eq!(monitor.now(), WatchState::Unknown);
}

#[tokio::test]
async fn role_is_unknown_after_each_eviction_until_the_client_reconnects() {
    let warnings = Warnings::collect();
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let client = daemon.client().await;
    let monitor = Monitor::spawn(client.watch().await.unwrap());
    for evictions in 1..=2 {
        client.be_primary("node1").await.unwrap();
        wait_for(&monitor, Some(HaState::Primary)).await;
        // No event reports that this join has ended the role.
        let other = daemon.client().await;
        other.be_secondary("node1", node0(), Wait::ForSync).await.unwrap_err();
        client.lost().await;
        assert_eq!(role(&monitor), None);
        warnings.wait_for(evictions, "another controller has taken over").await;

        client.reconnect().await.unwrap();
        assert_ne!(role(&monitor), Some(HaState::Primary));
        wait_for(&monitor, Some(HaState::None)).await;
        assert_eq!(warnings.containing("").len(), evictions);
    }
}

#[tokio::test(start_paused = true)]
async fn role_is_unknown_before_the_cause_of_a_close_is_known() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = daemon.builder().reconnect(Reconnect::new()).connect().await.unwrap();
    let monitor = Monitor::spawn(client.watch().await.unwrap());
    daemon.close_ha_socket();
    tokio::select! {
        biased;
        cause = client.lost() => panic!("the role was known until: {cause}"),
        () = wait_for(&monitor, None) => {}
    }
}

#[tokio::test]
async fn monitor_of_an_evicted_client_warns_and_ignores_events() {
    let warnings = Warnings::collect();
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let client = daemon.client().await;
    let watch = client.watch().await.unwrap();
    daemon.client().await.be_primary("node1").await.unwrap();
    client.lost().await;
    let monitor = Monitor::spawn(watch);
    assert_eq!(role(&monitor), None);
    warnings.wait_for(1, "another controller has taken over").await;
}

#[test]
fn role_is_unknown_once_the_clients_runtime_has_shut_down() {
    let background = Background::start(None);
    let fake = FakeConfd::builder().tcp("127.0.0.1:0").start();
    let runtime = current_thread();
    let fake = runtime.block_on(background.handle().spawn(fake)).unwrap().unwrap();
    let monitor = runtime.block_on(async {
        Monitor::spawn(builder(&fake).connect().await.unwrap().watch().await.unwrap())
    });
    assert_eq!(role(&monitor), Some(HaState::None));
    drop(runtime);
    assert_eq!(role(&monitor), None);
}

#[tokio::test]
async fn monitor_without_a_client_reports_only_the_role_none() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let monitor = Monitor::spawn(Watch::new(daemon.events().await));
    assert_eq!(role(&monitor), None);
    daemon.emit(HaEvent::IsNone);
    wait_for(&monitor, Some(HaState::None)).await;
    daemon.emit(HaEvent::IsPrimary);
    wait_for(&monitor, None).await;
}

#[tokio::test]
async fn dropping_the_last_clone_closes_its_sockets() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let monitor = Monitor::spawn(daemon.client().await.watch().await.unwrap());
    daemon.wait_for_subscribers(1).await;
    drop(monitor);
    timeout(LONG, daemon.wait_for_subscribers(0)).await.unwrap();
    timeout(LONG, daemon.wait_for_ha_socket(false)).await.unwrap();
}

mod waiting {
    use confd_ha::{Error, ErrorKind};
    use futures::FutureExt;
    use tokio::task::JoinHandle;

    use super::*;

    fn is_primary(state: &WatchState) -> bool {
        state.known().is_some_and(|view| view.role == HaState::Primary)
    }

    async fn primary(daemon: &Daemon) -> (confd_ha::Client, Monitor) {
        let client = daemon.builder().reconnect(Reconnect::new()).connect().await.unwrap();
        client.be_primary("node1").await.unwrap();
        let monitor = Monitor::spawn(client.watch().await.unwrap());
        (client, monitor)
    }

    /// Waits for a change in a task of its own, which only the monitor can wake.
    async fn spawn_waiter(monitor: &Monitor) -> JoinHandle<Result<WatchState, Error>> {
        let mut monitor = monitor.clone();
        let waiter = tokio::spawn(async move { monitor.changed().await });
        sleep(Duration::from_millis(1)).await;
        assert!(!waiter.is_finished());
        waiter
    }

    /// The limit is shorter than a heartbeat's interval, and than the diagnosis of an eviction.
    async fn at_once(waiter: JoinHandle<Result<WatchState, Error>>) -> WatchState {
        timeout(Duration::from_millis(100), waiter).await.unwrap().unwrap().unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn every_clone_wakes_at_a_change_of_role() {
        let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
        let (client, monitor) = primary(&daemon).await;
        let waiters = [spawn_waiter(&monitor).await, spawn_waiter(&monitor).await];
        client.be_none().await.unwrap();
        for waiter in waiters {
            assert_eq!(at_once(waiter).await.known().unwrap().role, HaState::None);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn waiter_wakes_at_an_eviction_and_after_the_reconnection() {
        let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
        let (client, mut monitor) = primary(&daemon).await;
        let waiter = spawn_waiter(&monitor).await;
        let _other = daemon.client().await;
        assert_eq!(at_once(waiter).await, WatchState::Unknown);

        assert_eq!(monitor.changed().await.unwrap(), WatchState::Unknown);
        client.lost().await;
        let waiter = spawn_waiter(&monitor).await;
        client.reconnect().await.unwrap();
        assert!(is_primary(&at_once(waiter).await));
    }

    #[tokio::test(start_paused = true)]
    async fn waiter_sleeps_through_heartbeats_and_wakes_when_they_stop() {
        let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
        let (_client, mut monitor) = primary(&daemon).await;
        let waiter = spawn_waiter(&monitor).await;
        sleep(Duration::from_secs(60)).await;
        assert!(!waiter.is_finished());

        daemon.hang();
        sleep(Duration::from_secs(15)).await;
        assert_eq!(at_once(waiter).await, WatchState::Unknown);
        daemon.recover();
        timeout(LONG, monitor.wait_for(is_primary)).await.unwrap().unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn wait_for_starts_with_the_current_state_and_marks_it_as_seen() {
        let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
        let (client, mut monitor) = primary(&daemon).await;
        client.be_none().await.unwrap();
        sleep(Duration::from_millis(1)).await;
        let mut earlier = monitor.clone();

        assert!(monitor.wait_for(is_primary).now_or_never().is_none());
        assert!(monitor.changed().now_or_never().is_none());
        assert_eq!(earlier.changed().now_or_never().unwrap().unwrap(), monitor.now());
        assert!(earlier.changed().now_or_never().is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn end_of_the_watch_is_unknown_first_and_then_an_error() {
        let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
        let mut monitor = Monitor::spawn(daemon.client().await.watch().await.unwrap());
        let waiter = spawn_waiter(&monitor).await;
        daemon.fake.stop().await;
        assert_eq!(at_once(waiter).await, WatchState::Unknown);

        assert_eq!(monitor.changed().await.unwrap(), WatchState::Unknown);
        for _ in 0..2 {
            let error = monitor.wait_for(is_primary).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::Closed);
            assert!(!error.to_string().contains("runtime"), "{error}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn waiter_without_a_client_wakes_at_an_event() {
        let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
        let monitor = Monitor::spawn(Watch::new(daemon.events().await));
        let waiter = spawn_waiter(&monitor).await;
        daemon.emit(HaEvent::IsNone);
        assert_eq!(at_once(waiter).await.known().unwrap().role, HaState::None);
    }

    #[test]
    fn waiter_fails_once_the_runtime_has_shut_down() {
        let background = Background::start(None);
        let fake = FakeConfd::builder().tcp("127.0.0.1:0").start();
        let runtime = current_thread();
        let fake = runtime.block_on(background.handle().spawn(fake)).unwrap().unwrap();
        let mut monitor = runtime.block_on(async {
            Monitor::spawn(builder(&fake).connect().await.unwrap().watch().await.unwrap())
        });
        drop(runtime);
        assert_eq!(monitor.changed().now_or_never().unwrap().unwrap(), WatchState::Unknown);
        let error = monitor.changed().now_or_never().unwrap().unwrap_err();
        assert!(error.to_string().contains("runtime"), "{error}");
    }
}
