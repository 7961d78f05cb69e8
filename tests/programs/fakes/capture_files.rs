//! What is in the file of `capture record` after a hangup, a kill or a full disk.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use quorate_fixtures::captures::{Recording, confd, corosync};
use quorate_fixtures::live::{Signal, wait_until};
use quorate_tests::process::{Running, stderr};
use quorate_tests::program;
use rustix::process::{Resource, Rlimit, prlimit};

use super::capture_record::{
    capture, client, fake_confd, fake_corosync, kill_and_clean_up, names, new_file, printed, start,
    stop,
};
use crate::command::support::quorate;

const MODES: [&str; 2] = ["", "--all"];

/// Starts a recorder, and a client that stays connected.
fn record_watch(file: &Path, mode: &str, daemon: &str) -> (Running, Running) {
    let words = format!("{mode} --service {daemon} --as {daemon}-p");
    let (recorder, name) = start(capture("record", file, &words));
    (recorder, watch(&name))
}

fn watch(name: &str) -> Running {
    let mut watch = Running::start(&mut client("watch --json", name));
    watch.wait_for("the quorum", |event| event["quorate"] == true);
    watch
}

fn count_quorums(file: &Path) -> usize {
    let Ok(recording) = Recording::load(file) else { return 0 };
    let decoded = recording.decode().unwrap();
    decoded.iter().filter(|decoded| decoded.message().name == "QUORUM_NOTIFICATION").count()
}

