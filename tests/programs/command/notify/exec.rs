use std::time::Duration;

use quorate_fixtures::corosync::engine::{Config, Device};
use quorate_fixtures::live::{Signal, wait_until};
use serde_json::json;
use tempfile::tempdir;

use super::{Fake, lines, notify, wait_for, with_enough_time};
use crate::command::mark::Mark;
use crate::command::process::{Running, quorate, service};

/// What a script sees of each change.
#[test]
fn each_change_is_in_the_environment() {
    let (service, dir) = (service("notify-changes"), tempdir().unwrap());
    let log = dir.path().join("log");
    let script = r#"echo "$QUORATE $REASON, $NODE_ID=$NODE_NAME, $MEMBERS=$MEMBER_NAMES, ${RING_ID%.*}" \
        >>"$LOG""#;
    let mut fake = Fake::start(&service);
    let mut notify = notify(&service);
    let notify = notify.env("LOG", &log).args(["--exec", "sh", "-c", script]);
    let mut notify = Running::start(notify);
    let first = wait_for(&mut notify, "yes", "start");
    assert_eq!((&first["node_id"], &first["node_name"]), (&json!(1), &json!("n1")));
    assert_eq!(first["members"], json!([1, 2, 3]));
    first["ring_id"].as_str().unwrap().parse::<votequorum::RingId>().unwrap();
    fake.cluster.leave(3).unwrap();
    wait_for(&mut notify, "yes", "membership");
    fake.cluster.partition(&[vec![1], vec![2]]).unwrap();
    wait_for(&mut notify, "no", "quorum");
    fake.cluster.merge();
    wait_for(&mut notify, "yes", "quorum");
    drop(fake);
    let lost = wait_for(&mut notify, "unknown", "lost");
    assert_eq!((&lost["members"], &lost["node_id"]), (&json!(null), &json!(1)));
    fake = Fake::start(&service);
    wait_for(&mut notify, "yes", "quorum");
    let expected = [
        "yes start, 1=n1, 1 2 3=n1 n2 n3, 1",
        "yes membership, 1=n1, 1 2=n1 n2, 1",
        "no quorum, 1=n1, 1=n1, 1",
        "yes quorum, 1=n1, 1 2=n1 n2, 1",
        "unknown lost, 1=n1, =, ",
        "yes quorum, 1=n1, 1 2 3=n1 n2 n3, 1",
    ];
    wait_until("the command has run for the last change", || lines(&log).len() == expected.len());
    assert_eq!(lines(&log), expected);
    drop(fake);
}

/// The latest state wins, however many there are while the command runs, and no two commands run at once.
#[test]
fn a_thousand_quick_changes() {
    let (service, dir) = (service("notify-flood"), tempdir().unwrap());
    let (mark, log) = (Mark::new("flood"), dir.path().join("log"));
    let script = r#"mkdir "$LOG.lock" || echo "two at once" >>"$LOG"
        echo "$QUORATE $MEMBERS, $RING_ID" >>"$LOG"
        rmdir "$LOG.lock""#;
    let fake = Fake::start(&service);
    let mut notify = notify(&service);
    let notify = mark.put_on(&mut notify).env("LOG", &log).args(["--exec", "sh", "-c", script]);
    let mut notify = Running::start(notify);
    wait_for(&mut notify, "yes", "start");
    for _ in 0..500 {
        fake.cluster.partition(&[vec![1], vec![2, 3]]).unwrap();
        fake.cluster.merge();
    }
    fake.cluster.leave(3).unwrap();
    let (ring, _) = fake.cluster.membership().unwrap();
    assert!(ring.seq > 4 * 1000, "{ring}");
    let expected = format!("yes 1 2, {ring}");
    wait_until("the last state has come", || lines(&log).last() == Some(&expected));
    drop(notify);
    mark.wait_until_gone();
    let lines = lines(&log);
    assert!(!lines.contains(&"two at once".to_owned()), "{lines:?}");
    assert_eq!(lines.last(), Some(&expected), "nothing comes after the last state");
    println!("{} commands for 1001 changes", lines.len());
}

