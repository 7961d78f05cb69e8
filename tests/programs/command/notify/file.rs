use std::fs;

use quorate_fixtures::live::wait_until;
use tempfile::tempdir;

use super::{Fake, notify};
use crate::command::process::{Running, service};

/// As keepalived takes it: 0 is fine, -254 is a fault with every weight that is not negative.
#[test]
fn a_file_for_keepalived() {
    let (service, dir) = (service("notify-file"), tempdir().unwrap());
    let path = dir.path().join("quorum");
    let holds = |value: &str| {
        wait_until(value, || fs::read_to_string(&path).is_ok_and(|text| text == value));
    };
    let mut notify = notify(&service);
    let notify = notify.arg("--file").arg(&path);
    let mut running = Running::start(notify);
    // There is no corosync, and a file that is missing would be fine for keepalived.
    running.wait_for("the first state", |line| line["quorate"] == "unknown");
    holds("-254\n");
    let fake = Fake::start(&service);
    holds("0\n");
    fake.cluster.partition(&[vec![1], vec![2, 3]]).unwrap();
    holds("-254\n");
    fake.cluster.merge();
    holds("0\n");
    drop(fake);
    holds("-254\n");
    let _fake = Fake::start(&service);
    holds("0\n");
    drop(running);
    assert_eq!(fs::read_to_string(&path).unwrap(), "-254\n");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "only the file is left");
}

#[test]
fn a_file_that_cannot_be_written() {
    let output = notify("notify-nowhere").args(["--file", "/nonexistent/quorum"]).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("cannot write /nonexistent/quorum"));
    assert!(output.stderr.is_empty(), "{output:?}");
}
