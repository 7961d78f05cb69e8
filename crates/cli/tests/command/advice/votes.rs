//! `votes` says when a change has not worked, and its way out works.

use std::process::Output;
use std::time::Duration;

use quorate_fixtures::corosync::engine::{self, Sending};
use quorate_fixtures::live::wait_until;
use quorate_tests::history::{HOSTS, History, Step};
use quorate_tests::live::{has_corosync, skip_unless};
use quorate_tests::overload::{drain_send_queue, fill_send_queue, start_cluster};
use quorate_tests::process::{json_lines, stderr};
use serde_json::json;

use super::cases::{fake_after, on_both};
use super::operator::Operator;
use super::rig::{Rig, has_daemons};
use crate::remedies::shell;
use crate::support::{RunCommand, service, start_fake, start_fake_with};

pub(super) const COUNTS_DEVICE: &str = "it adds the votes of the quorum device";
pub(super) const DOWN_OR_ELSEWHERE: &str =
    "possible causes: it is down, or votes for the missing nodes";
pub(super) const PROCEDURE: &str =
    "\"Restoring the quorum\" in `quorate votes set-expected --help`";
const REPEAT: &str = "this node may have applied the change, but not the others: repeat it";

/// Returns what a successful change says about its result. Other tests cover the warning of a split.
#[track_caller]
fn result_of(output: &Output) -> String {
    assert!(output.status.success(), "{output:?}");
    assert_eq!(json_lines(output), [json!({ "ok": true })]);
    let says = |words| stderr(output).contains(words);
    let promises_quorum = says("may gain quorum") || says("gains quorum");
    assert!(!(promises_quorum && says("not quorate")), "{output:?}");
    stderr(output).lines().filter(|line| !line.contains("(split brain)")).collect()
}

/// Changes the votes on node 1, and returns the warning about the result.
#[track_caller]
fn change(operator: &Operator, words: &str) -> String {
    result_of(&operator.output(1, &format!("{words} --yes --json")))
}

#[track_caller]
pub(super) fn assert_says(warning: &str, parts: &[&str]) {
    for part in parts {
        assert!(warning.contains(part), "no {part:?} in {warning:?}");
    }
}

#[track_caller]
fn assert_restores_quorum(operator: &Operator, words: &str) {
    assert_eq!(change(operator, words), "");
    assert!(operator.views().0.values().all(|view| view.is_quorate), "{words}");
}

/// Runs the change of votes that a warning advises. It must restore the quorum.
#[track_caller]
fn follow(operator: &Operator, warning: &str) {
    let advice = warning.split('`').find(|code| code.starts_with("quorate votes")).expect(warning);
    let words = advice.trim_start_matches("quorate ").strip_suffix(" --yes").expect(warning);
    assert_restores_quorum(operator, words);
}

#[test]
#[ignore = "slow"]
fn device_that_does_not_vote_has_to_be_removed() {
    for (history, asked, kept) in [
        ("nodes 1 2 device=1; device none; start 1", 1, "keeps 2 expected votes, not 1"),
        ("nodes 1 2 3 device; device none; start 1", 1, "keeps 3 expected votes, not 1"),
        ("nodes 1=2 2 3 device=1 wait_for_all=1; device none; start 1", 2, "keeps 3 expected"),
    ] {
        on_both(history, |operator| {
            let warning = change(operator, &format!("votes set-expected {asked}"));
            assert_says(&warning, &[kept, COUNTS_DEVICE, "is not quorate", PROCEDURE]);
            assert!(!operator.views().0[&1].is_quorate);

            let mut file = operator.file(1).clone();
            file.device = None;
            operator.run(&Step::Write(HOSTS.into(), file));
            assert!(operator.output(1, "reload --yes").status.success());
            assert_restores_quorum(operator, &format!("votes set-expected {asked}"));
        });
    }
}

#[test]
fn device_is_not_to_be_removed_from_a_quorate_partition() {
    on_both("nodes 1=2 2 3 device=1; device none; start 1", |operator| {
        let warning = change(operator, "votes set-expected 2");
        assert_says(&warning, &["keeps 3 expected votes, not 2", COUNTS_DEVICE, "is quorate"]);
        assert!(warning.contains(DOWN_OR_ELSEWHERE) && !warning.contains(PROCEDURE), "{warning}");
        assert!(operator.views().0[&1].is_quorate);
    });
}

#[test]
#[ignore = "slow"]
fn votes_that_are_not_low_enough_have_to_be_lowered_further() {
    for (history, asked, cause) in [
        ("nodes 1 2 3; start 1", 2, "1 of 2 votes is present, 2 are needed"),
        ("nodes 1=2 2 3 wait_for_all=1; start 1", 3, "`wait_for_all`"),
        ("nodes 1=2 2 3 4 device=1; device none; start 1", 4, "2 of 4 votes are present"),
    ] {
        on_both(history, |operator| {
            let warning = change(operator, &format!("votes set-expected {asked}"));
            assert_says(&warning, &["is not quorate", cause, "missing nodes are off"]);
            assert!(!warning.contains("keeps") && !warning.contains(PROCEDURE), "{warning}");
            follow(operator, &warning);
        });
    }
}

