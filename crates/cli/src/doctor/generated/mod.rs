//! Compares predictions and verdicts with the fake's engine, on generated histories.
//!
//! Without sockets and processes, this covers far more histories than the command's own tests can.
//! `QUORATE_HISTORIES=COUNT` or `FIRST..END` runs more of them.

mod observe;
mod plans;

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_tests::history::{
    Conf, HOSTS, History, Mix, Outcome, Simulation, Step, check, check_seed, node_list, running,
};
use quorate_tests::seeds::{Seeds, Tally};
use quorate_tests::thorough::{repetitions, scaled};
use votequorum::{NodeId, NodeInfoFlags};

use self::observe::{observe, observe_with_file};
use super::finding::Verdict;
use super::votes;
use crate::conf::{self, Difference};
use crate::consequences::{self, Change, Consequences, Edit, Refusal, Report, predict};
use crate::state::{Observed, Split};

/// The prediction has both the quorum and the expected votes.
const KNOWN: &str = "known prediction";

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
fn reloads_happen_as_predicted() {
    let seeds = Seeds::histories(scaled(2, 30))
        .require_percent(90, KNOWN)
        .require_percent(1, "refused reload");
    seeds.run(|seed, tally| {
        for mix in [Mix::Live, Mix::Edited] {
            check_seed(seed, mix, |history| check_reloads(history, tally));
        }
    });
}

fn check_reloads(history: &History, tally: &Tally) {
    for_each_partition(history, |steps, node, simulation| {
        for file in proposals(simulation.file(node)) {
            let predicted = check_reload(replay(history, steps), node, file);
            tally.count(KNOWN, is_known(&predicted));
            tally.count("refused reload", matches!(predicted.refusal, Refusal::Certain(_)));
        }
    });
}

#[test]
fn waiting_node_may_join_the_quorum_of_a_member() {
    let history =
        History::parse("nodes 1 2 3; write 2: nodes 1 2 3 wait_for_all=1; start 2; start 3");
    let replay = || replay(&history, history.steps.len());
    let mut simulation = replay();
    assert!(!is_quorate(&simulation, 2) && is_quorate(&simulation, 3));
    let predicted = check_reload(replay(), 2, simulation.file(2).clone());
    assert_eq!(predicted.is_quorate, None);
    assert_eq!(verdict(&simulation, 2), consequences::Verdict::Unknown);
    run(&mut simulation, &Step::Reload(2));
    assert!(is_quorate(&simulation, 2));
    assert_eq!(quorate_sides(&simulation), 1);
}

#[test]
fn majority_without_quorum_may_join_the_quorum_of_a_member() {
    let history =
        History::parse("nodes 1 2 3 4; start 4 2 1 3; expected 4 6; crash 4; stop 1; start 1");
    let simulation = replay(&history, history.steps.len());
    assert!(!is_quorate(&simulation, 2) && is_quorate(&simulation, 1));
    let file = Conf { two_node: true, ..simulation.file(2).clone() };
    assert_eq!(check_reload(simulation, 2, file).is_quorate, None);
}

#[test]
fn majority_without_quorum_may_gain_it_by_tracked_votes() {
    let history = History::parse(
        "nodes 1 2 3 allow_downscale; start 1 2 3; crash 2; write 3: nodes 1 2=2 3 allow_downscale; \
         stop 3; start 3",
    );
    let simulation = replay(&history, history.steps.len());
    let file = simulation.file(1).clone();
    assert_eq!(check_reload(simulation, 1, file).is_quorate, None);
}

#[test]
fn member_with_the_vote_of_the_device_may_wait_for_all() {
    let history = History::parse(
        "nodes 1 2 4 wait_for_all=1 device; start 1; device 4; write 1,4: nodes 1 2 4 wait_for_all=1; \
         start 4",
    );
    let simulation = replay(&history, history.steps.len());
    let file = simulation.file(4).clone();
    assert_eq!(check_reload(simulation, 4, file).is_quorate, None);
}

