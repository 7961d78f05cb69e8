//! What `votes` and `qdevice` say beside a real corosync-qdevice and qnetd.

use quorate_fixtures::live::{Signal, wait_until};
use quorate_tests::live::skip_unless;
use quorate_tests::process::{Running, stderr};

use super::rig::{Rig, device, has_daemons};
use super::votes::{COUNTS_DEVICE, DOWN_OR_ELSEWHERE, PROCEDURE, assert_says};
use crate::doctor::Report;
use crate::remedies::shell;
use crate::support::quorate;

const BOTH: [usize; 2] = [1, 2];
const EXITS: &str = "corosync-qdevice exits on every member";
const WAY_BACK: &str = "run `quorate reload`, and then start corosync-qdevice";

/// Makes a change at which corosync-qdevice exits, checks the warning, and takes its way back.
fn end_devices_and_recover(rig: &mut Rig, change: &str, remaining_votes: u32, state: &str) {
    let warning = rig.warnings(1, change);
    wait_until("the devices have exited", || rig.count_running_devices() == 0);
    rig.wait_for_votes(&BOTH, remaining_votes, state);
    let cost = if state == "yes" { "is quorate without it" } else { "is not quorate without it" };
    assert_says(&warning, &[EXITS, cost, WAY_BACK]);
    assert_eq!(warning.contains("loses its quorum"), state == "no", "{warning}");

    // Without the additional votes, the quorum can be lost until the devices run.
    rig.warnings(1, "reload");
    rig.start_devices(&BOTH);
    rig.wait_for_votes(&BOTH, 3, "yes");
}

#[test]
#[ignore = "slow"]
fn more_votes_end_an_ffsplit_device_at_once() {
    skip_unless!(has_daemons());
    let mut rig = Rig::pair("ffsplit");
    end_devices_and_recover(&mut rig, "votes set-qdevice 2", 2, "no");
    end_devices_and_recover(&mut rig, "votes set n1 2", 3, "yes");
}

#[test]
#[ignore = "slow"]
fn fewer_votes_end_an_ffsplit_device_at_the_next_change_of_expected_votes() {
    skip_unless!(has_daemons());
    let mut rig = Rig::pair("ffsplit");
    for voter in ["set-qdevice", "set n2"] {
        let warning = rig.warnings(1, &format!("votes {voter} 0"));
        assert_says(&warning, &["corosync-qdevice can exit", "set the votes back to 1"]);
        rig.wait_for_votes(&BOTH, 2, "yes");
        assert_eq!(rig.warnings_as_written(1, &format!("votes {voter} 1")), "");
        rig.wait_for_votes(&BOTH, 3, "yes");
    }
    for change in ["set-expected 4", "set-expected 3", "set n1 1"] {
        assert_eq!(rig.warnings_as_written(1, &format!("votes {change}")), "");
    }
    assert_eq!(rig.count_running_devices(), 2);

    rig.warnings(1, "votes set-qdevice 0");
    let report = Report::of_node(rig.node(1));
    assert_says(report.remedy("expected_votes", "set-expected 2"), &["Cost:", EXITS]);
    end_devices_and_recover(&mut rig, "votes set-expected 3", 2, "yes");
    rig.warnings(1, "votes set n2 0");
    end_devices_and_recover(&mut rig, "votes set-expected 3", 1, "no");
}

#[test]
#[ignore = "slow"]
fn way_back_covers_a_node_that_is_down() {
    skip_unless!(has_daemons());
    let mut rig = Rig::pair("ffsplit");
    for starts_node in [true, false] {
        let warning = rig.warnings(1, "votes set n2 2");
        wait_until("the devices have exited", || rig.count_running_devices() == 0);
        assert_says(&warning, &["start that node first, or restart corosync on every member"]);
        rig.node(2).end(Signal::TERM);
        let members: &[usize] = if starts_node {
            rig.start(&[2]);
            rig.wait_for_members(&BOTH);
            rig.warnings_as_written(1, "reload");
            &BOTH
        } else {
            rig.node(1).end(Signal::TERM);
            rig.start(&[1]);
            &[1]
        };
        rig.start_devices(members);
        rig.wait_for_votes(members, if starts_node { 3 } else { 2 }, "yes");
    }
}

