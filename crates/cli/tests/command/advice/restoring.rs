//! "Restoring the quorum" in the manual works as written, there and back, on real daemons.

use std::fs;

use quorate_fixtures::live::{Signal, wait_until};
use quorate_tests::history::Step;
use quorate_tests::live::skip_unless;
use quorate_tests::process::{Running, start_daemon};
use serde_json::json;

use super::cases::on_both;
use super::operator::Operator;
use super::rig::{Rig, device, has_daemons};
use super::votes::{PROCEDURE, assert_says};
use crate::broken_clusters::wait_until_healthy;
use crate::doctor::Report;
use crate::support::quorate;

/// Takes the place of the lines that the procedure removes.
const REMOVED: &str = "# removed";

fn edit(rig: &Rig, ids: &[usize], from: &str, to: &str) {
    ids.iter().for_each(|id| rig.node(*id).edit_config(from, to));
}

fn restart_together(rig: &Rig, ids: &[usize]) {
    ids.iter().for_each(|id| rig.node(*id).end(Signal::TERM));
    rig.start(ids);
}

/// Returns the procedure as the manual has it, from its title on.
fn procedure() -> String {
    let title = PROCEDURE.split('"').nth(1).unwrap();
    let page =
        fs::read_to_string(quorate_tests::root().join("docs/operations/command.md")).unwrap();
    let heading = format!("{title}\n");
    page.split("\n## ").find(|section| section.starts_with(&heading)).expect(title).into()
}

/// Returns the words of a text, without the marks of headings and emphasis.
fn words(text: &str) -> Vec<&str> {
    let words = text.split_whitespace().map(|word| word.trim_matches(['#', '*', ':']));
    words.filter(|word| !word.is_empty()).collect()
}

/// Returns the arguments with which the procedure runs this subcommand.
fn as_written(subcommand: &str) -> String {
    command_in(&procedure(), subcommand)
}

/// Returns the arguments of the first command in `text` that runs this subcommand.
fn command_in(text: &str, subcommand: &str) -> String {
    let mut commands = text.split('`').filter_map(|code| code.strip_prefix("quorate "));
    commands.find(|words| words.starts_with(subcommand)).expect(subcommand).into()
}

/// Takes the first step.
fn remove_device(rig: &Rig, remaining: &[usize], section: &str) {
    edit(rig, remaining, section, REMOVED);
    rig.warnings_as_written(1, &as_written("reload"));
}

/// Takes the last step, and returns its warnings.
fn expect_the_present_votes(rig: &Rig) -> String {
    let present = rig.status(1)["total_votes"].to_string();
    rig.warnings_as_written(1, &as_written("votes").replace('N', &present))
}

/// The last step gives a quorum to `remaining` nodes, which have one vote each.
fn force_quorum(rig: &Rig, remaining: &[usize]) {
    let warning = expect_the_present_votes(rig);
    assert!(!warning.contains("not quorate"), "{warning}");
    rig.wait_for_votes(remaining, remaining.len().try_into().unwrap(), "yes");
}

/// Starts the missing nodes one at a time. The quorum has to hold after each.
fn bring_back(rig: &Rig, missing: &[usize]) {
    for id in missing {
        rig.start(&[*id]);
        rig.wait_for_votes(&[1, *id], (*id).try_into().unwrap(), "yes");
    }
}

/// Starts corosync-qdevice on these nodes. Dropping the result stops it on all of them.
fn run_devices(rig: &Rig, ids: &[usize]) -> Vec<Running> {
    ids.iter().map(|id| start_daemon(rig.node(*id).namespace(), "corosync-qdevice", "")).collect()
}

