//! Follows `doctor`'s remedies and checks `reload`'s predictions on generated histories.
//!
//! `QUORATE_HISTORIES=COUNT` or `FIRST..END` runs more of them.

use std::collections::{BTreeMap, BTreeSet};

use quorate_tests::history::{HOSTS, History, Mix, Outcome, Step, check, node_list};
use quorate_tests::live::{has_corosync, skip_unless};
use quorate_tests::process::stderr;
use quorate_tests::seeds::{Seeds, Tally};
use quorate_tests::thorough::{is_thorough, scaled};
use serde_json::{Value, json};

use super::operator::{Operator, Views};
use crate::doctor::Report;

const REMEDY: &str = "remedy followed";

/// The prediction says whether the node is quorate afterwards.
const KNOWN: &str = "known prediction";

fn seeds(count: u32) -> Seeds {
    Seeds::histories(count).require([REMEDY, "ok quorum"]).require_percent(60, KNOWN)
}

#[test]
fn remedies_are_safe_and_predictions_true_on_the_fake() {
    check(seeds(scaled(1, 4)), Mix::Live, check_on_fake);
}

#[test]
fn remedies_are_safe_and_predictions_true_on_corosync() {
    skip_unless!(has_corosync());
    let tally = Tally::default();
    // A generated history may need no remedy.
    let removal = History::parse("nodes 1 2 3; start 1 2 3; write 1,2,3: nodes 1 2 two_node");
    check_on_corosync(&removal, &tally);
    seeds(1).run_with(tally, |seed, tally| {
        check_on_corosync(&History::generate(seed, Mix::Live), tally);
    });
}

/// A real cluster cannot be copied, so its remedies are followed after the last step.
fn check_on_corosync(history: &History, tally: &Tally) {
    println!("{history}");
    let mut operator = Operator::live(&history.conf);
    for step in &history.steps {
        run_step(&mut operator, step, tally);
        ask_every_node(&operator, tally);
    }
    for node in operator.running() {
        if !operator.running().contains(&node) {
            continue;
        }
        if let Some(plan) =
            Plan::all(&operator.doctor_allowing_offline(node), node, &operator).first()
        {
            plan.follow(&mut operator, tally);
        }
    }
    if let Some(&node) = operator.running().first() {
        operator.run(&Step::Write(HOSTS.into(), operator.file(node).clone()));
        reload(&mut operator, node, tally);
    }
}

/// Tries every remedy and a reload of every file, each on a copy of the cluster.
///
/// A thorough run does this after each step, and any other only after the last.
fn check_on_fake(history: &History, tally: &Tally) {
    let mut operator = Operator::fake(&history.conf);
    for (index, step) in history.steps.iter().enumerate() {
        match step {
            Step::SetExpected { .. } | Step::SetVotes { .. } => change_votes(&mut operator, step),
            _ => run_step(&mut operator, step, tally),
        }
        if !is_thorough() && index + 1 < history.steps.len() {
            continue;
        }
        let copy = || Operator::fake(&history.conf).after(&history.steps[..=index]);
        let views = operator.views();
        // Members with one file get the same advice.
        let mut tried = BTreeSet::new();
        for (node, report) in ask_every_node(&operator, tally) {
            let situation = (&views.0[&node].members, operator.file(node).to_string());
            for plan in Plan::all(&report, node, &operator) {
                if tried.insert((situation.clone(), plan.remedy.clone())) {
                    plan.follow(&mut copy(), tally);
                }
            }
            if tried.insert((situation, String::new())) {
                let mut copy = copy();
                copy.run(&Step::Write(HOSTS.into(), operator.file(node).clone()));
                reload(&mut copy, node, tally);
            }
        }
    }
}

fn run_step(operator: &mut Operator, step: &Step, tally: &Tally) {
    match *step {
        Step::Reload(at) if operator.running().contains(&at) => reload(operator, at, tally),
        _ => drop(operator.run(step)),
    }
}

/// Returns each node's report, of which at most one partition's may say `ok quorum`.
fn ask_every_node(operator: &Operator, tally: &Tally) -> BTreeMap<u32, Report> {
    let views = operator.views();
    let reports: BTreeMap<_, _> =
        views.0.keys().map(|node| (*node, operator.doctor_allowing_offline(*node))).collect();
    let mut confident = Vec::new();
    for (node, report) in &reports {
        if report.with_verdict("ok").contains(&"quorum") {
            assert!(
                views.0[node].is_quorate,
                "node {node} has no quorum: {}",
                report.text("quorum")
            );
            confident.push(*node);
        }
    }
    tally.count("ok quorum", !confident.is_empty());
    for one in &confident {
        for other in confident.iter().filter(|other| !views.0[one].members.contains(other)) {
            assert!(
                are_unrelated(operator, *one, *other),
                "`ok quorum` on nodes {one} and {other}: {}; {}",
                reports[one].text("quorum"),
                reports[other].text("quorum"),
            );
        }
    }
    reports
}

