use std::io::{Read, Write};
use std::net::TcpListener;
use std::sync::mpsc::{self, TryRecvError};
use std::thread::JoinHandle;

use serde_json::json;

use super::{Fake, confd, run_with};
use crate::command::process::{Running, json_lines};

#[test]
fn a_fake_of_its_own() {
    let output = confd("watch --embedded --json --sync --count 7").output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    let events = json_lines(&output);
    let names: Vec<&str> = events.iter().map(|event| event["event"].as_str().unwrap()).collect();
    let expected = [
        "is_primary",
        "secondary_arrived",
        "secondary_died",
        "is_none",
        "secondary_initialized",
        "be_secondary_result",
        "no_primary",
    ];
    assert_eq!(names, expected);
    let output = confd("watch --embedded --count 2").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(text, "the node is primary\nsecondary node2 at 10.0.0.2 arrived\n");
    let nothing = confd("watch --embedded --seconds 0.1").output().unwrap();
    assert_eq!(nothing.status.code(), Some(0));
}

/// It needs no token, and connects again.
#[test]
fn over_a_restart() {
    let fake = Fake::start("");
    let mut command = fake.confd("watch --json --reconnect --seconds 60");
    let mut watch = Running::start(command.env_remove("CONFD_HA_TOKEN"));
    // It does not say when it has subscribed: the role changes until it has seen that.
    let (seen, is_seen) = mpsc::channel::<()>();
    let fake = std::thread::scope(|scope| {
        let changing = scope.spawn(move || {
            while is_seen.try_recv() == Err(TryRecvError::Empty) {
                run_with(&mut fake.confd("run -"), "be-primary n1\nbe-none\n");
            }
            fake
        });
        watch.wait_for("a role", |event| event["event"] == "is_none");
        drop(seen);
        changing.join().unwrap()
    });
    let address = fake.address.clone();
    drop(fake);
    watch.wait_for("the loss", |event| event["event"] == "lost");
    let fake = Fake::at(&address, "");
    assert_eq!(watch.wait_for("the new connection", |_| true), json!({ "event": "restored" }));
    assert_eq!(fake.confd("be-primary n1").status().unwrap().code(), Some(0));
    watch.wait_for("the role", |event| event["event"] == "is_primary");
}

/// A daemon that accepts a subscription and sends these bytes.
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
        // Until the watcher has seen enough.
        let _closed = stream.read(&mut [0]);
    });
    (address, daemon)
}

#[test]
fn it_goes_on_after_what_cannot_be_decoded() {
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
