//! `Monitor`, whose state stays current although nobody polls it.

use std::time::Duration;

use confd_ha::{HaEvent, HaState, Monitor, Reconnect, Wait, WatchState};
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
async fn dropping_the_last_clone_closes_its_sockets() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let monitor = Monitor::spawn(daemon.client().await.watch().await.unwrap());
    daemon.wait_for_subscribers(1).await;
    drop(monitor);
    timeout(LONG, daemon.wait_for_subscribers(0)).await.unwrap();
    timeout(LONG, daemon.wait_for_ha_socket(false)).await.unwrap();
}