#[test]
#[ignore = "slow"]
fn other_votes_get_no_warning_with_lms_or_without_a_device() {
    skip_unless!(has_daemons());
    let mut rig = Rig::pair("lms");
    for (change, total) in [("set-qdevice 2", 4), ("set n1 2", 5), ("set-expected 6", 5)] {
        assert_eq!(rig.warnings_as_written(1, &format!("votes {change}")), "", "{change}");
        rig.wait_for_votes(&BOTH, total, "yes");
    }
    assert_eq!(rig.count_running_devices(), 2);
    drop(rig);

    let rig = Rig::new(2, "");
    rig.start(&BOTH);
    for change in ["set n1 2", "set n2 2", "set-expected 5", "set-qdevice 0"] {
        assert_eq!(rig.warnings_as_written(1, &format!("votes {change}")), "", "{change}");
    }
    rig.wait_for_votes(&BOTH, 4, "yes");
}

#[test]
#[ignore = "slow"]
fn loser_of_a_split_does_not_blame_the_device() {
    skip_unless!(has_daemons());
    let rig = Rig::pair("ffsplit");
    let rule = "nft 'add table inet f { chain i { type filter hook input priority 0; \
        iifname eth0 udp dport 5405 drop; }; chain o { type filter hook output priority 0; \
        oifname eth0 udp dport 5405 drop; }; }'";
    assert!(shell(rig.node(2), rule).status.success());

    // The first change keeps the value, and comes while node 2 still reports its old quorum.
    for asked in [3, 1] {
        let warning = rig.warnings(2, &format!("votes set-expected {asked}"));
        assert_says(&warning, &["is not quorate", DOWN_OR_ELSEWHERE, PROCEDURE]);
        assert!(!warning.contains("Repair"), "{warning}");
    }
    rig.wait_for_votes(&[1], 2, "yes");
    let report = Report::of_node(rig.node(2));
    assert!(report.has_problem("quorum", "may be voting for them"), "{report:?}");
}

/// One node is left, and its corosync-qdevice cannot reach qnetd at first.
#[test]
#[ignore = "slow"]
fn votes_of_corosync_qdevice_are_reported_until_qnetd_grants_them() {
    skip_unless!(has_daemons());
    for (algorithm, nodes, votes, total) in [("ffsplit", 2, "votes: 1", 2), ("lms", 3, "", 3)] {
        let mut rig = Rig::new(nodes, &device(algorithm, votes));
        rig.start(&[1]);
        rig.start_devices(&[1]);
        let kept = format!("keeps {total} expected votes, not 1");
        let warning = rig.warnings(1, "votes set-expected 1");
        assert_says(&warning, &[&kept, COUNTS_DEVICE, "is not quorate", PROCEDURE]);

        rig.start_qnetd();
        rig.wait_for_votes(&[1], total, "yes");
        for votes in [total + 1, total] {
            let warning = rig.warnings(1, &format!("votes set-expected {votes}"));
            assert!(warning.lines().all(|line| line.contains("(split brain)")), "{warning}");
        }
    }
}

/// corosync-qdevice has no qnetd at first, so its device is registered, but not alive.
#[test]
#[ignore = "slow"]
fn device_of_corosync_qdevice_is_not_taken_unasked() {
    skip_unless!(has_daemons());
    let mut rig = Rig::new(2, &device("ffsplit", "votes: 1"));
    rig.start(&[1]);
    rig.start_devices(&[1]);
    wait_until("the device is registered", || rig.status(1)["qdevice_name"] == "Qdevice");
    let assert_asks = |rig: &Rig| {
        for words in ["poll Qdevice yes", "unregister Qdevice", "run Qdevice --file /"] {
            let output = shell(rig.node(1), &format!("timeout 60 quorate qdevice {words}"));
            assert_eq!(output.status.code(), Some(2), "{words}: {output:?}");
            assert_says(stderr(&output), &["corosync-qdevice", "use --yes"]);
        }
    };
    assert_asks(&rig);
    rig.wait_for_votes(&[1], 1, "no");
    rig.start_qnetd();
    rig.wait_for_votes(&[1], 2, "yes");
    assert_asks(&rig);

    assert_says(&rig.warnings(1, "qdevice poll Qdevice yes"), &["split brain"]);
    let mut run = quorate("qdevice run Qdevice --yes --file /");
    let mut run = rig.node(1).namespace().run(|| Running::start(&mut run));
    run.skip_to("votes yes (/ exists)");
    run.terminate();
    assert_eq!(run.wait(), Some(0));
    assert_eq!(rig.status(1)["qdevice_name"], "Qdevice");
    assert_eq!(rig.count_running_devices(), 1);
}
