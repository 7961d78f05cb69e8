//! Where the daemon is, and what it takes to be let in.

use std::fs::{Permissions, set_permissions, write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;

use serde_json::json;

use super::{Fake, confd, run_with};
use crate::command::process::{complaint, json_lines};
use quorate_tests::loopback::own_address;

#[test]
fn no_daemon_listens() {
    // A port that was just free.
    let address = TcpListener::bind(own_address()).unwrap().local_addr().unwrap().to_string();
    for (words, key, value) in [
        ("status", "order", "status"),
        ("run -", "order", "connect"),
        ("watch", "event", "error"),
        ("watch --reconnect --seconds 0.2", "event", "error"),
    ] {
        let give = |more: &str| {
            confd(words).args(["--addr", &address]).args(more.split_whitespace()).output()
        };
        let output = give("--json").unwrap();
        assert_eq!(output.status.code(), Some(3), "{output:?}");
        let refused = json_lines(&output).remove(0);
        assert_eq!((&refused["ok"], &refused[key]), (&json!(false), &json!(value)), "{refused}");
        assert_eq!((&refused["code"], &refused["name"]), (&json!(null), &json!(null)));
        let output = give("").unwrap();
        assert_eq!((output.status.code(), &output.stdout[..]), (Some(3), &b""[..]));
        assert!(complaint(&output).contains(&address), "{output:?}");
    }
}

#[test]
fn options_go_before_the_order_or_after_it() {
    let none = json!({ "order": "status", "ok": true, "state": "none", "nodes": [] });
    for words in ["--embedded --json status", "status --json --embedded"] {
        assert_eq!(json_lines(&confd(words).output().unwrap()), std::slice::from_ref(&none));
    }
    for wrong in [
        "--embedded --addr 127.0.0.1:1 status",
        "status --unix /x --addr 127.0.0.1:1",
        "--embedded run file",
        "--embedded",
        "--embedded secondary-dead int:x",
        "--embedded --sizes 60 status",
        "--embedded --sizes 256/9 status",
        "--embedded --access-check sha1 status",
        "--embedded --timeout soon status",
        "--embedded watch --count 0",
        // Every user of the machine could read it.
        "--embedded --token t status",
    ] {
        assert_eq!(confd(wrong).output().unwrap().status.code(), Some(2), "{wrong}");
    }
}

#[test]
fn the_environment_and_ipv6() {
    let fake = Fake::at("[::1]:0", "");
    let port = fake.address.strip_prefix("[::1]:").unwrap();
    assert_eq!(fake.confd("be-none").status().unwrap().code(), Some(0));
    for (address, number) in
        [("CONFD_IPC_ADDR", "CONFD_IPC_PORT"), ("NCS_IPC_ADDR", "NCS_IPC_PORT")]
    {
        let output = confd("status").env(address, "::1").env(number, port).output().unwrap();
        assert_eq!(output.stdout, b"none\n", "{address}");
    }
}

#[test]
fn a_unix_socket_and_an_access_file() {
    let dir = tempfile::tempdir().unwrap();
    let (socket, secret) = (dir.path().join("ipc"), dir.path().join("access"));
    write(&secret, "s3cret\n").unwrap();
    set_permissions(&secret, Permissions::from_mode(0o600)).unwrap();
    let [socket, secret] = [&socket, &secret].map(|path| path.to_str().unwrap());
    let _fake = Fake::start(&format!("--unix {socket} --access-file {secret}"));
    let without = confd("status").args(["--unix", socket]).output().unwrap();
    assert_eq!(without.status.code(), Some(3));
    let text = complaint(&without);
    assert!(text.contains("may want a secret: supply one with --access-file"), "{text}");
    let with = confd("status").args(["--unix", socket, "--access-file", secret]).output().unwrap();
    assert_eq!(String::from_utf8(with.stdout).unwrap(), "none\n");
}

#[test]
fn the_token_is_no_argument() {
    let fake = Fake::start("");
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("token");
    let with = |file: &str, words: &str, input: &str| {
        let mut command = fake.confd(words);
        run_with(command.env_remove("CONFD_HA_TOKEN").args(["--token-file", file]), input)
    };
    let none = fake.confd("be-none").env_remove("CONFD_HA_TOKEN").output().unwrap();
    assert_eq!(none.status.code(), Some(2));
    let text = complaint(&none);
    assert!(text.contains("CONFD_HA_TOKEN") && text.contains("--token-file"), "{text}");
    write(&file, "secret\n").unwrap();
    let path = file.to_str().unwrap();
    set_permissions(&file, Permissions::from_mode(0o600)).unwrap();
    assert_eq!(with(path, "be-none", "").status.code(), Some(0));
    set_permissions(&file, Permissions::from_mode(0o644)).unwrap();
    let open = with(path, "be-none", "");
    assert_eq!(open.status.code(), Some(2));
    assert!(complaint(&open).contains("chmod"), "{open:?}");
    // The first line; the others are orders.
    let lines = json_lines(&with("-", "run -", "secret\nbe-none\nbe-primary int:7\n"));
    assert_eq!(lines.len(), 2);
    assert!(lines.iter().all(|line| line["ok"] == true), "{lines:?}");
}

#[test]
fn versions_and_start_phase_0() {
    // Tried once more with the daemon's own.
    let fake = Fake::start("--bad-version --proto 82");
    assert_eq!(fake.confd("status").output().unwrap().stdout, b"none\n");
    let fake = Fake::start("--phase0");
    let lines = json_lines(&run_with(&mut fake.confd("run -"), "status\nbe-none\n"));
    assert_eq!((&lines[0]["ok"], &lines[1]["code"]), (&json!(true), &json!(17)));
}

#[test]
fn typed_ids_and_settings_of_the_handshake() {
    let fake = Fake::start("--peer node0=10.0.0.1");
    let is_obeyed = |order: &str| {
        let mut command = fake.confd(order);
        let output =
            command.args(["--protocol", "87", "--sizes", "60/18", "--json"]).output().unwrap();
        json_lines(&output).remove(0)["ok"] == true
    };
    assert!(is_obeyed("be-secondary int:7 node0 10.0.0.1"));
    assert!(is_obeyed("be-secondary int:7 hex:6e6f646530 10.0.0.1"));
    // It is another type, so it is another node.
    assert!(!is_obeyed("be-secondary int:7 ipv4:10.0.0.1 10.0.0.1"));
}
