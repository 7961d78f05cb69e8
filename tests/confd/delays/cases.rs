//! Known orders of arrival, and the everyday cases beside them.

use std::time::Duration;

use confd_ha::{ErrorCode, HaEvent, HaState, Monitor, Synchronised, Wait, Watch, WatchState};
use quorate_codec::confd_ha::{Order, OrderNumber, Refusal};
use quorate_fixtures::confd::Reaction;
use tokio::time::{sleep, timeout};

use super::{ABSENT, HOUR, SECOND, World, node, reconnecting};
use crate::common::builder;

const NO_COPY: Duration = Duration::ZERO;

fn statuses(world: &World) -> usize {
    world.n1.orders().iter().filter(|order| **order == Order::Status).count()
}

async fn fail_to_join(world: &World) {
    world.client.be_secondary("n1", node(ABSENT), Wait::ForSync).await.unwrap_err();
}

async fn promoted() -> World {
    let world = World::start(0).await;
    world.client.be_primary("n1").await.unwrap();
    world.settle().await;
    world
}

/// Returns the roles that the monitor yields during a command and after it.
async fn roles_after<T>(world: &World, command: impl Future<Output = T>) -> Vec<Option<HaState>> {
    let mut monitor = world.monitor.clone();
    monitor.wait_for(|_| true).await.unwrap();
    let mut roles = Vec::new();
    let collect = async {
        while let Ok(state) = timeout(10 * SECOND, monitor.changed()).await {
            roles.push(state.unwrap().known().map(|view| view.role));
        }
    };
    tokio::join!(collect, command);
    roles.dedup();
    roles
}

#[tokio::test(start_paused = true)]
async fn late_promotion_is_not_believed_after_a_join() {
    let world = World::start(0).await;
    world.events.delay(400..=400);
    world.client.be_primary("n1").await.unwrap();
    let roles = roles_after(&world, fail_to_join(&world)).await;
    assert!(!roles.contains(&Some(HaState::Primary)), "{roles:?}");
    assert_eq!(world.role(), Some(HaState::None));
}

#[tokio::test(start_paused = true)]
async fn late_promotion_is_not_kept_for_a_later_one_that_is_refused() {
    let world = World::start(0).await;
    world.events.delay(1500..=1500);
    world.client.be_primary("n1").await.unwrap();
    fail_to_join(&world).await;
    sleep(SECOND).await;
    world.commands.delay(1000..=1000);
    world.n1.react(OrderNumber::BePrimary, Reaction::Refuse(Refusal::new(ErrorCode::HaBind)));
    world.client.be_primary("n1").await.unwrap_err();
    world.settle().await;
    assert_eq!(world.role(), Some(HaState::None));
}

#[tokio::test(start_paused = true)]
async fn late_promotion_by_another_controller_is_not_believed_after_reconnecting() {
    let world = World::start(0).await;
    world.events.delay(3000..=3000);
    let rival = builder(&world.n1).connect().await.unwrap();
    rival.be_primary("n1").await.unwrap();
    rival.be_secondary("n1", node(ABSENT), Wait::ForSync).await.unwrap_err();
    world.client.lost().await;
    world.client.reconnect().await.unwrap();
    world.settle().await;
    assert_eq!(world.role(), Some(HaState::None));
}

#[tokio::test(start_paused = true)]
async fn without_a_fault_only_a_join_causes_a_status_query() {
    let world = World::start(0).await;
    let client = &world.client;
    world.n1.set_sync_delay(SECOND);
    for round in 1..=3 {
        assert_eq!(roles_after(&world, client.be_primary("n1")).await, [Some(HaState::Primary)]);
        assert_eq!(roles_after(&world, client.be_primary("n1")).await, []);
        for primary in [3, 4] {
            let roles = roles_after(&world, client.be_secondary_joined("n1", node(primary))).await;
            assert_eq!(roles, [None, Some(HaState::None), Some(HaState::Secondary)]);
        }
        assert_eq!(roles_after(&world, fail_to_join(&world)).await, [None, Some(HaState::None)]);
        assert_eq!(statuses(&world), 1 + 3 * round);
    }
}

