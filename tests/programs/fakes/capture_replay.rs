//! The program `capture`, playing the daemon's side of a recording to a client.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Command, ExitStatus};

use quorate_fixtures::captures::{
    Direction,
    confd::{self, Capture},
    corosync,
};
use quorate_fixtures::confd::{Cluster, FakeConfd};
use quorate_tests::process::{Running, json_lines, stderr, stdout};
use quorate_tests::runtime;

use crate::command::support::quorate;

/// A process of `capture replay`, and the endpoint on which it listens.
struct Replay {
    process: Running,
    endpoint: String,
}

impl Replay {
    fn start(file: &Path, args: &[&str]) -> Self {
        let mut command = Command::new(quorate_tests::program("capture"));
        let mut process = Running::start_with_stderr(command.arg("replay").arg(file).args(args));
        let line = process.line().expect("the replay prints its endpoint");
        assert!(line.starts_with("serving "), "{line:?}");
        Self { process, endpoint: line.rsplit(' ').next().unwrap().to_owned() }
    }

    /// Waits for the exit, and returns its status and standard error.
    fn end(mut self) -> (ExitStatus, String) {
        let stderr: Vec<_> = std::iter::from_fn(|| self.process.stderr_line()).collect();
        assert_eq!(self.process.line(), None);
        (self.process.exit_status(), stderr.join("\n"))
    }
}

fn confd(scenario: &str) -> (std::path::PathBuf, Capture) {
    let file = confd::directory().join(format!("{scenario}.json"));
    let capture = Capture::load(&file).unwrap();
    (file, capture)
}

trait Stream: Read + Write {}

impl<S: Read + Write> Stream for S {}

/// Plays the recorded client, and passes each message through `change` before it is sent.
///
/// Fails if the replay closes a connection early.
fn play_client(
    capture: &Capture,
    mut connect: impl FnMut() -> Box<dyn Stream>,
    mut change: impl FnMut(usize, Vec<u8>) -> Vec<u8>,
) -> std::io::Result<()> {
    let mut connections: Vec<(u32, Box<dyn Stream>)> = Vec::new();
    for (index, chunk) in capture.transcript.iter().enumerate() {
        if !connections.iter().any(|(number, _)| *number == chunk.conn) {
            connections.push((chunk.conn, connect()));
        }
        let (_, stream) = connections.iter_mut().find(|(number, _)| *number == chunk.conn).unwrap();
        match chunk.dir {
            Direction::ClientToServer => {
                stream.write_all(&change(index, chunk.bytes.clone()))?;
            }
            _ if chunk.bytes.is_empty() => assert_eq!(stream.read(&mut [0])?, 0),
            _ => {
                let mut bytes = vec![0; chunk.bytes.len()];
                stream.read_exact(&mut bytes)?;
                assert_eq!(bytes, chunk.bytes);
            }
        }
    }
    Ok(())
}

fn tcp(endpoint: &str) -> Box<dyn Stream> {
    Box::new(TcpStream::connect(endpoint).unwrap())
}

#[test]
fn confd_replay_accepts_the_recorded_client() {
    for scenario in [
        "bemaster_buf",
        "second_connect_replaces_first",
        "example_ctrl",
        "access_ok",
        "access_denied",
        "notif_sync",
        "notif_ha_heartbeat",
        "econfd_beslave",
        "status_256_nodes_overflows",
        "connect_single_byte_13",
        "nodeid_qname_long_atom",
        "notif_unix_socket",
    ] {
        let (file, capture) = confd(scenario);
        let replay = Replay::start(&file, &["--listen", "127.0.0.1:0"]);
        play_client(&capture, || tcp(&replay.endpoint), |_, bytes| bytes).unwrap();
        let (status, stderr) = replay.end();
        assert!(status.success(), "{scenario}: {stderr}");
    }
}