#[test]
#[ignore = "slow"]
fn tracked_votes_need_a_restart() {
    for history in ["nodes 1 2 3 tracking; start 1", "nodes 1 2 3 allow_downscale; start 1"] {
        on_both(history, |operator| {
            let warning = change(operator, "votes set-expected 1");
            assert_says(
                &warning,
                &["keeps 3 expected votes, not 1", "`expected_votes_tracking`", PROCEDURE],
            );

            let mut file = operator.file(1).clone();
            file.expected_votes_tracking = false;
            file.allow_downscale = false;
            for step in [Step::Write(HOSTS.into(), file), Step::Stop(1), Step::Start(1)] {
                operator.run(&step);
            }
            assert_restores_quorum(operator, "votes set-expected 1");
        });
    }
}

#[test]
fn missing_quorum_is_reported_whether_or_not_the_value_changes() {
    on_both("nodes 1 2 3; start 1", |operator| {
        for asked in [3, 2, 2, 7] {
            let warning = change(operator, &format!("votes set-expected {asked}"));
            assert_says(&warning, &["is not quorate", "`quorate votes set-expected 1 --yes`"]);
        }
    });
    on_both("nodes 1=0 2; start 1", |operator| {
        let warning = change(operator, "votes set-expected 1");
        assert_says(&warning, &["is not quorate: 0 of 1 vote is present", "a node that has votes"]);
    });
}

#[test]
fn tracked_votes_are_not_advised_to_be_lowered() {
    let warning = change(&fake_after("nodes 1 2 3 tracking; start 1"), "votes set-expected 4");
    assert_says(&warning, &["is not quorate", PROCEDURE]);
    assert!(!warning.replace(PROCEDURE, "").contains("set-expected"), "{warning}");
}

#[test]
#[ignore = "slow"]
fn wait_for_all_is_named_where_it_withholds_the_quorum() {
    on_both("nodes 1 2 two_node; start 1", |operator| {
        const REASON: &str = "1 of 2 votes is present, and `wait_for_all` is on";
        assert_says(stderr(&operator.output(1, "wait --timeout 2")), &[REASON]);
        assert!(operator.doctor(1).has_problem("quorum", REASON));
    });
}

#[test]
fn old_corosync_keeps_the_votes_that_are_present() {
    let config = engine::Config::new([1, 2, 3]).version(engine::Version::V3_0_3);
    let fake = start_fake_with(&service("votes-old"), config);
    let warning = result_of(&fake.output("votes set-expected 2 --json --timeout 1min"));
    assert_says(&warning, &["keeps 3 expected votes, not 2", "no fewer than are present"]);
}

/// Histories, each with changes that work one after the other.
const WORKING: [(&str, &[&str]); 6] = [
    ("nodes 1 2 3; start 1", &["set-expected 1", "set-expected 1"]),
    ("nodes 1 2 two_node; start 1", &["set-expected 1", "set-expected 2"]),
    ("nodes 1 2 3 wait_for_all=1; start 1", &["set-expected 1"]),
    ("nodes 1 2 3 device=1; start 1", &["set-expected 3", "set-expected 2", "set-qdevice 2"]),
    ("nodes 1 2 3 tracking; start 1 2 3", &["set-expected 4", "set-expected 4"]),
    (
        "nodes 1 2 3; start 1 2 3; stop 3",
        &["set 2 2", "set 3 2", "set 1 3", "set 1 2", "set-expected 4", "set-expected 5"],
    ),
];

fn assert_changes_work(operator: &Operator, changes: &[&str]) {
    for words in changes {
        assert_eq!(change(operator, &format!("votes {words}")), "", "{words}");
    }
}

#[test]
fn change_that_works_on_the_fake_gets_no_warning_about_its_result() {
    for (history, changes) in WORKING {
        assert_changes_work(&fake_after(history), changes);
    }
}

#[test]
#[ignore = "slow"]
fn change_that_works_on_corosync_gets_no_warning_about_its_result() {
    skip_unless!(has_corosync());
    for (history, changes) in WORKING {
        let history = History::parse(history);
        assert_changes_work(&Operator::live(&history.conf).after(&history.steps), changes);
    }
}

#[test]
#[ignore = "slow"]
fn expected_votes_rise_only_to_the_votes_of_the_members_and_the_device() {
    on_both("nodes 1 2 3 4 5; start 1 2 3", |operator| {
        for (votes, expected) in [(2, 5), (4, 6), (2, 6)] {
            change(operator, &format!("votes set 1 {votes}"));
            assert_eq!(operator.views().0[&2].expected_votes, expected, "{votes}");
        }
    });
}

#[test]
#[ignore = "slow"]
fn corosync_refuses_only_some_changes_that_cost_the_quorum() {
    on_both("nodes 1 2 device=1; device none; start 1 2", |operator| {
        assert_eq!(operator.output(1, "votes set 2 0").status.code(), Some(1));
        assert_eq!(operator.views().quorate_sides(), 1);
        assert_says(&change(operator, "votes set-qdevice 2"), &["loses its quorum"]);
        assert_eq!(operator.views().quorate_sides(), 0);
    });
}

