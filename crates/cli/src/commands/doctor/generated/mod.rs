//! Compares predictions and verdicts with the fake's engine, on generated histories.
//!
//! Without sockets and processes, this covers far more histories than the command's own tests can.
//! `QUORATE_HISTORIES=COUNT` or `FIRST..END` runs more of them.

mod observe;
mod plans;
mod predictions;

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_tests::history::{History, Mix, Outcome, Simulation, Step, check, node_list, running};
use quorate_tests::seeds::{Seeds, Tally};
use quorate_tests::thorough::repetitions;

use self::observe::observe;
use super::finding::Verdict;
use super::votes;
use crate::model::state::Observed;

#[test]
fn at_most_one_partition_has_an_ok_quorum() {
    let seeds = Seeds::histories(repetitions(300))
        .require_percent(20, "ok quorum")
        .require(["two quorate sides", "quorate, but not ok"]);
    check(seeds, Mix::Live, |history, tally| {
        let mut simulation = replay(history, 0);
        for step in &history.steps {
            run(&mut simulation, step);
            assert_one_ok_partition(&simulation, tally);
        }
    });
}

#[test]
fn nodes_with_different_lists_that_never_met_both_have_an_ok_quorum() {
    let simulation = after("nodes 1 2 3; write 3: nodes 3; start 1 2 3");
    assert_eq!(quorate_sides(&simulation), 2);
    assert!(has_ok_quorum(&simulation, 1) && has_ok_quorum(&simulation, 3));
}

fn has_ok_quorum(simulation: &Simulation, node: u32) -> bool {
    let Observed { map, config, quorum, .. } = observe(simulation, node);
    votes::quorum(&quorum.unwrap(), &map, &config).verdict == Verdict::Ok
}

fn assert_one_ok_partition(simulation: &Simulation, tally: &Tally) {
    let is_ok = |node: &u32| has_ok_quorum(simulation, *node);
    let cluster = simulation.cluster();
    let confident: Vec<_> = running(cluster).into_iter().filter(is_ok).collect();
    let is_doubted = |node: &u32| is_quorate(simulation, *node) && !confident.contains(node);
    tally.count("ok quorum", !confident.is_empty());
    tally.count("two quorate sides", quorate_sides(simulation) > 1);
    tally.count("quorate, but not ok", running(cluster).iter().any(is_doubted));
    for &one in &confident {
        assert!(is_quorate(simulation, one), "node {one} has no quorum");
        for &other in confident.iter().filter(|other| !members(simulation, one).contains(other)) {
            // A node cannot know the file of one that it has never met.
            let have_met =
                cluster.node_info(one, other).is_some() && cluster.node_info(other, one).is_some();
            let are_two_clusters =
                !have_met && node_list(cluster, one) != node_list(cluster, other);
            assert!(are_two_clusters, "the quorum is ok on nodes {one} and {other}");
            tally.reach(["two clusters"]);
        }
    }
}

fn run(simulation: &mut Simulation, step: &Step) -> Outcome {
    let outcome = simulation.apply(step);
    simulation.settle();
    outcome
}

/// A cluster after a written history.
fn after(text: &str) -> Simulation {
    let history = History::parse(text);
    replay(&history, history.steps.len())
}

/// A cluster after the first `steps` of a history.
fn replay(history: &History, steps: usize) -> Simulation {
    let mut simulation = Simulation::new(&history.conf, Duration::ZERO);
    for step in &history.steps[..steps] {
        run(&mut simulation, step);
    }
    simulation
}

/// Calls `visit` after each step with the number of steps so far, and one node of each partition.
fn for_each_partition(history: &History, visit: impl Fn(usize, u32, &Simulation)) {
    let mut simulation = replay(history, 0);
    for (index, step) in history.steps.iter().enumerate() {
        run(&mut simulation, step);
        for node in running(simulation.cluster()) {
            let members = members(&simulation, node);
            if members[index % members.len()] == node {
                visit(index + 1, node, &simulation);
            }
        }
    }
}

fn members(simulation: &Simulation, node: u32) -> Vec<u32> {
    let members = simulation.cluster().membership(node).map(|(_, members)| members);
    members.unwrap_or_default().iter().map(|member| member.get()).collect()
}

fn is_quorate(simulation: &Simulation, node: u32) -> bool {
    simulation.cluster().is_quorate(node) == Some(true)
}

fn quorate_sides(simulation: &Simulation) -> usize {
    let quorate =
        running(simulation.cluster()).into_iter().filter(|node| is_quorate(simulation, *node));
    quorate.map(|node| members(simulation, node)).collect::<BTreeSet<_>>().len()
}