#[test]
fn waiting_node_warns_of_a_member_that_gains_quorum_by_the_device() {
    let history = History::parse(
        "nodes 1 2 3 4 5 wait_for_all=1; start 1 2 3 4 5; partition 1,2 / 3,4,5; stop 1; stop 2; \
         write 1,2: nodes 1 2 3 4 5 wait_for_all=1 device=1; start 1 2; \
         write 1,2: nodes 1 2 wait_for_all=1 device=1",
    );
    let mut simulation = replay(&history, history.steps.len());
    simulation.stop_device(1);
    let (observed, file) = observe_with_file(&simulation, 1);
    let predicted = predict((&observed).into(), Change::Reload(Some(&file), &Edit::None));
    assert!(predicted.endangers_removed_nodes(), "{predicted:?}");
    simulation.apply(&Step::Reload(1));
    assert_eq!(quorate_sides(&simulation), 2);
}

#[test]
fn device_may_vote_for_a_minority_that_has_removed_the_other_nodes() {
    let history = History::parse(
        "nodes 1 2 3 4 5 wait_for_all=1; start 1 2 3 4 5; partition 1,2 / 3,4,5; stop 1; stop 2; \
         device none; write 1,2: nodes 1 2 3 4 5 wait_for_all=1 device=1; start 1 2; \
         write 1,2: nodes 1 2 wait_for_all=1 device=1",
    );
    let mut simulation = replay(&history, history.steps.len());
    assert_eq!(verdict(&simulation, 1), consequences::Verdict::Risky);
    run(&mut simulation, &Step::Reload(1));
    run(&mut simulation, &Step::Device(Some(1)));
    assert_eq!(quorate_sides(&simulation), 2);
}

#[test]
fn reload_that_depends_on_hidden_state_is_not_predicted() {
    for (node, text) in [
        // Without quorum, a node does not record the expected votes of the others.
        (5, "nodes 1 3 4 5; start 1 5 3; write 3: nodes 1 3 4=3 5; reload 5"),
        (
            1,
            "nodes 1 2 3 4 5 device; start 1 4 3 2; write 1,2,3,4: nodes 1 2 3 4 5; reload 3; \
             write 2: nodes 1 2 3 4 5 device; reload 4",
        ),
        (
            1,
            "nodes 1 2 3 allow_downscale; start 1 2; write 1,2: nodes 1 2 3 5 allow_downscale; \
             reload 1; stop 2; start 2",
        ),
        // A change of votes raises what each member expects, but not its records of the others.
        (3, "nodes 1 2 3 wait_for_all=1; start 1 2 3; stop 1; votes 3 3 3"),
        // Node 3 has started with the new address, and accepts the file that node 1 refuses.
        (
            1,
            "nodes 1 2 3 5; start 1; write 3: nodes 1 2 3 5 moved=5; start 3; \
             write 1: nodes 1 3 5 moved=5",
        ),
        // `two_node` revives a tie breaker that an earlier reload has deleted from cmap.
        (
            3,
            "nodes 1 2 3 auto_tie_breaker=2; start 3; write 3: nodes 1 2 3; reload 3; \
             write 3: nodes 1 2 3 two_node",
        ),
        // The node's own message ends its wait for all, if another has come first.
        (
            2,
            "nodes 1 2 3 4; device 3; start 3; write 2: nodes 1 2 3 4 device=1; start 2; \
             write 2: nodes 2 3 4 two_node",
        ),
    ] {
        let history = History::parse(text);
        let simulation = replay(&history, history.steps.len());
        let file = simulation.file(node).clone();
        assert_eq!(check_reload(simulation, node, file).is_quorate, None, "{text}");
    }
}

#[test]
fn expelled_node_keeps_a_quorum_that_it_has_alone() {
    for text in [
        "nodes 1 2; start 1 2; write 1: nodes 1 two_node",
        "nodes 1 2; start 1 2; votes 2 2 3; write 1: nodes 1",
    ] {
        let history = History::parse(text);
        let simulation = replay(&history, history.steps.len());
        let file = simulation.file(1).clone();
        assert_eq!(check_reload(simulation, 1, file).split, Split::Now, "{text}");
    }
}

#[test]
fn reload_that_is_safe_on_every_member_changes_no_membership_or_quorum() {
    let seeds = Seeds::histories(repetitions(40)).require_percent(40, "safe reload");
    check(seeds, Mix::Edited, |history, tally| {
        for_each_partition(history, |steps, node, simulation| {
            let is_safe = |member| verdict(simulation, member) == consequences::Verdict::Safe;
            let is_safe = members(simulation, node).into_iter().all(is_safe);
            tally.count("safe reload", is_safe);
            if is_safe {
                check_safe_reload(replay(history, steps), node);
            }
        });
    });
}

