//! Compares predictions and verdicts with the fake's engine, on generated histories.
//!
//! Without sockets and processes, this covers far more histories than the command's own tests can.
//! `QUORATE_HISTORIES=COUNT` or `FIRST..END` runs more of them.

use std::collections::BTreeSet;
use std::time::Duration;

use corosync_cmap::{MemberStatus, Node};
use quorate_tests::history::{
    Conf, HOSTS, History, Mix, Outcome, Simulation, Step, check, node_list, running, seeds,
};
use votequorum::{NodeId, NodeInfoFlags};

use super::finding::Verdict;
use super::votes;
use crate::conf::{Checked, File};
use crate::consequences::{Change, Consequences, Edit, Refusal, predict};
use crate::state::{Config, Observed, Quorate, Quorum, Split};

/// The keys that predictions read.
const KEYS: [&str; 13] = [
    "config.reload_in_progress",
    "quorum.auto_tie_breaker",
    "quorum.auto_tie_breaker_node",
    "quorum.device.model",
    "quorum.device.votes",
    "quorum.expected_votes",
    "quorum.two_node",
    "quorum.wait_for_all",
    "runtime.votequorum.atb_type",
    "runtime.votequorum.ev_tracking_barrier",
    "runtime.votequorum.highest_node_id",
    "runtime.votequorum.lowest_node_id",
    "runtime.votequorum.wait_for_all_status",
];

#[test]
fn at_most_one_partition_has_an_ok_quorum() {
    check(seeds(300), Mix::Live, |history| {
        let mut simulation = replay(history, 0);
        for step in &history.steps {
            run(&mut simulation, step);
            assert_one_ok_partition(&simulation);
        }
    });
}

#[test]
fn reloads_happen_as_predicted() {
    check(seeds(40), Mix::Live, |history| {
        for_each_partition(history, |steps, node, simulation| {
            for file in proposals(simulation.file(node)) {
                check_reload(replay(history, steps), node, file);
            }
        });
    });
}

#[test]
fn restarts_cost_no_more_than_predicted() {
    check(seeds(40), Mix::Live, |history| {
        for_each_partition(history, |steps, node, _| check_restart(replay(history, steps), node));
    });
}

#[test]
fn votes_change_as_predicted() {
    check(seeds(40), Mix::Live, |history| {
        for_each_partition(history, |steps, at, _| {
            // Each step of a history tries other values.
            let votes = u32::try_from(steps % 5).unwrap();
            let expected = Step::SetExpected { at, votes: votes + 1 };
            check_votes(replay(history, steps), at, &expected, Change::ExpectedVotes(votes + 1));
            let own = Step::SetVotes { at, node: at, votes };
            check_votes(replay(history, steps), at, &own, Change::Votes(at.into(), votes));
        });
    });
}

