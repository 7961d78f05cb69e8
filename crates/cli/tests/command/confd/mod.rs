//! `quorate confd`, against `quorate fake confd`. The transcripts cover its single commands.

mod conformance;
mod listeners;
mod logging;
mod replay;

use std::io::{Read, Write};
use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, TryRecvError};
use std::thread::JoinHandle;

use quorate_tests::host::has_ipv6;
use quorate_tests::live::skip_unless;
use quorate_tests::loopback::{listener_options, own_address};
use quorate_tests::process::{Running, json_lines, output_with_input};
use serde_json::{Value, json};

use crate::support::quorate;

/// A process of `quorate fake confd`, and its address.
struct Daemon {
    _process: Running,
    address: String,
}

impl Daemon {
    fn start() -> Self {
        Self::start_at(&own_address().to_string())
    }

    fn start_at(address: &str) -> Self {
        let mut process = Running::start(quorate("fake confd --listen").arg(address));
        let line = process.line().expect("the fake prints its address");
        let address = line.strip_prefix("listening on ").unwrap().to_owned();
        Self { _process: process, address }
    }

    /// Returns a subcommand of `quorate confd` that connects to this daemon.
    fn confd(&self, words: &str) -> Command {
        confd(&format!("{words} --addr {}", self.address))
    }
}

/// Returns a subcommand of `quorate confd` whose environment has only a token.
fn confd(words: &str) -> Command {
    let mut command = quorate("confd");
    command.args(listener_options()).args(words.split_whitespace());
    command.env_clear().env("CONFD_HA_TOKEN", "t");
    command
}

/// Sends a command to a fake's standard input, and returns its reply.
fn ask(fake: &mut Running, command: &str) -> String {
    fake.write_line(command);
    fake.line().expect("the fake replies")
}

#[test]
fn secondary_takes_over_from_a_crashed_primary() {
    let mut command = quorate("fake confd");
    let names = ["n1", "n2", "n3"];
    for name in names {
        command.args(["--node", &format!("{name}=127.0.0.1:0")]);
    }
    let mut fake = Running::start(command.stdin(Stdio::piped()));
    let [n1, n2, n3] = &names.map(|name| {
        let line = fake.line().unwrap();
        line.strip_prefix(&format!("{name} listening on ")).unwrap().to_owned()
    });
    let order = |address: &str, words: &str| {
        let output = confd(words).args(["--json", "--addr", address]).output().unwrap();
        let reply = json_lines(&output).remove(0);
        assert_eq!(reply["ok"], true, "{words}: {reply}");
        reply
    };

    order(n1, "be-primary n1");
    order(n2, "be-secondary n2 n1 127.0.0.1");
    order(n3, "be-secondary n3 n1 127.0.0.1");
    assert_eq!(order(n1, "status")["nodes"].as_array().unwrap().len(), 2);

    assert_eq!(ask(&mut fake, "crash n1"), "ok");
    assert_eq!(order(n2, "status")["state"], "none");
    order(n2, "be-primary n2");
    order(n3, "be-secondary n3 n2 127.0.0.1");
    assert_eq!(order(n2, "status")["nodes"][0]["id"], "n3");
}

#[test]
fn fake_accepts_windows_line_endings_but_no_bare_carriage_return() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = quorate("fake confd --phase0 --phase0-ms 1h --sync-delay-ms 1s --unix");
    let mut fake = Running::start(command.arg(dir.path().join("socket")).stdin(Stdio::piped()));
    fake.line().expect("the fake prints its address");
    for (lines, expected) in [
        ("\u{feff}# first\r\n\r\nsync-delay confd 2s # slow\r", "ok"),
        ("write confd a 1\rwrite confd b 2", "error a carriage return is inside the line"),
        ("# a\rcrash confd", "error a carriage return is inside the line"),
        ("status", "ok confd none phase 0 []"),
    ] {
        assert_eq!(ask(&mut fake, lines).split(';').next(), Some(expected));
    }
}

