//! Ordinary maintenance gets the warnings that it needs, and no others.

use std::fs;

use quorate_tests::history::{Conf, HOSTS, History, Step};
use quorate_tests::live::{has_corosync, skip_unless};
use quorate_tests::process::stdout;
use serde_json::json;

use super::cases::{fake_after, on_both};
use super::histories::Plan;
use super::operator::Operator;

/// Replaces text in the file of node 1, for the settings that histories lack.
pub(super) fn edit(operator: &Operator, from: &str, to: &str) {
    let path = operator.site().path(1);
    let text = fs::read_to_string(&path).unwrap();
    assert!(text.contains(from), "{text}");
    fs::write(path, text.replacen(from, to, 1)).unwrap();
}

fn turn_debugging_on(operator: &Operator) {
    edit(operator, "logging {", "logging {\ndebug: on");
}

fn live_after(history: &str) -> Operator {
    let history = History::parse(history);
    Operator::live(&history.conf).after(&history.steps)
}

#[test]
fn new_tie_breaker_needs_a_restart_of_all_nodes() {
    let history = "nodes 1 2 auto_tie_breaker=lowest; start 1 2; \
        write 1,2: nodes 1 2 auto_tie_breaker=highest";
    on_both(history, |operator| {
        assert_eq!(operator.dry_run(1)["changes"][0]["needs"], "full_restart");
        let report = operator.doctor(1);
        assert_eq!(report.plan(), ["full_restart"], "{report:?}");
        assert!(report.has_problem("config", "split brain"), "{report:?}");
        Plan::all(&report, 1, operator)[0].follow_and_check(operator);
        operator.run(&Step::Partition(vec![vec![1], vec![2]]));
        let views = operator.views();
        assert_eq!([1, 2].map(|node| views.0[&node].is_quorate), [false, true]);
    });
}

#[test]
fn quorum_options_that_split_a_partly_restarted_cluster_need_a_restart_of_all_nodes() {
    for (old, new, faults) in [
        (
            "nodes 1 2 auto_tie_breaker=lowest",
            "nodes 1 2 auto_tie_breaker=highest",
            "stop 2; start 2; partition 1 / 2",
        ),
        (
            "nodes 1 2 auto_tie_breaker=lowest",
            "nodes 1 2 device=1",
            "stop 2; start 2; device 2; partition 1 / 2",
        ),
        // With an odd sum of votes, `wait_for_all` turns the tie breaker on.
        (
            "nodes 1 2 3 auto_tie_breaker=lowest wait_for_all=1",
            "nodes 1 2 3 auto_tie_breaker=lowest",
            "stop 2; start 2; stop 3; partition 1 / 2,3; start 3",
        ),
        (
            "nodes 1 2 3 4 5 last_man_standing wait_for_all=1",
            "nodes 1 2 3 4 5",
            "stop 4 5 3; partition 1,2 / 3,4,5; start 3 4 5",
        ),
        // Only a node that has the option limits how far another's departure lowers its votes.
        (
            "nodes 1 2 3 4 allow_downscale",
            "nodes 1 2 3 4",
            "stop 1; start 1; stop 2; start 2; stop 3; start 3; stop 4; partition 1,2 / 3,4; start 4",
        ),
    ] {
        let edited = format!("{old}; start 1 2 3 4 5; write 1,2,3,4,5: {new}");
        let mut operator = fake_after(&edited);
        assert_eq!(operator.doctor(1).plan(), ["full_restart"], "{edited}");
        operator = operator.after(&History::parse(&format!("{new}; {faults}")).steps);
        assert_eq!(operator.views().quorate_sides(), 2, "{edited}; {faults}");
    }
}

#[test]
fn other_quorum_options_change_by_a_rolling_restart() {
    for (old, option) in [
        ("nodes 1 2 3", "wait_for_all=1"),
        ("nodes 1 2 3 4 auto_tie_breaker=lowest", "wait_for_all=1"),
        ("nodes 1 2 3", "tracking"),
    ] {
        let history = format!("{old}; start 1 2 3 4; write 1: {old} {option}");
        assert_eq!(fake_after(&history).doctor(1).plan(), ["restart"], "{history}");
    }
}

/// corosync suspends the tie breaker while the sum of votes is odd.
#[test]
fn node_that_makes_the_votes_even_resumes_the_tie_breaker_by_a_reload() {
    let history = "nodes 1 2 3 auto_tie_breaker=lowest; start 1 2 3; \
        write 1: nodes 1 2 3 4 auto_tie_breaker=lowest";
    on_both(history, |operator| {
        let report = operator.doctor(1);
        assert_eq!(report.plan(), ["reload"], "{report:?}");
        Plan::all(&report, 1, operator)[0].follow_and_check(operator);
        assert_eq!(operator.dry_run(1)["changes"], json!([]));
    });
}

