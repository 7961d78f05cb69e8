//! `capture record` and `capture replay --timed`, with other programs as their clients.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use quorate_fixtures::captures::Recording;
use quorate_fixtures::live::{Config, Namespace, QbIpcType, Signal};
use quorate_tests::live::{Node, has_corosync};
use quorate_tests::process::Running;
use quorate_tests::program;
use tempfile::TempDir;

use crate::command::support::{quorate, service};

pub(super) fn capture(verb: &str, file: &Path, words: &str) -> Command {
    // The recorder would inherit an ignored SIGHUP from tests that run under `nohup`.
    let mut command = Command::new("env");
    command.arg("--default-signal=HUP").arg(program("capture"));
    command.arg(verb).arg(file).args(words.split_whitespace());
    command
}

/// Kills a recorder, and removes the shared memory that it has left. Its clients may end before they do.
pub(super) fn kill_and_clean_up(recorder: &mut Running) {
    let prefix = format!("qb-{}-", recorder.id());
    recorder.kill();
    for entry in std::fs::read_dir("/dev/shm").unwrap().flatten() {
        if entry.file_name().to_string_lossy().starts_with(&prefix) {
            let _removed_by_a_client = std::fs::remove_dir_all(entry.path());
        }
    }
}

/// Starts `capture`, and returns the endpoint that its first line ends with.
pub(super) fn start(mut command: Command) -> (Running, String) {
    let mut running = Running::start_with_stderr(&mut command);
    let line = running.line().unwrap_or_else(|| panic!("{:?}", running.stderr_line()));
    (running, line.rsplit(' ').next().unwrap().to_owned())
}

pub(super) fn stop(mut recorder: Running, signal: Signal) {
    recorder.signal(signal);
    assert_eq!(recorder.wait(), Some(0), "{:?}", recorder.stderr_line());
}

pub(super) fn new_file() -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("capture.json");
    (directory, file)
}

pub(super) fn fake_corosync(test: &str) -> (Running, String) {
    let name = service(test);
    let mut command = quorate(&format!("fake corosync --service {name}"));
    (Running::serving(command.stdin(Stdio::piped())), name)
}

/// Starts a fake ConfD, and returns the path of its socket.
pub(super) fn fake_confd(directory: &Path) -> (Running, String) {
    let socket = directory.join("daemon").display().to_string();
    let mut fake =
        Running::start(quorate(&format!("fake confd --unix {socket}")).stdin(Stdio::piped()));
    assert!(fake.line().unwrap().starts_with("listening"));
    (fake, socket)
}

pub(super) fn client(words: &str, name: &str) -> Command {
    let uid = rustix::process::geteuid().as_raw();
    quorate(&format!("{words} --service {name} --server-uid {uid}"))
}

/// Returns what a command prints, without the date.
pub(super) fn printed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    text.split_inclusive('\n').filter(|line| !line.starts_with("Date:")).collect()
}

pub(super) fn names(file: &Path) -> Vec<String> {
    let decoded = Recording::load(file).unwrap().decode().unwrap();
    decoded.iter().map(|decoded| decoded.message().name.clone()).collect()
}

#[test]
fn signal_saves_the_recording_of_an_open_connection() {
    let (_fake, daemon) = fake_corosync("signal");
    let signals = [Signal::INT, Signal::TERM, Signal::HUP];
    for (mode, signal) in
        ["", "--all"].into_iter().flat_map(|mode| signals.map(|signal| (mode, signal)))
    {
        let (_directory, file) = new_file();
        let words = format!("{mode} --service {daemon} --as {daemon}-p");
        let (recorder, name) = start(capture("record", &file, &words));
        let mut watch = Running::start(&mut client("watch --json", &name));
        watch.wait_for("the quorum", |event| event["quorate"] == true);
        stop(recorder, signal);
        assert!(names(&file).contains(&"QUORUM_NOTIFICATION".into()), "{mode} {signal:?}");
    }
}

#[test]
fn a_recording_without_traffic_keeps_the_older_capture() {
    let (_fake, daemon) = fake_corosync("older");
    for mode in ["", "--all"] {
        let (_directory, file) = new_file();
        std::fs::write(&file, "older").unwrap();
        let words = format!("{mode} --service {daemon} --as {daemon}-p");
        let (mut recorder, _) = start(capture("record", &file, &words));
        recorder.terminate();
        assert_eq!(recorder.wait(), Some(1));
        assert!(recorder.stderr_line().unwrap().contains("nothing was recorded"));
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "older");
    }
}

