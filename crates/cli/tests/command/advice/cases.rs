//! Situations in which the obvious advice does harm.

use quorate_tests::history::{Conf, HOSTS, History, Step};
use quorate_tests::live::has_corosync;
use quorate_tests::process::stderr;
use serde_json::json;

use super::histories::Plan;
use super::operator::Operator;
use crate::doctor::Report;

/// Runs a case on the fake, and on corosync if it is installed.
pub(super) fn on_both(history: &str, case: impl Fn(&mut Operator)) {
    case(&mut fake_after(history));
    if has_corosync() {
        let history = History::parse(history);
        case(&mut Operator::live(&history.conf).after(&history.steps));
    }
}

pub(super) fn fake_after(history: &str) -> Operator {
    let history = History::parse(history);
    Operator::fake(&history.conf).after(&history.steps)
}

/// Runs a command that must succeed without output, and returns its warnings.
fn warnings(operator: &Operator, node: u32, words: &str) -> String {
    let output = operator.output(node, words);
    assert!(output.status.success() && output.stdout.is_empty(), "{output:?}");
    stderr(&output).into()
}

#[test]
fn two_node_is_not_advised_while_the_other_node_is_missing() {
    on_both("nodes 1 2; start 1 2; partition 1 / 2", |operator| {
        for node in [1, 2] {
            let advice = operator.doctor(node).text("two_nodes");
            assert!(advice.contains("first let") && !advice.contains("reload"), "{advice}");
        }
        let mut file = operator.file(1).clone();
        file.two_node = true;
        operator.run(&Step::Write(HOSTS.into(), file));
        let prediction = operator.dry_run(1);
        assert_eq!([&prediction["quorate_after"], &prediction["may_split"]], [true, true]);
        assert!(!operator.doctor(1).says("config", "quorate reload"));

        operator.run(&Step::Reload(1));
        operator.run(&Step::Reload(2));
        assert_eq!(operator.views().quorate_sides(), 2);
        for report in [1, 2].map(|node| operator.doctor(node)) {
            assert!(!report.with_verdict("ok").contains(&"quorum"), "{report:?}");
            assert!(report.says("quorum", "may be quorate too"), "{report:?}");
        }
    });
}

#[test]
fn allow_offline_releases_a_fix_that_waits_for_a_node() {
    let mut operator = fake_after("nodes 1 2 3; start 1 3; write 1: nodes 1=3 2 3");
    assert_eq!(operator.doctor(1).plan(), [""; 0]);
    let report = Report::of(&operator.output_with_file(1, "doctor --json --allow-offline n2"));
    assert_eq!(report.fixes().next().unwrap()["stop"], json!([2]), "{report:?}");
    Plan::all(&report, 1, &operator)[0].follow_and_check(&mut operator);
    assert!(operator.views().0[&1].is_quorate);
}

#[test]
fn replacing_an_unreachable_node_is_a_decision() {
    let history = "nodes 1 2 two_node; start 1 2; partition 1 / 2,3; stop 2; start 2";
    on_both(history, |operator| {
        // The first file only adds n3.
        for file in ["nodes 1 2 3", "nodes 2 3 two_node"] {
            operator.run(&Step::Write(vec![2, 3], Conf::parse(file)));
            for report in [operator.doctor(2), operator.doctor_allowing_offline(2)] {
                assert_eq!(report.fixes().count(), 0, "{report:?}");
                for words in ["your decision", "split brain", "quorate reload"] {
                    assert!(report.has_problem("config", words), "{report:?}");
                }
            }
            let prediction = operator.dry_run(2);
            assert_eq!(prediction["verdict"], "risky", "{prediction}");
            assert_eq!(prediction["quorate_after"], json!(null), "{prediction}");
            assert_ne!(prediction["may_split"], false, "{prediction}");
        }
        assert!(operator.doctor(2).has_problem("config", "corosync is stopped on n1"));

        operator.run(&Step::Start(3));
        operator.run(&Step::Reload(2));
        assert_eq!(operator.views().quorate_sides(), 2);
    });
}

#[test]
fn removing_expected_votes_states_that_the_last_node_loses_its_quorum() {
    on_both("nodes 1 2 3 expected=1; start 1", |operator| {
        let report = operator.doctor_allowing_offline(1);
        let remedy = report.text("expected_votes");
        assert!(remedy.contains("Cost: this partition loses its quorum"), "{remedy}");
        Plan::all(&report, 1, operator)[0].follow_and_check(operator);
        assert!(!operator.views().0[&1].is_quorate);
    });
}

