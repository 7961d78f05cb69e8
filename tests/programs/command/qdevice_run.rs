//! `quorate qdevice run`, on a fake cluster.

use std::fs;
use std::process::Command;

use quorate_fixtures::live::{Signal, wait_until};
use serde_json::{Value, json};
use tempfile::tempdir;

use crate::command::mark::Mark;
use crate::command::process::{Running, complaint, json_lines, quorate, service};

/// A cluster whose device timeout is 3 s: the device votes every second, and its command has as long.
fn cluster(service: &str) -> Running {
    let device = ["--device-votes", "1", "--device-timeout", "3s"];
    Running::serving(quorate("fake corosync").args(["--service", service]).args(device))
}

fn device(service: &str) -> Command {
    let mut device = quorate("qdevice run Example --json");
    device.args(["--service", service]);
    device
}

fn wait_for(device: &mut Running, vote: &str) -> Value {
    device.wait_for(vote, |line| line["event"] == "vote" && line["vote"] == vote)
}

fn status(service: &str) -> Value {
    let output = quorate("status --json").args(["--service", service]).output().unwrap();
    json_lines(&output).remove(0)
}

#[test]
fn votes_by_a_command() {
    let (service, dir) = (service("device-command"), tempdir().unwrap());
    let (_cluster, file) = (cluster(&service), dir.path().join("file"));
    let script = r#"echo "looking"; cat "$FILE"; echo"#;
    let mut device = device(&service);
    let device = device.env("FILE", &file).args(["--exec-timeout", "60"]);
    let device = device.args(["--exec", "sh", "-ec", script]);
    let mut device = Running::start(device);
    let no = wait_for(&mut device, "no");
    assert_eq!(no["reason"], "sh: exit status: 1");
    assert!(no["output"].as_str().unwrap().ends_with("No such file or directory"), "{no}");
    fs::write(&file, "all is well").unwrap();
    let yes = wait_for(&mut device, "yes");
    let expected = json!({
        "event": "vote", "vote": "yes", "reason": "sh: success", "output": "all is well",
    });
    assert_eq!(yes, expected);
    wait_until("the vote counts", || status(&service)["qdevice_counted_votes"] == 1);
    fs::remove_file(&file).unwrap();
    wait_for(&mut device, "no");
    wait_until("it does not any more", || status(&service)["qdevice_counted_votes"] == 0);
    device.signal(Signal::TERM);
    assert_eq!(device.wait(), Some(0));
    assert_eq!(status(&service)["qdevice_name"], Value::Null, "it has unregistered");
}

#[test]
fn votes_by_a_file() {
    let (service, dir) = (service("device-file"), tempdir().unwrap());
    let (_cluster, file) = (cluster(&service), dir.path().join("file"));
    let mut device = Running::start(device(&service).arg("--file").arg(&file));
    wait_for(&mut device, "no");
    fs::write(&file, "").unwrap();
    assert_eq!(wait_for(&mut device, "yes")["reason"], format!("{} exists", file.display()));
}

/// It votes no, and nothing of the command is left: neither then nor when the device ends.
#[test]
fn a_command_that_hangs() {
    let service = service("device-hangs");
    let _cluster = cluster(&service);
    for signal in [Signal::INT, Signal::KILL] {
        let (mark, dir) = (Mark::new("device-hangs"), tempdir().unwrap());
        let log = dir.path().join("log");
        let mut device = device(&service);
        let hangs = ["--exec", "sh", "-c", r#"sleep 600 & echo $! >>"$0"; sleep 600"#];
        let mut device = Running::start(mark.put_on(&mut device).args(hangs).arg(&log));
        assert_eq!(wait_for(&mut device, "no")["reason"], "sh: timed out");
        let mut started = String::new();
        wait_until("it is run again", || {
            started = fs::read_to_string(&log).unwrap_or_default();
            started.lines().count() > 1
        });
        // The command line of a zombie is empty.
        let first = format!("/proc/{}/cmdline", started.lines().next().unwrap());
        wait_until("the first run is gone", || fs::read(&first).unwrap_or_default().is_empty());
        device.signal(signal);
        device.wait();
        mark.wait_until_gone();
    }
}

#[test]
fn a_corosync_without_a_device_in_its_configuration() {
    let service = service("device-none");
    let _cluster = Running::serving(quorate("fake corosync").args(["--service", &service]));
    let device = ["--service", &service, "--file", "/"];
    let output = quorate("qdevice run Example").args(device).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(complaint(&output).contains("  device {\n    model: net\n    votes: 1\n  }\n"));
}

#[test]
fn a_device_of_another_name() {
    let service = service("device-other");
    let _cluster = cluster(&service);
    let other = quorate("qdevice register Other").args(["--service", &service]).output().unwrap();
    assert!(other.status.success(), "{other:?}");
    let output = device(&service).args(["--file", "/"]).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert_eq!(json_lines(&output)[0]["name"], "CS_ERR_EXIST");
}

#[test]
fn a_corosync_that_does_not_run_is_waited_for() {
    let service = service("device-waits");
    let mut device = Running::start_with_complaints(device(&service).args(["--file", "/"]));
    assert!(device.complaint().unwrap().ends_with("; waiting for it"));
    let cluster = cluster(&service);
    wait_for(&mut device, "yes");
    drop(cluster);
    device.complaint().expect("it says that the connection was lost");
    assert!(device.complaint().unwrap().ends_with("; waiting for it"));
    device.signal(Signal::TERM);
    assert_eq!(device.wait(), Some(0));
}
