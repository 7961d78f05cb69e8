//! The harness of the generated tests.

use quorate_tests::seeds::{Seeds, first_seed};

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
#[should_panic(expected = "but reached: case: 6 of 12")]
fn small_sample_fails_far_below_its_share() {
    require_share(90, 12, 6);
}

#[test]
#[should_panic(expected = "but reached: case: 14 of 15")]
fn share_of_100_percent_allows_no_miss() {
    require_share(100, 15, 1);
}