fn run(simulation: &mut Simulation, step: &Step) -> Outcome {
    let outcome = simulation.apply(step);
    simulation.settle();
    outcome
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

/// What the command would read on a node.
fn observe(simulation: &Simulation, at: u32) -> Observed {
    let cluster = simulation.cluster();
    let (ring_id, members) = cluster.membership(at).unwrap();
    let configured = node_list(cluster, at).into_iter().map(|(id, votes)| {
        let mut node = Node::default();
        node.id = NodeId::new(id);
        node.votes = Some(votes);
        node.status = members.contains(&node.id).then_some(MemberStatus::Joined);
        node
    });
    let reports_quorum = is_quorate(simulation, at);
    let infos = HOSTS.into_iter().filter_map(|host| cluster.node_info(at, host));
    let quorum = Quorum {
        quorate: if reports_quorum { Quorate::Yes } else { Quorate::No },
        reports_quorum,
        ring_id,
        local: cluster.local_info(at).unwrap(),
        members: members.into(),
        nodes: infos.collect(),
        token_age: Some(Duration::ZERO),
        max_token_age: Duration::MAX,
        token_error: None,
    };
    let entries =
        KEYS.into_iter().filter_map(|key| Some((key, cluster.cmap_value(at, key)?.clone())));
    Observed {
        map: entries.collect(),
        config: Config { nodes: configured.collect(), ..Config::default() },
        quorum: Some(quorum),
        links: None,
    }
}

fn read_file(simulation: &Simulation, host: u32) -> Checked {
    let file = File::given(&simulation.path(host), None, false);
    Checked::parse(&file, &file.read().unwrap())
}

fn assert_one_ok_partition(simulation: &Simulation) {
    let is_ok = |node: &u32| {
        let Observed { map, config, quorum, .. } = observe(simulation, *node);
        votes::quorum(&quorum.unwrap(), &map, &config).verdict == Verdict::Ok
    };
    let cluster = simulation.cluster();
    let confident: Vec<_> = running(cluster).into_iter().filter(is_ok).collect();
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

fn check_reload(mut simulation: Simulation, node: u32, file: Conf) {
    let context = format!("on node {node}, reloading `{file}`");
    simulation.apply(&Step::Write(HOSTS.into(), file));
    let file = read_file(&simulation, node);
    let predicted =
        predict((&observe(&simulation, node)).into(), Change::Reload(Some(&file), &Edit::None));
    let sides = quorate_sides(&simulation);
    let mut departed = members(&simulation, node);

    assert_eq!(simulation.apply(&Step::Reload(node)), Outcome::Done, "{context}");
    // Settling would also start a quorum device that the file has added.
    if !predicted.expelled.is_empty() {
        simulation.settle();
    }
    if predicted.expelled.contains(&node.into()) {
        return assert_eq!(members(&simulation, node), [node], "{context}");
    }
    if members(&simulation, node).iter().any(|member| !departed.contains(member)) {
        // The prediction is for the time until then.
        return assert_ne!(predicted.added, [], "a node has joined {context}");
    }
    departed.retain(|member| !members(&simulation, node).contains(member));
    assert_eq!(
        predicted.expelled,
        Vec::from_iter(departed.into_iter().map(NodeId::new)),
        "{context}"
    );
    assert_came_true(&predicted, &simulation, node, sides, &context);
}

fn check_votes(mut simulation: Simulation, node: u32, step: &Step, change: Change<'_>) {
    let predicted = predict((&observe(&simulation, node)).into(), change);
    let sides = quorate_sides(&simulation);
    let is_refused = matches!(simulation.apply(step), Outcome::Refused(_));
    assert_eq!(
        matches!(predicted.refusal, Refusal::Certain(_)),
        is_refused,
        "{step}: {predicted:?}"
    );
    assert_came_true(&predicted, &simulation, node, sides, &step.to_string());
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

/// Restarts the members in turn, unless a remedy would not advise that.
fn check_restart(mut simulation: Simulation, node: u32) {
    simulation.apply(&Step::Write(HOSTS.into(), simulation.file(node).clone()));
    let observed = observe(&simulation, node);
    let predicted =
        predict((&observed).into(), Change::Restart(Some(&read_file(&simulation, node))));
    if predicted.endangers_missing_nodes() || !predicted.unlisted.is_empty() {
        return;
    }
    if predicted.endangers_removed_nodes() {
        for removed in &predicted.removed {
            run(&mut simulation, &Step::Stop(removed.get()));
        }
    }
    let keeps_quorum = predicted.was_quorate == Some(true) && predicted.is_quorate == Some(true);
    let sides = quorate_sides(&simulation);
    let members = members(&simulation, node);
    for step in members.iter().flat_map(|member| [Step::Stop(*member), Step::Start(*member)]) {
        run(&mut simulation, &step);
        let context = format!("after `{step}`, advised on node {node}: {predicted:?}");
        assert!(quorate_sides(&simulation) <= sides.max(1), "{context}");
        let has_quorum = members.iter().any(|member| is_quorate(&simulation, *member));
        assert!(has_quorum || !keeps_quorum, "{context}");
    }
}
