//! Follows `doctor`'s remedies, in the order in which it prints them, until none is left.

use quorate_tests::history::{
    Conf, HOSTS, Mix, Outcome, PLANNED_OPERATIONS, Simulation, Step, check, running,
};
use quorate_tests::seeds::Seeds;
use quorate_tests::thorough::{repetitions, scaled};
use votequorum::NodeId;

use super::observe::observe_with_file;
use super::{after, for_each_partition, is_quorate, members, quorate_sides, replay, run};
use crate::commands::doctor::adviser::{Adviser, DRY_RUN_FIRST};
use crate::commands::doctor::finding::{Check, Finding};
use crate::commands::doctor::remedy::{Action, Remedy};
use crate::commands::doctor::{agreement, differences, nodes, vote_settings, votes};
use crate::model::consequences::{Change, Edit, leaves_version, predict};
use crate::model::state::Running;
use crate::util::output::join;

/// More runs of `doctor` than any plan needs.
const MAX_ROUNDS: usize = 8;

#[test]
fn every_plan_ends_in_health_or_in_a_decision() {
    const ACTIONS: [&str; 6] =
        ["reload", "restart", "stop", "full_restart", "relink", "device_restart"];
    let seeds = Seeds::histories(repetitions(80))
        // Many histories end with a node down or cut off, which no plan repairs.
        .require_percent(10, "no problem is left")
        .require_percent(70, "no problem is left in the configuration")
        .require(["step", "decision"])
        // The last three are rare.
        .require(&ACTIONS[..scaled(3, ACTIONS.len())]);
    check(seeds, Mix::Edited, |history, tally| {
        for_each_partition(history, |steps, node, simulation| {
            // After every other step, the operator declares all absent nodes to be off.
            let offline = if steps % 2 == 0 { HOSTS.map(NodeId::new).into() } else { Vec::new() };
            let Some(last) = plan(&diagnose(simulation, node, &offline)).pop() else { return };
            tally.reach([if last.is_decision { "decision" } else { "step" }]);
            let mut operator = Operator { offline, ..Operator::new(replay(history, steps), node) };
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
        let mut operator = Operator::new(after(history), node);
        assert_eq!(operator.follow_until_the_end(), [], "{history}");
        assert_eq!(operator.taken.join(" "), actions, "{history}");
    }
}

#[test]
fn node_that_the_file_removes_is_not_restarted_for_a_quorum_option() {
    let simulation = after("nodes 1 2; start 1; write 1: nodes 2 allow_downscale");
    let remedy = plan(&diagnose(&simulation, 1, &[])).remove(0);
    assert_eq!(remedy.action, Some(Action::Stop(vec![NodeId::new(1)])));
}

#[test]
fn half_that_tracks_votes_reloads_the_key_of_the_other_half() {
    let mut simulation = after(
        "nodes 1 2 3 4 tracking; start 1 2 3 4; write 1,2,3,4: nodes 1 2 3 4 tracking key=1; \
         crash 3 4; start 3 4",
    );
    assert!(!is_quorate(&simulation, 1));
    assert_eq!(plan(&diagnose(&simulation, 1, &[]))[0].action, Some(Action::Reload(Edit::None)));
    run(&mut simulation, &Step::Reload(1));
    assert!(members(&simulation, 1).len() == 4 && is_quorate(&simulation, 1));
}

#[test]
fn plan_moves_to_a_member_that_refuses_the_file() {
    let simulation = after(
        "nodes 1 2 3 version=1; start 1 2 3; stop 2; write 1,2,3: nodes 1 2 3 version=2 moved=2; \
         stop 1; start 1",
    );
    let mut operator = Operator::new(simulation, 1);
    assert_eq!(operator.follow_until_the_end(), [Check::Nodes]);
    assert_eq!((operator.node, operator.taken), (3, vec!["reload", "relink"]));
}

#[test]
fn fix_is_a_step_only_with_quorum_and_with_the_missing_nodes_named() {
    for (steps, offline, is_decision, stop) in [
        ("start 1 2 3; write 1: nodes 1 2 3 4", &[][..], false, &[][..]),
        ("start 1 2; write 1: nodes 1 2", &[], false, &[3]),
        ("start 1 2; write 1: nodes 1 2 3 by_name", &[], true, &[]),
        ("start 1 2; write 1: nodes 1 2 3 by_name", &[3], false, &[3]),
        ("start 1; write 1: nodes 1 2 3 by_name", &[2, 3], true, &[2, 3]),
    ] {
        let ids = |nodes: &[u32]| Vec::from_iter(nodes.iter().copied().map(NodeId::new));
        let simulation = after(&format!("nodes 1 2 3; {steps}"));
        let remedy = plan(&diagnose(&simulation, 1, &ids(offline))).remove(0);
        assert_eq!((remedy.is_decision, remedy.stop), (is_decision, ids(stop)), "{steps}");
    }
}

#[test]
fn fix_beside_a_quorate_node_outside_the_partition_is_a_decision() {
    for (node, history) in [
        (
            2,
            "nodes 1 2 two_node; start 1 2; write 1,2: nodes 1 2 two_node moved=2; stop 2; start 2; \
             write 1,2,3: nodes 1 2 3 moved=1 moved=2; start 3",
        ),
        (
            1,
            "nodes 1 2 two_node; start 1 2; write 1: nodes 1 2 two_node key=1; stop 1; start 1; \
             write 1: nodes 1 two_node key=1 moved=1; reload 1",
        ),
    ] {
        let simulation = after(history);
        assert!(plan(&diagnose(&simulation, node, &[]))[0].is_decision, "{history}");
        Operator::new(simulation, node).follow_until_the_end();
    }
}

#[test]
fn rolling_restart_of_a_whole_cluster_costs_the_quorum_only_without_a_spare_vote() {
    for (nodes, may_lose_quorum) in [("1 2 3", false), ("1 2 3=2", true), ("1 2", true)] {
        let history = format!("nodes {nodes}; start 1 2 3; write 1: nodes {nodes} wait_for_all=1");
        let mut operator = Operator::new(after(&history), 1);
        assert_eq!(operator.may_lose_quorum(&Action::Restart), may_lose_quorum, "{history}");
        assert_eq!(operator.follow_until_the_end(), [], "{history}");
    }
}

#[test]
fn restart_may_lose_a_quorum_that_a_reload_would_keep() {
    for history in [
        "nodes 1 2 3 allow_downscale; start 1 2 3; write 3: nodes 1 2 3 4 allow_downscale",
        "nodes 1 2 3 tracking; start 1 2 3; write 3: nodes 1 2 3 4 tracking",
        "nodes 1 2 3 4 expected=3 auto_tie_breaker=highest; start 3 2 4; votes 4 2 2",
        "nodes 1 2=2 3 4 5 expected=5; start 1 2 3 4; write 3: nodes 1 2=2 3 4 5 expected=5 tracking",
    ] {
        assert!(restart_warns(history, 3), "{history}");
    }
}

#[test]
fn restart_does_not_count_on_hidden_state() {
    for history in [
        "nodes 1 2 two_node; start 1 2; write 1: nodes 1 2; reload 1",
        "nodes 1 2 3 expected=1 allow_downscale; start 3 2 1; \
         write 2,3: nodes 1 2 3 4 expected=1 allow_downscale; reload 2",
    ] {
        assert!(restart_warns(history, 2), "{history}");
    }
}

/// Node 2 has restarted, and cannot see that the others still need more votes.
#[test]
fn members_that_need_more_votes_warn_of_a_restart() {
    let history = "nodes 1 2 3 4 5; start 1 2 3 4 5; votes 1 2 3; crash 4; stop 2; start 2";
    assert!(restart_warns(history, 1) && !restart_warns(history, 2));
}

#[test]
fn rolling_restart_with_a_key_in_doubt_is_a_decision_that_keeps_the_quorum() {
    let history = "nodes 1 2 3 wait_for_all=1; start 1 2 3; \
        write 1,2,3: nodes 1 2 3 wait_for_all=1 key=1; reload 1; write 1: nodes 1 2 3";
    let mut operator = Operator::new(after(history), 1);
    assert!(plan(&operator.diagnose())[0].is_decision);
    assert!(!operator.may_lose_quorum(&Action::Restart));
    assert_eq!(operator.follow_until_the_end(), []);
    assert_eq!(operator.taken, ["restart"]);
}

#[test]
fn reload_of_a_key_before_a_restart_states_its_own_cost() {
    for (steps, loses_quorum) in [("start 1 2 3 4", false), ("start 1 2; expected 1 2", true)] {
        let file = "nodes 1 2 3 4";
        let mut simulation = after(&format!(
            "{file}; start 1 2; write 1,2,3,4: {file} key=1; reload 1; {steps}; \
             write 1: {file} key=1 wait_for_all=1"
        ));
        let remedy = plan(&diagnose(&simulation, 1, &[3, 4].map(NodeId::new))).remove(0);
        assert!(is_quorate(&simulation, 1));
        run(&mut simulation, &Step::Reload(1));
        assert_eq!(!is_quorate(&simulation, 1), loses_quorum, "{steps}");
        assert_eq!(remedy.text.contains("if you reload,"), loses_quorum, "{}", remedy.text);
    }
}

#[test]
fn stopping_the_peer_of_a_two_node_pair_costs_no_quorum() {
    let history = "nodes 1 2 two_node; start 1 2; write 1,2: nodes 1";
    let mut operator = Operator::new(after(history), 1);
    assert!(!operator.may_lose_quorum(&Action::Stop(vec![NodeId::new(2)])));
    assert_eq!(operator.follow_until_the_end(), []);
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
        // n4 brings the votes of a quorum device that the file removes.
        (
            1,
            "nodes 1 2 3 device; start 1 2; write 4: nodes 1 2 3 4 device; start 4; \
             write 1: nodes 1 2 4",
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
        let mut operator = Operator::new(after(history), node);
        let remedy = plan(&operator.diagnose()).remove(0);
        assert!(remedy.text.contains("its quorum"), "{}", remedy.text);
        operator.follow(&[remedy]);
    }
}

#[test]
fn relink_warns_if_its_second_reload_ends_a_forced_quorum() {
    for (steps, warns) in [("start 3 4; expected 4 2", true), ("start 1 3 4", false)] {
        let history = format!("nodes 1 2 3 4; {steps}; write 4: nodes 1 2 3 4 moved=2");
        let mut operator = Operator::new(after(&history), 4);
        let remedy = plan(&operator.diagnose()).remove(0);
        assert_eq!(remedy.text.contains("its quorum"), warns, "{}", remedy.text);
        operator.follow(&[remedy]);
        assert_eq!(is_quorate(&operator.simulation, 4), !warns);
    }
}

#[test]
fn note_on_the_key_advises_no_reload_that_is_withheld() {
    for (file, is_advised) in [("nodes 1 2 3", true), ("nodes 1 2 two_node", false)] {
        let simulation = after(&format!(
            "nodes 1 2 3; start 1 2 3; write 1,2,3: nodes 1 2 3 key=1; reload 1; \
             partition 1 / 2,3; write 1: {file} key=1"
        ));
        let findings = join(diagnose(&simulation, 1, &[]), "\n");
        assert_eq!(findings.contains("run `quorate reload"), is_advised, "{findings}");
    }
}

#[test]
fn votes_from_another_file_are_a_decision() {
    for (history, node, what) in [
        ("nodes 1 2 3; start 1 2 3; write 1: nodes 1=3 2 3; reload 1", 2, "n1 has 3 votes"),
        ("nodes 1 2 3; start 1 2 3; write 1,2: nodes 1 2 3 4; reload 1", 3, "expects 4 votes"),
    ] {
        let findings = diagnose(&after(history), node, &[]);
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
            let findings = diagnose(&simulation, node, &[]);
            assert!(!findings.iter().any(Finding::is_problem), "node {node}: {findings:?}");
        }
    });
}

/// Whether `node` warns that a rolling restart can cost the quorum. The restart must split nothing.
fn restart_warns(history: &str, node: u32) -> bool {
    let mut simulation = after(history);
    simulation.apply(&Step::Write(HOSTS.into(), simulation.file(node).clone()));
    let (observed, file) = observe_with_file(&simulation, node);
    let predicted = predict((&observed).into(), Change::Restart(Some(&file)));
    let members = members(&simulation, node);
    for step in members.iter().flat_map(|member| [Step::Stop(*member), Step::Start(*member)]) {
        run(&mut simulation, &step);
        assert!(quorate_sides(&simulation) <= 1, "`{step}` after {history}");
    }
    predicted.loss_text().is_some_and(|loss| loss.contains("its quorum"))
}

/// The findings on the quorum, the nodes and the configuration, in `doctor`'s order.
fn diagnose(simulation: &Simulation, node: u32, offline: &[NodeId]) -> Vec<Finding> {
    let (observed, file) = observe_with_file(simulation, node);
    let running = Running::from(&observed);
    let adviser = Adviser { running, file: Some(&file), offline };
    let quorum = running.quorum.unwrap();
    let mut findings = vec![votes::quorum(quorum, running.map, running.config)];
    findings.extend(vote_settings(quorum, adviser));
    findings.extend(nodes::missing(adviser, false));
    findings.extend(differences::check(&file, file.conf.as_ref().unwrap(), adviser));
    findings.extend(agreement::check(adviser));
    adviser.sequence(&mut findings);

    let awaited = |finding: &Finding| match finding.remedy.as_ref()?.action {
        Some(Action::Later(check)) => Some(check),
        _ => None,
    };
    for check in findings.iter().filter_map(awaited) {
        let comes_first = |other: &Finding| {
            other.check == check && other.is_problem() && awaited(other).is_none()
        };
        assert!(findings.iter().any(comes_first), "a remedy waits for nothing: {findings:?}");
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
    /// The value of `--allow-offline`.
    offline: Vec<NodeId>,
    /// The names of the actions so far.
    taken: Vec<&'static str>,
}

impl Operator {
    fn new(simulation: Simulation, node: u32) -> Self {
        Self { simulation, node, offline: Vec::new(), taken: Vec::new() }
    }

    fn diagnose(&self) -> Vec<Finding> {
        diagnose(&self.simulation, self.node, &self.offline)
    }

    /// Whether `doctor` names a loss of quorum among the costs of `action`.
    fn may_lose_quorum(&self, action: &Action) -> bool {
        let (observed, file) = observe_with_file(&self.simulation, self.node);
        let adviser =
            Adviser { running: (&observed).into(), file: Some(&file), offline: &self.offline };
        adviser.loss_text(action).is_some()
    }

    /// Returns the checks of the problems that are left for the operator to decide.
    fn follow_until_the_end(&mut self) -> Vec<Check> {
        let mut findings = Vec::new();
        for _ in 0..MAX_ROUNDS {
            findings = self.diagnose();
            let plan = plan(&findings);
            if plan.is_empty() {
                let problems = findings.iter().filter(|finding| finding.is_problem());
                return problems.map(|problem| problem.check).collect();
            }
            let members = members(&self.simulation, self.node);
            self.follow(&plan);
            if self.members().is_empty() {
                let file = self.simulation.file(self.node).clone();
                let is_running = |node: &u32| self.simulation.cluster().membership(*node).is_some();
                let Some(other) = members.into_iter().find(is_running) else {
                    return vec![Check::Process];
                };
                self.simulation.apply(&Step::Write(vec![other], file));
                self.node = other;
            } else {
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

    /// Follows the remedies of one run of `doctor`.
    fn follow(&mut self, plan: &[Remedy]) {
        let was_quorate = is_quorate(&self.simulation, self.node);
        let actions = plan.iter().filter_map(|remedy| remedy.action.as_ref());
        let losses: Vec<_> = actions.map(|action| self.may_lose_quorum(action)).collect();
        for (remedy, may_lose_quorum) in plan.iter().zip(losses) {
            self.follow_remedy(remedy, may_lose_quorum || !was_quorate);
        }
    }

    /// A remedy must not split the cluster, lose a member, or cost the quorum without saying so.
    fn follow_remedy(&mut self, remedy: &Remedy, may_lose_quorum: bool) {
        let action = remedy.action.as_ref().unwrap();
        self.taken.push(action.name());
        let context = format!("on node {}, after {:?}: {}", self.node, self.taken, remedy.text);
        let mut members = self.members();
        let sides = quorate_sides(&self.simulation).max(1);
        let check = |simulation: &Simulation, members: &[u32]| {
            assert!(quorate_sides(simulation) <= sides, "two sides are quorate {context}");
            let has_quorum = members.iter().any(|member| is_quorate(simulation, *member));
            assert!(has_quorum || may_lose_quorum, "the quorum is lost {context}");
        };

        let mut stopped = Vec::from_iter(remedy.stop.iter().map(|node| node.get()));
        // A decision with a warning is safe if corosync runs nowhere else.
        if remedy.is_decision && !remedy.text.contains(DRY_RUN_FIRST) {
            stopped.extend(HOSTS.into_iter().filter(|host| !members.contains(host)));
        }
        members.retain(|member| !stopped.contains(member));
        // A paused daemon does not stop by itself.
        for step in stopped.iter().flat_map(|node| [Step::Stop(*node), Step::Crash(*node)]) {
            run(&mut self.simulation, &step);
        }
        check(&self.simulation, &members);
        for step in self.steps(remedy, &members) {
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
        assert!(is_whole, "a member is lost {context}");
    }

    fn steps(&self, remedy: &Remedy, members: &[u32]) -> Vec<Step> {
        let action = remedy.action.as_ref().unwrap();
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
            Action::Restart if remedy.is_decision && self.doubts_key() => {
                reload(&self.edited(&Edit::None)).into_iter().chain(in_turn).collect()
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

    fn doubts_key(&self) -> bool {
        let (observed, file) = observe_with_file(&self.simulation, self.node);
        file.key_doubt((&observed).into()).is_some()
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
            Edit::RaiseToken | Edit::RemovePingTimers | Edit::RemoveLinks(_) => {
                unreachable!("histories lack {edit:?}")
            }
        }
        conf
    }
}

/// A file without a `config_version` gets none.
fn raised(version: u64) -> u64 {
    version + u64::from(version != 0)
}