#[test]
fn omitting_the_default_tie_breaker_needs_no_restart() {
    let operator = fake_after("nodes 1 2 auto_tie_breaker=lowest; start 1 2");
    edit(&operator, "auto_tie_breaker_node: lowest", "");
    assert_eq!(operator.dry_run(1)["changes"], json!([]));
}

#[test]
fn node_that_was_removed_earlier_is_named_only_before_a_possible_split() {
    let history = "nodes 1 2 3 4; start 1 2 3 4; stop 4; write 1,2,3: nodes 1 2 3; reload 1";
    on_both(history, |operator| {
        let write = |file| Step::Write(HOSTS.into(), Conf::parse(file));
        operator.run(&write("nodes 1 2 3 expected=1"));
        assert_eq!(operator.doctor(1).fixes().next().unwrap()["stop"], json!([4]));
        operator.run(&write("nodes 1 2 3 version=1"));
        let unknown = operator.dry_run(1)["unknown"].to_string();
        assert!(!unknown.contains("the state of 4"), "{unknown}");

        operator.run(&write("nodes 1 2 3"));
        turn_debugging_on(operator);
        edit(operator, "totem {", "totem {\nlink_mode: active");
        let report = operator.doctor(1);
        let fixes: Vec<_> = report.fixes().map(|fix| json!([fix["action"], fix["stop"]])).collect();
        assert_eq!(fixes, [json!(["reload", []]), json!(["restart", []])], "{report:?}");
        assert!(!report.says("config", "stopped on") && !report.says("config", "Cost:"));
        Plan::all(&report, 1, operator)[0].follow_and_check(operator);
    });
}

/// qnetd gives its vote to a removed node that runs with its old file, once no member claims it.
#[test]
fn node_that_was_removed_earlier_is_named_before_the_device_stops() {
    for (old, now, edited, stop) in [
        ("1 2", "nodes 1 device=1 qnetd=1", "nodes 1", vec![2]),
        ("1 2 3", "nodes 1 3 device=1 qnetd=1", "nodes 1 3 device=1 qnetd=2", vec![2]),
        ("1 2 3", "nodes 1 3 device=1 qnetd=1", "nodes 1 3 device=1 qnetd=1 version=1", vec![]),
    ] {
        let history = format!(
            "nodes {old} device=1 qnetd=1; start {old}; stop 2; write 1,3: {now}; reload 1; \
             device 1; write 1,3: {edited}"
        );
        let operator = fake_after(&history);
        let report = operator.doctor(1);
        assert_eq!(report.fixes().last().unwrap()["stop"], json!(stop), "{history}: {report:?}");
        let unknown = operator.dry_run(1)["unknown"].to_string();
        assert_eq!(unknown.contains("the state of 2"), stop == [2], "{history}: {unknown}");
    }
}

/// qnetd can then prefer the removed node's list, and the last member loses its quorum.
#[test]
fn node_that_was_removed_earlier_is_named_before_a_member_stops_with_its_device() {
    for (device, edited, stop) in [
        ("device=1", "nodes 1 2 moved=2", vec![3, 2]),
        ("device=1", "nodes 1", vec![3, 2]),
        ("", "nodes 1 2 moved=2", vec![2]),
    ] {
        let history = format!(
            "nodes 1 2 3 {device}; start 1 2 3; stop 3; write 1,2: nodes 1 2 {device}; reload 1; \
             write 1,2: {edited} {device}"
        );
        let report = fake_after(&history).doctor(1);
        assert_eq!(report.plan(), ["stop"], "{history}: {report:?}");
        assert_eq!(report.fixes().next().unwrap()["stop"], json!(stop), "{history}: {report:?}");
    }
}

/// With `ffsplit`, a removed node that runs then costs the members the device's vote.
#[test]
fn node_that_was_removed_earlier_is_named_before_the_device_gets_another_node_list() {
    for (device, step, edited, action, stop) in [
        ("device=1", "stop 2", "nodes 1 2 3 moved=2", "relink", vec![2, 5]),
        ("device=1", "stop 2", "nodes 1 3", "reload", vec![2, 5]),
        ("device=1", "reload 1", "nodes 1 2 3 4", "reload", vec![5]),
        ("device=1", "reload 1", "nodes 1 2 3 version=1", "reload", vec![]),
        ("", "reload 1", "nodes 1 2 3 4", "reload", vec![]),
    ] {
        let history = format!(
            "nodes 1 2 3 5 {device}; start 1 2 3 5; stop 5; write 1,2,3: nodes 1 2 3 {device}; \
             reload 1; {step}; write 1,2,3: {edited} {device}"
        );
        let operator = fake_after(&history);
        let report =
            if step == "stop 2" { operator.doctor_allowing_offline(1) } else { operator.doctor(1) };
        assert_eq!(report.plan(), [action], "{history}: {report:?}");
        assert_eq!(report.fixes().next().unwrap()["stop"], json!(stop), "{history}: {report:?}");
    }
}

