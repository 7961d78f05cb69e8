//! Whether a node is in sync during and after its own join, whatever its status says meanwhile.

use std::time::Duration;

use confd_ha::{ErrorCode, Monitor, Synchronised, Wait, Watch, WatchState};
use quorate_codec::confd_ha::OrderNumber;
use quorate_fixtures::confd::{Quirk, Reaction};
use quorate_tests::runtime::{paused, run_on};
use tokio::time::{sleep, timeout};

use super::{ABSENT, SECOND, World, node, reconnecting};
use crate::common::builder;

const COPY: Duration = Duration::from_secs(60);
const NO_COPY: Duration = Duration::ZERO;
const WAITS: [Wait; 2] = [Wait::No, Wait::ForSync];

/// Runs a test on a daemon that says none during a copy, and on one that says secondary.
fn on_both_daemons(test: impl AsyncFn(World)) {
    for quirk in [None, Some(Quirk::SecondaryDuringCopy)] {
        println!("{quirk:?}");
        run_on(&paused(), async { test(World::with_quirk(0, quirk).await).await });
    }
}

fn is_in_sync(state: &WatchState) -> bool {
    state.known().is_some_and(|view| view.synchronised == Synchronised::Yes)
}

async fn join(world: &World, primary: u8, wait: Wait, copy: Duration) {
    world.n1.set_sync_delay(copy);
    world.client.be_secondary("n1", node(primary), wait).await.unwrap();
    // The daemon begins the join before the next one changes the time of a copy.
    sleep(SECOND / 100).await;
}

/// Joins a primary with a long copy. The monitor must say in sync afterwards, and not before.
async fn assert_in_sync_after_copy(world: &World, primary: u8, wait: Wait) {
    let mut monitor = world.monitor.clone();
    let during_copy = async {
        world.n1.wait_for_orders(world.n1.orders().len() + 1).await;
        let early = timeout(COPY - SECOND, monitor.wait_for(is_in_sync)).await;
        assert!(early.is_err(), "in sync while it copies from {primary}, with {wait:?}");
    };
    tokio::join!(during_copy, join(world, primary, wait, COPY));
    assert_in_sync(world).await;
}

async fn assert_in_sync(world: &World) {
    sleep(10 * SECOND).await;
    assert!(is_in_sync(&world.monitor.now()), "{:?}", world.monitor.now());
}

#[test]
fn first_join_and_move_are_in_sync_only_after_the_copy() {
    for first in WAITS {
        for second in WAITS {
            on_both_daemons(async |world| {
                assert_in_sync_after_copy(&world, 3, first).await;
                assert_in_sync_after_copy(&world, 4, second).await;
            });
        }
    }
}

#[test]
fn repeated_join_is_in_sync_only_after_its_result() {
    for first in WAITS {
        for second in WAITS {
            on_both_daemons(async |world| {
                assert_in_sync_after_copy(&world, 3, first).await;
                world.events.delay(3000..=3000);
                join(&world, 3, second, NO_COPY).await;
                sleep(SECOND).await;
                // The reply to a join that waits is its result.
                assert_eq!(is_in_sync(&world.monitor.now()), second == Wait::ForSync);
                assert_in_sync(&world).await;
                assert_in_sync_after_copy(&world, 4, Wait::No).await;
            });
        }
    }
}

#[test]
fn join_that_is_repeated_during_its_copy_needs_no_result_of_its_own() {
    for wait in WAITS {
        for loses_primary in [false, true] {
            on_both_daemons(async |world| {
                join(&world, 3, Wait::No, COPY).await;
                assert_in_sync_after_copy(&world, 3, wait).await;
                if loses_primary {
                    world.n1.lose_primary(ErrorCode::HaClosed);
                }
                world.client.be_secondary_joined("n1", node(ABSENT)).await.unwrap_err();
                assert_in_sync_after_copy(&world, 4, Wait::No).await;
            });
        }
    }
}

#[test]
fn move_during_a_copy_is_in_sync_after_its_own() {
    for wait in WAITS {
        on_both_daemons(async |world| {
            join(&world, 3, Wait::No, COPY).await;
            assert_in_sync_after_copy(&world, 4, wait).await;
        });
    }
}

#[test]
fn late_reports_of_earlier_joins_do_not_count_for_a_move() {
    for wait in WAITS {
        for count in [1, 2] {
            on_both_daemons(async |world| {
                world.events.delay(3000..=3000);
                for _ in 0..count {
                    join(&world, 3, wait, NO_COPY).await;
                }
                assert_in_sync_after_copy(&world, 4, Wait::No).await;
            });
        }
    }
}

#[test]
fn late_abort_of_a_join_before_a_promotion_does_not_count_for_a_later_one() {
    on_both_daemons(async |world| {
        join(&world, 4, Wait::No, COPY).await;
        world.events.delay(3000..=3000);
        world.client.be_primary("n1").await.unwrap();
        join(&world, 3, Wait::ForSync, NO_COPY).await;
        assert_in_sync_after_copy(&world, 4, Wait::No).await;
    });
}

