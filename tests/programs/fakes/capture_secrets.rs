//! What `capture record` withholds, whom it refuses, and what it says about both.

use std::fs::{self, Permissions};
use std::io::ErrorKind::PermissionDenied;
use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::Arc;

use bytes::BytesMut;
use qbipc::{ConnectError, ConnectOptions};
use quorate_codec::cpg::{GroupName, Join, JoinFlags, Request};
use quorate_fixtures::captures::Recording;
use quorate_fixtures::live::{Config, Namespace, QbIpcType, Signal, available};
use quorate_tests::live::{Node, has_corosync, on_live_nodes};
use quorate_tests::process::{Running, stderr};
use quorate_tests::runtime::block_on;
use rustix::process::Uid;

use super::capture_record::{capture, fake_confd, fake_corosync, names, new_file, start};
use crate::command::support::quorate;

const NOBODY: u32 = 65534;

/// Ends a recorder, and returns its exit status and what it said.
fn finish(mut recorder: Running) -> (Option<i32>, String) {
    recorder.signal(Signal::INT);
    let lines: Vec<_> = std::iter::from_fn(|| recorder.stderr_line()).collect();
    (recorder.wait(), lines.join("\n"))
}

fn holds(file: &Path, secret: &str) -> bool {
    let decoded = Recording::load(file).unwrap().decode().unwrap();
    let mut messages = decoded.iter().map(|decoded| &decoded.message().bytes);
    messages.any(|bytes| bytes.windows(secret.len()).any(|window| window == secret.as_bytes()))
}

fn decode_warnings(file: &Path) -> String {
    let decoded = capture("decode", file, "").output().unwrap();
    assert!(decoded.status.success(), "{decoded:?}");
    stderr(&decoded).to_owned()
}

#[test]
fn the_key_of_the_cluster_is_withheld_and_replays_as_a_placeholder() {
    if !has_corosync() {
        return;
    }
    let key = "swordfish".repeat(16);
    let node = Node::new(&Config::single(QbIpcType::Shm), Arc::new(Namespace::new()));
    node.edit_config("keyfile: /run/node/authkey", &format!("key: {key}"));
    node.restart();
    let inside = Namespace::new();
    let (_directory, file) = new_file();
    let cmapctl = |arguments: &[&str]| {
        let output = inside.command("corosync-cmapctl").args(arguments).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };

    let words = format!("--all --as votequorum --netns /run/netns/{}", inside.name());
    let (recorder, _) = node.namespace().run(|| start(capture("record", &file, &words)));
    let live = cmapctl(&["totem."]);
    assert!(live.contains(&key), "{live}");
    cmapctl(&["-s", "totem.key", "str", &key]);
    // This client pipelines its requests.
    inside.run(|| quorate("doctor").output().unwrap());
    let (status, said) = finish(recorder);
    assert_eq!(status, Some(0));
    assert!(said.contains("withheld the value of totem.key"), "{said}");
    assert!(said.contains("the capture holds cmap values"), "{said}");
    assert!(!holds(&file, "swordfish"));
    assert_eq!(decode_warnings(&file).matches("withheld the value of totem.key").count(), 3);

    let (replay, _) = inside.run(|| start(capture("replay", &file, "--timed")));
    assert_eq!(cmapctl(&["totem."]), live.replace(&key, &"redacted".repeat(18)));
    drop(replay);

    let (recorder, _) = node.namespace().run(|| start(capture("record", &file, "--service cmap")));
    node.run(async || {
        let client = corosync_cmap::Client::builder().service("recorded").connect().await.unwrap();
        assert_eq!(client.get::<String>("totem.key").await.unwrap(), key);
        assert_eq!(finish(recorder).0, Some(0));
    });
    assert!(holds(&file, "redacted") && !holds(&file, "swordfish"));
}

