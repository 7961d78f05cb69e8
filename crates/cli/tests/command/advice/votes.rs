//! `votes` says when a change has not worked, and its way out works.

use std::process::Output;
use std::sync::Arc;
use std::time::Duration;

use quorate_fixtures::corosync::engine::{self, Sending};
use quorate_fixtures::live::{Config, Network, QbIpcType, available, wait_until};
use quorate_tests::history::{HOSTS, History, Step};
use quorate_tests::live::{Node, has_corosync, skip_unless, time_shared};
use quorate_tests::overload::{drain_send_queue, fill_send_queue, start_cluster};
use quorate_tests::process::{json_lines, start_daemon, stderr};
use serde_json::json;

use super::cases::{fake_after, on_both};
use super::operator::Operator;
use crate::remedies::shell;
use crate::support::{RunCommand, service, start_fake, start_fake_with};

const COUNTS_DEVICE: &str = "it adds the votes of the quorum device, which does not vote";
const REMOVE_DEVICE: &str = "remove `device` from corosync.conf";
const REPEAT: &str = "this node may have applied the change, but not the others: repeat it";

/// Returns what a successful change says about its result. Other tests cover the warning of a split.
#[track_caller]
fn result_of(output: &Output) -> String {
    assert!(output.status.success(), "{output:?}");
    assert_eq!(json_lines(output), [json!({ "ok": true })]);
    stderr(output).lines().filter(|line| !line.contains("(split brain)")).collect()
}

/// Changes the votes on node 1, and returns the warning about the result.
#[track_caller]
fn change(operator: &Operator, words: &str) -> String {
    result_of(&operator.output(1, &format!("{words} --json")))
}

#[track_caller]
fn assert_says(warning: &str, parts: &[&str]) {
    for part in parts {
        assert!(warning.contains(part), "no {part:?} in {warning:?}");
    }
}

/// Runs the change of votes that a warning advises. It must restore the quorum.
#[track_caller]
fn follow(operator: &Operator, warning: &str) {
    let advice = warning.split('`').find(|code| code.starts_with("quorate votes")).expect(warning);
    assert_eq!(change(operator, advice.trim_start_matches("quorate ")), "");
    assert!(operator.views().0.values().all(|view| view.is_quorate), "{warning}");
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
            assert_says(&warning, &[kept, COUNTS_DEVICE, "is not quorate", REMOVE_DEVICE]);
            assert!(!operator.views().0[&1].is_quorate);

            let mut file = operator.file(1).clone();
            file.device = None;
            operator.run(&Step::Write(HOSTS.into(), file));
            assert!(operator.output(1, "reload").status.success());
            follow(operator, &warning);
        });
    }
}

#[test]
fn device_is_not_to_be_removed_from_a_quorate_partition() {
    on_both("nodes 1=2 2 3 device=1; device none; start 1", |operator| {
        let warning = change(operator, "votes set-expected 2");
        assert_says(&warning, &["keeps 3 expected votes, not 2", COUNTS_DEVICE, "is quorate"]);
        assert!(!warning.contains(REMOVE_DEVICE), "{warning}");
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
            assert!(!warning.contains("keeps") && !warning.contains(REMOVE_DEVICE), "{warning}");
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
                &["keeps 3 expected votes, not 1", "`expected_votes_tracking`", "restart corosync"],
            );

            let mut file = operator.file(1).clone();
            file.expected_votes_tracking = false;
            file.allow_downscale = false;
            for step in [Step::Write(HOSTS.into(), file), Step::Stop(1), Step::Start(1)] {
                operator.run(&step);
            }
            follow(operator, &warning);
        });
    }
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
    ("nodes 1 2 3; start 1", &["set-expected 3", "set-expected 7", "set-expected 1"]),
    ("nodes 1 2 two_node; start 1", &["set-expected 1", "set-expected 2"]),
    ("nodes 1 2 3 wait_for_all=1; start 1", &["set-expected 4", "set-expected 1"]),
    ("nodes 1 2 3 device=1; start 1", &["set-expected 3", "set-expected 2", "set-qdevice 2"]),
    ("nodes 1 2 3 tracking; start 1", &["set-expected 4", "set-expected 4"]),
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
    assert_eq!(result_of(&fake.output("votes set-expected 1 --json --timeout 1min")), "");
    assert!(fake.output("status --check").status.success());
}

#[test]
fn result_that_does_not_arrive_is_unknown() {
    let config = engine::Config::new([1, 2, 3]).token_timeout(Duration::from_secs(600));
    let fake = start_fake_with(&service("votes-stalled"), config);
    fake.pause(3).unwrap();
    let warning = result_of(&fake.output("votes set-expected 4 --json --timeout 2"));
    assert_says(&warning, &["whether the change has worked is unknown", "`quorate status`"]);
}

/// One node is left, and its corosync-qdevice cannot reach qnetd at first.
#[test]
#[ignore = "slow"]
fn votes_of_corosync_qdevice_are_reported_until_qnetd_grants_them() {
    skip_unless!(available(&["corosync", "corosync-qdevice", "corosync-qnetd"]));
    for (algorithm, nodes, votes, total) in [("ffsplit", 2, "votes: 1", 2), ("lms", 3, "", 3)] {
        let network = Network::new(nodes);
        let net = format!("net {{\nhost: 10.9.8.2\ntls: off\nalgorithm: {algorithm}\n}}");
        let config = time_shared(Config::cluster(QbIpcType::Shm, nodes))
            .quorum(&format!("device {{\nmodel: net\n{votes}\n{net}\n}}"));
        let node = Node::new(&config, Arc::clone(network.namespace(1)));
        node.spawn();
        node.wait_until("corosync answers", || shell(&node, "quorate status").status.success());
        let set_expected = |votes: u32| {
            result_of(&shell(
                &node,
                &format!("quorate votes set-expected {votes} --json --timeout 60"),
            ))
        };
        let _device = start_daemon(node.namespace(), "corosync-qdevice", "");
        let kept = format!("keeps {total} expected votes, not 1");
        assert_says(&set_expected(1), &[&kept, COUNTS_DEVICE, "is not quorate", REMOVE_DEVICE]);

        let _qnetd = start_daemon(network.namespace(2), "corosync-qnetd", "-s off");
        node.wait_until("qnetd votes", || shell(&node, "quorate status --check").status.success());
        for votes in [total + 1, total] {
            assert_eq!(set_expected(votes), "", "{algorithm}");
        }
    }
}

#[test]
fn change_that_the_fake_cannot_send_still_warns_of_a_split() {
    let fake = start_fake(&service("votes-unsent"));
    fake.partition(&[vec![1], vec![2, 3]]).unwrap();
    fake.with_cluster(|cluster| cluster.set_sending(1, Sending::Fails));
    let output = fake.output("votes set 1 3 --timeout 1min");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert_says(stderr(&output), &[REPEAT, "split brain"]);

    fake.with_cluster(|cluster| cluster.set_sending(1, Sending::Works));
    assert_eq!(result_of(&fake.output("votes set 1 3 --json --timeout 1min")), "");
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
    let set_expected = || shell(node, "quorate votes set-expected 3 --json");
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