#[test]
fn confd_replay_listens_on_ipv6_and_unix_sockets() {
    let (file, capture) = confd("notif_unix_socket");
    let replay = Replay::start(&file, &["--listen", "[::1]:0"]);
    play_client(&capture, || tcp(&replay.endpoint), |_, bytes| bytes).unwrap();
    assert!(replay.end().0.success());
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ipc");
    let replay = Replay::start(&file, &["--unix", path.to_str().unwrap()]);
    assert_eq!(replay.endpoint, path.to_str().unwrap());
    play_client(&capture, || Box::new(UnixStream::connect(&path).unwrap()), |_, bytes| bytes)
        .unwrap();
    assert!(replay.end().0.success());
    assert!(!path.exists());
}

#[test]
fn versions_of_the_handshake_are_not_compared() {
    let (file, capture) = confd("bemaster_buf");
    let replay = Replay::start(&file, &["--listen", "127.0.0.1:0"]);
    let newer = |index, bytes: Vec<u8>| match index {
        0 => vec![17, 0, 87, 8, 7, 0, 0, 60, 18],
        _ => bytes,
    };
    play_client(&capture, || tcp(&replay.endpoint), newer).unwrap();
    let (status, stderr) = replay.end();
    assert!(status.success(), "{stderr}");
}

#[test]
fn erlang_capture_accepts_the_encoding_of_libconfd() {
    let (file, capture) = confd("econfd_notif_heartbeat");
    let replay = Replay::start(&file, &["--listen", "127.0.0.1:0"]);
    let undefined = |bytes: Vec<u8>| {
        let at = bytes.windows(3).position(|window| window == b"d\0\x09").unwrap();
        let term = [&bytes[4..at], b"w\x09", &bytes[at + 3..]].concat();
        [&u32::try_from(term.len()).unwrap().to_be_bytes(), &term[..]].concat()
    };
    let libconfds = |index, bytes| if index == 2 { undefined(bytes) } else { bytes };
    play_client(&capture, || tcp(&replay.endpoint), libconfds).unwrap();
    let (status, stderr) = replay.end();
    assert!(status.success(), "{stderr}");
}

#[test]
fn confd_replay_names_the_first_difference() {
    let replace = |from: &'static [u8], to: &'static [u8]| {
        move |bytes: Vec<u8>| {
            let at = bytes.windows(from.len()).position(|window| window == from).unwrap();
            [&bytes[..at], to, &bytes[at + from.len()..]].concat()
        }
    };
    type Change = Box<dyn Fn(Vec<u8>) -> Vec<u8>>;
    let cases: [(&str, usize, Change, &str); 11] = [
        // A different client type, token, node name, and name length.
        (
            "bemaster_buf",
            0,
            Box::new(replace(&[17], &[5])),
            "message 1: client differs: recorded \"HA\", received \"CDB\"",
        ),
        (
            "bemaster_buf",
            2,
            Box::new(replace(b"tok", b"tak")),
            "message 3: token differs: recorded \"tok\", received \"tak\"",
        ),
        (
            "bemaster_buf",
            3,
            Box::new(replace(b"node0", b"node9")),
            "message 4: node differs: recorded \"node0\", received \"node9\"",
        ),
        (
            "bemaster_buf",
            3,
            Box::new(|_| b"\0\0\0\x0b\x83h\x02a\x01m\0\0\0\x01n".to_vec()),
            "message 4: node differs: recorded \"node0\", received \"n\"",
        ),
        // A different order, and a malformed one.
        (
            "bemaster_buf",
            3,
            Box::new(|_| b"\0\0\0\x05\x83h\x01a\x03".to_vec()),
            "message 4: message differs: recorded be-primary, received be-none",
        ),
        (
            "bemaster_buf",
            3,
            Box::new(|_| b"\0\0\0\x02\x83\x50".to_vec()),
            "message 4: order differs: recorded be-primary",
        ),
        // A different address, subscription mask, and access digest.
        (
            "beslave_wait_ok_ipv4",
            3,
            Box::new(replace(b"a\x0aa\0a\0a\x01", b"a\x0aa\0a\0a\x02")),
            "message 4: primary.addr differs: recorded \"10.0.0.1\", received \"10.0.0.2\"",
        ),
        (
            "notif_ha_only",
            2,
            Box::new(replace(b"a\x40", b"a\x41")),
            "message 3: mask differs: recorded 64, received 65",
        ),
        (
            "access_ok",
            2,
            Box::new(replace(&[0x2b, 0xf0], &[0x2b, 0xf1])),
            "message 3: digest differs",
        ),
        // The same order, in bytes that neither library writes.
        (
            "bemaster_int32",
            3,
            Box::new(|_| b"\0\0\0\x0a\x83h\x02a\x01b\0\0\0\x07".to_vec()),
            "byte 3 differs",
        ),
        // The same subscription, as the Erlang client would write it.
        (
            "notif_ha_only",
            2,
            Box::new(|_| b"\0\0\0\x17\x83h\x05a\x40a\0a\0d\0\x09undefineda\0".to_vec()),
            "byte 3 differs",
        ),
    ];
    for (scenario, which, change, expected) in cases {
        let (file, capture) = confd(scenario);
        let replay = Replay::start(&file, &["--listen", "127.0.0.1:0"]);
        // The replay closes the connection, so the client may fail at any later message.
        let _ended = play_client(
            &capture,
            || tcp(&replay.endpoint),
            |index, bytes| match index == which {
                true => change(bytes),
                false => bytes,
            },
        );
        let (status, stderr) = replay.end();
        assert_eq!(status.code(), Some(1), "{scenario}: {expected}");
        assert!(stderr.contains(expected), "{scenario}: {stderr}");
    }
}

