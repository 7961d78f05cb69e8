//! Configurations, each with a few membership changes.

use std::time::Duration;

use quorate_fixtures::corosync::engine::{Config, TieBreaker, WaitForAll};

use crate::fakes::engine_against_daemons::corosync::world::{Scenario, World};
use crate::fakes::engine_against_daemons::corosync::{available, change_votes};
use quorate_tests::random::Random;

/// All at the same time, since most of it is waiting for memberships to form.
#[test]
fn features() {
    if !available() {
        return;
    }
    std::thread::scope(|scope| {
        for feature in [wait_for_all, two_node, downscale, tracking, last_man_standing] {
            scope.spawn(feature);
        }
    });
}

fn wait_for_all() {
    let config = Config::new(1..=4).wait_for_all(WaitForAll::Yes);
    let mut world = World::new(Scenario { config, quorum: "wait_for_all: 1" });
    for node in [4, 3] {
        world.crash(node);
        world.compare();
    }
    for node in [3, 4] {
        world.start(node);
        world.compare();
    }
}

fn two_node() {
    let config = Config::new(1..=2).two_node();
    let mut world = World::new(Scenario { config, quorum: "two_node: 1" });
    world.cut_off(2);
    world.compare();
    world.heal(2);
    world.compare();
    world.crash(1);
    world.compare();
    world.start(1);
    world.compare();
}

fn downscale() {
    let config = Config::new(1..=4).allow_downscale().expected_votes(6);
    let quorum = "allow_downscale: 1\n expected_votes: 6";
    let mut world = World::new(Scenario { config, quorum });
    for node in [4, 3] {
        world.stop(node);
        world.compare();
    }
    for node in [3, 4] {
        world.start(node);
        world.compare();
    }
    change_votes(&mut world, &mut Random::new(2), 20);
    world.crash(2);
    world.compare();
    change_votes(&mut world, &mut Random::new(3), 20);
    world.stop(3);
    world.compare();
    world.start(3);
    world.compare();
}

fn tracking() {
    let config = Config::new(1..=3).expected_votes_tracking();
    let quorum = "expected_votes_tracking: 1";
    let mut world = World::new(Scenario { config, quorum });
    change_votes(&mut world, &mut Random::new(2), 20);
    for node in [3, 2] {
        world.stop(node);
        world.compare();
        change_votes(&mut world, &mut Random::new(3), 20);
    }
    for node in [3, 2] {
        world.start(node);
        world.compare();
    }
}

fn last_man_standing() {
    // Long enough to see what is before it is over.
    let window = Duration::from_secs(3);
    let config = Config::new(1..=4).last_man_standing(window).auto_tie_breaker(TieBreaker::Lowest);
    let quorum = "last_man_standing: 1\n last_man_standing_window: 3000\n auto_tie_breaker: 1";
    let mut world = World::new(Scenario { config, quorum });
    world.pass(window);
    for node in [4, 3, 2] {
        world.crash(node);
        world.compare();
        world.pass(window);
        world.compare();
    }
    world.start(3);
    world.compare();
    world.pass(window);
    world.compare();
}
