//! Model-based tests of the session of a libqb service.

use quorate_models::{cpg, qb};
use quorate_tests::seeds::Seeds;
use quorate_tests::thorough::repetitions;

/// Returns deterministic pseudorandom bytes.
fn bytes(seed: u64, len: usize) -> Vec<u8> {
    let mut random = fastrand::Rng::with_seed(seed);
    std::iter::repeat_with(|| random.u8(..)).take(len).collect()
}

#[test]
fn random_operations_preserve_the_session_invariants() {
    Seeds::new(repetitions(2_400)).require(qb::session::world::CASES).run(|seed, tally| {
        let mut input = bytes(seed, 60 + usize::try_from(seed % 40).unwrap() * 40);
        // The first byte selects the kind of service, so each kind gets the same share of seeds.
        input[0] = (seed % 6).to_le_bytes()[0];
        tally.reach(qb::session::run(&input));
    });
}

#[test]
fn random_operations_preserve_the_cpg_session_invariants() {
    Seeds::new(repetitions(1_000)).require(cpg::session::CASES).run(|seed, tally| {
        let input = bytes(seed, 60 + usize::try_from(seed % 40).unwrap() * 20);
        // Half of the inputs start by joining the group.
        let joined = [4, 19, 0, 0, 19, 19, 19];
        let start = if seed % 2 == 0 { &joined[..] } else { &[] };
        tally.reach(cpg::session::run(&[start, &input].concat()));
    });
}
