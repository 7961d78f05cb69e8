//! The same histories on the fake and on corosync.

mod compare;
mod observer;

use std::collections::HashSet;
use std::mem::discriminant;

use quorate_tests::history::{History, Mix, Step, check, seeds, shrink};
use quorate_tests::live::has_corosync;

use self::compare::{compare, last_facts_on_fake};

/// How often a history is run if corosync goes through other rings than planned.
const ATTEMPTS: usize = 3;

fn assert_same(history: &History) {
    for attempt in 1..=ATTEMPTS {
        let Err(difference) = compare(history) else { return };
        assert!(difference.is_after_other_rings && attempt < ATTEMPTS, "{}", difference.report);
        println!(
            "corosync formed other rings, so this attempt shows nothing:\n{}",
            difference.report
        );
    }
}

/// Asserts `facts` of the last step on the fake, and that corosync agrees with it at every step.
fn assert_history(history: &str, facts: &[(&str, &str)]) {
    let history = History::parse(history);
    let seen = last_facts_on_fake(&history);
    for (name, value) in facts {
        assert_eq!(seen.get(*name).map(String::as_str), Some(*value), "{name} in {seen:#?}");
    }
    if has_corosync() {
        assert_same(&history);
    }
}

/// `QUORATE_HISTORIES` selects other seeds.
#[test]
fn generated_histories_match_corosync() {
    if has_corosync() {
        check(seeds(3), Mix::Live, assert_same);
    }
}

#[test]
fn killed_node_fails_like_a_crashed_one() {
    assert_history(
        "nodes 1 2 3 expected=2 allow_downscale; start 1 2 3; kill 1 3",
        &[("node 1, cpg: 3 left", "NodeDown"), ("node 1, votequorum: expected votes of 1", "3")],
    );
}

#[test]
fn resumed_node_sees_the_others_leave_and_join_in_cmap() {
    assert_history(
        "nodes 1 2 3; start 1 2 3; pause 3; resume 3",
        &[
            ("node 3, cmap: runtime.members.1.status became left", "happened"),
            ("node 3, cmap: runtime.members.1.status became joined", "happened"),
        ],
    );
}

#[test]
fn statistics_count_a_partition() {
    assert_history(
        "nodes 1 2 3; start 1 2 3; clear 1; partition 1 / 2,3",
        &[
            ("node 1, stats: stats.knet.node3.link0.connected", "U8(0)"),
            ("node 1, stats: stats.knet.node3.link0.down_count", "U32(1)"),
            ("stats: a token was lost", "true"),
        ],
    );
}

#[test]
fn reload_expels_a_removed_node() {
    assert_history(
        "nodes 1 2 3; start 1 2 3; write 1,2,3: nodes 1 2; reload 1",
        &[("node 1, cpg: 3 left", "NodeDown"), ("node 3, quorum: quorate", "false")],
    );
}

#[test]
fn removed_node_does_not_start() {
    assert_history(
        "nodes 1 2 3; start 1 2; write 1,2,3: nodes 1 2; reload 1; start 3",
        &[("node 1, quorum: last event", "(true, [NodeId(1), NodeId(2)])")],
    );
}

#[test]
fn node_with_an_old_config_version_exits() {
    assert_history(
        "nodes 1 2 3 version=2; start 1 2; write 3: nodes 1 2 3 version=1; start 3",
        &[("node 1, quorum: last event", "(true, [NodeId(1), NodeId(2)])")],
    );
}

#[test]
fn wait_for_all_waits_again_after_losing_quorum() {
    assert_history(
        "nodes 1 2 3 4 wait_for_all=1; start 1 2 3 4; crash 4 3; start 3",
        &[("node 1, votequorum: total votes of 1", "3"), ("node 1, quorum: quorate", "false")],
    );
}

#[test]
fn two_node_keeps_both_sides_quorate() {
    assert_history(
        "nodes 1 2 two_node; start 1 2; crash 1; start 1; partition 1 / 2",
        &[("node 1, quorum: quorate", "true"), ("node 2, quorum: quorate", "true")],
    );
}

#[test]
fn allow_downscale_lowers_the_expected_votes_on_a_clean_stop() {
    assert_history(
        "nodes 1 2 3 4 expected=6 allow_downscale; start 1 2 3 4; stop 4 3; start 3 4
         expected 1 5; votes 1 2 2; crash 2; expected 3 3; stop 3",
        &[("node 1, votequorum: expected votes of 1", "2")],
    );
}

#[test]
fn tracking_keeps_the_highest_expected_votes() {
    assert_history(
        "nodes 1 2 3 tracking; start 1 2 3; expected 1 5; expected 1 3",
        &[("node 1, votequorum: expected votes of 1", "5")],
    );
}

#[test]
fn last_man_standing_shrinks_to_the_tie_breaker() {
    assert_history(
        "nodes 1 2 3 4 last_man_standing auto_tie_breaker=lowest; start 1 2 3 4; crash 4 3 2",
        &[("node 1, quorum: quorate", "true"), ("node 1, votequorum: quorum of 1", "1")],
    );
}

#[test]
fn printed_history_parses_back() {
    check(0..20, Mix::All, |history| assert_eq!(&History::parse(&history.to_string()), history));
}

#[test]
fn seed_determines_the_history() {
    assert_eq!(History::generate(7, Mix::All), History::generate(7, Mix::All));
    assert_ne!(History::generate(7, Mix::All), History::generate(8, Mix::All));
}

#[test]
fn generator_produces_every_kind_of_step_and_size_of_cluster() {
    let histories = Vec::from_iter((0..100).map(|seed| History::generate(seed, Mix::All)));
    let steps = histories.iter().flat_map(|history| &history.steps);
    assert_eq!(steps.map(discriminant).collect::<HashSet<_>>().len(), 16);
    let sizes: HashSet<_> = histories.iter().map(|history| history.conf.nodes.len()).collect();
    assert_eq!(sizes, HashSet::from([1, 2, 3, 4, 5]));
}

#[test]
fn shrinking_keeps_only_what_the_failure_needs() {
    let history = History::parse(
        "nodes 1 2=3 3 version=1 tracking device=1; start 1 2 3; crash 3; kill 1 2; merge",
    );
    let fails = |history: &History| {
        history.conf.device.is_some() && history.steps.contains(&Step::Kill { at: 1, node: 2 })
    };
    assert_eq!(shrink(history, fails), History::parse("nodes 1 device=1; kill 1 2"));
}
