//! `quorate qdevice`: a device that keeps running, and the extra information of devices.

use std::fs;
use std::process::Command;
use std::time::Duration;

use quorate_fixtures::corosync::engine::{self, Device};
use quorate_fixtures::live::{Config, QbIpcType, Signal, available, wait_until};
use quorate_tests::fake::{self, Fake};
use quorate_tests::live::{Node, skip_unless};
use quorate_tests::process::{Running, json_lines, stdout};
use quorate_tests::root;
use serde_json::{Value, json};
use tempfile::tempdir;

use crate::support::{Mark, quorate, service};

/// Starts a fake with a device timeout of 3 s, so the device polls every second.
fn cluster(service: &str) -> Running {
    let device = ["--device-votes", "1", "--device-timeout", "3s"];
    Running::serving(quorate("fake corosync").args(["--service", service]).args(device))
}

fn device(service: &str) -> Command {
    let mut device = quorate("qdevice run Example --json");
    device.args(["--service", service]);
    device
}

fn wait_for_vote(device: &mut Running, vote: &str) -> Value {
    device.wait_for(vote, |line| line["event"] == "vote" && line["vote"] == vote)
}

fn status(service: &str) -> Value {
    let output = quorate("status --json").args(["--service", service]).output().unwrap();
    json_lines(&output).remove(0)
}

#[test]
fn vote_follows_the_exit_status_of_a_command() {
    let service = service("device-command");
    let dir = tempdir().unwrap();
    let _cluster = cluster(&service);
    let file = dir.path().join("file");
    let script = r#"echo "looking"; cat "$FILE"; echo"#;
    let mut device = device(&service);
    let device = device.env("FILE", &file).args(["--exec-timeout", "60"]);
    let device = device.args(["--exec", "sh", "-ec", script]);
    let mut device = Running::start(device);
    let no = wait_for_vote(&mut device, "no");
    assert_eq!(no["reason"], "sh: exit status: 1");
    assert!(no["output"].as_str().unwrap().ends_with("No such file or directory"), "{no}");
    fs::write(&file, "all is well").unwrap();
    let yes = wait_for_vote(&mut device, "yes");
    let expected = json!({
        "event": "vote", "vote": "yes", "reason": "sh: success", "output": "all is well",
    });
    assert_eq!(yes, expected);
    wait_until("the vote counts", || status(&service)["qdevice_counted_votes"] == 1);
    fs::remove_file(&file).unwrap();
    wait_for_vote(&mut device, "no");
    wait_until("the vote no longer counts", || status(&service)["qdevice_counted_votes"] == 0);
    device.signal(Signal::TERM);
    assert_eq!(device.wait(), Some(0));
    assert_eq!(status(&service)["qdevice_name"], Value::Null, "the device has unregistered");
}

#[test]
fn check_that_dies_of_sigsys_is_reported_although_the_vote_was_no() {
    let service = service("device-sigsys");
    let _cluster = cluster(&service);
    for (end, status) in [
        ("kill -s SYS $$", "(SIGSYS)"),
        ("sh -c 'kill -s SYS $$' || exit", "a shell's status for SIGSYS"),
    ] {
        let dir = tempdir().unwrap();
        let script = format!("ulimit -c 0; mkdir has-run && exit 1; {end}");
        let mut device = device(&service);
        device.current_dir(&dir).args(["--exec-timeout", "60", "--exec", "sh", "-c", &script]);
        let mut device = Running::start(&mut device);
        assert_eq!(wait_for_vote(&mut device, "no")["reason"], "sh: exit status: 1");
        let killed = wait_for_vote(&mut device, "no");
        let reason = killed["reason"].as_str().unwrap();
        assert!(reason.contains(status) && reason.contains("SystemCallFilter="), "{reason}");
        assert!(reason.contains("a possible cause is"), "{reason}");
        device.signal(Signal::TERM);
        assert_eq!(device.wait(), Some(0));
    }
}

