//! The view protocol and `Replica` in seeded schedules. `QUORATE_SCHEDULES` sets how many.

use std::ops::Range;
use std::panic::{UnwindSafe, catch_unwind};

use corosync_cpg::view::{Cause, StateMachine, SubmitError};
use quorate_models::views::{Call, History, Operation, Store, log, store};
use quorate_tests::thorough::repetitions;

pub(super) fn seeds() -> Range<u64> {
    let count = std::env::var("QUORATE_SCHEDULES").map(|count| count.parse().expect("a number"));
    0..count.unwrap_or_else(|_| repetitions(1000)).into()
}

fn with_seed<T>(seed: u64, run: impl FnOnce(u64) -> T + UnwindSafe) -> T {
    catch_unwind(move || run(seed)).unwrap_or_else(|_| panic!("seed {seed} failed"))
}

#[test]
fn views_agree_make_progress_and_name_only_the_guilty() {
    let runs: Vec<_> = seeds().map(|seed| with_seed(seed, log::run)).collect();
    assert!(
        runs.iter().any(|run| run.diverged),
        "no two members differed beyond the stable messages"
    );
    assert!(runs.iter().any(|run| run.ghost), "no view excluded a ghost");
    assert!(runs.iter().any(|run| run.stalled), "no stall was checked");
    assert!(runs.iter().any(|run| run.refused), "no member's limit applied to another");
}

#[test]
fn a_member_that_stops_within_its_state_is_named() {
    assert!((0..30).filter(|seed| with_seed(*seed, log::stop_within_state)).count() > 5);
}

#[test]
fn the_store_is_linearizable_and_its_replicas_end_equal() {
    let served: usize = seeds().map(|seed| with_seed(seed, store::run)).sum();
    println!("{served} calls succeeded in {} schedules", seeds().end);
    assert!(served as u64 > 15 * seeds().end, "too few calls succeed to prove anything");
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
