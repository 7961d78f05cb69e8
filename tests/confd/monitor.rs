//! `Monitor`, whose state stays current although nobody polls it.

use std::time::Duration;

use confd_ha::{HaEvent, HaState, Monitor, Reconnect, Wait, Watch, WatchState};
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
    let mut watch = client.watch().await.unwrap();
    daemon.client().await.be_primary("node1").await.unwrap();
    client.lost().await;
    assert_eq!(watch.changed().await.unwrap().known().unwrap().role, HaState::Primary);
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
async fn monitor_without_a_client_follows_events() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let monitor = Monitor::spawn(Watch::new(daemon.events().await));
    assert_eq!(role(&monitor), None);
    daemon.emit(HaEvent::IsPrimary);
    wait_for(&monitor, Some(HaState::Primary)).await;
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
