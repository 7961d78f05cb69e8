//! Clusters that are administered: constraints, policies, first starts, and the time to recover.

use fastrand::Rng;

use super::cases::after;
use super::database::Layout;
use super::faults::Kind::*;
use super::faults::{NoQuorum, Schedule, Setup};
use super::search;
use super::world::{Time, World};

/// How much an earlier failure or a warning may add to a failover.
const ALLOWANCE: Time = 3000;

/// How long Pacemaker and the agent may take to move the role, once nothing else is in the way.
const PROMOTION: Time = 2000;

const BOTH_MODES: [Setup; 2] = [Setup::NORMAL, Setup::STRICT];

impl World {
    /// How long it takes from now until a primary other than `old` takes writes.
    fn time_to_replace(&mut self, old: usize) -> Time {
        let begun = self.now;
        let is_replaced = |world: &Self| {
            world.takes_writes()
                && world.primary().is_some_and(|node| node != old && world.is_open(node))
        };
        while !is_replaced(self) && self.now < begun + 120_000 {
            self.run(100);
        }
        self.now - begun
    }

    fn fail_counts(&self) -> Vec<usize> {
        self.hosts.iter().map(|host| host.resource.fail_count).collect()
    }
}

#[test]
fn a_database_that_began_empty_is_outdated_once_it_is_lost() {
    for layout in Layout::ALL {
        for damage in [WipeDatabase, EmptyDatabase] {
            for managed in [true, false] {
                let setup = Setup { layout, managed, ..Setup::STRICT };
                let blackout = [(Move, 0, 3000), (Unplug, 0, 0), (Unplug, 1, 0), (Unplug, 2, 0)];
                let mut world = after(setup, &blackout);
                world.inject((damage, 0));
                world.finish();
                assert_eq!(world.violation, None, "{damage:?}, {setup:?}");
            }
        }
    }
}

/// n0 returns from a snapshot, and n2, which has kept running, may not be promoted.
fn restored_primary_and_banned_survivor(setup: Setup, snapshot_age: Time) -> World {
    let faults = [
        (Ban, 2, 0),
        (Snapshot, 0, snapshot_age),
        (Unplug, 1, 0),
        (RollBack, 0, 10_000),
        (PowerOn, 0, 120_000),
    ];
    after(Setup { no_quorum: NoQuorum::Demote, ..setup }, &faults)
}

#[test]
fn a_restored_primary_stays_refused_while_a_banned_node_is_ahead() {
    for setup in BOTH_MODES {
        for snapshot_age in [500, 5000] {
            let world = restored_primary_and_banned_survivor(setup, snapshot_age);
            assert_eq!(world.primary(), None, "{setup:?}");
            world.expect_no_loss();
        }
    }
}

#[test]
fn an_earlier_failure_or_a_warning_does_not_delay_a_failover() {
    search(150, failover_after_trouble, |schedule| {
        let mut world = World::new(schedule.setup, schedule.seed);
        world.inject_all(&schedule.faults);
        world.run(schedule.aftermath);
        world.inject((Unplug, 0));
        let time = world.time_to_replace(0);

        let mut healthy = World::new(schedule.setup, schedule.seed);
        healthy.inject((Unplug, 0));
        let usual = healthy.time_to_replace(0);
        if usual > schedule.setup.detection + schedule.setup.fencing + PROMOTION {
            world.violate(format_args!("a failover takes {usual} ms"));
        } else if time > usual + ALLOWANCE {
            world.violate(format_args!("the failover takes {time} ms instead of {usual} ms"));
        }
        world
    });
}

/// Something happens to n1 shortly before the primary is lost. n2 remains able to take over.
fn failover_after_trouble(seed: u64) -> Schedule {
    let mut rng = Rng::with_seed(seed);
    let setup = Setup {
        fencing: 200,
        no_quorum: NoQuorum::random(&mut rng),
        launch: rng.choice([300, 12_000]).unwrap(),
        ..rng.choice(BOTH_MODES).unwrap()
    };
    let kinds = [Crash, Crash, WipeDatabase, Reset, KillSupervisor, EraseFromCib, Ban];
    let faults = vec![(rng.u64(..11_000), (rng.choice(kinds).unwrap(), 1))];
    let longest = rng.choice([400, 15_000]).unwrap();
    Schedule { seed, setup, faults, aftermath: rng.u64(..longest) }
}

#[test]
fn every_switchover_succeeds_at_the_first_attempt() {
    for setup in BOTH_MODES {
        let mut world = World::new(setup, 1);
        for round in 1..=150 {
            let old = world.primary().unwrap();
            world.inject((Move, round % 3));
            let time = world.time_to_replace(old);
            assert!(time <= PROMOTION, "move {round} takes {time} ms, {setup:?}");
            world.run(1000);
            assert_eq!(world.primary(), Some(round % 3), "{setup:?}");
        }
        assert_eq!(world.fail_counts(), [0; 3], "{setup:?}");
        world.expect_no_loss();
    }
}
