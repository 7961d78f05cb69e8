//! The view protocol and `Replica` in seeded schedules. `QUORATE_SCHEDULES` sets how many.

use corosync_cpg::view::{Cause, StateMachine, SubmitError};
use quorate_models::views::{Call, History, Operation, Store, log, store};
use quorate_tests::seeds::Seeds;
use quorate_tests::thorough::{repetitions, scaled};

#[test]
fn views_agree_make_progress_and_name_only_the_guilty() {
    let cases = [
        "members differ beyond the stable messages",
        "a view excludes a ghost",
        "a stall is checked",
        "one member's limit applies to another",
    ];
    Seeds::schedules(repetitions(1000)).require(cases).run(|seed, tally| {
        let run = log::run(seed);
        let reached = [run.diverged, run.ghost, run.stalled, run.refused];
        cases.iter().zip(reached).for_each(|(case, is_reached)| tally.count(case, is_reached));
    });
}

#[test]
fn a_member_that_stops_within_its_state_is_named() {
    let case = "a member stops within its state";
    Seeds::new(30).require_percent(20, case).run(|seed, tally| {
        tally.count(case, log::stop_within_state(seed));
    });
}

#[test]
fn the_store_is_linearizable_and_its_replicas_end_equal() {
    let count = scaled(20, 1000);
    let seeds = Seeds::schedules(count).require_times(15 * count as usize + 1, "call succeeds");
    seeds.run(|seed, tally| {
        let served = store::run(seed);
        tally.add("call succeeds", served, served);
    });
}

#[test]
fn the_store_is_linearizable_when_a_split_interrupts_a_restart() {
    let count = scaled(2, 100);
    let seeds = Seeds::schedules(count).require_times(15 * count as usize, "call succeeds");
    seeds.run(|seed, tally| {
        let served = store::run_hand_overs(seed);
        tally.add("call succeeds", served, served);
    });
}

#[test]
fn the_checker_rejects_wrong_histories() {
    let set = |value| Operation::Set { key: 0, expected: None, value };
    let call =
        |operation, at, outcome| Call { operation, invoked: at, returned: Some((at + 1, outcome)) };
    let get = |at, seen| call(Operation::Get { key: 0 }, at, Ok(seen));
    let check = |second: Call, read: Call, applied: &[u64]| {
        let (mut history, mut last) = (History::default(), Store::default());
        history.calls = vec![call(set(1), 10, Ok((0, 0))), second, read];
        applied.iter().for_each(|value| _ = last.apply(&set(*value).command().unwrap()));
        history.check(&last).is_ok()
    };
    let second = || call(set(2), 20, Ok((1, 1)));
    assert!(check(second(), get(30, (2, 2)), &[1, 2]));
    assert!(!check(second(), get(30, (1, 1)), &[1, 2]), "a stale read");
    assert!(!check(second(), get(15, (2, 2)), &[1, 2]), "a read of the future");
    assert!(!check(second(), get(15, (1, 1)), &[1]), "a lost write");
    assert!(!check(second(), get(15, (1, 1)), &[1, 2, 2]), "a repeated write");
    let refused = call(set(2), 20, Err(SubmitError::NotApplied(Cause::ViewEnded)));
    assert!(!check(refused, get(15, (1, 1)), &[1, 2]), "a refused write");
}
