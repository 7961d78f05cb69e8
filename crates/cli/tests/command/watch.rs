//! `quorate watch`, while the cluster changes and while its daemon restarts.

use quorate_tests::process::{Running, json_lines};
use serde_json::{Value, json};

use crate::support::{quorate, service};

fn serve(service: &str) -> Running {
    Running::serving(quorate("fake corosync --service").arg(service))
}

fn watch(service: &str, options: &str) -> Running {
    let mut command = quorate(&format!("watch --json --seconds 60 {options} --service {service}"));
    Running::start_with_stderr(&mut command)
}

#[test]
fn embedded_cluster_loses_nodes_and_regains_quorum() {
    let output = quorate("watch --embedded --json --context 7 --count 20").output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    let events = json_lines(&output);
    assert_eq!(events.len(), 20);
    assert!(events.iter().all(|event| event["context"] == 7), "{events:#?}");

    let of_kind = |kind: &'static str| events.iter().filter(move |event| event["event"] == kind);
    let mut quorate: Vec<_> = of_kind("quorum").map(|event| event["quorate"] == true).collect();
    quorate.dedup();
    assert!(quorate.starts_with(&[true, false, true]), "{events:#?}");

    let ring_size = |event: &Value| event["nodes"].as_array().unwrap().len();
    let ring_sizes: Vec<_> = of_kind("nodelist").map(ring_size).collect();
    assert!(ring_sizes.contains(&2) && ring_sizes.contains(&1), "{events:#?}");
}

#[test]
fn reconnect_reports_the_loss_and_the_new_state() {
    let service = service("restart");
    let fake = serve(&service);
    let mut watch = watch(&service, "--reconnect");
    watch.wait_for("the first state", |event| event["event"] == "quorum");

    drop(fake);
    let lost = watch.wait_for("the loss", |event| event["event"] == "lost");
    assert_eq!(lost, json!({ "event": "lost", "reason": "disconnected" }));

    let _fake = serve(&service);
    let first = watch.wait_for("the new state", |_| true);
    assert_eq!(first["event"], "nodelist");
    let restored = watch.wait_for("the new connection", |event| event["event"] == "restored");
    assert_eq!(restored, json!({ "event": "restored" }));
}

#[test]
fn reconnect_waits_for_the_first_daemon() {
    let service = service("later");
    let mut watch = watch(&service, "--reconnect");
    let warning = watch.stderr_line().expect("watch reports that it waits");
    assert!(warning.ends_with("; waiting for it"), "{warning}");

    let _fake = serve(&service);
    let first = watch.wait_for("the first state", |_| true);
    assert_eq!((&first["event"], &first["nodes"]), (&json!("nodelist"), &json!([1, 2, 3])));
}

#[test]
fn watch_without_reconnect_exits_with_its_daemon() {
    let service = service("ends");
    let fake = serve(&service);
    let mut watch = watch(&service, "");
    watch.wait_for("the first state", |event| event["event"] == "quorum");

    drop(fake);
    let error = watch.wait_for("an error", |line| line["ok"] == false);
    assert_eq!(error["name"], "CS_ERR_LIBRARY", "{error}");
    assert_eq!(watch.wait(), Some(3));
}
