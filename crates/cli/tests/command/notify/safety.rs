//! Actions do not depend on the output being read, on the signal, or on the hook's process group.

use std::fs;
use std::io::Write;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;

use quorate_fixtures::live::{Signal, wait_until};
use quorate_tests::process::{Running, with_default_sighup};
use tempfile::tempdir;

use super::{lines, notify, wait_for, with_enough_time};
use crate::support::{Mark, quorate, service, start_fake};

/// Starts a process whose standard output and error are full. Returns their reading end too.
fn with_full_output(command: &mut Command) -> (Running, UnixStream) {
    let (mut writer, reader) = UnixStream::pair().unwrap();
    writer.set_nonblocking(true).unwrap();
    while writer.write(b"x").is_ok() {}
    writer.set_nonblocking(false).unwrap();
    let writer = OwnedFd::from(writer);
    (Running::redirected(command.stdout(writer.try_clone().unwrap()).stderr(writer)), reader)
}

fn wait_for_line(path: &Path, line: &str) {
    wait_until(line, || lines(path) == [line]);
}

#[test]
fn actions_run_while_output_is_full_or_closed() {
    for is_closed in [false, true] {
        let service = service(&format!("unread-{is_closed}"));
        let dir = tempdir().unwrap();
        let file = dir.path().join("file");
        let log = dir.path().join("log");
        let fake = start_fake(&service);
        let hook =
            r#"set -e; echo noise; head -c 200000 /dev/zero >&2; echo "$QUORATE" >"$0"; exit 1"#;
        let mut running = [
            with_full_output(notify(&service).arg("--file").arg(&file)),
            with_full_output(notify(&service).args(["--exec", "sh", "-c", hook]).arg(&log)),
        ]
        .map(|(process, reader)| (process, (!is_closed).then_some(reader)));
        wait_for_line(&file, "0");
        wait_for_line(&log, "yes");
        fake.partition(&[vec![1], vec![2, 3]]).unwrap();
        wait_for_line(&file, "-254");
        wait_for_line(&log, "no");
        running.iter().for_each(|(process, _)| process.terminate());
        running.iter_mut().for_each(|(process, _)| assert_eq!(process.wait(), Some(0)));
        assert_eq!(lines(&log), ["unknown"]);
    }
}

