//! Follows `doctor`'s remedies, in the order in which it prints them, until none is left.

use quorate_tests::history::{
    Conf, HOSTS, History, Mix, Outcome, PLANNED_OPERATIONS, Simulation, Step, check, node_list,
    running,
};
use quorate_tests::seeds::Seeds;
use quorate_tests::thorough::{repetitions, scaled};

use super::observe::observe_with_file;
use super::{
    follow_device_warning, for_each_partition, is_quorate, members, quorate_sides, replay, run,
};
use crate::consequences::{Edit, leaves_version};
use crate::doctor::adviser::Adviser;
use crate::doctor::finding::{Check, Finding};
use crate::doctor::remedy::{Action, Remedy};
use crate::doctor::{agreement, differences, nodes, vote_settings, votes};
use crate::output::join;
use crate::state::Running;

/// More runs of `doctor` than any plan needs.
const MAX_ROUNDS: usize = 8;

// Warnings about what `doctor` cannot see. Each excuses a harm only if its condition holds.
const MAY_BREAK_RING: &str = "runs with other addresses";
const MAY_RAISE_VOTES: &str = "already runs with another file";
const MAY_GAIN_QUORUM: &str = "may gain quorum by the nodes that join";
const MAY_SPLIT_BY_KEY: &str = "or leave both sides quorate";

#[test]
fn every_plan_ends_in_health_or_in_a_decision() {
    const ACTIONS: [&str; 6] =
        ["reload", "restart", "stop", "full_restart", "relink", "device_restart"];
    let seeds = Seeds::histories(repetitions(80))
        // Many histories end with a node down or cut off, which no plan repairs.
        .require_percent(10, "no problem is left")
        .require_percent(70, "no problem is left in the configuration")
        // The last three are rare.
        .require(&ACTIONS[..scaled(3, ACTIONS.len())]);
    check(seeds, Mix::Edited, |history, tally| {
        for_each_partition(history, |steps, node, simulation| {
            if plan(&diagnose(simulation, node)).is_empty() {
                return;
            }
            let mut operator = Operator::new(replay(history, steps), node);
            let left = operator.follow_until_the_end();
            tally.count("no problem is left", left.is_empty());
            tally.count("no problem is left in the configuration", !left.contains(&Check::Config));
            tally.reach(operator.taken);
        });
    });
}

#[test]
fn known_traps_end_in_health() {
    for (history, node, actions) in [
        (
            "nodes 1 2 3; start 1 2 3; write 1: nodes 1 2 3 key=1 wait_for_all=1",
            1,
            "reload restart",
        ),
        ("nodes 1 2 3; start 1 2 3; write 1,2,3: nodes 1 2 two_node", 1, "stop reload"),
        ("nodes 1 2 3; start 1 2 3; crash 2 3; write 1: nodes 1", 1, "reload"),
        ("nodes 1 2 3; start 1 2 3; write 1,2,3: nodes 1 2 3 by_name", 1, "reload"),
        ("nodes 1 2 3 version=1; start 1 2 3; write 1: nodes 1 2 3=2 version=1", 1, "reload"),
        (
            "nodes 1 2 device=1 qnetd=1; start 1 2; write 1,2: nodes 1 2 device=1 qnetd=2; reload 1",
            1,
            "device_restart",
        ),
        (
            "nodes 1 2 3 4; start 1 2 3 4; stop 2; write 1,3,4: nodes 1 3 4 moved=3; reload 1; \
             write 1,3,4: nodes 1 3 4",
            4,
            "reload",
        ),
    ] {
        let parsed = History::parse(history);
        let mut operator = Operator::new(replay(&parsed, parsed.steps.len()), node);
        assert_eq!(operator.follow_until_the_end(), [], "{history}");
        assert_eq!(operator.taken.join(" "), actions, "{history}");
    }
}

#[test]
fn half_that_tracks_votes_reloads_the_key_of_the_other_half() {
    let history = History::parse(
        "nodes 1 2 3 4 tracking; start 1 2 3 4; write 1,2,3,4: nodes 1 2 3 4 tracking key=1; \
         crash 3 4; start 3 4",
    );
    let mut operator = Operator::new(replay(&history, history.steps.len()), 1);
    assert!(!is_quorate(&operator.simulation, 1));
    operator.follow_until_the_end();
    assert!(operator.members().len() == 4 && is_quorate(&operator.simulation, 1));
}