/// corosync copies all 128 bytes of a group's name into its events.
#[test]
fn the_stack_of_a_c_program_is_zeroed_in_requests_and_events() {
    on_live_nodes(|node| {
        let mut join = BytesMut::new();
        let group = GroupName::new("app").unwrap();
        Request::Join(Join { group, pid: 1, flags: JoinFlags::empty() }).encode(&mut join);
        join[40..49].copy_from_slice(b"swordfish");
        join[4..8].copy_from_slice(b"stak");
        for (words, name) in [("--all", "recorded-cpg"), ("--service cpg", "recorded")] {
            let (_directory, file) = new_file();
            let (recorder, _) = node.namespace().run(|| start(capture("record", &file, words)));
            node.run(async || {
                let mut program = ConnectOptions::new(name).connect().await.unwrap();
                program.transmit().push(&join, &[]).unwrap();
                let mut event = BytesMut::new();
                program.recv_event(&mut event).await.unwrap();
                assert!(event.windows(9).any(|window| window == b"swordfish"), "it is forwarded");
                assert_eq!(finish(recorder), (Some(0), String::new()));
            });
            assert!(names(&file).contains(&"CONFCHG_CALLBACK".into()));
            assert!(holds(&file, "app") && !holds(&file, "swordfish") && !holds(&file, "stak"));
            node.wait_until("the member has left", || {
                !node.tool("corosync-cpgtool", &[]).contains("app")
            });
        }
    });
}

#[test]
fn withheld_confd_traffic_is_marked_in_the_file_and_reported() {
    let (directory, file) = new_file();
    let (_fake, daemon) = fake_confd(directory.path());
    let listen = directory.path().join("proxy");
    let frame = |bytes: &[u8]| [&u32::try_from(bytes.len()).unwrap().to_be_bytes(), bytes].concat();
    let token = frame(b"token");
    let unknown_command = frame(&hex::decode("8368026101c801").unwrap());
    for (client_id, sent, expected) in [
        (17, [token.clone(), unknown_command].concat(), "a message that cannot be decoded"),
        (17, [token.clone(), vec![0xff; 4]].concat(), "bytes that are no message"),
        (17, token[..6].to_vec(), "an incomplete last message from the client"),
        (7, frame(b"password"), "a message that is not for HA"),
    ] {
        let words = format!("--confd {daemon} --listen {}", listen.display());
        let (mut recorder, _) = start(capture("record", &file, &words));
        let mut program = UnixStream::connect(&listen).unwrap();
        program.write_all(&[client_id, 0, 78, 7, 8, 2, 0, 0, 0]).unwrap();
        program.read_exact(&mut [0; 9]).unwrap();
        program.write_all(&sent).unwrap();
        drop(program);
        let warning = recorder.stderr_line().unwrap();
        assert!(warning.contains("withheld") && warning.contains(expected), "{warning}");
        assert_eq!(finish(recorder).0, Some(0));
        let marks = decode_warnings(&file);
        assert!(marks.contains("connection 1 at ") && marks.contains(expected), "{marks}");
    }
}

fn as_nobody<T: Send>(function: impl FnOnce() -> T + Send) -> T {
    let run = || {
        rustix::thread::set_thread_uid(Uid::from_raw(NOBODY)).unwrap();
        function()
    };
    std::thread::scope(|scope| scope.spawn(run).join().unwrap())
}

#[test]
fn another_user_is_refused_aloud_unless_admitted() {
    if !available(&["id"]) {
        return;
    }
    let (_fake, daemon) = fake_corosync("users");
    let (directory, file) = new_file();
    fs::set_permissions(&directory, Permissions::from_mode(0o755)).unwrap();
    let (_confd, socket) = fake_confd(directory.path());
    let listen = directory.path().join("proxy");
    for (admit, is_admitted) in
        [("", false), ("--admit 1", false), ("--admit nobody", true), ("--admit 65534", true)]
    {
        let corosync = format!("--all --service {daemon} --as {daemon}-p");
        let confd = format!("--confd {socket} --listen {}", listen.display());
        for words in [&corosync, &confd] {
            let (recorder, name) = start(capture("record", &file, &format!("{words} {admit}")));
            let is_served = as_nobody(|| {
                if *words == confd {
                    let mut program = UnixStream::connect(&listen).unwrap();
                    let sent = program.write_all(&[17, 0, 78, 7, 8, 2, 0, 0, 0]);
                    return sent.and_then(|()| program.read_exact(&mut [0; 9])).is_ok();
                }
                match block_on(ConnectOptions::new(name).connect()) {
                    Ok(_) => true,
                    Err(ConnectError::Refused { source, .. })
                        if source.kind() == PermissionDenied =>
                    {
                        false
                    }
                    Err(error) => panic!("{error}"),
                }
            });
            let (status, said) = finish(recorder);
            assert_eq!(is_served, is_admitted, "{words} {admit}");
            assert_eq!(said.contains("refused a client of user 65534"), !is_admitted, "{said}");
            assert_eq!(status, Some(i32::from(!is_admitted)), "{said}");
            fs::remove_file(&file).unwrap();
        }
    }
}