/// Restores `device` once all nodes have returned. `old` are the devices that may still run.
fn restore_device(rig: &mut Rig, all: &[usize], section: &str, old: Vec<Running>) {
    rig.start_qnetd();
    edit(rig, all, REMOVED, section);
    let way_back = procedure().split_once("If you restored `device`").unwrap().1.to_owned();
    let warning = rig.warnings_as_written(1, &command_in(&way_back, "reload"));
    if section.contains("lms") {
        // This device has outlived its removal from the file.
        assert_says(&warning, &["stopped on all nodes before it starts on any"]);
    }
    drop(old);
    rig.wait_for_votes(all, all.len().try_into().unwrap(), "yes");
    rig.start_devices(all);
}

/// Takes the last step on node 1, where `present` votes are not a quorum so far.
#[track_caller]
fn force(operator: &Operator, present: u32) {
    assert!(!operator.views().0[&1].is_quorate);
    let output = operator.output(1, &as_written("votes").replace('N', &present.to_string()));
    assert!(output.status.success(), "{output:?}");
    assert_all(operator, true, present);
}

/// Asserts the quorum and the expected votes of every running node.
#[track_caller]
fn assert_all(operator: &Operator, is_quorate: bool, expected_votes: u32) {
    for (node, view) in operator.views().0 {
        assert_eq!((view.is_quorate, view.expected_votes), (is_quorate, expected_votes), "{node}");
    }
}

fn stop_all_and_start(operator: &mut Operator) {
    let nodes = operator.running();
    let stops = nodes.iter().copied().map(Step::Stop);
    for step in stops.chain(nodes.iter().copied().map(Step::Start)) {
        operator.run(&step);
    }
}

#[test]
fn warnings_point_to_a_help_that_has_the_words_of_the_manual() {
    let command = PROCEDURE.split('`').nth(1).unwrap().strip_prefix("quorate ").unwrap();
    let help = String::from_utf8(quorate(command).output().unwrap().stdout).unwrap();
    let procedure = procedure();
    let title = procedure.lines().next().unwrap();
    let start = help.find(&format!("\n{title}:\n")).expect(&help);
    let (steps, _) = help[start..].split_once("\nExamples:\n").expect(&help);
    assert_eq!(words(steps).join(" "), words(&procedure).join(" "));
}

#[test]
#[ignore = "slow"]
fn last_step_suffices_without_a_device() {
    skip_unless!(has_daemons());
    for (option, count, survivors) in [
        ("two_node: 1", 2, 1),
        ("", 3, 1),
        ("wait_for_all: 1", 3, 1),
        ("", 5, 2),
        ("wait_for_all: 1", 5, 2),
    ] {
        let all = Vec::from_iter(1..=count);
        let (remaining, missing) = all.split_at(survivors);
        let rig = Rig::new(count, option);
        rig.start(&all);
        all.iter().for_each(|id| rig.node(*id).end(Signal::TERM));
        rig.start(remaining);
        rig.wait_for_votes(remaining, survivors.try_into().unwrap(), "no");
        force_quorum(&rig, remaining);
        bring_back(&rig, missing);
        rig.wait_for_votes(&all, count.try_into().unwrap(), "yes");
        assert_eq!(rig.status(1)["expected_votes"], count);
    }
}

#[test]
#[ignore = "slow"]
fn procedure_does_without_a_device_that_does_not_run() {
    skip_unless!(has_daemons());
    let section = device("ffsplit", "votes: 1");
    for (option, count, remaining) in [("", 2, &[1][..]), ("wait_for_all: 1", 4, &[1, 2])] {
        let rig = Rig::new(count, &format!("{option}\n{section}"));
        rig.start(remaining);
        rig.wait_for_votes(remaining, remaining.len().try_into().unwrap(), "no");
        remove_device(&rig, remaining, &section);
        force_quorum(&rig, remaining);
    }
}

