use std::process::Stdio;

use serde_json::{Value, json};

use super::{Fake, confd, run_with};
use crate::command::process::{Running, complaint, json_lines};

#[test]
fn one_order_per_process() {
    let fake = Fake::start("--inject be-none=17");
    let give = |order: &str| {
        let output = fake.confd(order).arg("--json").output().unwrap();
        (output.status.code().unwrap(), json_lines(&output).remove(0))
    };
    let ok = |order| (0, json!({ "order": order, "ok": true }));
    assert_eq!(give("be-primary node1"), ok("be-primary"));
    let status = json!({ "order": "status", "ok": true, "state": "primary", "nodes": [] });
    assert_eq!(give("status"), (0, status));
    assert_eq!(give("secondary-dead x"), ok("secondary-dead"));
    let (code, mut refused) = give("be-none");
    let text = refused.as_object_mut().unwrap().remove("error").unwrap();
    assert!(text.as_str().unwrap().contains("start phase 0"), "{text}");
    let expected = json!({
        "order": "be-none", "ok": false, "code": 17, "name": "CONFD_ERR_BADSTATE", "kind": "Refused",
    });
    assert_eq!((code, refused), (1, expected));
    let (code, refused) = give("be-secondary node1 node0 10.0.0.1");
    assert_eq!((code, &refused["code"]), (1, &json!(25)), "{refused}");
    assert_eq!(refused["name"], "CONFD_ERR_HA_CONNECT");
}

#[test]
fn text_for_people() {
    let fake = Fake::start("--peer node0=10.0.0.1");
    let give = |order: &str| {
        let output = fake.confd(order).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    assert_eq!(give("be-secondary node1 node0 10.0.0.1"), (Some(0), String::new()));
    assert_eq!(give("status"), (Some(0), "secondary\n  node0 at 10.0.0.1\n".into()));
}

#[test]
fn a_status_says_what_it_takes() {
    let fake = Fake::start("");
    let output = fake.confd("status --json").output().unwrap();
    let text = complaint(&output);
    assert!(text.contains("takes the daemon's HA socket") && text.contains("token"), "{text}");
    assert_eq!(json_lines(&output)[0]["ok"], true);
    assert_eq!(complaint(&fake.confd("be-none").output().unwrap()), "");
}

#[test]
fn many_orders_on_one_connection() {
    let fake = Fake::start("--peer node0=10.0.0.1");
    let orders = "status\n\nbe-secondary node1 node0 10.0.0.1\nstatus\nbe-relay\nstatus\n\
                  be-secondary node1 node0 10.0.0.1 --no-wait\nbe-none\nnonsense\nbe-secondary\n";
    let output = run_with(&mut fake.confd("run -"), orders);
    assert_eq!((output.status.code(), complaint(&output)), (Some(1), ""));
    let lines = json_lines(&output);
    let node0 = json!([{ "id": "node0", "addr": "10.0.0.1" }]);
    let ok = |order: &str| json!({ "order": order, "ok": true });
    let status = |state: &str, nodes: Value| json!({ "order": "status", "ok": true, "state": state, "nodes": nodes });
    let expected = [
        status("none", json!([])),
        ok("be-secondary"),
        status("secondary", node0.clone()),
        ok("be-relay"),
        status("relay", node0),
        ok("be-secondary"),
        ok("be-none"),
    ];
    assert_eq!(lines[..7], expected);
    let wrong = |order: &str, why: &str| json!({ "order": order, "ok": false, "code": null, "name": null, "kind": "InvalidInput", "error": why });
    let missing = "the following required arguments were not provided: <ID> <PRIMARY> <ADDRESS>";
    let expected =
        [wrong("nonsense", "unrecognized subcommand 'nonsense'"), wrong("be-secondary", missing)];
    assert_eq!(lines[7..], expected);
}

/// The daemon starts after the command, and restarts while the command waits for its next line.
#[test]
fn orders_from_standard_input_survive_a_restart() {
    let address = Fake::start("").address.clone();
    let mut command = confd("run --reconnect -");
    command.args(["--addr", &address]).stdin(Stdio::piped());
    let mut orders = Running::start_with_complaints(&mut command);
    let complaint = orders.complaint().expect("it says that it waits");
    assert!(complaint.ends_with("; waiting for it"), "{complaint}");
    let fake = Fake::at(&address, "");
    let mut give = |order: &str| -> Value {
        orders.tell(order);
        serde_json::from_str(&orders.line().unwrap()).unwrap()
    };
    assert_eq!(give("be-primary n1")["ok"], true);
    drop(fake);
    let _fake = Fake::at(&address, "");
    let status = give("status");
    assert_eq!(status["state"], "none", "{status}");
    assert_eq!(orders.wait(), Some(0));
}