#[test]
fn plan_moves_to_a_member_that_refuses_the_file() {
    let history = History::parse(
        "nodes 1 2 3 version=1; start 1 2 3; stop 2; write 1,2,3: nodes 1 2 3 version=2 moved=2; \
         stop 1; start 1",
    );
    let mut operator = Operator::new(replay(&history, history.steps.len()), 1);
    assert_eq!(operator.follow_until_the_end(), [Check::Nodes]);
    assert_eq!((operator.node, operator.taken), (3, vec!["reload", "relink"]));
}

#[test]
fn remedy_warns_of_absent_nodes_that_run_another_file() {
    for (node, history, text) in [
        // n3 would reach only one of the two members.
        (
            4,
            "nodes 3 4 5; start 5 4; write 3: nodes 3 4 5 key=2 moved=4; start 3; \
             write 4: nodes 3 4 5 key=2 moved=4 moved=5",
            MAY_BREAK_RING,
        ),
        // n3 would join at once, beside a node that was forced.
        (
            2,
            "nodes 1 2 3; start 1 2; partition 2,3 / 1; expected 1 1; \
             write 2,3: nodes 1 2 3 moved=3; start 3",
            MAY_GAIN_QUORUM,
        ),
        // So would n1, which has the new key.
        (
            2,
            "nodes 1 2 3; start 1 2 3; partition 3 / 1,2; expected 3 1; write 1: nodes 1 2 3 key=1; \
             reload 2; write 2: nodes 1 2 3 key=1 by_name",
            MAY_GAIN_QUORUM,
        ),
        // n4 brings the votes of a quorum device that the file removes.
        (
            1,
            "nodes 1 2 3 device; start 1 2; write 4: nodes 1 2 3 4 device; start 4; \
             write 1: nodes 1 2 4",
            MAY_RAISE_VOTES,
        ),
    ] {
        let parsed = History::parse(history);
        let mut operator = Operator::new(replay(&parsed, parsed.steps.len()), node);
        let remedy = plan(&diagnose(&operator.simulation, node)).remove(0);
        operator.follow(&remedy);
        assert!(remedy.text.contains(text), "{}", remedy.text);
    }
}

#[test]
fn remedy_warns_of_a_loss_of_quorum_that_depends_on_hidden_state() {
    for (node, history) in [
        // A node that leaves lowers the expected votes, so that there is no tie to break.
        (
            1,
            "nodes 1 2 3 4 auto_tie_breaker=lowest allow_downscale; start 4 1 2; \
             write 1: nodes 1 2 4 auto_tie_breaker=lowest allow_downscale moved=4",
        ),
        // The daemons have reloaded a key that the file no longer has.
        (
            1,
            "nodes 1 2 3 last_man_standing; start 1 2 3; \
             write 1,2,3: nodes 1 2 3 last_man_standing key=1; reload 1; write 1: nodes 1 2 3",
        ),
        // Only some of the members have lowered their quorum.
        (
            3,
            "nodes 1 2 3 4 last_man_standing; start 2 1 4 3; partition 1 / 2,3,4; stop 3; start 3; \
             reload 4; partition 1,3,4 / 2; write 3: nodes 1 2 3 4 last_man_standing moved=3",
        ),
        (
            2,
            "nodes 1 2 3 4 allow_downscale; start 2 3; write 2,3: nodes 2 3 4 allow_downscale; \
             stop 2; start 2; write 2,3: nodes 2 3 4 allow_downscale moved=4; reload 3",
        ),
    ] {
        let parsed = History::parse(history);
        let mut operator = Operator::new(replay(&parsed, parsed.steps.len()), node);
        let remedy = plan(&diagnose(&operator.simulation, node)).remove(0);
        assert!(remedy.text.contains("its quorum"), "{}", remedy.text);
        operator.follow(&remedy);
    }
}

#[test]
fn restart_warns_of_losing_the_quorum_that_added_nodes_bring() {
    let history = History::parse(
        "nodes 1 2 3 two_node auto_tie_breaker=highest; start 1; \
         write 1: nodes 1 3 two_node auto_tie_breaker=highest; reload 1; \
         write 1,2,3: nodes 1 2 3 auto_tie_breaker=highest; start 2",
    );
    let mut operator = Operator::new(replay(&history, history.steps.len()), 1);
    operator.follow_until_the_end();
    assert_eq!(operator.taken, ["reload", "restart"]);
}