#[test]
#[ignore = "slow"]
fn pair_that_loses_a_node_and_qnetd_recovers_and_gets_its_device_back() {
    skip_unless!(has_daemons());
    let section = device("ffsplit", "votes: 1");
    let mut rig = Rig::pair("ffsplit");
    rig.kill_qnetd();
    rig.wait_for_votes(&[1, 2], 2, "yes");
    rig.crash(2);
    rig.wait_for_votes(&[1], 1, "no");
    remove_device(&rig, &[1], &section);
    force_quorum(&rig, &[1]);

    edit(&rig, &[2], &section, REMOVED);
    bring_back(&rig, &[2]);
    wait_until("ffsplit has exited without its vote", || rig.count_running_devices() == 0);
    restore_device(&mut rig, &[1, 2], &section, Vec::new());
    rig.wait_for_votes(&[1, 2], 3, "yes");
    assert_eq!(rig.status(1)["expected_votes"], 3);

    // The device decides again.
    rig.crash(2);
    rig.node(1).wait_until("node 2 has left", || rig.status(1)["members"] == json!([1]));
    rig.wait_for_votes(&[1], 2, "yes");
}

#[test]
#[ignore = "slow"]
fn procedure_does_without_a_device_and_restores_it() {
    skip_unless!(has_daemons());
    for (section, count, survivors, all_votes) in [
        (device("ffsplit", "votes: 1"), 2, 1, 3),
        (device("lms", ""), 3, 1, 5),
        (device("lms", ""), 3, 2, 5),
    ] {
        let all = Vec::from_iter(1..=count);
        let (remaining, missing) = all.split_at(survivors);
        let mut rig = Rig::new(count, &section);
        rig.start(remaining);
        let devices = run_devices(&rig, remaining);
        assert_says(&expect_the_present_votes(&rig), &["is not quorate", PROCEDURE]);

        remove_device(&rig, remaining, &section);
        force_quorum(&rig, remaining);

        edit(&rig, missing, &section, REMOVED);
        bring_back(&rig, missing);
        restore_device(&mut rig, &all, &section, devices);
        rig.wait_for_votes(&all, all_votes, "yes");
        wait_until_healthy(rig.node(1));
    }
}

#[test]
#[ignore = "slow"]
fn procedure_does_without_tracked_votes_and_restores_them() {
    skip_unless!(has_daemons());
    for option in ["allow_downscale: 1", "expected_votes_tracking: 1"] {
        let rig = Rig::new(3, option);
        rig.start(&[1]);
        assert_says(&expect_the_present_votes(&rig), &["is not quorate", PROCEDURE]);

        edit(&rig, &[1], option, REMOVED);
        restart_together(&rig, &[1]);
        force_quorum(&rig, &[1]);

        edit(&rig, &[2, 3], option, REMOVED);
        bring_back(&rig, &[2, 3]);
        edit(&rig, &[1, 2, 3], REMOVED, option);
        restart_together(&rig, &[1, 2, 3]);
        rig.wait_for_votes(&[1, 2, 3], 3, "yes");
        wait_until_healthy(rig.node(1));
    }
}

#[test]
#[ignore = "slow"]
fn single_node_loses_a_forced_quorum_at_a_reload_a_restart_or_a_brief_return() {
    on_both("nodes 1 2 3; start 1", |operator| {
        force(operator, 1);
        operator.run(&Step::Reload(1));
        assert_all(operator, false, 3);

        force(operator, 1);
        assert!(operator.output(1, "cmap set quorum.note u8 1 --yes").status.success());
        assert_all(operator, false, 3);

        force(operator, 1);
        stop_all_and_start(operator);
        assert_all(operator, false, 3);

        force(operator, 1);
        operator.run(&Step::Start(2));
        assert_all(operator, true, 2);
        operator.run(&Step::Stop(2));
        assert_all(operator, false, 2);
        force(operator, 1);
    });
}

#[test]
#[ignore = "slow"]
fn forced_quorum_of_two_nodes_needs_both() {
    on_both("nodes 1 2 3 4; start 1 2", |operator| {
        force(operator, 2);
        operator.run(&Step::Stop(2));
        assert_all(operator, false, 2);
        force(operator, 1);
    });
}