#[test]
fn reload_that_changes_the_expected_votes_depends_on_the_other_files() {
    let history = History::parse(
        "nodes 1 2 auto_tie_breaker=1; start 1 2; write 2: nodes 1 2 expected=5 auto_tie_breaker=1; \
         stop 2; start 2",
    );
    let mut simulation = replay(&history, history.steps.len());
    assert_eq!(verdict(&simulation, 2), consequences::Verdict::Unknown);
    run(&mut simulation, &Step::Reload(1));
    assert!(!is_quorate(&simulation, 1));
}

#[test]
fn restarts_cost_no_more_than_predicted() {
    let seeds =
        Seeds::histories(repetitions(40)).require_percent(scaled(1, 5), "quorum predicted to last");
    check(seeds, Mix::Live, |history, tally| {
        for_each_partition(history, |steps, node, _| {
            tally.count("quorum predicted to last", check_restart(replay(history, steps), node));
        });
    });
}

#[test]
fn restart_may_lose_a_quorum_that_a_reload_would_keep() {
    for text in [
        "nodes 1 2 3 allow_downscale; start 1 2 3; write 3: nodes 1 2 3 4 allow_downscale",
        "nodes 1 2 3 tracking; start 1 2 3; write 3: nodes 1 2 3 4 tracking",
        "nodes 1 2 3 4 expected=3 auto_tie_breaker=highest; start 3 2 4; votes 4 2 2",
        "nodes 1 2=2 3 4 5 expected=5; start 1 2 3 4; write 3: nodes 1 2=2 3 4 5 expected=5 tracking",
    ] {
        let history = History::parse(text);
        assert!(!check_restart(replay(&history, history.steps.len()), 3), "{text}");
    }
}

#[test]
fn restart_does_not_count_on_hidden_state() {
    for text in [
        "nodes 1 2 two_node; start 1 2; write 1: nodes 1 2; reload 1",
        "nodes 1 2 3 expected=1 allow_downscale; start 3 2 1; \
         write 2,3: nodes 1 2 3 4 expected=1 allow_downscale; reload 2",
    ] {
        let history = History::parse(text);
        assert!(!check_restart(replay(&history, history.steps.len()), 2), "{text}");
    }
}

#[test]
fn members_that_need_more_votes_warn_of_a_restart() {
    let history =
        History::parse("nodes 1 2 3 4 5; start 1 2 3 4 5; votes 1 2 3; crash 4; stop 2; start 2");
    let replay = || replay(&history, history.steps.len());
    assert!(check_restart(replay(), 2) && !check_restart(replay(), 1));
}

#[test]
fn complete_cluster_keeps_its_quorum_in_a_restart() {
    for text in [
        "nodes 1 2 3 4 allow_downscale; start 1 2 3 4",
        "nodes 1 2 3 last_man_standing; start 1 2 3",
    ] {
        let history = History::parse(text);
        assert!(check_restart(replay(&history, history.steps.len()), 1), "{text}");
    }
}

#[test]
fn votes_change_as_predicted() {
    let seeds =
        Seeds::histories(repetitions(40)).require_percent(90, KNOWN).require(["refused change"]);
    check(seeds, Mix::Live, |history, tally| {
        for_each_partition(history, |steps, at, _| {
            // Each step of a history tries other values.
            let votes = u32::try_from(steps % 5).unwrap();
            for (step, change) in [
                (Step::SetExpected { at, votes: votes + 1 }, Change::ExpectedVotes(votes + 1)),
                (Step::SetVotes { at, node: at, votes }, Change::Votes(at.into(), votes)),
            ] {
                let predicted = check_votes(replay(history, steps), at, &step, change);
                tally.count(KNOWN, is_known(&predicted));
                tally.count("refused change", matches!(predicted.refusal, Refusal::Certain(_)));
            }
        });
    });
}

fn is_known(predicted: &Consequences) -> bool {
    predicted.is_quorate.is_some() && predicted.expected_votes.is_some()
}