#[test]
fn a_device_votes_and_the_exporter_reports_with_full_output() {
    let service = service("unread-others");
    let dir = tempdir().unwrap();
    let path = dir.path().join("a.prom");
    let fake = Running::serving(quorate("fake corosync --device-votes 1 --service").arg(&service));
    let _device = with_full_output(quorate("qdevice run D --file / --service").arg(&service));
    let mut exporter = quorate("exporter --listen 127.0.0.1:0 --interval 100ms --textfile");
    let _exporter = with_full_output(exporter.arg(&path).args(["--service", &service]));
    let reports =
        |end: &str| wait_until(end, || lines(&path).iter().any(|line| line.ends_with(end)));
    reports(r#"node="n1",state="voting"} 1"#);
    drop(fake);
    reports("quorate_up 0");
}

#[test]
fn every_fatal_signal_withdraws_the_reported_quorum() {
    let service = service("signals");
    let dir = tempdir().unwrap();
    let file = dir.path().join("file");
    let metrics = dir.path().join("a.prom");
    let _fake = start_fake(&service);
    let start = |command: &mut Command| {
        Running::start(with_default_sighup(command.get_program()).args(command.get_args()))
    };
    for signal in [Signal::HUP, Signal::QUIT, Signal::USR1, Signal::KILL] {
        let processes = [
            start(notify(&service).arg("--file").arg(&file)),
            start(quorate("exporter --textfile").arg(&metrics).args(["--service", &service])),
        ];
        wait_for_line(&file, "0");
        wait_until("the metrics are written", || metrics.exists());
        for mut process in processes {
            process.signal(signal);
            assert_eq!(process.wait(), (signal != Signal::KILL).then_some(0));
        }
        wait_for_line(&file, "-254");
        wait_until("the metrics are removed", || !metrics.exists());
    }
}

/// Creates the file `$0`, and hangs.
const INNER: &str = r#"sh -c ': >"$0"; exec sleep 600' "$0""#;

/// Hooks that hang after they have moved [`INNER`] out of their process group or session.
fn escaping_hooks() -> [String; 6] {
    [
        format!("exec timeout 600 {INNER}"),
        format!("exec setsid {INNER}"),
        format!("timeout 600 {INNER}; :"),
        format!("setsid {INNER}; :"),
        format!("(timeout 600 {INNER} &); sleep 600"),
        format!("trap '' TERM; setsid {INNER} & trap - TERM; sleep 600"),
    ]
}

#[test]
fn a_timeout_reaches_processes_outside_the_group() {
    let service = service("hook-timeout");
    let dir = tempdir().unwrap();
    let _fake = start_fake(&service);
    let mark = Mark::new("timeout");
    for (index, script) in escaping_hooks().iter().enumerate() {
        let started = dir.path().join(index.to_string());
        with_enough_time(|limit| {
            let words =
                ["--exec-timeout", limit, "--no-exec-on-exit", "--exec", "sh", "-c", script];
            let mut running =
                Running::start(mark.put_on(&mut notify(&service)).args(words).arg(&started));
            running.wait_for("the timeout", |line| line["problem"] == "timed out");
            wait_until(script, || mark.count() == 1);
            started.exists().then_some(())
        });
    }
}

#[test]
fn sigkill_reaches_processes_outside_the_group() {
    let service = service("hook-killed");
    let dir = tempdir().unwrap();
    let _fake = start_fake(&service);
    let mark = Mark::new("killed");
    for (index, script) in escaping_hooks().iter().enumerate() {
        let started = dir.path().join(index.to_string());
        let words = ["--exec", "sh", "-c", script];
        let running = Running::start(mark.put_on(&mut notify(&service)).args(words).arg(&started));
        wait_until("the inner process runs", || started.exists());
        running.signal(Signal::KILL);
        wait_until(script, || mark.count() == 0);
    }
}

#[test]
fn exited_hook_leaves_no_process_behind() {
    let service = service("hook-exits");
    let dir = tempdir().unwrap();
    let _fake = start_fake(&service);
    let mark = Mark::new("exits");
    for (end, problem) in [
        ("exit 7", "exit status: 7"),
        ("kill -s TERM 0", "signal: 15 (SIGTERM)"),
        ("kill -s KILL 0", "signal: 9 (SIGKILL)"),
    ] {
        let script =
            format!(r#"timeout 600 {INNER} & until [ -e "$0" ]; do sleep .01; done; {end}"#);
        let mut notify = notify(&service);
        let notify = mark.put_on(&mut notify).args(["--exec", "sh", "-c", &script]);
        let mut running = Running::start(notify.arg(dir.path().join(end)));
        assert_eq!(
            running.wait_for("its end", |line| line["event"] == "failed")["problem"],
            problem
        );
        wait_until(end, || mark.count() == 1);
    }
}

#[test]
fn a_daemon_outlives_the_hook_that_started_it() {
    let service = service("hook-daemon");
    let dir = tempdir().unwrap();
    let _fake = start_fake(&service);
    let file = dir.path().join("file");
    let daemon = r#"sh -c ': >"$0"; while [ -e "$0" ]; do sleep .01; done; : >"$0.done"' "$0""#;
    let script = format!(r#"setsid {daemon} & until [ -e "$0" ]; do sleep .01; done; exit 7"#);
    let words = ["--no-exec-on-exit", "--exec", "sh", "-c", &script];
    let mut running = Running::start(notify(&service).args(words).arg(&file));
    running.wait_for("its end", |line| line["event"] == "failed");
    fs::remove_file(&file).unwrap();
    wait_until("the daemon reacts", || file.with_extension("done").exists());
}

#[test]
fn hook_that_cannot_start_is_reported_with_the_cause() {
    let dir = tempdir().unwrap();
    // A child writes the file. If we did, a parallel fork could hold it open and cause ETXTBSY.
    let make = r"printf '#!/bin/sh\r\n' >hook && echo true >bare && chmod +x hook bare";
    assert!(Command::new("sh").args(["-c", make]).current_dir(&dir).status().unwrap().success());
    let hook = fs::canonicalize(dir.path().join("hook")).unwrap();
    let bare = hook.with_file_name("bare");
    for (program, cause) in [
        (hook.to_str().unwrap(), "CRLF"),
        (bare.to_str().unwrap(), "has no interpreter line"),
        ("echo hi", "does not use a shell"),
    ] {
        let mut running = Running::start(notify(&service("no-hook")).args(["--exec", program]));
        wait_for(&mut running, "unknown", "start");
        let failed = running.line().unwrap();
        assert!(failed.contains(cause), "{failed}");
    }
}
