//! "Restoring the quorum" in the manual works as written, there and back, on real daemons.

use std::fs;

use quorate_fixtures::live::Signal;
use quorate_tests::live::skip_unless;
use serde_json::json;

use super::rig::{Rig, device, has_daemons};
use super::votes::{PROCEDURE, assert_says};
use crate::broken_clusters::wait_until_healthy;
use crate::doctor::Report;

/// Takes the place of the lines that the procedure removes.
const REMOVED: &str = "# removed";

fn edit(rig: &Rig, ids: &[usize], from: &str, to: &str) {
    ids.iter().for_each(|id| rig.node(*id).edit_config(from, to));
}

fn restart_together(rig: &Rig, ids: &[usize]) {
    ids.iter().for_each(|id| rig.node(*id).end(Signal::TERM));
    rig.start(ids);
}

/// Returns the section that the warnings point to.
fn procedure() -> String {
    let (title, path) = PROCEDURE.split_once(" in /usr/share/doc/quorate/").unwrap();
    let page = fs::read_to_string(quorate_tests::root().join(path)).unwrap();
    let heading = format!("{}\n", title.trim_matches('"'));
    page.split("\n## ").find(|section| section.starts_with(&heading)).expect(title).into()
}

/// Returns the arguments with which the procedure runs this subcommand.
fn as_written(subcommand: &str) -> String {
    let procedure = procedure();
    let mut commands = procedure.split('`').filter_map(|code| code.strip_prefix("quorate "));
    commands.find(|words| words.starts_with(subcommand)).expect(subcommand).into()
}

/// Takes the first step.
fn remove_device(rig: &Rig, remaining: &[usize], section: &str) {
    edit(rig, remaining, section, REMOVED);
    rig.warnings(1, &as_written("reload"));
}

/// Takes the last step, and returns its warnings.
fn expect_the_present_votes(rig: &Rig) -> String {
    let present = rig.status(1)["total_votes"].to_string();
    rig.warnings(1, &as_written("votes").replace('N', &present))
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

/// Takes the last step back, once all nodes have returned.
fn restore_device(rig: &mut Rig, all: &[usize], section: &str) {
    rig.start_qnetd();
    edit(rig, all, REMOVED, section);
    rig.warnings(1, &as_written("reload"));
    rig.start_devices(all);
}

#[test]
fn pointer_names_a_section_of_an_installed_page() {
    assert!(procedure().contains("To go back"));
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
        rig.start(missing);
        rig.wait_for_votes(&all, count.try_into().unwrap(), "yes");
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
    restore_device(&mut rig, &[1, 2], &section);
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
        rig.start_devices(remaining);
        assert_says(&expect_the_present_votes(&rig), &["is not quorate", PROCEDURE]);

        remove_device(&rig, remaining, &section);
        force_quorum(&rig, remaining);

        edit(&rig, missing, &section, REMOVED);
        bring_back(&rig, missing);
        restore_device(&mut rig, &all, &section);
        rig.wait_for_votes(&all, all_votes, "yes");
        wait_until_healthy(rig.node(1));
    }
}

#[test]
#[ignore = "slow"]
fn procedure_does_without_allow_downscale_and_restores_it() {
    const OPTION: &str = "allow_downscale: 1";
    skip_unless!(has_daemons());
    let rig = Rig::new(3, OPTION);
    rig.start(&[1]);
    assert_says(&expect_the_present_votes(&rig), &["is not quorate", PROCEDURE]);

    edit(&rig, &[1], OPTION, REMOVED);
    restart_together(&rig, &[1]);
    force_quorum(&rig, &[1]);

    edit(&rig, &[2, 3], OPTION, REMOVED);
    bring_back(&rig, &[2, 3]);
    edit(&rig, &[1, 2, 3], REMOVED, OPTION);
    restart_together(&rig, &[1, 2, 3]);
    rig.wait_for_votes(&[1, 2, 3], 3, "yes");
    wait_until_healthy(rig.node(1));
}

#[test]
#[ignore = "slow"]
fn forced_quorum_ends_at_a_reload_or_a_restart() {
    skip_unless!(has_daemons());
    let rig = Rig::new(3, "");
    rig.start(&[1]);
    force_quorum(&rig, &[1]);
    rig.warnings(1, "reload");
    rig.wait_for_votes(&[1], 1, "no");
    force_quorum(&rig, &[1]);
    restart_together(&rig, &[1]);
    rig.wait_for_votes(&[1], 1, "no");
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