fn run(simulation: &mut Simulation, step: &Step) -> Outcome {
    let outcome = simulation.apply(step);
    simulation.settle();
    outcome
}

/// Keeps the quorum device from voting, if `advice` says to stop it.
fn follow_device_warning(simulation: &mut Simulation, advice: &str) {
    if advice.contains("first stop corosync-qdevice") {
        run(simulation, &Step::Device(None));
    }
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

/// A file, and the edits of it that remedies make.
fn proposals(file: &Conf) -> Vec<Conf> {
    let mut proposals = vec![file.clone(), Conf { two_node: !file.two_node, ..file.clone() }];
    proposals.extend(file.expected_votes.map(|_| Conf { expected_votes: None, ..file.clone() }));
    proposals.retain(Conf::is_valid);
    proposals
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

fn verdict(simulation: &Simulation, node: u32) -> consequences::Verdict {
    let (observed, mut file) = observe_with_file(simulation, node);
    let predicted = predict((&observed).into(), Change::Reload(Some(&file), &Edit::None));
    // The prediction has applied the rules that `corosync -t` would.
    file.test = conf::Outcome::Accepted;
    Report::new((&observed).into(), &file, &predicted).verdict
}

fn assert_one_ok_partition(simulation: &Simulation, tally: &Tally) {
    let is_ok = |node: &u32| {
        let Observed { map, config, quorum, .. } = observe(simulation, *node);
        votes::quorum(&quorum.unwrap(), &map, &config).verdict == Verdict::Ok
    };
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
            let is_excused = !have_met && node_list(cluster, one) != node_list(cluster, other);
            assert!(is_excused, "the quorum is ok on nodes {one} and {other}");
        }
    }
}

fn check_reload(mut simulation: Simulation, node: u32, file: Conf) -> Consequences {
    let context = format!("on node {node}, reloading `{file}`");
    simulation.apply(&Step::Write(HOSTS.into(), file));
    let (observed, file) = observe_with_file(&simulation, node);
    let predicted = predict((&observed).into(), Change::Reload(Some(&file), &Edit::None));
    let sides = quorate_sides(&simulation);
    let mut departed = members(&simulation, node);
    // Another member may run an older node list than this node.
    let is_new_to_a_member = |listed: &u32| {
        departed.iter().any(|member| !node_list(simulation.cluster(), *member).contains_key(listed))
    };
    let added =
        Vec::from_iter(simulation.file(node).nodes.keys().copied().filter(is_new_to_a_member));

    let is_refused = matches!(predicted.refusal, Refusal::Certain(_));
    assert_eq!(simulation.apply(&Step::Reload(node)) != Outcome::Done, is_refused, "{context}");
    // Settling would also start a quorum device that the file has added.
    if !predicted.expelled.is_empty() {
        simulation.settle();
    }
    if predicted.expelled.contains(&node.into()) {
        assert_eq!(members(&simulation, node), [node], "{context}");
    } else if members(&simulation, node).iter().any(|member| !departed.contains(member)) {
        // The prediction is for the time until then.
        let may_change_key = file.differences.iter().any(Difference::cuts_off)
            || file.key_doubt((&observed).into()).is_some();
        let was_added = members(&simulation, node).iter().any(|member| added.contains(member));
        let is_explained = may_change_key || !predicted.added.is_empty() || was_added;
        assert!(is_explained, "a node has joined {context}");
    } else {
        departed.retain(|member| !members(&simulation, node).contains(member));
        let departed = Vec::from_iter(departed.into_iter().map(NodeId::new));
        assert_eq!(predicted.expelled, departed, "{context}");
        assert_came_true(&predicted, &simulation, node, sides, &context);
    }
    predicted
}