fn entries(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

fn skip_to(recorder: &mut Running, text: &str) {
    let mut lines = std::iter::from_fn(|| recorder.stderr_line());
    assert!(lines.any(|line| line.contains(text)), "the output ended without {text:?}");
}

/// Makes writes fail beyond `bytes`, as they do on a full disk.
fn limit_files(recorder: &Running, bytes: Option<u64>) {
    let limit = Rlimit { current: bytes, maximum: None };
    prlimit(Some(recorder.pid()), Resource::Fsize, limit).unwrap();
}

#[test]
fn a_killed_recorder_leaves_its_traffic_and_every_older_file() {
    let (_fake, daemon) = fake_corosync("killed");
    for mode in MODES {
        let (directory, file) = new_file();
        fs::write(&file, "older").unwrap();
        fs::write(file.with_extension("json.old"), "oldest").unwrap();
        let (mut recorder, _watch) = record_watch(&file, mode, &daemon);
        wait_until("the traffic is in the file", || count_quorums(&file) > 0);
        kill_and_clean_up(&mut recorder);

        assert!(count_quorums(&file) > 0);
        assert!(!corosync::Capture::load(&file).unwrap().messages.is_empty());
        assert_eq!(fs::metadata(&file).unwrap().mode() & 0o777, 0o600);
        let decoded = capture("decode", &file, "").output().unwrap();
        assert!(decoded.status.success() && stderr(&decoded).contains("ends early"), "{decoded:?}");
        let kept = ["capture.json.old", "capture.json.old2"];
        let kept = kept.map(|name| fs::read_to_string(directory.path().join(name)).unwrap());
        assert_eq!(kept, ["oldest", "older"]);
    }
}

#[test]
fn the_file_of_a_killed_recorder_replays_and_opens_wherever_it_is_cut() {
    let (_fake, daemon) = fake_corosync("cut");
    let (directory, file) = new_file();
    let (_confd, socket) = fake_confd(directory.path());
    let listen = directory.path().join("proxy").display().to_string();
    let words =
        format!("--all --service {daemon} --as {daemon}-p --confd {socket} --listen {listen}");
    let (mut recorder, _) = start(capture("record", &file, &words));
    let program = |name: &str| {
        let mut confd = quorate(&format!("confd --unix {listen} status"));
        [printed(&mut client("status", name)), printed(confd.env("CONFD_HA_TOKEN", "token"))]
    };
    let live = program(&format!("{daemon}-p"));
    wait_until("the traffic is in the file", || names(&file).contains(&"status_reply".into()));
    kill_and_clean_up(&mut recorder);

    fs::remove_file(&listen).unwrap();
    let words = format!("--timed --as {daemon}-r --listen {listen}");
    let (replay, _) = start(capture("replay", &file, &words));
    assert_eq!(program(&format!("{daemon}-r")), live);
    drop(replay);

    let whole = fs::read_to_string(&file).unwrap();
    let header = whole.find('\n').unwrap();
    let mut last_lines = whole.match_indices('\n').rev().map(|(offset, _)| offset);
    let tail = last_lines.nth(2).unwrap();
    let mut before = 0;
    for len in (header..tail).step_by(97).chain(tail..=whole.len()) {
        // A loss of power may leave zeros.
        fs::write(&file, format!("{}{}", &whole[..len], "\0".repeat(len % 2))).unwrap();
        let messages = names(&file).len();
        assert!(messages >= before, "{len} bytes");
        before = messages;
    }
    assert!(before > 20, "{before} messages");

    fs::write(&file, whole.replacen("\"hex\":\"", "\"hex\":\"zz", 1)).unwrap();
    let error = Recording::load(&file).unwrap_err().to_string();
    assert!(error.contains("no hexadecimal digits") && error.contains("line 2"), "{error}");
}

#[test]
fn a_killed_recorder_of_confd_leaves_a_capture_of_confd() {
    let (directory, file) = new_file();
    let (_confd, socket) = fake_confd(directory.path());
    let words = format!("--confd {socket} --listen 127.0.0.1:0 --about failover");
    let (mut recorder, address) = start(capture("record", &file, &words));
    printed(quorate(&format!("confd --addr {address} status")).env("CONFD_HA_TOKEN", "token"));
    wait_until("the traffic is in the file", || names(&file).contains(&"status_reply".into()));
    kill_and_clean_up(&mut recorder);
    assert_eq!(confd::Capture::load(&file).unwrap().scenario, "failover");
    corosync::Capture::load(&file).unwrap_err();
}

#[test]
fn a_disk_that_is_full_from_the_start_keeps_the_older_file() {
    let (_fake, daemon) = fake_corosync("full");
    let (directory, file) = new_file();
    let (_confd, socket) = fake_confd(directory.path());
    fs::write(&file, "older").unwrap();
    let words =
        format!("--all --service {daemon} --as {daemon}-p --confd {socket} --listen 127.0.0.1:0");
    let (mut recorder, address) = start(capture("record", &file, &words));
    limit_files(&recorder, Some(100));
    let status = || {
        printed(quorate(&format!("confd --addr {address} status")).env("CONFD_HA_TOKEN", "token"))
    };
    status();
    skip_to(&mut recorder, "File too large");
    status();
    recorder.terminate();
    assert_eq!(recorder.wait(), Some(1));
    assert_eq!(fs::read_to_string(&file).unwrap(), "older");
    assert_eq!(entries(directory.path()), ["capture.json", "daemon"]);
}

#[test]
fn a_disk_that_fills_up_keeps_the_traffic_until_then_and_the_older_file() {
    let (_fake, daemon) = fake_corosync("filling");
    for mode in MODES {
        let (directory, file) = new_file();
        fs::write(&file, "older").unwrap();
        let (mut recorder, _watch) = record_watch(&file, mode, &daemon);
        wait_until("the traffic is in the file", || count_quorums(&file) > 0);
        limit_files(&recorder, Some(100));
        skip_to(&mut recorder, "File too large");
        recorder.terminate();
        assert_eq!(recorder.wait(), Some(1));
        skip_to(&mut recorder, "the older capture is in");
        assert!(count_quorums(&file) > 0);
        assert_eq!(fs::read_to_string(file.with_extension("json.old")).unwrap(), "older");
        assert_eq!(entries(directory.path()), ["capture.json", "capture.json.old"]);
    }
}

#[test]
fn the_file_catches_up_when_the_disk_has_room_again() {
    let (directory, file) = new_file();
    let (_confd, socket) = fake_confd(directory.path());
    let (mut recorder, address) =
        start(capture("record", &file, &format!("--confd {socket} --listen 127.0.0.1:0")));
    // The write fails in the middle of a line.
    limit_files(&recorder, Some(fs::metadata(&file).unwrap().len() + 30));
    printed(quorate(&format!("confd --addr {address} status")).env("CONFD_HA_TOKEN", "token"));
    skip_to(&mut recorder, "File too large");
    assert_eq!(names(&file), [""; 0]);
    limit_files(&recorder, None);
    skip_to(&mut recorder, "up to date again");
    kill_and_clean_up(&mut recorder);
    let names = names(&file);
    assert!(names[0] == "handshake_request" && names.contains(&"status_reply".into()), "{names:?}");
}

#[test]
fn a_finished_recording_privately_replaces_the_target_of_a_link() {
    let (_fake, daemon) = fake_corosync("link");
    for mode in MODES {
        let (directory, file) = new_file();
        let link = directory.path().join("link");
        fs::write(&file, "older").unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o644)).unwrap();
        symlink(&file, &link).unwrap();
        let (recorder, _watch) = record_watch(&link, mode, &daemon);
        wait_until("the traffic is in the file", || count_quorums(&file) > 0);
        stop(recorder, Signal::HUP);

        let json: serde_json::Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        assert!(json["messages"].is_array() && json["meta"]["stopped"].is_null(), "{json}");
        assert_eq!(fs::metadata(&file).unwrap().mode() & 0o777, 0o600);
        assert!(link.is_symlink());
        assert_eq!(entries(directory.path()), ["capture.json", "link"]);
    }
}

#[test]
fn under_nohup_a_hangup_does_not_end_the_recording() {
    let (_fake, daemon) = fake_corosync("nohup");
    let (_directory, file) = new_file();
    let mut command = Command::new("nohup");
    command.arg(program("capture")).arg("record").arg(&file);
    command.args(["--all", "--service", &daemon, "--as", &format!("{daemon}-p")]);
    let (recorder, name) = start(command);
    recorder.signal(Signal::HUP);
    let _watch = watch(&name);
    stop(recorder, Signal::TERM);
    assert!(count_quorums(&file) > 0);
}

#[test]
fn a_pipe_gets_the_capture_at_the_end() {
    let (_fake, daemon) = fake_corosync("pipe");
    let (mut recorder, _watch) = record_watch(Path::new("/dev/stdout"), "--all", &daemon);
    recorder.terminate();
    let text: String = std::iter::from_fn(|| recorder.line()).collect();
    assert_eq!(recorder.wait(), Some(0));
    let (_directory, file) = new_file();
    fs::write(&file, text).unwrap();
    assert!(count_quorums(&file) > 0);
}