#[test]
fn minority_reloads_a_new_quorum_device_but_is_told_not_to_start_it() {
    for text in [
        "nodes 1 2 3; start 1 2 3; partition 1 / 2,3; write 1: nodes 1 2 3 device",
        "nodes 1 2; start 1 2; partition 1 / 2; expected 2 1; write 1: nodes 1 2 device",
    ] {
        let history = History::parse(text);
        let mut simulation = replay(&history, history.steps.len());
        // The reload may be the only way to join the other nodes.
        let remedy = plan(&diagnose(&simulation, 1)).remove(0);
        assert_eq!(remedy.action, Some(Action::Reload(Edit::None)), "{text}");
        assert!(remedy.text.contains("first stop corosync-qdevice"), "{}", remedy.text);
        simulation.apply(&Step::Reload(1));
        assert_eq!(quorate_sides(&simulation), 1, "{text}");
        let (observed, _) = observe_with_file(&simulation, 1);
        let findings = join(votes::device(&observed.quorum.unwrap(), &observed.config), "\n");
        assert!(findings.contains("first let them join"), "{findings}");
        // This starts the device.
        simulation.settle();
        assert_eq!(quorate_sides(&simulation), 2, "{text}");
    }
}

#[test]
fn relink_warns_if_its_second_reload_ends_a_forced_quorum() {
    for (steps, warns) in [("start 3 4; expected 4 2", true), ("start 1 3 4", false)] {
        let history =
            History::parse(&format!("nodes 1 2 3 4; {steps}; write 4: nodes 1 2 3 4 moved=2"));
        let mut operator = Operator::new(replay(&history, history.steps.len()), 4);
        let remedy = plan(&diagnose(&operator.simulation, 4)).remove(0);
        assert_eq!(
            remedy.text.contains("its quorum in the second reload"),
            warns,
            "{}",
            remedy.text
        );
        operator.follow(&remedy);
        assert_eq!(is_quorate(&operator.simulation, 4), !warns);
    }
}

#[test]
fn votes_from_another_file_are_a_decision() {
    for (history, node, what) in [
        ("nodes 1 2 3; start 1 2 3; write 1: nodes 1=3 2 3; reload 1", 2, "n1 has 3 votes"),
        ("nodes 1 2 3; start 1 2 3; write 1,2: nodes 1 2 3 4; reload 1", 3, "expects 4 votes"),
    ] {
        let parsed = History::parse(history);
        let findings = diagnose(&replay(&parsed, parsed.steps.len()), node);
        let problem = findings.iter().find(|finding| finding.is_problem()).expect(history);
        assert!(problem.check == Check::ExpectedVotes && problem.what.contains(what), "{problem}");
        assert!(problem.to_string().contains("-> the members' files may differ"), "{problem}");
        assert_eq!(plan(&findings), [], "{history}");
    }
}

#[test]
fn planned_operations_leave_no_problem() {
    let seeds = Seeds::histories(repetitions(100)).require(PLANNED_OPERATIONS);
    check(seeds, Mix::Planned, |history, tally| {
        tally.reach(history.planned_operations());
        let simulation = replay(history, history.steps.len());
        for node in running(simulation.cluster()) {
            let findings = diagnose(&simulation, node);
            assert!(!findings.iter().any(Finding::is_problem), "node {node}: {findings:?}");
        }
    });
}

/// The findings on the quorum, the nodes and the configuration, in `doctor`'s order.
fn diagnose(simulation: &Simulation, node: u32) -> Vec<Finding> {
    let (observed, file) = observe_with_file(simulation, node);
    let running = Running::from(&observed);
    let adviser = Adviser { running, file: Some(&file), offline: &[] };
    let quorum = running.quorum.unwrap();
    let mut findings = vec![votes::quorum(quorum, running.map, running.config)];
    findings.extend(vote_settings(quorum, adviser));
    findings.extend(nodes::missing(adviser, false));
    findings.extend(differences::check(&file, file.conf.as_ref().unwrap(), adviser));
    findings.extend(agreement::check(adviser));
    adviser.sequence(&mut findings);

    let waits = |finding: &Finding| {
        finding.remedy.as_ref().is_some_and(|remedy| remedy.action == Some(Action::Later))
    };
    for (index, waiting) in findings.iter().enumerate().filter(|(_, finding)| waits(finding)) {
        let is_awaited = |other: &&Finding| {
            let name = format!("under `{}`", other.check.name());
            other.is_problem() && !waits(other) && waiting.to_string().contains(&name)
        };
        let is_above =
            |other: &Finding| other.check == waiting.check && other.is_problem() && !waits(other);
        let is_found = match waiting.to_string().contains("described above") {
            true => findings[..index].iter().any(is_above),
            false => findings.iter().any(|other| is_awaited(&other)),
        };
        assert!(is_found, "{waiting} waits for nothing");
    }
    findings
}