/// Each member reloads its own file and key. A restart afterwards holds no surprise either.
fn check_safe_reload(mut simulation: Simulation, node: u32) {
    // A file that removes the quorum device leaves no qnetd to compare.
    let has_device = simulation.file(node).device.is_some();
    let state = |simulation: &Simulation| {
        (members(simulation, node), simulation.qnetd(node).filter(|_| has_device).map(String::from))
    };
    let before = state(&simulation);
    let was_quorate = is_quorate(&simulation, node);
    let sides = quorate_sides(&simulation);
    assert_eq!(run(&mut simulation, &Step::Reload(node)), Outcome::Done, "on node {node}");
    assert_eq!(state(&simulation), before, "after a reload on node {node}");
    assert!(is_quorate(&simulation, node) || !was_quorate, "node {node} has lost its quorum");
    assert!(quorate_sides(&simulation) <= sides.max(1), "node {node} has split the cluster");
    run(&mut simulation, &Step::Stop(node));
    run(&mut simulation, &Step::Start(node));
    assert_eq!(state(&simulation), before, "after a restart of node {node}");
}

fn check_votes(
    mut simulation: Simulation,
    node: u32,
    step: &Step,
    change: Change<'_>,
) -> Consequences {
    let predicted = predict((&observe(&simulation, node)).into(), change);
    let sides = quorate_sides(&simulation);
    let is_refused = matches!(simulation.apply(step), Outcome::Refused(_));
    assert_eq!(
        matches!(predicted.refusal, Refusal::Certain(_)),
        is_refused,
        "{step}: {predicted:?}"
    );
    assert_came_true(&predicted, &simulation, node, sides, &step.to_string());
    predicted
}

/// `sides` were quorate before the change.
fn assert_came_true(
    predicted: &Consequences,
    simulation: &Simulation,
    node: u32,
    sides: usize,
    context: &str,
) {
    let info = simulation.cluster().local_info(node).unwrap();
    let context = format!("{context}\npredicted: {predicted:?}\nhappened: {info:?}");
    let is_quorate = info.flags.contains(NodeInfoFlags::QUORATE);
    assert!(predicted.is_quorate.is_none_or(|predicted| predicted == is_quorate), "{context}");
    let expected = u64::from(info.expected_votes);
    assert!(predicted.expected_votes.is_none_or(|predicted| predicted == expected), "{context}");
    let is_foreseen = predicted.split == Split::Now
        || predicted.endangers_missing_nodes()
        || predicted.endangers_removed_nodes();
    assert!(is_foreseen || quorate_sides(simulation) <= sides.max(1), "{context}");
}

/// Restarts the members in turn, unless a remedy would not advise that. Returns whether the
/// quorum was predicted to last.
fn check_restart(mut simulation: Simulation, node: u32) -> bool {
    simulation.apply(&Step::Write(HOSTS.into(), simulation.file(node).clone()));
    let (observed, file) = observe_with_file(&simulation, node);
    let predicted = predict((&observed).into(), Change::Restart(Some(&file)));
    if predicted.endangers_missing_nodes() || !predicted.obstacles((&observed).into()).is_empty() {
        return false;
    }
    // `doctor` lets added nodes join by a reload first, and the prediction is for the time until then.
    if running(simulation.cluster()).into_iter().any(|node| predicted.added.contains(&node.into()))
    {
        return false;
    }
    if predicted.endangers_removed_nodes() {
        for removed in &predicted.removed {
            run(&mut simulation, &Step::Stop(removed.get()));
        }
    }
    follow_device_warning(&mut simulation, &predicted.costs((&observed).into()).concat());
    let keeps_quorum = predicted.was_quorate == Some(true) && predicted.is_quorate == Some(true);
    let sides = quorate_sides(&simulation);
    let members = members(&simulation, node);
    // A node that has restarted cannot see that the others still need more votes. Those have to warn.
    let quorum = |node: u32| simulation.cluster().local_info(node).unwrap().quorum;
    let warns = |member: u32| {
        let (observed, file) = observe_with_file(&simulation, member);
        predict((&observed).into(), Change::Restart(Some(&file))).is_quorate != Some(true)
    };
    let is_warned = members.iter().any(|member| quorum(*member) > quorum(node) && warns(*member));
    for step in members.iter().flat_map(|member| [Step::Stop(*member), Step::Start(*member)]) {
        run(&mut simulation, &step);
        let context = format!("after `{step}`, advised on node {node}: {predicted:?}");
        assert!(quorate_sides(&simulation) <= sides.max(1), "{context}");
        let has_quorum = members.iter().any(|member| is_quorate(&simulation, *member));
        assert!(has_quorum || !keeps_quorum || is_warned, "{context}");
    }
    keeps_quorum
}