#[test]
fn a_reload_warns_that_it_undoes_a_forced_quorum() {
    on_both("nodes 1 2; start 1; expected 1 1", |operator| {
        let text =
            String::from_utf8(operator.output_with_file(1, "reload --dry-run").stdout).unwrap();
        let warning = "this partition loses its quorum: it would have 1 of 2 votes, and need 2";
        assert!(text.contains(&format!("\nwarning  {warning}\n")), "{text}");
        assert!(operator.views().0[&1].is_quorate);
        let warning = warnings(operator, 1, "reload --yes");
        assert!(warning.contains("this partition loses its quorum"), "{warning}");
        assert!(!operator.views().0[&1].is_quorate);
    });
}

#[test]
fn doctor_advises_no_reload_of_a_file_that_expels_a_member() {
    on_both("nodes 1 2 3 version=7; start 1 2 3", |operator| {
        let current = operator.file(1).clone();
        for (version, new_id, advice) in [
            (
                5,
                None,
                "outdated: it has config_version 5, and n2 has announced 7. Fetch the current file from n2",
            ),
            (8, None, "a reload expels n3"),
            (7, Some(13), "a reload expels n3"),
        ] {
            let mut file = current.clone();
            file.version = version;
            file.nodes.remove(&3);
            file.nodes.extend(new_id.map(|id| (id, 1)));
            operator.run(&Step::Write(vec![1], file));
            let report = operator.doctor(1);
            assert!(report.has_problem("config", advice), "{report:?}");
            assert!(report.has_problem("config", "a reload expels n3"), "{report:?}");
            assert!(!report.says("config", "quorate reload"), "{report:?}");
            assert_eq!(operator.dry_run(1)["expelled"], json!([3]));
        }
    });
}

#[test]
fn two_node_on_three_nodes_is_critical_when_one_is_missing() {
    on_both("nodes 1 2 3 two_node; start 1 2 3; partition 1,2 / 3", |operator| {
        assert_eq!(operator.views().quorate_sides(), 2);
        for node in [1, 3] {
            let report = operator.doctor(node);
            assert!(
                report.has_problem("quorum", "the missing nodes may be quorate too"),
                "{report:?}"
            );
            assert!(report.has_problem("two_nodes", "split brain"), "{report:?}");
            assert_eq!(operator.output(node, "doctor --nagios").status.code(), Some(2));
        }
    });
}

#[test]
fn votes_warns_only_of_a_split_that_can_occur() {
    for (history, words, may_split) in [
        ("nodes 1 2 3; start 1 2", "votes set-expected 2", false),
        ("nodes 1 2 3 4; start 1 2", "votes set-expected 2", true),
        ("nodes 1 2 3; start 1 2", "votes set n1 3", true),
        ("nodes 1 2 3; start 1 2 3", "votes set n1 2", false),
        ("nodes 1 2 two_node; start 1 2", "votes set-expected 2", false),
    ] {
        let operator = fake_after(history);
        assert_eq!(operator.output(1, words).status.success(), !may_split, "{history}: {words}");
        let warning = warnings(&operator, 1, &format!("{words} --yes"));
        assert_eq!(warning.contains("split brain"), may_split, "{history}: {words}: {warning}");
        assert_eq!(warning.is_empty(), !may_split, "{history}: {words}: {warning}");
    }
}

#[test]
fn votes_that_were_set_by_hand_are_reported_on_every_member() {
    let operator = fake_after("nodes 1 2 3; start 1 2 3; votes 1 1 2");
    assert!(operator.doctor(2).has_problem("expected_votes", "n1 has 2 votes"));
    assert!(operator.doctor(1).has_problem("expected_votes", "this node has 2 votes"));
    let unknown = operator.dry_run(1)["unknown"].to_string();
    assert!(
        unknown.contains("its present votes") && !unknown.contains("other members"),
        "{unknown}"
    );
}

#[test]
fn a_node_that_waits_for_all_cannot_tell_whether_it_stays_without_quorum() {
    let history = "nodes 1 2 3; write 2: nodes 1 2 3 wait_for_all=1; start 2; start 3";
    let prediction = fake_after(history).dry_run(2);
    assert_eq!(prediction["quorate_after"], json!(null), "{prediction}");
    assert_eq!(prediction["verdict"], "risky", "{prediction}");
}

#[test]
fn a_dry_run_says_when_it_cannot_read_the_file() {
    let operator = fake_after("nodes 1; start 1");
    for (words, status, reason) in [
        ("reload --dry-run", 1, "name its corosync.conf with --config"),
        ("reload --dry-run --config /nonexistent", 2, "/nonexistent: No such file"),
        ("reload --config /dev/null", 2, "--dry-run"),
    ] {
        let output = operator.output(1, words);
        assert_eq!(output.status.code(), Some(status), "{output:?}");
        assert!(stderr(&output).contains(reason), "{output:?}");
    }
}