#[test]
fn restart_that_the_remaining_votes_cover_has_no_cost() {
    let pair = "nodes 1 2 device=1";
    for (history, action) in [
        (
            "nodes 1 2 3 4 5; start 1 2 3 4 5; stop 5; write 1: nodes 1 2 3 4 5 tracking"
                .to_owned(),
            "restart",
        ),
        (
            format!(
                "nodes 1 2 3; start 1 2 3; stop 3; write 1,2: {pair} qnetd=1; reload 1; \
                 write 1,2: {pair} qnetd=2"
            ),
            "device_restart",
        ),
    ] {
        let report = fake_after(&history).doctor_allowing_offline(1);
        assert_eq!(report.plan(), [action], "{report:?}");
        assert!(!report.says("config", "Cost:"), "{report:?}");
    }
}

#[test]
fn key_in_doubt_does_not_make_a_reload_risky_while_a_node_is_down() {
    skip_unless!(has_corosync());
    let mut operator =
        live_after("nodes 1 2 3; start 1 2 3; write 1,2,3: nodes 1 2 3 key=1; reload 1; stop 3");
    let prediction = operator.dry_run(1);
    assert_eq!(prediction["verdict"], "unknown", "{prediction}");
    assert_eq!(prediction["quorate_after"], true, "{prediction}");
    assert!(prediction["unknown"].to_string().contains("whether the key changes"), "{prediction}");
    let text = operator.output(1, "reload --dry-run");
    assert!(stdout(&text).contains("stays quorate if every member has this key;"), "{text:?}");

    let report = operator.doctor(1);
    assert!(report.says("config", "a reload may let n3 join"), "{report:?}");
    assert!(!report.says("config", "split brain"), "{report:?}");
    let report = operator.doctor_allowing_offline(1);
    assert!(report.says("config", "sha256sum"), "{report:?}");
    assert!(!report.says("config", "quorate reload"), "{report:?}");

    operator.run(&Step::Reload(1));
    assert!(operator.views().0[&1].is_quorate);
}

#[test]
fn harmless_difference_gets_no_warning_of_split_brain_while_a_node_is_down() {
    on_both("nodes 1 2 3; start 1 2 3; stop 3", |operator| {
        let assert_is_quiet = |difference| {
            let report = operator.doctor(1);
            assert!(report.says("config", difference), "{report:?}");
            assert!(report.says("config", "quorate reload --dry-run"), "{report:?}");
            assert!(!report.says("config", "split brain"), "{report:?}");
            assert_eq!(report.fixes().count(), 0, "{report:?}");
        };
        turn_debugging_on(operator);
        assert_is_quiet("logging.debug");
        let (old, new) = if operator.site().is_live() { (1000, 1500) } else { (3000, 4000) };
        edit(operator, &format!("token: {old}"), &format!("token: {new}"));
        assert_is_quiet("totem.token");

        edit(operator, "name: n1", "name: n1\nquorum_votes: 0");
        assert!(operator.doctor(1).has_problem("config", "your decision"));
    });
}

#[test]
fn reload_that_leaves_too_few_votes_gives_the_numbers() {
    let history = "nodes 1 2 3; start 1 2 3; reload 1; stop 3; write 1,2: nodes 1 2 3 4";
    on_both(history, |operator| {
        const NUMBERS: &str = "it would have 2 of 4 votes, and need 3";
        let prediction = operator.dry_run(1);
        assert_eq!(prediction["quorate_after"], json!(null), "{prediction}");
        assert!(prediction["warnings"].to_string().contains(NUMBERS), "{prediction}");
        assert!(operator.doctor(1).has_problem("config", NUMBERS));
        operator.run(&Step::Reload(1));
        let view = &operator.views().0[&1];
        assert_eq!((view.is_quorate, view.expected_votes), (false, 4));
    });
}

#[test]
fn restart_with_a_key_in_doubt_is_a_step_only_after_the_reload_of_a_problem() {
    skip_unless!(has_corosync());
    let file = "nodes 1 2 two_node wait_for_all=0";
    let operator = live_after(&format!("{file}; start 1 2; reload 1; write 1,2: {file} key=1"));
    turn_debugging_on(&operator);
    edit(&operator, "totem {", "totem {\nlink_mode: active");
    let report = operator.doctor(1);
    assert_eq!(report.plan(), [""; 0], "{report:?}");
    assert!(report.has_problem("config", "restarts with a new key is cut off"), "{report:?}");
    assert!(report.has_problem("config", "suspend fencing first"), "{report:?}");

    edit(&operator, "token: 1000", "token: 1500");
    assert_eq!(operator.doctor(1).plan(), ["reload", "restart"]);
}