#[test]
fn check_that_outlasts_the_vote_is_warned_of() {
    let service = service("device-late");
    let _cluster = cluster(&service);
    let dir = tempdir().unwrap();
    let script = "mkdir has-run || sleep 600";
    let mut device = device(&service);
    device.current_dir(&dir).args(["--exec-timeout", "600", "--exec", "sh", "-c", script]);
    let mut device = Running::start_with_stderr(&mut device);
    wait_for_vote(&mut device, "yes");
    let warning = device.stderr_line().unwrap();
    assert!(warning.starts_with("quorate: warning: the check has outlasted"), "{warning}");
    wait_until("the vote has expired", || status(&service)["qdevice_counted_votes"] == 0);
}

#[test]
fn vote_follows_the_existence_of_a_file() {
    let service = service("device-file");
    let dir = tempdir().unwrap();
    let _cluster = cluster(&service);
    let file = dir.path().join("file");
    let mut device = Running::start(device(&service).arg("--file").arg(&file));
    wait_for_vote(&mut device, "no");
    fs::write(&file, "").unwrap();
    assert_eq!(wait_for_vote(&mut device, "yes")["reason"], format!("{} exists", file.display()));
}

#[test]
#[ignore = "slow"]
fn hung_command_votes_no_and_is_killed() {
    let service = service("device-hangs");
    let _cluster = cluster(&service);
    for signal in [Signal::INT, Signal::KILL] {
        let mark = Mark::new("device-hangs");
        let dir = tempdir().unwrap();
        let log = dir.path().join("log");
        let mut device = device(&service);
        let hangs = ["--exec", "sh", "-c", r#"sleep 600 & echo $! >>"$0"; sleep 600"#];
        let mut device = Running::start(mark.put_on(&mut device).args(hangs).arg(&log));
        assert_eq!(wait_for_vote(&mut device, "no")["reason"], "sh: timed out");
        let mut started = String::new();
        wait_until("the command runs again", || {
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

/// The device has corosync-qdevice's name, which alone is no reason to ask.
#[test]
fn vote_lasts_through_a_restart_or_a_crash_of_the_unit() {
    let unit =
        fs::read_to_string(root().join("packaging/systemd/quorate-qdevice.service")).unwrap();
    assert!(unit.contains("\nRestartKillSignal=SIGUSR2\n"));
    let service = service("device-restarts");
    let mut fake = quorate("fake corosync --device-votes 1 --device-timeout 10min --service");
    let _fake = Running::serving(fake.arg(&service));
    let counted_votes = || status(&service)["qdevice_counted_votes"].clone();
    for (signal, exit, votes) in
        [(Signal::USR2, Some(0), 1), (Signal::KILL, None, 1), (Signal::TERM, Some(0), 0)]
    {
        let mut device = quorate("qdevice run Qdevice --json --file / --service");
        let mut device = Running::start(device.arg(&service));
        wait_for_vote(&mut device, "yes");
        wait_until("the vote counts", || counted_votes() == 1);
        device.signal(signal);
        assert_eq!(device.wait(), exit);
        assert_eq!(counted_votes(), votes, "{signal:?}");
    }
}

/// Corosync 3.0.3 cannot list its clients, and the processes of a fake cannot be searched.
#[test]
fn device_that_corosync_qdevice_may_hold_stays_registered_at_the_exit() {
    for (name, left) in [("Qdevice", json!("Qdevice")), ("Example", Value::Null)] {
        let config = engine::Config::new([1, 2, 3]).device(Device::new().votes(1));
        let fake = Fake::start(fake::builder(config.version(engine::Version::V3_0_3)));
        let mut device = quorate(&format!("qdevice run {name} --json --file / --service"));
        let mut device = Running::start(device.arg(fake.service()));
        wait_for_vote(&mut device, "yes");
        device.signal(Signal::TERM);
        assert_eq!(device.wait(), Some(0));
        assert_eq!(status(fake.service())["qdevice_name"], left);
    }
}

#[test]
fn device_waits_for_corosync_to_start() {
    let service = service("device-waits");
    let mut device = Running::start_with_stderr(device(&service).args(["--file", "/"]));
    assert!(device.stderr_line().unwrap().ends_with("; waiting for it"));
    let cluster = cluster(&service);
    wait_for_vote(&mut device, "yes");
    drop(cluster);
    device.stderr_line().expect("the device reports the lost connection");
    assert!(device.stderr_line().unwrap().ends_with("; waiting for it"));
    device.signal(Signal::TERM);
    assert_eq!(device.wait(), Some(0));
}

#[test]
#[ignore = "slow"]
fn deferred_registration_outlasts_the_timeout_and_one_signal_but_not_two() {
    for (words, signal) in [
        ("qdevice register Example --yes", Signal::TERM),
        ("qdevice run Example --file /", Signal::TERM),
        ("qdevice run Example --file /", Signal::USR2),
    ] {
        for signals_twice in [false, true] {
            let config = engine::Config::new([1, 2, 3]).device(Device::new().votes(1));
            let fake = Fake::start(fake::builder(config.token_timeout(Duration::from_secs(600))));
            fake.pause(3).unwrap();
            let mut command = quorate(words);
            command.args(["--timeout", "2", "--service", fake.service()]);
            let mut command = Running::start_with_stderr(&mut command);
            wait_until("the command connects", || fake.clients() > 0);
            // Lets the timeout pass.
            std::thread::sleep(Duration::from_secs(2));
            command.signal(signal);
            let mut lines = std::iter::from_fn(|| command.stderr_line());
            let notice = lines.find(|line| !line.contains("each membership change")).unwrap();
            assert!(notice.ends_with("a second signal ends the wait"), "{notice}");
            if signals_twice {
                command.terminate();
                assert_eq!(command.wait(), Some(1));
            } else {
                fake.resume(3).unwrap();
                assert_eq!(command.wait(), Some(0));
            }
        }
    }
}

/// The node has one vote of two, so it is quorate exactly when its device votes yes.
#[test]
fn device_restores_quorum_after_every_outage_of_corosync() {
    skip_unless!(available(&["corosync", "corosync-quorumtool"]));
    let dir = tempdir().unwrap();
    let file = dir.path().join("file");
    let node = Node::start(&Config::single(QbIpcType::Shm).qdevice(3_000, 10_000));
    let start = |words: &str| node.namespace().run(|| Running::start(&mut quorate(words)));
    let mut notify = start("notify --json --exec true");
    let mut wait_for = |quorate: &str| notify.wait_for(quorate, |line| line["quorate"] == quorate);
    assert_eq!(wait_for("no")["reason"], "start");

    let mut device = start(&format!("qdevice run Example --json --file {}", file.display()));
    fs::write(&file, "").unwrap();
    let yes = wait_for("yes");
    assert_eq!([&yes["reason"], &yes["node_name"]], ["quorum", "n1"]);
    assert_eq!(node.fields("corosync-quorumtool", &["-s"])["Quorate"], "Yes");
    fs::remove_file(&file).unwrap();
    wait_for("no");
    fs::write(&file, "").unwrap();
    wait_for("yes");

    for signal in [Signal::TERM, Signal::KILL] {
        node.end(signal);
        assert_eq!(wait_for("unknown")["reason"], "lost");
        node.restart();
        wait_for("yes");
    }
    node.signal(Signal::STOP);
    assert_eq!(wait_for("unknown")["reason"], "silent");
    node.signal(Signal::CONT);
    wait_for("yes");

    device.terminate();
    assert_eq!(device.wait(), Some(0));
    wait_for("no");
    let status = node.tool("corosync-quorumtool", &["-s"]);
    assert!(!status.contains("Example"), "the device is still registered: {status}");
}

#[test]
#[ignore = "slow"]
fn device_and_corosync_follow_a_reloaded_timeout() {
    skip_unless!(available(&["corosync", "corosync-quorumtool"]));
    let dir = tempdir().unwrap();
    let log = dir.path().join("log");
    let node = Node::start(&Config::single(QbIpcType::Shm).qdevice(900_000, 10_000));
    let run = |words: &str| node.namespace().run(|| quorate(words).output().unwrap());
    let is_quorate = || json_lines(&run("status --json"))[0]["quorate"] == true;
    let checks = || fs::read(&log).unwrap_or_default().len();
    let mut device = quorate("qdevice run Example --exec sh -c");
    device.arg(r#"echo >>"$0""#).arg(&log);
    let mut device = node.namespace().run(|| Running::start(&mut device));
    wait_until("the vote counts", is_quorate);

    node.edit_config("timeout: 900000", "timeout: 150");
    let dry_run = run("reload --dry-run --json");
    assert!(
        stdout(&dry_run).contains("corosync-qdevice reads quorum.device.timeout"),
        "{dry_run:?}"
    );
    assert!(run("reload --yes").status.success());
    // At the previous pace, neither wait would end in time.
    wait_until("the device votes more often", || checks() > 50);
    device.signal(Signal::KILL);
    device.wait();
    wait_until("the vote expires", || !is_quorate());
}

#[test]
fn extra_information_is_shown_without_loss() {
    let service = service("device-info");
    let mut fake = quorate("fake corosync --head --device-votes 1 --device-timeout 10min");
    let _fake = Running::serving(fake.args(["--service", &service]));
    let run = |words: &str, arguments: &[&str]| {
        let output = quorate(words).args(["--service", &service]).args(arguments).output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
        output
    };
    let text = |words| stdout(&run(words, &[])).to_owned();
    let json = |words| json_lines(&run(words, &["--json"])).remove(0);
    let set = |arguments: &[&str]| {
        let output = run("qdevice --corosync-3 set-extra-info --json", arguments);
        assert_eq!(json_lines(&output), [json!({ "ok": true })]);
    };
    assert!(
        quorate("qdevice register Example --yes --service")
            .arg(&service)
            .output()
            .unwrap()
            .status
            .success()
    );
    let mut watch = Running::start(quorate("watch --json --seconds 60 --service").arg(&service));
    watch.wait_for("the first state", |event| event["event"] == "quorum");

    for (arguments, printed, info, hex) in [
        (&["voting"][..], "\"voting\"", json!("voting"), "766f74696e67"),
        (&["a \"b\" é"], r#""a \"b\" é""#, json!("a \"b\" é"), "612022622220c3a9"),
        (&["--hex", "00ff"], "0x00ff", json!(null), "00ff"),
        // A lossy conversion to UTF-8 would print these two alike.
        (&["--hex", "efbfbd"], "\"\u{fffd}\"", json!("\u{fffd}"), "efbfbd"),
        (&["--hex", "ff"], "0xff", json!(null), "ff"),
    ] {
        set(arguments);
        let get = "qdevice --corosync-3 get-extra-info 1";
        assert_eq!(json(get), json!({ "ok": true, "node": 1, "info": info, "info_hex": hex }));
        assert_eq!(text(get), format!("{printed}\n"));

        let expected = json!([{ "node": 1, "info": info, "info_hex": hex }]);
        assert_eq!(json("status --corosync-3")["extra_info"], expected);
        let status = text("status --corosync-3");
        assert!(status.ends_with(&format!("---\n         1 {printed}\n")), "{status}");

        let event = watch.wait_for("the new information", |event| {
            event["event"] == "qdevice_extra_info" && event["info_hex"] == hex
        });
        assert_eq!((&event["node"], &event["info"]), (&json!(1), &info));
    }

    // Without `--corosync-3`, the information is not requested.
    assert_eq!(json("status")["extra_info"], Value::Null);
    assert!(!text("status").contains("Extra information"));
    set(&[""]);
    assert_eq!(json("status --corosync-3")["extra_info"], json!([]));
}