#[test]
fn confd_replay_reports_missing_and_extra_messages() {
    let (file, capture) = confd("bemaster_buf");
    let replay = Replay::start(&file, &["--listen", "127.0.0.1:0"]);
    let mut stream = TcpStream::connect(&replay.endpoint).unwrap();
    stream.write_all(&capture.transcript[0].bytes).unwrap();
    stream.read_exact(&mut [0; 9]).unwrap();
    drop(stream);
    let (status, stderr) = replay.end();
    assert_eq!(status.code(), Some(1));
    assert!(stderr.contains("message 3: the client closed the connection"), "{stderr}");

    let replay = Replay::start(&file, &["--listen", "127.0.0.1:0"]);
    let last = capture.transcript.iter().rposition(|chunk| chunk.dir == Direction::ClientToServer);
    let twice = |index, bytes: Vec<u8>| match Some(index) == last {
        true => [bytes.clone(), bytes].concat(),
        false => bytes,
    };
    play_client(&capture, || tcp(&replay.endpoint), twice).unwrap();
    let (status, stderr) = replay.end();
    assert_eq!(status.code(), Some(1));
    assert!(stderr.contains("more than was recorded: status (00000005"), "{stderr}");
}

/// Writes a copy of a corosync capture that ends after its first reply.
fn truncate_to_first_call(name: &str) -> (tempfile::TempDir, std::path::PathBuf) {
    let text = std::fs::read_to_string(corosync::directory().join(name)).unwrap();
    let mut recording: serde_json::Value = serde_json::from_str(&text).unwrap();
    let messages = recording["messages"].as_array_mut().unwrap();
    let answer = messages.iter().position(|message| message["channel"] == "response").unwrap();
    messages.truncate(answer + 1);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join(name);
    std::fs::write(&file, recording.to_string()).unwrap();
    (dir, file)
}