/// The remedies of the problems that change the cluster.
fn plan(findings: &[Finding]) -> Vec<Remedy> {
    let problems = findings.iter().filter(|finding| finding.is_problem());
    let remedies = problems.filter_map(|problem| problem.remedy.clone());
    let mut plan: Vec<_> = remedies.filter(Remedy::changes_cluster).collect();
    plan.dedup_by(|later, earlier| later.action == earlier.action);
    plan
}

struct Operator {
    simulation: Simulation,
    /// The node on which the operator runs `doctor`.
    node: u32,
    /// The names of the actions so far.
    taken: Vec<&'static str>,
}

impl Operator {
    fn new(simulation: Simulation, node: u32) -> Self {
        Self { simulation, node, taken: Vec::new() }
    }

    /// Returns the checks of the problems that are left for the operator to decide.
    fn follow_until_the_end(&mut self) -> Vec<Check> {
        let mut findings = Vec::new();
        for _ in 0..MAX_ROUNDS {
            findings = diagnose(&self.simulation, self.node);
            let plan = plan(&findings);
            if plan.is_empty() {
                let problems = findings.iter().filter(|finding| finding.is_problem());
                return problems.map(|problem| problem.check).collect();
            }
            let members = members(&self.simulation, self.node);
            plan.iter().for_each(|remedy| self.follow(remedy));
            if self.members().is_empty() {
                let file = self.simulation.file(self.node).clone();
                let is_running = |node: &u32| self.simulation.cluster().membership(*node).is_some();
                let Some(other) = members.into_iter().find(is_running) else {
                    return vec![Check::Process];
                };
                self.simulation.apply(&Step::Write(vec![other], file));
                self.node = other;
            } else if plan.iter().any(|remedy| remedy.text.contains("has refused the file")) {
                self.node = self.outdated_member().unwrap_or(self.node);
            }
        }
        let problems = join(findings.iter().filter(|finding| finding.is_problem()), "\n");
        panic!("the advice on node {} goes in a circle: {:?}\n{problems}", self.node, self.taken);
    }

    fn members(&self) -> Vec<u32> {
        members(&self.simulation, self.node)
    }

    /// A member that runs a lower `config_version` than this node.
    fn outdated_member(&self) -> Option<u32> {
        let version = |node: u32| {
            self.simulation.cluster().cmap_value(node, "totem.config_version")?.to_integer()
        };
        self.members().into_iter().find(|member| version(*member) < version(self.node))
    }