#[tokio::test]
async fn at_the_size_limit_the_recorder_keeps_forwarding() {
    let (_fake, daemon) = fake_corosync("limit");
    for mode in ["", "--all"] {
        let (_directory, file) = new_file();
        let words = format!("{mode} --limit 1 --service {daemon} --as {daemon}-p");
        let (mut recorder, name) = start(capture("record", &file, &words));
        let uid = rustix::process::geteuid().as_raw();
        let builder = votequorum::Client::builder().service(name).server_uids([uid]);
        let client = builder.connect().await.unwrap();
        let batch = || futures::future::try_join_all((0..64).map(|_| client.local_info()));
        for _ in 0..50 {
            batch().await.unwrap();
        }
        assert!(recorder.stderr_line().unwrap().contains("reached its limit of 1048576 bytes"));
        batch().await.unwrap();
        builder.connect().await.unwrap().local_info().await.unwrap();
        recorder.terminate();
        assert_eq!(recorder.wait(), Some(1));
        assert!((1000..2 * 50 * 64).contains(&names(&file).len()));
    }
}

#[test]
fn commands_print_the_same_from_a_timed_replay_of_all_services() {
    let (_fake, daemon) = fake_corosync("all");
    let (_directory, file) = new_file();
    let words = format!("--all --service {daemon} --as {daemon}-p");
    let (recorder, name) = start(capture("record", &file, &words));
    let commands = ["cmap list totem.", "cpg groups", "status"];
    let live = commands.map(|words| printed(&mut client(words, &name)));
    stop(recorder, Signal::INT);

    let strict = capture("replay", &file, "").output().unwrap();
    assert!(String::from_utf8_lossy(&strict.stderr).contains("--timed"), "{strict:?}");
    let timed = || start(capture("replay", &file, &format!("--timed --as {daemon}-r")));
    for (words, live) in commands.into_iter().zip(live) {
        let (mut replay, name) = timed();
        assert_eq!(printed(&mut client(words, &name)), live);
        assert_eq!(replay.wait(), Some(0));
    }

    let (mut replay, name) = timed();
    assert!(!client("cmap get unrecorded.key", &name).output().unwrap().status.success());
    assert_eq!(replay.wait(), Some(1));
    let warning = replay.stderr_line().unwrap();
    assert!(warning.contains("never recorded: cmap GET"), "{warning}");
    assert!(warning.contains("unrecorded.key"), "{warning}");
}

#[test]
fn confd_is_recorded_and_replayed_over_tcp_and_unix_sockets() {
    let (directory, file) = new_file();
    let path = |name: &str| directory.path().join(name).display().to_string();
    let (_fake, daemon) = fake_confd(directory.path());
    for (flag, listen) in [("--addr", "127.0.0.1:0".to_owned()), ("--unix", path("proxy"))] {
        let status = |address: &str, token: &str| {
            printed(quorate(&format!("confd {flag} {address} status")).env("CONFD_HA_TOKEN", token))
        };
        let words = format!("--confd {daemon} --listen {listen}");
        let (recorder, address) = start(capture("record", &file, &words));
        let live = status(&address, "swordfish");
        stop(recorder, Signal::TERM);
        assert!(!std::fs::read_to_string(&file).unwrap().contains(&hex::encode("swordfish")));

        for mode in ["", "--timed"] {
            let words = format!("{mode} --listen {listen}");
            let (mut replay, address) = start(capture("replay", &file, &words));
            assert_eq!(status(&address, "another"), live);
            assert_eq!(replay.wait(), Some(0));
        }
    }
}

#[test]
fn conflicting_options_are_rejected_without_a_file() {
    let (directory, file) = new_file();
    let absent = directory.path().join("absent").display().to_string();
    let confd = format!("--confd {absent} --listen {absent}2");
    for (words, expected) in [
        (confd.clone(), "absent: No such file"),
        (format!("{confd} --confd {absent}3"), "each --confd needs its own --listen"),
        (format!("{confd} --as x"), "add --all"),
        (format!("--confd {absent}"), "--listen"),
        (format!("--confd 4565 --listen {absent}"), "expected HOST:PORT"),
        ("--all --service cmap".into(), "the name of votequorum's socket"),
        (format!("--all --service {}", service("absent")), "absent"),
        ("--limit 0".into(), "1..=256"),
        (format!("{confd} --admit no-such-user"), "no such user"),
        (format!("--admit 1 --service {}", service("absent")), "--admit needs --all"),
    ] {
        let output = capture("record", &file, &words).output().unwrap();
        let line = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && line.contains(expected), "{words}: {line}");
        assert!(!file.exists(), "{words}");
    }
}

#[test]
fn c_client_is_recorded_in_a_namespace_and_replayed() {
    if !has_corosync() {
        return;
    }
    for transport in [QbIpcType::Shm, QbIpcType::Socket] {
        let node = Node::start(&Config::single(transport));
        let inside = Namespace::new();
        let (_directory, file) = new_file();
        let words = format!("--all --as votequorum --netns /run/netns/{}", inside.name());
        let (recorder, _) = node.namespace().run(|| start(capture("record", &file, &words)));
        let tool = || printed(inside.command("corosync-quorumtool").arg("-s"));
        let live = tool();
        assert!(live.contains("Quorate:          Yes"), "{live}");
        stop(recorder, Signal::INT);
        drop(node);

        let (mut replay, _) = inside.run(|| start(capture("replay", &file, "--timed")));
        assert_eq!(tool(), live);
        assert_eq!(replay.wait(), Some(0));
    }
}