#[tokio::test]
async fn corosync_replay_accepts_only_the_recorded_request() {
    let uid = rustix::process::geteuid().as_raw();
    for name in ["single-shm.json", "single-socket.json"] {
        let (_dir, file) = truncate_to_first_call(name);
        for (node, differs) in [(1, None), (2, Some("nodeid differs: recorded 1, received 2"))] {
            let service = format!("quorate-capture-{}-{node}-{name}", std::process::id());
            let replay = Replay::start(&file, &["--service", &service]);
            let options = votequorum::Builder::new().service(&service).server_uids([uid]);
            let client = options.connect().await.unwrap();
            let answer = client.get_info(node).await;
            assert_eq!(answer.is_ok(), differs.is_none(), "{answer:?}");
            drop(client);
            // The connection closes only when the client's tasks run, so this must not block them.
            let ended = tokio::task::spawn_blocking(|| replay.end());
            let (status, stderr) = ended.await.unwrap();
            assert_eq!(status.success(), differs.is_none(), "{stderr}");
            assert!(stderr.contains(differs.unwrap_or_default()), "{stderr}");
        }
    }
}

/// Runs every check that needs no shell command, on the daemons at `1` and `2` in a directory.
fn conformance(directory: &Path) -> Command {
    let addresses = "--ha-address 10.0.0.1 --peer-ha-address 10.0.0.2";
    let mut command =
        quorate(&format!("confd --json conformance --overwrite-databases {addresses}"));
    command.arg("--unix").arg(directory.join("1")).arg("--peer-unix").arg(directory.join("2"));
    command.args(["--timeout", "30"]).env("CONFD_HA_TOKEN", "scratch");
    command
}

#[test]
fn conformance_run_replays_to_the_same_report_20_times() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("run.json");
    let runtime = runtime::multi_thread(1);
    let cluster = Cluster::new();
    let _daemons = [1, 2].map(|number| {
        let fake =
            FakeConfd::builder().cluster(&cluster).ha_address(format!("10.0.0.{number}").as_str());
        runtime.block_on(fake.unix(directory.path().join(number.to_string())).start()).unwrap()
    });
    let live = conformance(directory.path()).arg("--record").arg(&file).output().unwrap();
    assert_eq!(json_lines(&live).pop().unwrap()["passed"], 15, "{live:?}");

    let replay = || {
        let directory = tempfile::tempdir().unwrap();
        let [one, two] = ["1", "2"].map(|name| directory.path().join(name).display().to_string());
        let replay = Replay::start(&file, &["--verify", "--listen", &one, "--listen", &two]);
        let replayed = conformance(directory.path()).output().unwrap();
        let (status, errors) = replay.end();
        assert!(status.success() && errors.is_empty(), "{errors}");
        assert_eq!(stdout(&replayed), stdout(&live), "{}", stderr(&replayed));
    };
    // They mostly wait, and at once they also keep each other from running on time.
    std::thread::scope(|scope| (0..20).for_each(|_| drop(scope.spawn(replay))));
}

#[test]
fn omitted_write_fails_a_verified_replay_and_is_a_warning_in_a_timed_one() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name).display().to_string();
    let confd = |socket: &str, words: &str| {
        let mut command = quorate(&format!("confd --unix {} {words}", path(socket)));
        command.env("CONFD_HA_TOKEN", "scratch").output().unwrap()
    };
    let file = directory.path().join("promotion.json");
    let runtime = runtime::multi_thread(1);
    let _daemon = runtime.block_on(FakeConfd::builder().unix(path("daemon")).start()).unwrap();
    let mut recorder = Command::new(quorate_tests::program("capture"));
    recorder.arg("record").arg(&file).args([
        "--confd",
        &path("daemon"),
        "--listen",
        &path("proxy"),
    ]);
    let mut recorder = Running::start(&mut recorder);
    recorder.line().unwrap();
    assert!(confd("proxy", "status").status.success());
    assert!(confd("proxy", "be-primary node1").status.success());
    recorder.terminate();
    assert_eq!(recorder.wait(), Some(0));

    for (flag, code) in [("--timed", 0), ("--verify", 1)] {
        let replay = Replay::start(&file, &[flag, "--listen", &path("replay")]);
        assert!(confd("replay", "status").status.success());
        let (status, errors) = replay.end();
        assert!(
            errors.contains("did not make the write") && errors.contains("be-primary"),
            "{errors}"
        );
        assert_eq!(status.code(), Some(code), "{errors}");
    }
}