#[test]
#[ignore = "slow"]
fn two_node_keeps_a_forced_quorum_at_a_reload_but_not_at_a_restart() {
    on_both("nodes 1 2 two_node; start 1", |operator| {
        force(operator, 1);
        operator.run(&Step::Reload(1));
        assert_all(operator, true, 2);
        stop_all_and_start(operator);
        assert_all(operator, false, 2);
        force(operator, 1);
    });
}

#[test]
#[ignore = "slow"]
fn half_of_the_votes_keep_a_forced_quorum_until_a_reload_or_a_restart_of_all() {
    on_both("nodes 1 2 3 4=3; start 1 2 3", |operator| {
        force(operator, 3);
        for node in [1, 2, 3] {
            for step in [Step::Stop(node), Step::Start(node)] {
                operator.run(&step);
                assert_all(operator, true, 3);
            }
        }
        assert_eq!(operator.output(1, "votes set-expected 6").status.code(), Some(1));
        assert_all(operator, true, 3);

        operator.run(&Step::Reload(1));
        assert_all(operator, false, 6);
        force(operator, 3);
        stop_all_and_start(operator);
        assert_all(operator, false, 6);
    });
}

/// Two of three nodes are a majority by the edited file, and so stay quorate until it is restored.
#[test]
#[ignore = "slow"]
fn ending_on_purpose_needs_the_original_file() {
    skip_unless!(has_daemons());
    let section = device("lms", "");
    let remaining = [1, 2];
    let mut rig = Rig::new(3, &section);
    rig.start(&remaining);
    remove_device(&rig, &remaining, &section);
    force_quorum(&rig, &remaining);
    restart_together(&rig, &remaining);
    rig.wait_for_votes(&remaining, 2, "yes");

    remaining.iter().for_each(|id| rig.node(*id).end(Signal::TERM));
    edit(&rig, &remaining, REMOVED, &section);
    rig.start(&remaining);
    rig.start_devices(&remaining);
    rig.wait_for_votes(&remaining, 2, "no");
    assert_eq!(rig.status(1)["expected_votes"], 5);

    // The device decides again.
    rig.start_qnetd();
    rig.wait_for_votes(&remaining, 4, "yes");
}

#[test]
#[ignore = "slow"]
fn nodes_that_fail_to_join_form_a_second_quorum() {
    on_both("nodes 1 2 3; partition 1 / 2,3; start 1", |operator| {
        force(operator, 1);
        operator.run(&Step::Start(2));
        assert_eq!(operator.views().quorate_sides(), 1);
        operator.run(&Step::Start(3));
        assert_eq!(operator.views().quorate_sides(), 2);
    });
}

#[test]
#[ignore = "slow"]
fn node_that_returns_with_its_device_gets_none_started_on_the_survivor() {
    skip_unless!(has_daemons());
    for (section, count, state) in
        [(device("ffsplit", "votes: 1"), 2, "yes"), (device("lms", ""), 3, "no")]
    {
        let rig = Rig::new(count, &section);
        edit(&rig, &[1], &section, REMOVED);
        rig.start(&[1]);
        force_quorum(&rig, &[1]);
        rig.start(&[2]);
        rig.wait_for_votes(&[1, 2], 2, state);

        let report = Report::of_node(rig.node(1));
        let remedy = report.remedy("quorum_device", "not registered on n1");
        assert!(remedy.contains("the same file") && !remedy.contains("start"), "{remedy}");
        // Node 2 cannot see the file of node 1.
        let report = Report::of_node(rig.node(2));
        let says = |words| report.says("quorum_device", words);
        assert_eq!(says("start it"), says("if corosync.conf there has `device`"), "{report:?}");

        edit(&rig, &[2], &section, REMOVED);
        rig.warnings(1, "reload");
        rig.wait_for_votes(&[1, 2], 2, "yes");
        assert!(!Report::of_node(rig.node(1)).says("quorum_device", ""));
    }
}
