//! `doctor` gives a cause that it has not observed only as a possible one, and its advice works.

use quorate_fixtures::live::wait_until;
use quorate_tests::history::{Conf, Step};
use quorate_tests::live::skip_unless;

use super::cases::{fake_after, on_both};
use super::rig::{Rig, device, has_daemons};
use super::votes::assert_says;
use crate::broken_clusters::{wait_for_problem, wait_until_healthy};
use crate::doctor::Report;
use crate::remedies::follow;

const BOTH: [usize; 2] = [1, 2];

/// Returns what a remedy lists as possible causes.
#[track_caller]
fn possible_causes(remedy: &str) -> &str {
    let parts = remedy.split_once("Possible causes: ");
    parts.unwrap_or_else(|| panic!("no possible causes in {remedy:?}")).1
}

#[test]
#[ignore = "slow"]
fn working_device_is_not_blamed_in_a_partition_that_is_too_small() {
    skip_unless!(has_daemons());
    let mut rig = Rig::new(4, &device("ffsplit", "votes: 1"));
    rig.start_qnetd();
    rig.start(&[1]);
    rig.start_devices(&[1]);
    let node = rig.node(1);
    node.wait_until("qnetd has refused its vote", || {
        Report::of_node(node).says("quorum_device", "does not vote on n1")
    });
    let report = Report::of_node(node);
    let causes = possible_causes(report.remedy("quorum_device", "does not vote"));
    assert_says(causes, &["this partition is too small", "it votes for another partition"]);
    let remedy = report.remedy("quorum", "not quorate");
    assert!(remedy.starts_with("restore the missing nodes, and see `quorum_device`"), "{remedy}");

    rig.start(&[2]);
    rig.start_devices(&[2]);
    rig.wait_for_votes(&BOTH, 3, "yes");
}

#[test]
#[ignore = "slow"]
fn connected_device_is_not_alive_while_the_node_lists_differ() {
    skip_unless!(has_daemons());
    let mut rig = Rig::pair("ffsplit");
    let last = "name: n2";
    let longer = "name: n2\n}\nnode {\nnodeid: 3\nring0_addr: 10.9.8.3\nname: n3";
    rig.node(2).edit_config(last, longer);
    rig.warnings(1, "reload");
    wait_for_problem(rig.node(1), "quorum_device", "is not alive");
    assert_eq!(rig.count_running_devices(), 2);
    let report = Report::of_node(rig.node(1));
    let causes = possible_causes(report.remedy("quorum_device", "is not alive"));
    assert_says(causes, &["node lists differ"]);

    rig.node(2).edit_config(longer, last);
    rig.warnings(1, "reload");
    rig.wait_for_votes(&BOTH, 3, "yes");
}

#[test]
#[ignore = "slow"]
fn device_that_exits_again_starts_after_the_advised_reload() {
    skip_unless!(has_daemons());
    let mut rig = Rig::pair("ffsplit");
    rig.warnings(1, "votes set-qdevice 2");
    wait_until("the devices have exited", || rig.count_running_devices() == 0);
    wait_for_problem(rig.node(1), "quorum_device", "not registered on n1, n2");
    let report = Report::of_node(rig.node(1));
    let remedy = report.remedy("quorum_device", "not registered");
    assert_says(remedy, &["start corosync-qdevice", "If it exits", "reload, and start it again"]);

    rig.start_devices(&BOTH);
    wait_until("the devices have exited again", || rig.count_running_devices() == 0);
    follow(rig.node(1), &report, "quorum_device", "quorate reload --dry-run");
    rig.warnings_as_written(1, "reload");
    rig.start_devices(&BOTH);
    rig.wait_for_votes(&BOTH, 3, "yes");
    wait_until_healthy(rig.node(1));
}

#[test]
#[ignore = "slow"]
fn older_config_version_ends_only_a_daemon_that_has_just_started() {
    let history = "nodes 1 2 3 version=1; start 1 2 3; partition 1,2 / 3; \
        write 1,2: nodes 1 2 3 version=2; reload 1";
    on_both(history, |operator| {
        let absent = operator.doctor(1);
        operator.run(&Step::Merge);
        assert_eq!(operator.views().0[&1].members, [1, 2, 3]);
        let joined = operator.doctor(1);
        operator.run(&Step::Stop(3));
        operator.run(&Step::Start(3));
        assert_eq!(operator.running(), [1, 2]);

        let remedy = absent.remedy("nodes", "it last had config_version 1");
        assert!(remedy.starts_with("a possible cause is"), "{remedy}");
        assert_says(remedy, &["copy corosync.conf there", "Other possible causes"]);
        assert!(remedy.contains("a firewall") || remedy.contains("been cut off"), "{remedy}");
        assert_says(joined.remedy("config", "config_version differs"), &["can exit", "may have"]);

        operator.run(&Step::Write(vec![3], Conf::parse("nodes 1 2 3 version=2")));
        operator.run(&Step::Start(3));
        assert_eq!(operator.doctor(1).problems(), [""; 0]);
    });
}

#[test]
#[ignore = "slow"]
fn expected_votes_can_outlast_a_rolling_restart() {
    let history = "nodes 1 2 3 4 5; start 1 2 3 4; write 1,2,3,4: nodes 1 2 3 4; \
        stop 1; start 1; stop 2; start 2; stop 3; start 3; stop 4; start 4";
    on_both(history, |operator| {
        let report = operator.doctor(1);
        let remedy = report.remedy("expected_votes", "expects 5 votes, of 4");
        assert_says(remedy, &["may date from an earlier file"]);

        let command = report.command("expected_votes", "quorate votes");
        let output = operator.output(1, command.strip_prefix("quorate").unwrap());
        assert!(output.status.success(), "{output:?}");
        wait_until("the votes are right", || operator.doctor(1).problems().is_empty());
    });
}

#[test]
#[ignore = "slow"]
fn votes_of_a_removed_device_can_outlast_a_rolling_restart() {
    let history = "nodes 1 2 3 4 device=1; start 1 2 3 4; write 1,2,3,4: nodes 1 2 3 4; \
        stop 1; start 1; stop 2; start 2; stop 3; start 3; stop 4; start 4";
    on_both(history, |operator| {
        let report = operator.doctor(1);
        let remedy = report.remedy("quorum_device", "has votes but is not registered");
        assert_says(possible_causes(remedy), &["date from an earlier file"]);

        operator.run(&Step::Reload(1));
        wait_until("the votes are gone", || !operator.doctor(1).says("quorum_device", ""));
    });
}

#[test]
fn forced_votes_are_not_attributed_to_last_man_standing() {
    let report = fake_after("nodes 1 2 3 4 last_man_standing; start 1 2; expected 1 2").doctor(1);
    let observed = "corosync expects 2 votes, of 4 configured, and `last_man_standing` is on";
    assert!(report.has_problem("expected_votes", observed), "{report:?}");
}

#[test]
#[ignore = "slow"]
fn node_that_waits_for_all_needs_only_a_quorate_partition() {
    let history = "nodes 1 2 3 4 5 wait_for_all=1; start 1 2 3 4 5; stop 5; partition 1,2,3 / 4";
    on_both(history, |operator| {
        let report = operator.doctor(4);
        operator.run(&Step::Merge);
        assert!(operator.views().0[&4].is_quorate);

        let remedy = report.remedy("quorum", "1 of 5 votes is present, and `wait_for_all` is on");
        assert_says(remedy, &["restore the missing nodes", "a majority may not suffice"]);
    });
}