/// Whether two nodes run different node lists, and one has never seen the other. Neither can then
/// detect the conflict.
fn are_unrelated(operator: &Operator, one: u32, other: u32) -> bool {
    operator.site().inspect(|cluster| {
        let has_met = |at: u32, node: u32| {
            cluster.cmap_value(at, &format!("runtime.members.{node}.status")).is_some()
        };
        node_list(cluster, one) != node_list(cluster, other)
            && !(has_met(one, other) && has_met(other, one))
    })
}

/// Reloads, and compares the result with each member's dry run. That assumes one file on all members.
fn reload(operator: &mut Operator, at: u32, tally: &Tally) {
    let before = operator.views();
    let members = &before.0[&at].members;
    let has_one_file = members.iter().all(|node| operator.file(*node) == operator.file(at));
    let predictions: Vec<_> = members.iter().map(|node| (*node, operator.dry_run(*node))).collect();
    assert_eq!(operator.views(), before, "a dry run changes nothing");

    let outcome = operator.apply(&Step::Reload(at));
    let expels = members
        .iter()
        .any(|node| members.iter().any(|peer| !operator.file(*node).nodes.contains_key(peer)));
    if expels {
        operator.settle();
    }
    // Before the site starts the quorum device that the file may have added.
    let after = operator.views();
    operator.settle();

    for (node, prediction) in &predictions {
        if *node == at {
            assert_eq!(
                prediction["refused"],
                matches!(outcome, Outcome::Refused(_)),
                "{prediction}"
            );
        }
        assert_eq!(prediction["quorate_before"], before.0[node].is_quorate, "{prediction}");
        if has_one_file {
            compare(prediction, *node, &before, &after, tally);
        } else if prediction["changes"] != json!([]) {
            assert_ne!(prediction["verdict"], "safe", "{prediction}");
        }
    }
}

fn compare(prediction: &Value, node: u32, before: &Views, after: &Views, tally: &Tally) {
    let context =
        format!("node {node} predicted {prediction}\nbefore: {before:?}\nafter: {after:?}");
    let view = &after.0[&node];
    if after.has_split_since(before) {
        assert_ne!(prediction["may_split"], false, "{context}");
        assert_ne!(prediction["warnings"], json!([]), "{context}");
    }
    // The votes are predicted for the time until other nodes join.
    if view.members.iter().any(|member| !before.0[&node].members.contains(member)) {
        return assert_ne!(prediction["verdict"], "safe", "{context}");
    }
    let is_true_or_unknown = |key: &str, actual: Value| {
        assert!(prediction[key].is_null() || prediction[key] == actual, "{key}: {context}");
    };
    is_true_or_unknown("quorate_after", json!(view.is_quorate));
    is_true_or_unknown("expected_votes", json!(view.expected_votes));

    let expelled = prediction["expelled"].as_array().unwrap();
    let mut departed = before.0[&node].members.clone();
    departed.retain(|member| !view.members.contains(member));
    if expelled.contains(&json!(node)) {
        assert_eq!(view.members, [node], "{context}");
        return;
    }
    assert_eq!(json!(departed), prediction["expelled"], "{context}");
    tally.count(KNOWN, !prediction["quorate_after"].is_null());
}

/// Makes the change with the command, which must warn if it costs the quorum or splits the cluster.
fn change_votes(operator: &mut Operator, step: &Step) {
    let (at, words) = match step {
        Step::SetExpected { at, votes } => (*at, format!("votes set-expected {votes}")),
        Step::SetVotes { at, node, votes } => (*at, format!("votes set {node} {votes}")),
        _ => unreachable!("{step} changes no votes"),
    };
    if !operator.running().contains(&at) {
        return;
    }
    let before = operator.views();
    let output = operator.output(at, &format!("{words} --yes"));
    operator.settle();
    let after = operator.views();
    let warning = stderr(&output);
    let has_lost = before.0[&at].is_quorate && !after.0[&at].is_quorate;
    assert!(!has_lost || warning.contains("its quorum"), "{words}: {warning}");
    assert!(has_lost || !warning.contains("loses its quorum"), "{words}: {warning}");
    assert!(!after.has_split_since(&before) || !warning.is_empty(), "{words} splits the cluster");
    assert!(!warning.contains("is unknown"), "{words}: {warning}");
    if output.status.success() && matches!(step, Step::SetExpected { .. }) {
        assert_eq!(warning.contains("not quorate"), !after.0[&at].is_quorate, "{words}: {warning}");
    }
}