#[test]
fn fake_reads_utf16_and_refuses_a_malformed_line() {
    for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
        let dir = tempfile::tempdir().unwrap();
        let lines = "\u{feff}status\r\nwrite confd a ".encode_utf16().chain([0xd800, 0xa]);
        let input = dir.path().join("input");
        std::fs::write(&input, lines.flat_map(bytes).collect::<Vec<_>>()).unwrap();
        let mut command = quorate("fake confd --unix");
        command.arg(dir.path().join("socket")).stdin(std::fs::File::open(input).unwrap());
        let mut fake = Running::start(&mut command);
        fake.line().expect("the fake prints its address");
        for expected in ["ok confd none", "error the line has malformed UTF-16"] {
            let answer = fake.line().unwrap();
            assert!(answer.starts_with(expected), "{answer}");
        }
    }
}

#[test]
fn ipv6_address_is_read_from_the_option_or_the_environment() {
    skip_unless!(has_ipv6());
    let daemon = Daemon::start_at("[::1]:0");
    let port = daemon.address.strip_prefix("[::1]:").unwrap();
    assert_eq!(daemon.confd("be-none").status().unwrap().code(), Some(0));
    for prefix in ["CONFD", "NCS"] {
        let mut status = confd("status");
        status.env(format!("{prefix}_IPC_ADDR"), "::1").env(format!("{prefix}_IPC_PORT"), port);
        assert_eq!(status.output().unwrap().stdout, b"none\n", "{prefix}");
    }
}

#[test]
fn nso_option_takes_its_address_from_nsos_variables() {
    let nso = Daemon::start();
    assert!(nso.confd("be-primary n1").status().unwrap().success());
    let other = Daemon::start();
    let (host, port) = nso.address.split_once(':').unwrap();
    let (other_host, other_port) = other.address.split_once(':').unwrap();
    let status = |variables: &[(&str, &str)]| {
        let mut command = confd("status --nso");
        command.env("NCS_IPC_ADDR", host).env("NCS_IPC_PORT", port);
        command.envs(variables.iter().copied()).output().unwrap()
    };
    for variables in [&[][..], &[("CONFD_IPC_ADDR", other_host), ("CONFD_IPC_PORT", other_port)]] {
        let output = status(variables);
        assert!(output.stdout.starts_with(b"primary"), "{variables:?}: {output:?}");
    }
    let stopped = status(&[("NCS_IPC_PATH", "/nonexistent/nso-ipc")]);
    assert_eq!(stopped.status.code(), Some(3), "{stopped:?}");
    let invalid = status(&[("NCS_IPC_PORT", "x"), ("CONFD_IPC_ADDR", other_host)]);
    assert_eq!(invalid.status.code(), Some(2), "{invalid:?}");
}

#[test]
fn absent_nso_names_its_variables_and_advises_nothing_that_was_done() {
    let directory = tempfile::tempdir().unwrap();
    let missing = directory.path().join("missing");
    // A file that nothing listens on refuses connections.
    let refusing = directory.path().join("refusing");
    std::fs::write(&refusing, "").unwrap();
    for path in [missing, refusing] {
        let output = confd("status --nso").env("NCS_IPC_PATH", &path).output().unwrap();
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(text.contains("NCS_IPC_PATH"), "{text}");
        assert!(!text.contains("use --nso") && !text.contains("give its address"), "{text}");
    }
}

#[test]
fn starting_daemon_with_a_newer_protocol_is_unavailable() {
    const BAD_VERSION: &[u8] = &[1, 0, 90, 9, 0, 0, 0, 60, 18];
    const STARTING: &[u8] = &[13];
    let listener = TcpListener::bind(own_address()).unwrap();
    let mut status = confd(&format!("status --json --addr {}", listener.local_addr().unwrap()));
    let daemon = std::thread::spawn(move || {
        for reply in [BAD_VERSION, STARTING] {
            let (mut stream, _) = listener.accept().unwrap();
            stream.read_exact(&mut [0; 9]).unwrap();
            stream.write_all(reply).unwrap();
        }
    });
    let output = status.output().unwrap();
    assert_eq!(json_lines(&output)[0]["kind"], "Unavailable");
    assert_eq!(output.status.code(), Some(3));
    daemon.join().unwrap();
}

#[test]
fn check_role_fails_if_the_daemon_never_replies() {
    let listener = TcpListener::bind(own_address()).unwrap();
    let address = listener.local_addr().unwrap();
    let mut check = confd(&format!("--addr {address} --timeout 0.2 check-role none primary"));
    assert_eq!(check.output().unwrap().status.code(), Some(3));
}

