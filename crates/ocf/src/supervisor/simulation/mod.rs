//! Runs real supervisors in a simulated cluster, under seeded schedules of faults.
//!
//! `QUORATE_SCHEDULES=N` sets the number of schedules, and `QUORATE_SEED=N` the first seed. A
//! schedule that fails is shrunk, and printed with the supervisors' log.

mod administration;
mod cases;
mod checker;
mod confd;
mod corosync;
mod database;
mod faults;
mod host;
mod maintenance;
mod on_fail;
mod pacemaker;
mod timers;
mod world;

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use self::checker::Situation;
use self::faults::Schedule;
use self::world::World;

#[test]
fn random_faults_break_no_guarantee() {
    static REACHED: Mutex<Vec<Situation>> = Mutex::new(Vec::new());
    search(1000, Schedule::random, |schedule| {
        let world = World::play(schedule);
        REACHED.lock().unwrap().extend(&world.checker.reached);
        world
    });
    // A few schedules, as for reproducing a failure, cannot reach everything.
    if std::env::var_os("QUORATE_SCHEDULES").is_none() {
        for situation in Situation::ALL {
            let count = REACHED.lock().unwrap().iter().filter(|found| **found == situation).count();
            assert!(count >= 10, "only {count} schedules reach {situation:?}");
        }
    }
}

#[test]
fn strict_durability_keeps_what_normal_durability_does() {
    search(200, Schedule::with_rollback, |schedule| {
        let [normal, mut strict] =
            [false, true].map(|is_strict| World::play(&schedule.with_durability(is_strict)));
        let lost = |world: &World| world.lost().filter(|write| write.by_primary).count();
        match (lost(&normal), lost(&strict)) {
            _ if normal.violation.is_some() => return normal,
            (0, lost @ 1..) => strict.violate(format_args!("only strict loses writes: {lost}")),
            _ => {}
        }
        strict
    });
}

/// Plays so many schedules, and panics if one ends in a violation.
fn search(count: u64, schedule: fn(u64) -> Schedule, play: fn(&Schedule) -> World) {
    let variable = |name| Some(std::env::var(name).ok()?.parse::<u64>().expect("a number"));
    let first = variable("QUORATE_SEED").unwrap_or(0);
    let end = first + variable("QUORATE_SCHEDULES").unwrap_or(count);
    assert!(first < end, "there is no schedule to run");
    let next = AtomicU64::new(first);
    let work = || {
        let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let mut schedules = seeds.take_while(|seed| *seed < end).map(schedule);
        let failed = schedules.find(|schedule| play(schedule).violation.is_some());
        next.store(end, Ordering::Relaxed);
        failed
    };
    let failed = std::thread::scope(|scope| {
        let threads = std::thread::available_parallelism().unwrap().get();
        let threads: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        threads.into_iter().find_map(|thread| thread.join().unwrap())
    });
    if let Some(schedule) = failed.map(|schedule| shrink(schedule, play)) {
        let world = play(&schedule);
        panic!("{}\n{schedule:?}\nviolation: {}", world.log.join("\n"), world.violation.unwrap());
    }
}

/// Removes faults for as long as the schedule still fails.
fn shrink(schedule: Schedule, play: fn(&Schedule) -> World) -> Schedule {
    let mut shorter = (0..schedule.faults.len()).rev().map(|index| {
        let mut shorter = schedule.clone();
        shorter.faults.remove(index);
        shorter
    });
    let failing = shorter.find(|shorter| play(shorter).violation.is_some());
    failing.map_or(schedule, |shorter| shrink(shorter, play))
}