/// The steps that one or more remedies describe.
#[derive(Debug)]
pub(super) struct Plan {
    remedy: String,
    node: u32,
    steps: Vec<Step>,
}

impl Plan {
    /// Returns one plan for all problems, if they have any remedy that changes the cluster, and one
    /// for each such remedy of a note.
    pub(super) fn all(report: &Report, node: u32, operator: &Operator) -> Vec<Self> {
        let (problems, notes): (Vec<_>, Vec<_>) =
            report.fixes().partition(|finding| finding["verdict"] == "problem");
        let groups = [problems].into_iter().chain(notes.into_iter().map(|note| vec![note]));
        let plan = |findings: Vec<&Value>| Self {
            remedy: findings.iter().map(|finding| finding["remedy"].to_string()).collect(),
            node,
            steps: findings.iter().flat_map(|finding| steps(finding, node, operator)).collect(),
        };
        groups.filter(|findings| !findings.is_empty()).map(plan).collect()
    }

    fn follow(&self, operator: &mut Operator, tally: &Tally) {
        tally.reach([REMEDY]);
        self.follow_and_check(operator);
    }

    /// Follows the remedy. It must not split the cluster, expel a member, or cost the quorum silently.
    pub(super) fn follow_and_check(&self, operator: &mut Operator) {
        let before = operator.views();
        let own = &before.0[&self.node];
        let admits_loss = self.remedy.contains("its quorum");
        let mut after = before.clone();
        for step in &self.steps {
            let outcome = operator.run(step);
            after = operator.views();
            let context =
                format!("after `{step}` of {self:?}\nbefore: {before:?}\nafter: {after:?}");
            assert_eq!(outcome, Outcome::Done, "{context}");
            assert!(!after.has_split_since(&before), "two sides are quorate {context}");
            let is_quorate =
                own.members.iter().filter_map(|node| after.0.get(node)).any(|view| view.is_quorate);
            assert!(is_quorate || !own.is_quorate || admits_loss, "the quorum is lost {context}");
        }
        let mut kept = own.members.clone();
        kept.retain(|member| {
            !self.steps.contains(&Step::Stop(*member)) || self.steps.contains(&Step::Start(*member))
        });
        let is_whole = kept.iter().all(|node| {
            let view = after.0.get(node);
            view.is_some_and(|view| kept.iter().all(|member| view.members.contains(member)))
        });
        assert!(is_whole, "{self:?} has cost a member\nbefore: {before:?}\nafter: {after:?}");
    }
}

/// Returns the steps of a finding's remedy, by its `action`.
fn steps(finding: &Value, node: u32, operator: &Operator) -> Vec<Step> {
    let action = finding["action"].as_str().unwrap();
    let mut file = operator.file(node).clone();
    match action {
        "remove_expected_votes" => file.expected_votes = None,
        "remove_two_node" | "set_two_node" => file.two_node = action == "set_two_node",
        "remove_wait_for_all" => file.wait_for_all = None,
        _ => {}
    }
    let stopped = finding["stop"].as_array().unwrap();
    let running = operator.running().into_iter();
    let mut steps =
        Vec::from_iter(running.filter(|id| stopped.contains(&json!(id))).map(Step::Stop));
    let write = Step::Write(HOSTS.into(), file);
    match action {
        "stop" => {}
        "set_expected" => {
            let command = finding["remedy"].as_str().unwrap().split('`').nth(1).unwrap();
            let votes = command.split(' ').nth(3).unwrap().parse().unwrap();
            steps.push(Step::SetExpected { at: node, votes });
        }
        "restart" | "remove_wait_for_all" => {
            let members = operator.views().0[&node].members.clone();
            steps.push(write);
            steps.extend(members.into_iter().flat_map(|id| [Step::Stop(id), Step::Start(id)]));
        }
        "full_restart" => {
            let members = operator.views().0[&node].members.clone();
            steps.push(write);
            steps.extend(members.iter().copied().map(Step::Stop));
            steps.extend(members.into_iter().map(Step::Start));
        }
        "reload" | "raise_token" | "remove_expected_votes" | "remove_two_node" | "set_two_node" => {
            steps.extend([write, Step::Reload(node)]);
        }
        _ => panic!("these histories do not need {finding}"),
    }
    steps
}