/// A node that was stopped while others went on without it may never be told that it had lost its quorum.
#[test]
fn memberships_that_were_missed() {
    let service = service("notify-missed");
    let fake = Fake::start(&service);
    let mut notify = Running::start(notify(&service).args(["--exec", "true"]));
    wait_for(&mut notify, "yes", "start");
    fake.cluster.pause(1).unwrap();
    fake.cluster.leave(3).unwrap();
    fake.cluster.join(3).unwrap();
    fake.cluster.resume(1).unwrap();
    wait_for(&mut notify, "yes", "missed");
}

/// While it waits for its quorum device, a corosync in a new partition reports the quorum it had before.
#[test]
fn a_quorum_that_is_not_decided() {
    let service = service("notify-undecided");
    let long = Duration::from_secs(600);
    let device = Device::new().votes(1).timeout(long).sync_timeout(long);
    let fake = Fake::with(&service, Config::new([1, 2, 3]).device(device));
    let call = |words: &str| {
        let output = quorate(words).args(["--service", &service]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    call("qdevice register Example");
    call("qdevice poll Example yes");
    let mut notify = notify(&service);
    let notify = notify.args(["--max-undecided", "500ms", "--exec", "true"]);
    let mut notify = Running::start(notify);
    wait_for(&mut notify, "yes", "start");
    fake.cluster.partition(&[vec![1, 2], vec![3]]).unwrap();
    wait_for(&mut notify, "unknown", "undecided");
    call("qdevice poll Example no");
    wait_for(&mut notify, "no", "quorum");
}

/// It ignores that it is terminated, and has started something that goes on without it.
const HANGS: &str =
    r#"trap "" TERM; sleep 600 & echo "$MEMBERS" >>"$LOG"; while :; do sleep 600; done"#;

#[test]
fn a_command_that_hangs_is_ended_with_all_it_has_started() {
    with_enough_time(|limit| {
        let (service, dir) = (service(&format!("notify-hangs-{limit}")), tempdir().unwrap());
        let (mark, log) = (Mark::new("hangs"), dir.path().join("log"));
        let fake = Fake::start(&service);
        let mut notify = notify(&service);
        let notify = mark.put_on(&mut notify).env("LOG", &log);
        let mut notify =
            Running::start(notify.args(["--exec-timeout", limit, "--exec", "sh", "-c", HANGS]));
        let mut times_out = || {
            let failed = notify.wait_for("the timeout", |line| line["event"] == "failed");
            assert_eq!(failed["problem"], "timed out");
            wait_until("only notify is left", || mark.count() == 1);
        };
        times_out();
        fake.cluster.leave(3).unwrap();
        times_out();
        lines(&log) == ["1 2 3", "1 2"]
    });
}

/// Whichever way notify ends, its command ends too.
#[test]
fn no_command_outlives_notify() {
    let (service, dir) = (service("notify-ends"), tempdir().unwrap());
    let _fake = Fake::start(&service);
    for signal in [Signal::INT, Signal::TERM, Signal::KILL] {
        let log = dir.path().join(format!("{signal:?}"));
        let mark = Mark::new("ends");
        let mut notify = notify(&service);
        let notify = mark.put_on(&mut notify).env("LOG", &log).args(["--exec", "sh", "-c", HANGS]);
        let mut notify = Running::start(notify);
        wait_until("the command runs", || !lines(&log).is_empty());
        notify.signal(signal);
        assert_eq!(notify.wait(), (signal != Signal::KILL).then_some(0));
        mark.wait_until_gone();
    }
}

#[test]
fn a_command_that_fails_is_reported_and_run_again() {
    let service = service("notify-fails");
    let fake = Fake::start(&service);
    for (command, problem) in [
        (&["sh", "-c", "exit 7"][..], "exit status: 7"),
        (&["/nonexistent"], "cannot be run: No such file or directory (os error 2)"),
    ] {
        let mut notify = Running::start(notify(&service).arg("--exec").args(command));
        let expected = json!({ "event": "failed", "command": command[0], "problem": problem });
        notify.wait_for("its failure", |line| *line == expected);
        fake.cluster.leave(3).unwrap();
        notify.wait_for("its next failure", |line| *line == expected);
        fake.cluster.join(3).unwrap();
    }
}
