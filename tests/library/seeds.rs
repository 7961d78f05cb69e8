//! The harness of the generated tests.

use std::panic::catch_unwind;

use quorate_tests::seeds::{Seeds, first_seed};
use quorate_tests::thorough::is_thorough;

/// Runs `count` seeds, of which the first `misses` do not reach the case.
fn require_share(percent: usize, count: u32, misses: u64) {
    let seeds = Seeds::new(count).require_percent(percent, "case");
    seeds.run(|seed, tally| tally.count("case", seed >= first_seed() + misses));
}

#[test]
#[should_panic(expected = "but reached: case: 99 of 200")]
fn large_sample_gets_no_extra_seeds_for_a_share() {
    require_share(50, 200, 101);
}

#[test]
fn small_sample_has_to_meet_its_share_only_with_the_seeds_of_ci() {
    let has_failed = catch_unwind(|| require_share(90, 12, 6)).is_err();
    assert_eq!(has_failed, is_thorough() && first_seed() == 0);
}

#[test]
#[should_panic(expected = "but reached: case: 14 of 15")]
fn share_of_100_percent_allows_no_miss() {
    require_share(100, 15, 1);
}