#[tokio::test(start_paused = true)]
async fn late_events_are_not_believed_during_the_next_join() {
    for (is_promoted_between, id, primary) in [(false, "n1", 4), (false, "n5", 3), (true, "n1", 3)]
    {
        let world = World::start(0).await;
        world.events.delay(3000..=3000);
        world.client.be_secondary("n1", node(3), Wait::ForSync).await.unwrap();
        if is_promoted_between {
            world.client.be_primary("n1").await.unwrap();
        }
        world.n1.set_sync_delay(HOUR);
        world.client.be_secondary(id, node(primary), Wait::No).await.unwrap();
        world.settle().await;
        assert_eq!(world.role(), Some(HaState::None), "{id} joins node {primary}");
    }
}

#[tokio::test(start_paused = true)]
async fn join_that_is_repeated_during_its_copy_casts_no_doubt_on_its_end() {
    let world = World::start(0).await;
    world.n1.set_sync_delay(5 * SECOND);
    for _ in 0..2 {
        world.client.be_secondary("n1", node(3), Wait::No).await.unwrap();
        sleep(SECOND).await;
    }
    assert_eq!(roles_after(&world, async {}).await, [Some(HaState::Secondary)]);
    assert_eq!(statuses(&world), 3);
}

#[tokio::test(start_paused = true)]
async fn primary_is_unknown_once_the_client_has_lost_its_daemon() {
    let world = promoted().await;
    let events = reconnecting(world.directory.path().join("events")).events().unwrap();
    let mut watch = Watch::new(events.subscribe().await.unwrap()).ask(&world.client);
    assert_eq!(watch.refresh().await.unwrap().known().unwrap().role, HaState::Primary);
    world.events.delay(60_000..=60_000);
    world.n1.stop().await;
    world.client.lost().await;
    assert_eq!(watch.now(), WatchState::Unknown);
}

#[tokio::test(start_paused = true)]
async fn event_that_a_test_emits_is_believed_after_a_join() {
    let world = promoted().await;
    fail_to_join(&world).await;
    world.settle().await;
    assert_eq!(roles_after(&world, async { world.n1.emit(HaEvent::IsNone) }).await, []);
    let roles = roles_after(&world, async { world.n1.emit(HaEvent::IsPrimary) }).await;
    assert_eq!(roles, [Some(HaState::Primary)]);
}

#[tokio::test(start_paused = true)]
async fn ask_replaces_a_role_that_only_events_have_shown() {
    let world = World::start(0).await;
    let mut watch = Watch::new(world.client.events().subscribe().await.unwrap());
    world.client.be_primary("n1").await.unwrap();
    timeout(SECOND, watch.changed()).await.unwrap_err();
    fail_to_join(&world).await;
    let mut watch = watch.ask(&world.client);
    assert_eq!(watch.now(), WatchState::Unknown);
    let state = watch.wait_for(|state| state.known().is_some()).await.unwrap();
    assert_eq!(state.known().unwrap().role, HaState::None);
}

/// The primary lists the node from the start of its copy, so only the node's own watch can tell.
#[tokio::test(start_paused = true)]
async fn secondary_that_is_moved_straight_after_its_join_is_in_sync_only_after_the_copy() {
    let world = promoted().await;
    let own = Monitor::spawn(world.n2_client.watch().await.unwrap());
    let is_in_sync =
        || own.now().known().is_some_and(|view| view.synchronised == Synchronised::Yes);
    world.move_n2(3, NO_COPY).await;
    world.move_n2(1, HOUR).await;
    world.settle().await;
    assert!(world.monitor.now().known().unwrap().secondary(&"n2".into()).is_some());
    assert!(!is_in_sync());
    sleep(HOUR).await;
    assert!(is_in_sync());
}

#[tokio::test(start_paused = true)]
async fn unanswered_query_of_a_watch_does_not_disable_reconnect() {
    let world = promoted().await;
    world.n1.react(OrderNumber::Status, Reaction::Silent);
    fail_to_join(&world).await;
    sleep(SECOND / 2).await;
    assert!(world.client.be_none().await.unwrap_err().is_timeout());
    world.client.reconnect().await.unwrap();
    world.client.be_none().await.unwrap();
}