#[test]
#[ignore = "slow"]
fn reload_ends_an_ffsplit_device_unless_the_votes_of_an_absent_node_are_set_back() {
    skip_unless!(has_daemons());
    let mut rig = Rig::pair("ffsplit");
    rig.warnings(1, "votes set n2 0");
    rig.wait_for_votes(&[1], 2, "yes");
    rig.crash(2);
    rig.node(1).wait_until("node 2 has left", || rig.status(1)["members"] == json!([1]));
    rig.wait_for_votes(&[1], 2, "yes");
    let dry_run = |rig: &Rig| {
        json_lines(&shell(rig.node(1), "quorate reload --dry-run --json --timeout 1min")).remove(0)
    };
    let without_votes = dry_run(&rig);

    rig.warnings(1, "votes set n2 1");
    assert_eq!(dry_run(&rig)["quorate_after"], true);
    rig.warnings(1, "reload");
    // This returns only after the ring has delivered what the reload has sent.
    rig.warnings(1, "votes set-expected 3");
    rig.wait_for_votes(&[1], 2, "yes");
    assert_eq!(rig.count_running_devices(), 1);

    rig.warnings(1, "votes set n2 2");
    assert_eq!(rig.count_running_devices(), 1);
    let with_two_votes = dry_run(&rig);
    rig.node(1).tool("corosync-cfgtool", &["-R"]);
    wait_until("the device has exited", || rig.count_running_devices() == 0);
    rig.wait_for_votes(&[1], 1, "no");
    for report in [without_votes, with_two_votes] {
        assert!(report["verdict"] == "risky" && report["quorate_after"].is_null(), "{report}");
        assert_says(&report["warnings"].to_string(), &["may lose its quorum", "back to 1"]);
    }
}

/// The change waits for the next ring. Until then, corosync shows the new votes with the old quorum.
#[test]
#[ignore = "slow"]
fn result_that_waits_for_a_new_ring_gets_no_warning() {
    on_both("nodes 1=2 2 3=3; start 1 2", |operator| {
        operator.apply(&Step::Crash(2));
        assert_eq!(change(operator, "votes set-expected 3"), "");
        operator.settle();
        assert!(operator.views().0[&1].is_quorate);
    });
}

#[test]
fn late_result_is_awaited() {
    let config = engine::Config::new([1, 2, 3]).bus_delay(Duration::from_millis(300));
    let fake = start_fake_with(&service("votes-late"), config);
    fake.partition(&[vec![1], vec![2, 3]]).unwrap();
    wait_until("the node is alone", || {
        json_lines(&fake.output("status --json"))[0]["quorum_state"] == "no"
    });
    assert_eq!(result_of(&fake.output("votes set-expected 1 --yes --json --timeout 1min")), "");
    assert!(fake.output("status --check").status.success());
}

#[test]
fn result_that_does_not_arrive_is_unknown() {
    let config = engine::Config::new([1, 2, 3]).token_timeout(Duration::from_secs(600));
    let fake = start_fake_with(&service("votes-stalled"), config);
    fake.pause(3).unwrap();
    let warning = result_of(&fake.output("votes set-expected 4 --yes --json --timeout 2"));
    assert_says(&warning, &["whether the change has worked is unknown", "`quorate status`"]);
}

#[test]
fn change_that_the_fake_cannot_send_still_warns_of_a_split() {
    let fake = start_fake(&service("votes-unsent"));
    fake.partition(&[vec![1], vec![2, 3]]).unwrap();
    fake.with_cluster(|cluster| cluster.set_sending(1, Sending::Fails));
    let output = fake.output("votes set 1 3 --yes --timeout 1min");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert_says(stderr(&output), &[REPEAT, "split brain"]);

    fake.with_cluster(|cluster| cluster.set_sending(1, Sending::Works));
    assert_eq!(result_of(&fake.output("votes set 1 3 --yes --json --timeout 1min")), "");
    assert!(fake.output("status --check").status.success());
}

#[test]
#[ignore = "slow"]
fn change_that_corosync_cannot_send_has_to_be_repeated() {
    skip_unless!(has_corosync());
    let cluster = start_cluster(2, |config| config);
    let node = cluster.node(1);
    let peer = cluster.node(2);
    let expected =
        |node| json_lines(&shell(node, "quorate status --json"))[0]["expected_votes"].clone();
    let set_expected = || shell(node, "quorate votes set-expected 3 --yes --json");
    skip_unless!(fill_send_queue(node, peer));
    let output = set_expected();
    drain_send_queue(node, peer);
    let failure = json_lines(&output).remove(0);
    assert_eq!((output.status.code(), &failure["name"]), (Some(1), &json!("CS_ERR_NO_RESOURCES")));
    assert_says(failure["error"].as_str().unwrap(), &[REPEAT]);
    assert_eq!([expected(node), expected(peer)], [3, 2]);

    assert_eq!(result_of(&set_expected()), "");
    peer.wait_until("the change arrives", || expected(peer) == 3);
}
