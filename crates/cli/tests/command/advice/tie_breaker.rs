//! Advice follows the tie breaker that corosync uses, which is not always the one in cmap.

use serde_json::json;

use super::cases::{fake_after, on_both};
use super::histories::Plan;
use super::maintenance::edit;

fn pair_after_reload(old: &str, new: &str) -> String {
    format!(
        "nodes 1 2 auto_tie_breaker={old}; start 1 2; \
         write 1,2: nodes 1 2 auto_tie_breaker={new}; reload 1"
    )
}

#[test]
fn moved_tie_breaker_is_reported_after_a_reload_until_all_nodes_restart() {
    on_both(&pair_after_reload("lowest", "highest"), |operator| {
        let report = operator.doctor(1);
        assert!(report.has_problem("config", "highest; running: lowest"), "{report:?}");
        assert_eq!(report.plan(), ["full_restart"], "{report:?}");
        Plan::all(&report, 1, operator)[0].follow_and_check(operator);
        assert_eq!(operator.dry_run(1)["changes"], json!([]));
    });
}

#[test]
fn reloaded_tie_breaker_is_compared_by_its_type() {
    for (old, new, plan) in [
        ("lowest", "lowest", &[][..]),
        ("highest", "highest", &[]),
        ("2", "2", &[]),
        ("highest", "lowest", &["full_restart"]),
        ("lowest", "2", &["full_restart"]),
        ("2", "lowest", &["full_restart"]),
    ] {
        let report = fake_after(&pair_after_reload(old, new)).doctor(1);
        assert_eq!(report.plan(), plan, "{old} to {new}: {report:?}");
    }
}

#[test]
fn tie_breaker_that_odd_votes_suspend_is_removed_by_a_rolling_restart() {
    for (nodes, steps, plan) in [
        ("1 2", "start 1 2", &["reload", "restart"][..]),
        ("1 2 3 4", "start 1 2 3 4; stop 4", &["reload", "restart"]),
        ("1 2 3", "start 1 2 3", &["restart"]),
    ] {
        let history =
            format!("nodes {nodes} auto_tie_breaker=highest; {steps}; write 1: nodes 1 2 3");
        let mut operator = fake_after(&history);
        let report = operator.doctor(1);
        assert_eq!(report.plan(), plan, "{history}: {report:?}");
        Plan::all(&report, 1, &operator)[0].follow_and_check(&mut operator);
        assert_eq!(operator.dry_run(1)["changes"], json!([]), "{history}");
    }
}

#[test]
fn tie_breaker_that_can_take_effect_needs_a_restart_of_all_nodes() {
    for (old, new) in [
        ("1 2 3 auto_tie_breaker=lowest wait_for_all=1", "1 2 3"),
        ("1 2 3 auto_tie_breaker=lowest", "1 2 3 4"),
        ("1 2 3", "1 2 3 auto_tie_breaker=lowest wait_for_all=1"),
        ("1=2 2", "1=2 2 auto_tie_breaker=highest two_node"),
        ("1 2 auto_tie_breaker=lowest last_man_standing", "1 2 3 last_man_standing"),
    ] {
        let history = format!("nodes {old}; start 1 2 3; write 1: nodes {new}");
        let prediction = fake_after(&history).dry_run(1);
        let mut changes = prediction["changes"].as_array().unwrap().iter();
        let change = changes.find(|change| change["what"].to_string().contains("auto_tie_breaker"));
        assert_eq!(change.unwrap()["needs"], "full_restart", "{history}: {prediction}");
    }
}

#[test]
fn auto_tie_breaker_node_without_a_tie_breaker_is_ignored() {
    const LEFTOVER: &str = "quorum {\nauto_tie_breaker_node: highest";
    let operator = fake_after("nodes 1 2; start 1 2");
    edit(&operator, "quorum {", LEFTOVER);
    assert_eq!(operator.dry_run(1)["changes"][0]["needs"], "nothing");
    operator.doctor(1).assert(0, &[]);
}
