//! A daemon whose status says secondary while it copies.

use quorate_tests::seeds::Seeds;
use quorate_tests::thorough::scaled;

use super::administration::BOTH_MODES;
use super::cases::after;
use super::confd::Role;
use super::faults::Kind::{Detach, Manage, Move, Pause, Unplug};
use super::faults::{Schedule, Setup};
use super::search;
use super::world::World;

#[test]
fn random_faults_break_no_guarantee() {
    const CASE: &str = "a status during a copy";
    let schedule = |seed| {
        let schedule = Schedule::random(seed);
        Schedule { setup: Setup { secondary_during_copy: true, ..schedule.setup }, ..schedule }
    };
    let seeds = Seeds::schedules(scaled(10, 200)).require_percent(25, CASE);
    search(seeds, schedule, |schedule, tally| {
        let world = World::play(schedule);
        tally.count(CASE, world.checker.has_polled_copy);
        world
    });
}

/// A new supervisor has only the status to judge a join that it has not ordered.
#[test]
fn copy_that_an_operator_has_begun_during_a_pause_is_not_promoted() {
    for setup in BOTH_MODES {
        for secondary_during_copy in [false, true] {
            let setup = Setup { secondary_during_copy, copy: 60_000, ..setup };
            let mut world = after(setup, &[(Pause(0), 1, 1000), (Detach, 1, 4000)]);
            world.follow(1, 0);
            world.inject_all(&[(1000, (Manage(0), 1)), (20_000, (Move, 1))]);
            assert_eq!(world.role(1), Some(Role::Copying), "{setup:?}");
            world.inject((Unplug, 0));
            world.run(60_000);
            assert_eq!((world.primary(), world.lost().count()), (Some(2), 0), "{setup:?}");
        }
    }
}