/// The daemon starts after the command, and restarts while the command waits for its next line.
#[test]
fn run_with_reconnect_survives_a_restart() {
    let address = Daemon::start().address;
    let mut command = confd(&format!("run --reconnect - --addr {address}"));
    let mut run = Running::start_with_stderr(command.stdin(Stdio::piped()));
    assert!(run.stderr_line().unwrap().contains("run takes the daemon's HA socket"));
    let warning = run.stderr_line().expect("the command reports that it waits");
    assert!(warning.ends_with("; waiting for it"), "{warning}");
    let mut order = |words: &str| -> Value {
        run.write_line(words);
        run.wait_for("the reply", |_| true)
    };

    let daemon = Daemon::start_at(&address);
    assert_eq!(order("be-primary n1")["ok"], true);
    drop(daemon);
    let _daemon = Daemon::start_at(&address);
    let status = order("status");
    assert_eq!(status["state"], "none", "{status}");
    assert_eq!(run.wait(), Some(0));
}

#[test]
fn watch_needs_no_token_and_survives_a_restart() {
    let daemon = Daemon::start();
    let mut command = daemon.confd("watch --json --reconnect --seconds 60");
    let mut watch = Running::start(command.env_remove("CONFD_HA_TOKEN"));
    // watch does not report its subscription, so the role is toggled until an event arrives.
    let (seen, is_seen) = mpsc::channel::<()>();
    let daemon = std::thread::scope(|scope| {
        let changing = scope.spawn(move || {
            while is_seen.try_recv() == Err(TryRecvError::Empty) {
                output_with_input(&mut daemon.confd("run -"), b"be-primary n1\nbe-none\n");
            }
            daemon
        });
        watch.wait_for("a role", |event| event["event"] == "is_none");
        drop(seen);
        changing.join().unwrap()
    });
    let address = daemon.address.clone();
    drop(daemon);
    watch.wait_for("the loss", |event| event["event"] == "lost");
    let daemon = Daemon::start_at(&address);
    assert_eq!(watch.wait_for("the new connection", |_| true), json!({ "event": "restored" }));
    assert_eq!(daemon.confd("be-primary n1").status().unwrap().code(), Some(0));
    watch.wait_for("the role", |event| event["event"] == "is_primary");
}

/// Starts a daemon that accepts one subscription and sends these bytes. Returns its address.
fn scripted_events(sent: &'static [u8]) -> (String, JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let daemon = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream.read_exact(&mut [0; 9]).unwrap();
        stream.write_all(&[0, 0, 78, 7, 8, 2, 0, 20, 9]).unwrap();
        let mut len = [0; 4];
        stream.read_exact(&mut len).unwrap();
        let mut subscription = vec![0; u32::from_be_bytes(len).try_into().unwrap()];
        stream.read_exact(&mut subscription).unwrap();
        stream.write_all(sent).unwrap();
        // Keeps the connection open until the client closes it.
        let _closed = stream.read(&mut [0]);
    });
    (address, daemon)
}

#[test]
fn watch_continues_after_a_malformed_event() {
    let (address, daemon) = scripted_events(
        b"\0\0\0\x06\x83d\0\x02ok\0\0\0\x02\x83j\0\0\0\x0b\x83h\x02a@h\x02a\x06a\0\
          \0\0\0\x1b\x83h\x02a@h\x02a\x03h\x02m\0\0\0\x01\xffh\x04a\x0aa\0a\0a\x01\
          \0\0\0\x0a\x83h\x01n\x04\0\0\0\0\x80",
    );
    let mut command = confd("watch --json --going-down --count 4");
    let output = command.args(["--addr", &address]).output().unwrap();
    daemon.join().unwrap();
    let events = json_lines(&output);
    let names: Vec<&str> = events.iter().map(|event| event["event"].as_str().unwrap()).collect();
    assert_eq!(names, ["malformed", "is_none", "secondary_arrived", "system_going_down"]);
    assert_eq!(events[2]["node"], json!({ "id": "hex:ff", "addr": "10.0.0.1" }));
    assert_eq!(output.status.code(), Some(0));
}
