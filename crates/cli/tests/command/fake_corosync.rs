//! `quorate fake corosync` and its scripts.

mod faults;

use std::path::Path;
use std::process::Command;

use quorate_fixtures::live::wait_until;
use quorate_tests::process::{Running, json_lines};
use serde_json::json;

use crate::support::{assert_no_shm_left, quorate, service};

fn start(arguments: &[&str]) -> Running {
    Running::serving(quorate("fake corosync").args(arguments))
}

fn script(directory: &Path, text: &str) -> String {
    let file = directory.join("script");
    std::fs::write(&file, text).unwrap();
    file.to_str().unwrap().to_owned()
}

fn stop_and_check_shm(fake: &mut Running) {
    fake.terminate();
    fake.wait();
    assert_no_shm_left(fake);
}

fn watch(arguments: &[&str]) -> Command {
    let mut watch = quorate("watch");
    watch.args(["--json"]).args(arguments);
    watch
}

#[test]
fn fake_serves_both_transports_on_abstract_and_file_sockets() {
    let dir = tempfile::tempdir().unwrap();
    for transport in ["shm", "socket"] {
        let service = service(transport);
        let in_directory = ["--socket-dir", dir.path().to_str().unwrap()];
        for place in [&["--service", &service][..], &in_directory] {
            let fake = ["--transport", transport, "--nodes", "5"];
            let mut fake = start(&[&fake, place].concat());
            let output = quorate("status").arg("--json").args(place).output().unwrap();
            assert!(output.status.success(), "{output:?}");
            let status = json_lines(&output).remove(0);
            assert_eq!(status["transport"], transport);
            assert_eq!((&status["total_votes"], &status["quorum"]), (&json!(5), &json!(3)));
            stop_and_check_shm(&mut fake);
        }
    }
}

#[test]
fn script_changes_the_membership_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let script = script(
        dir.path(),
        "wait 100ms\nleave 3\nwait 100ms\npartition 1 / 2\nwait 100ms  # no quorum\nmerge\n\
         wait 100ms\njoin 3\nwait 100ms\ncrash 2\nwait 100ms\njoin 2\nrepeat\n",
    );
    for transport in ["shm", "socket"] {
        let service = service(&format!("script-{transport}"));
        let fake = ["--transport", transport, "--service", &service, "--script", &script];
        let mut fake = start(&fake);
        let mut watch = Running::start(&mut watch(&["--service", &service, "--seconds", "60"]));
        // Skips the initial state, which is `undecided` if a step overtakes it.
        watch.wait_for("quorum", |event| event["event"] == "quorum");
        for nodes in [json!([1, 2]), json!([1]), json!([1, 2]), json!([1, 2, 3]), json!([1, 3])] {
            let what = format!("the members {nodes}");
            let found = watch
                .wait_for(&what, |event| event["event"] == "nodelist" && event["nodes"] == nodes);
            let quorate = watch.wait_for("quorum", |event| event["event"] == "quorum");
            assert_eq!(quorate["quorate"], nodes != json!([1]), "{found}");
        }
        fake.terminate();
        fake.wait();
        drop(watch);
        assert_no_shm_left(&fake);
    }
}

#[test]
fn script_accepts_escapes_in_group_names() {
    let dir = tempfile::tempdir().unwrap();
    let service = service("script-groups");
    let script = script(dir.path(), r"cpg-join 2 5 crmd\x00");
    let _fake = start(&["--service", &service, "--script", &script]);
    wait_until("the group is listed", || {
        quorate("cpg groups -n --service").arg(&service).output().unwrap().stdout == b"crmd\\x00\n"
    });
}

#[test]
fn clients_see_no_state_between_steps_without_a_wait() {
    let dir = tempfile::tempdir().unwrap();
    let service = service("script-atomic");
    let script = script(dir.path(), &("leave 3\njoin 3\n".repeat(300) + "leave 2\nleave 3"));
    let _fake = start(&["--service", &service, "--script", &script]);
    let output = quorate("status --json --timeout 1min --service").arg(&service).output().unwrap();
    assert_eq!(json_lines(&output)[0]["total_votes"], 1, "{output:?}");
}

#[test]
fn signal_ends_a_script_without_a_wait() {
    let dir = tempfile::tempdir().unwrap();
    // The last step would warn that it reaches nobody.
    let script = script(dir.path(), &("leave 3\njoin 3\n".repeat(20_000) + "fault die"));
    let mut command = quorate("fake corosync --nodes 9 --service");
    let mut fake =
        Running::start_with_stderr(command.args([&service("long"), "--script", &script]));
    fake.line().expect("the fake reports that it is serving");
    fake.terminate();
    assert_eq!((fake.stderr_line(), fake.wait()), (None, Some(0)));
}

#[test]
fn script_injects_faults() {
    let dir = tempfile::tempdir().unwrap();
    let service = service("faults");
    let text = "wait 100ms\nfault unknown-notification\nfault flood 50\nrepeat";
    let script = script(dir.path(), text);
    let _fake = start(&["--service", &service, "--script", &script]);
    let mut watch = Running::start(&mut watch(&["--service", &service, "--seconds", "60"]));
    watch.wait_for("an unknown notification", |event| event["event"] == "unknown");
    for _ in 0..100 {
        watch.wait_for("a notification of the flood", |event| event["event"] == "expected_votes");
    }
}

#[test]
fn script_warns_once_of_a_fault_that_reaches_no_client() {
    let dir = tempfile::tempdir().unwrap();
    let text = "fault die\nfault die\nfault congest\nfault 2 flood 1\nwait 10ms\nrepeat";
    let mut command = quorate("fake corosync --service");
    command.args([&service("nobody"), "--script", &script(dir.path(), text)]);
    let mut fake = Running::start_with_stderr(&mut command);
    let expected = [
        "the fault Die reached nobody: node 1 has no connected client",
        "the fault Flood(1) reached nobody: node 2 has no client that is subscribed to votequorum",
    ];
    for warning in expected {
        assert_eq!(fake.stderr_line(), Some(format!("fake corosync: {warning}")));
    }
    fake.terminate();
    assert_eq!(fake.stderr_line(), None);
}

#[test]
fn die_fault_disconnects_clients_and_leaves_no_files() {
    let dir = tempfile::tempdir().unwrap();
    let service = service("dies");
    let script = script(dir.path(), "wait 300ms\nfault die\n");
    let mut fake = start(&["--service", &service, "--script", &script]);
    let output = watch(&["--service", &service, "--seconds", "60"]).output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let refused = json_lines(&output).pop().unwrap();
    assert_eq!(refused["ok"], false, "{refused}");
    // Either the client or the fake removes the files of the dead connection.
    stop_and_check_shm(&mut fake);
}
