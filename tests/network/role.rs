//! A monitor says "primary" only with evidence.

use confd_ha::{Client, HaState, Monitor, Wait, WatchState};
use tokio::time::{sleep, timeout};

use crate::site::{SECOND, Site, absent_primary, primary, reconnecting, side_by_side};

#[test]
#[ignore = "slow"]
fn short_faults() {
    side_by_side![
        late_promotion_does_not_outlast_a_refused_join(),
        late_heartbeat_does_not_restore_the_role_after_a_takeover(),
        role_returns_after_a_partition(4),
        event_socket_of_a_dead_host_is_replaced(),
    ];
}

#[test]
#[ignore = "nightly"]
fn nightly_long_faults() {
    side_by_side![
        role_returns_after_a_partition(22),
        role_returns_after_a_partition(45),
        role_settles_under_random_loss(),
    ];
}

fn has_role(role: HaState) -> impl Fn(&WatchState) -> bool {
    move |state| state.known().is_some_and(|view| view.role == role)
}

/// Returns a monitor with a heartbeat every second, and the port of its event socket.
async fn monitor(site: &Site, client: &Client) -> (Monitor, u16) {
    let before = site.ports();
    let events = reconnecting().events().unwrap().heartbeat(SECOND).heartbeat_grace(2 * SECOND);
    let watch = confd_ha::Watch::new(events.subscribe().await.unwrap()).ask(client);
    let port = (&site.ports() - &before).pop_first().unwrap();
    let mut monitor = Monitor::spawn(watch);
    monitor.wait_for(|state| state.known().is_some()).await.unwrap();
    (monitor, port)
}

async fn assert_never_primary(monitor: &mut Monitor, seconds: u32) {
    timeout(seconds * SECOND, monitor.wait_for(has_role(HaState::Primary))).await.unwrap_err();
}

async fn late_promotion_does_not_outlast_a_refused_join(site: Site) {
    let client = site.client().await;
    let (mut monitor, port) = monitor(&site, &client).await;
    site.filter(&format!("tcp dport {port} drop"));
    client.be_primary("n1").await.unwrap();
    client.be_secondary("n1", absent_primary(), Wait::ForSync).await.unwrap_err();
    monitor.wait_for(has_role(HaState::None)).await.unwrap();
    site.heal();
    assert_never_primary(&mut monitor, 4).await;
    monitor.wait_for(has_role(HaState::None)).await.unwrap();
}

async fn late_heartbeat_does_not_restore_the_role_after_a_takeover(site: Site) {
    let client = site.client().await;
    client.be_primary("n1").await.unwrap();
    let (mut monitor, port) = monitor(&site, &client).await;
    site.partition();
    site.daemon().set_sync_delay(600 * SECOND);
    let rival = site.take_over().await;
    rival.be_secondary("n1", primary(), Wait::No).await.unwrap();
    monitor.wait_for(|state| state.known().is_none()).await.unwrap();
    // The event socket recovers before the HA socket does.
    site.admit(port);
    assert_never_primary(&mut monitor, 8).await;
}

async fn role_returns_after_a_partition(site: Site, seconds: u32) {
    let client = site.client().await;
    client.be_primary("n1").await.unwrap();
    let (mut monitor, _) = monitor(&site, &client).await;
    site.partition();
    sleep(seconds * SECOND).await;
    assert_eq!(monitor.now(), WatchState::Unknown);
    site.heal();
    monitor.wait_for(has_role(HaState::Primary)).await.unwrap();
}

async fn event_socket_of_a_dead_host_is_replaced(mut site: Site) {
    let client = site.client().await;
    let mut monitor = Monitor::spawn(client.watch().await.unwrap());
    // A delayed acknowledgement would find the new host.
    sleep(SECOND / 2).await;
    site.power_off();
    site.power_on().await;
    client.status().await.unwrap_err();
    client.reconnect().await.unwrap();
    client.be_primary("n1").await.unwrap();
    // The old socket's first keep-alive probe is later than these limits.
    timeout(3 * SECOND, monitor.wait_for(has_role(HaState::Primary))).await.unwrap().unwrap();
    client.be_none().await.unwrap();
    timeout(3 * SECOND, monitor.wait_for(has_role(HaState::None))).await.unwrap().unwrap();
}

async fn role_settles_under_random_loss(site: Site) {
    let client = site.client().await.with_timeout(None);
    let mut monitor = Monitor::spawn(client.watch().await.unwrap());
    site.filter("numgen random mod 100 < 5 drop");
    for _ in 0..60 {
        client.be_primary("n1").await.unwrap();
        client.be_secondary("n1", absent_primary(), Wait::ForSync).await.unwrap_err();
        timeout(SECOND / 2, monitor.wait_for(has_role(HaState::Primary))).await.unwrap_err();
        monitor.wait_for(has_role(HaState::None)).await.unwrap();
    }
}