    /// A remedy must not split the cluster, lose a member, or cost the quorum without saying so.
    fn follow(&mut self, remedy: &Remedy) {
        let action = remedy.action.as_ref().unwrap();
        self.taken.push(action.name());
        let context = format!("on node {}, after {:?}: {}", self.node, self.taken, remedy.text);
        let mut members = self.members();
        let may_lose_quorum = !is_quorate(&self.simulation, self.node)
            || remedy.text.contains("its quorum")
            || (remedy.text.contains(MAY_RAISE_VOTES) && self.adds_node_with_more_votes());
        let has_new_key = members.iter().any(|member| self.simulation.has_new_key(*member));
        let may_add_side = (remedy.text.contains(MAY_GAIN_QUORUM) && self.has_forced_rival())
            || (remedy.text.contains(MAY_SPLIT_BY_KEY) && has_new_key);
        let sides = quorate_sides(&self.simulation).max(1) + usize::from(may_add_side);
        let check = |simulation: &Simulation, members: &[u32]| {
            assert!(quorate_sides(simulation) <= sides, "two sides are quorate {context}");
            let has_quorum = members.iter().any(|member| is_quorate(simulation, *member));
            assert!(has_quorum || may_lose_quorum, "the quorum is lost {context}");
        };

        follow_device_warning(&mut self.simulation, &remedy.text);
        let stopped = Vec::from_iter(remedy.stop.iter().map(|node| node.get()));
        members.retain(|member| !stopped.contains(member));
        // A paused daemon does not stop by itself.
        let stops = stopped.iter().flat_map(|node| [Step::Stop(*node), Step::Crash(*node)]);
        for step in stops.chain(self.steps(action, &members)) {
            let outcome = run(&mut self.simulation, &step);
            let is_refused = matches!(outcome, Outcome::Refused(_) | Outcome::Unanswered);
            assert!(!is_refused, "`{step}` is {outcome:?} {context}");
            check(&self.simulation, &members);
        }
        if *action == Action::DeviceRestart {
            members.iter().for_each(|member| self.simulation.stop_device(*member));
            check(&self.simulation, &members);
            self.simulation.settle();
            check(&self.simulation, &members);
        }
        let after = members.first().map(|first| super::members(&self.simulation, *first));
        let is_whole = after.is_none_or(|after| members.iter().all(|node| after.contains(node)));
        let is_foreseen = remedy.text.contains("is cut off")
            || (remedy.text.contains(MAY_BREAK_RING) && !self.simulation.is_transitive());
        assert!(is_whole || is_foreseen, "a member is lost {context}");
    }

    /// Whether the file adds a running node that expects more votes than the file has nodes.
    fn adds_node_with_more_votes(&self) -> bool {
        let cluster = self.simulation.cluster();
        let listed = &self.simulation.file(self.node).nodes;
        let added = listed.keys().filter(|node| !node_list(cluster, self.node).contains_key(node));
        let mut running = added.filter_map(|node| cluster.local_info(*node));
        running.any(|info| info.expected_votes > listed.values().sum())
    }

    /// Whether another partition is quorate with no more than half of this file's votes.
    fn has_forced_rival(&self) -> bool {
        let listed = &self.simulation.file(self.node).nodes;
        running(self.simulation.cluster()).into_iter().any(|node| {
            let side = members(&self.simulation, node);
            let votes: u32 = side.iter().filter_map(|member| listed.get(member)).sum();
            is_quorate(&self.simulation, node) && 2 * votes <= listed.values().sum()
        })
    }

    fn steps(&self, action: &Action, members: &[u32]) -> Vec<Step> {
        let mut file = self.simulation.file(self.node).clone();
        let write = |file: &Conf| Step::Write(HOSTS.into(), file.clone());
        let reload = |file: &Conf| vec![write(file), Step::Reload(self.node)];
        let in_turn = members.iter().flat_map(|node| [Step::Stop(*node), Step::Start(*node)]);
        match action {
            Action::Reload(edit) => reload(&self.edited(edit)),
            Action::DeviceRestart => reload(&self.edited(&Edit::None)),
            Action::Relink(edit) => {
                let without = self.edited(edit);
                file.version = raised(without.version);
                [reload(&without), reload(&file)].concat()
            }
            Action::Restart => [write(&file)].into_iter().chain(in_turn).collect(),
            Action::FullRestart => {
                let stops = members.iter().copied().map(Step::Stop);
                let starts = members.iter().copied().map(Step::Start);
                [write(&file)].into_iter().chain(stops).chain(starts).collect()
            }
            Action::Stop(_) => Vec::new(),
            _ => unreachable!("no problem of a history is fixed by {action:?}"),
        }
    }

    fn edited(&self, edit: &Edit) -> Conf {
        let mut conf = self.simulation.file(self.node).clone();
        let (observed, file) = observe_with_file(&self.simulation, self.node);
        if *edit != Edit::None || leaves_version((&observed).into(), &file) {
            conf.version = raised(conf.version);
        }
        match edit {
            Edit::None => {}
            Edit::RemoveExpectedVotes => conf.expected_votes = None,
            Edit::TwoNode(is_on) => conf.two_node = *is_on,
            Edit::RemoveNodes(nodes) => {
                conf.nodes.retain(|node, _| !nodes.contains(&(*node).into()));
            }
            Edit::RaiseToken | Edit::RemoveLinks(_) => unreachable!("histories lack {edit:?}"),
        }
        conf
    }
}

/// A file without a `config_version` gets none.
fn raised(version: u64) -> u64 {
    version + u64::from(version != 0)
}