#[test]
fn unread_reports_of_a_return_to_the_same_primary_do_not_count_for_a_move() {
    for wait in WAITS {
        on_both_daemons(async |world| {
            let mut watch = world.client.watch().await.unwrap();
            join(&world, 3, wait, NO_COPY).await;
            watch.wait_for(is_in_sync).await.unwrap();
            world.n1.lose_primary(ErrorCode::HaClosed);
            join(&world, 3, wait, NO_COPY).await;
            join(&world, 4, Wait::No, COPY).await;
            timeout(COPY - SECOND, watch.wait_for(is_in_sync)).await.unwrap_err();
            timeout(COPY, watch.wait_for(is_in_sync)).await.unwrap().unwrap();
        });
    }
}

#[test]
fn join_before_a_restart_does_not_take_the_result_of_a_later_one() {
    on_both_daemons(async |world| {
        join(&world, 3, Wait::No, COPY).await;
        let world = world.restart_n1().await;
        world.settle().await;
        assert_in_sync_after_copy(&world, 3, Wait::No).await;
        assert_in_sync_after_copy(&world, 4, Wait::No).await;
    });
}

#[test]
fn watch_that_starts_during_or_after_a_join_sees_the_next_one_end() {
    for copy in [NO_COPY, COPY] {
        on_both_daemons(async |world| {
            join(&world, 3, Wait::No, copy).await;
            let mut watch = world.client.watch().await.unwrap();
            sleep(2 * COPY).await;
            assert_eq!(is_in_sync(&watch.refresh().await.unwrap()), copy == COPY);
            join(&world, 4, Wait::No, NO_COPY).await;
            timeout(COPY, watch.wait_for(is_in_sync)).await.unwrap().unwrap();
        });
    }
}

#[test]
fn result_that_a_watch_has_read_before_it_had_a_client_still_counts() {
    on_both_daemons(async |world| {
        let mut watch = Watch::new(world.client.events().subscribe().await.unwrap());
        join(&world, 3, Wait::No, NO_COPY).await;
        timeout(SECOND, watch.wait_for(is_in_sync)).await.unwrap_err();
        assert!(is_in_sync(&watch.ask(&world.client).refresh().await.unwrap()));
    });
}

#[test]
fn node_stays_in_sync_as_a_relay_and_after_an_eviction() {
    on_both_daemons(async |world| {
        join(&world, 3, Wait::No, COPY).await;
        assert_in_sync_after_copy(&world, 3, Wait::No).await;
        world.client.be_relay().await.unwrap();
        assert_in_sync(&world).await;
        let _rival = builder(&world.n1).connect().await.unwrap();
        world.client.lost().await;
        world.client.reconnect().await.unwrap();
        assert_in_sync(&world).await;
    });
}

#[test]
fn join_that_the_daemon_has_missed_can_be_repeated() {
    on_both_daemons(async |world| {
        world.n1.react(OrderNumber::BeSecondary, Reaction::Send(Vec::new()));
        join(&world, 3, Wait::No, NO_COPY).await;
        assert_in_sync_after_copy(&world, 3, Wait::No).await;
        assert_in_sync_after_copy(&world, 4, Wait::No).await;
    });
}

#[test]
fn join_that_the_daemon_has_missed_is_forgotten_after_be_none_or_a_promotion() {
    for is_promoted in [false, true] {
        on_both_daemons(async |world| {
            world.n1.react(OrderNumber::BeSecondary, Reaction::Send(Vec::new()));
            join(&world, 3, Wait::No, NO_COPY).await;
            match is_promoted {
                true => world.client.be_primary("n1").await.unwrap(),
                false => world.client.be_none().await.unwrap(),
            }
            assert_in_sync_after_copy(&world, 4, Wait::No).await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn repeated_join_without_a_result_is_unknown_until_be_none_and_a_new_join() {
    let world = World::with_quirk(0, Some(Quirk::RepeatedJoinIsSilent)).await;
    assert_in_sync_after_copy(&world, 3, Wait::No).await;
    join(&world, 3, Wait::No, NO_COPY).await;
    sleep(COPY).await;
    assert_eq!(world.monitor.now().known().unwrap().synchronised, Synchronised::Unknown);
    world.client.be_none().await.unwrap();
    assert_in_sync_after_copy(&world, 3, Wait::No).await;
}

#[test]
fn join_that_fails_during_the_subscription_leaves_later_ones_unknown_until_one_is_repeated() {
    on_both_daemons(async |mut world| {
        world.events.delay(3000..=3000);
        let subscribing = reconnecting(world.directory.path().join("events")).events().unwrap();
        let (events, ()) = tokio::join!(subscribing.subscribe(), async {
            // The handshake has gone there and back, and the subscription is in flight.
            sleep(7 * SECOND).await;
            join(&world, ABSENT, Wait::No, NO_COPY).await;
        });
        world.events.delay(0..=0);
        world.monitor = Monitor::spawn(Watch::new(events.unwrap()).ask(&world.client));
        for primary in [3, 4] {
            join(&world, primary, Wait::No, NO_COPY).await;
            sleep(10 * SECOND).await;
            let now = world.monitor.now();
            assert_eq!(now.known().unwrap().synchronised, Synchronised::Unknown, "{now:?}");
        }
        join(&world, 4, Wait::No, NO_COPY).await;
        assert_in_sync(&world).await;
    });
}
