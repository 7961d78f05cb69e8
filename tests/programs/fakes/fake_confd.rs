//! The options of `fake-confd`, checked with raw bytes instead of our client.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::process::Command;

use quorate_tests::process::{Running, stderr};
use quorate_tests::program;

const HA: &[u8] = &[0x11, 0, 0x4e, 7, 8, 2, 0, 0x14, 9];
const STATUS: &[u8] = b"\0\0\0\x05\x83h\x01a\x04";
const IS_NONE: &[u8] = b"\0\0\0\x06\x83h\x02a\x01j";

/// A process of `fake-confd`, and the endpoints on which it listens.
struct Fake {
    process: Running,
    endpoints: Vec<String>,
}

impl Fake {
    fn start(args: &[&str]) -> Self {
        let mut process = Running::start(Command::new(program("fake-confd")).args(args));
        let listeners = args.iter().filter(|arg| matches!(**arg, "--listen" | "--unix"));
        let endpoints = listeners.map(|_| {
            let line = process.line().expect("the fake prints each endpoint");
            line.strip_prefix("listening on ").unwrap().to_owned()
        });
        Self { endpoints: endpoints.collect(), process }
    }

    fn tcp(&self) -> TcpStream {
        TcpStream::connect(&self.endpoints[0]).unwrap()
    }
}

fn hex(text: &str) -> Vec<u8> {
    hex::decode(text).unwrap()
}

/// Sends `sent`, and asserts that the next bytes received are `expected`.
fn exchange(stream: &mut (impl Read + Write), sent: &[u8], expected: &[u8]) {
    stream.write_all(sent).unwrap();
    let mut received = vec![0; expected.len()];
    stream.read_exact(&mut received).unwrap();
    assert_eq!(received, expected, "to {sent:?}");
}

#[test]
fn fake_listens_on_tcp_and_unix_sockets_together() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ipc");
    let fake = Fake::start(&["--listen", "[::1]:0", "--unix", path.to_str().unwrap()]);
    assert!(fake.endpoints[0].starts_with("[::1]:") && fake.endpoints[1] == path.to_str().unwrap());
    let accepted = [&[0], &HA[1..]].concat();
    let mut tcp = fake.tcp();
    exchange(&mut tcp, HA, &accepted);
    exchange(&mut tcp, &[b"\0\0\0\x01t", STATUS].concat(), IS_NONE);
    let mut unix = UnixStream::connect(&path).unwrap();
    exchange(&mut unix, HA, &accepted);
    exchange(&mut unix, &[b"\0\0\0\x01t", STATUS].concat(), IS_NONE);
    // The second HA socket has evicted the first.
    assert_eq!(tcp.read(&mut [0]).unwrap(), 0);
}

#[test]
fn handshake_reports_the_configured_version() {
    let greet = |args: &[&str]| {
        let fake = Fake::start(&[&["--listen", "127.0.0.1:0"], args].concat());
        let mut stream = fake.tcp();
        let mut reply = [0; 9];
        stream.write_all(HA).unwrap();
        stream.read_exact(&mut reply).unwrap();
        (reply[0], u16::from_be_bytes([reply[1], reply[2]]))
    };
    assert_eq!(greet(&[]), (0, 78));
    assert_eq!(greet(&["--proto", "87"]), (0, 87));
    assert_eq!(greet(&["--bad-version"]), (1, 66));
    assert_eq!(greet(&["--bad-version", "--proto", "87"]), (1, 87));
}

#[test]
fn injected_codes_and_peers_decide_the_replies() {
    let inject = ["benone=17", "be-relay=-3", "slave_dead=1000", "status=44"];
    let mut args = vec!["--listen", "127.0.0.1:0", "--peer", "a=10.0.0.1", "--peer", "b=ipc:b"];
    args.extend(inject.iter().flat_map(|inject| ["--inject", *inject]));
    let fake = Fake::start(&args);
    let mut stream = fake.tcp();
    exchange(&mut stream, HA, &[&[0], &HA[1..]].concat());
    stream.write_all(b"\0\0\0\0").unwrap();
    let refused = |code: &[u8]| {
        let term = [b"\x83h\x02d\0\x05error", code].concat();
        [&u32::try_from(term.len()).unwrap().to_be_bytes(), &term[..]].concat()
    };
    exchange(&mut stream, b"\0\0\0\x05\x83h\x01a\x03", &refused(b"a\x11"));
    exchange(&mut stream, b"\0\0\0\x05\x83h\x01a\x06", &refused(b"b\xff\xff\xff\xfd"));
    exchange(&mut stream, b"\0\0\0\x0b\x83h\x02a\x05m\0\0\0\x01x", &refused(b"b\0\0\x03\xe8"));
    exchange(&mut stream, STATUS, &refused(b"a\x2c"));
    let ok = b"\0\0\0\x06\x83d\0\x02ok";
    let follow = |node: &[u8], addr: &[u8]| {
        let term = [b"\x83h\x04a\x02m\0\0\0\x01xh\x02m\0\0\0\x01", node, addr, b"a\x01"].concat();
        [&u32::try_from(term.len()).unwrap().to_be_bytes(), &term[..]].concat()
    };
    let ipv4 = b"h\x04a\x0aa\0a\0a\x01";
    exchange(&mut stream, &follow(b"a", ipv4), ok);
    exchange(&mut stream, &follow(b"b", b"m\0\0\0\x05ipc:b"), ok);
    // Nothing listens at the first address, and a node of another name at the second.
    exchange(&mut stream, &follow(b"c", b"m\0\0\0\x01c"), &refused(b"a\x19"));
    exchange(&mut stream, &follow(b"c", ipv4), &refused(b"a\x1d"));
}

#[test]
fn authenticated_client_gets_only_status_in_phase_0() {
    let dir = tempfile::tempdir().unwrap();
    let secret = dir.path().join("secret");
    std::fs::write(&secret, "s3cret-file-contents").unwrap();
    let fake = Fake::start(&[
        "--listen",
        "127.0.0.1:0",
        "--phase0",
        "--access-file",
        secret.to_str().unwrap(),
    ]);
    let mut stream = fake.tcp();
    let mut challenge = vec![11];
    challenge.extend(0..16);
    exchange(&mut stream, &[&[0x91], &HA[1..]].concat(), &challenge);
    let digest = 0x2bf0_2dad_11e1_b100_1f42_d4b7_5489_9eb4_u128.to_be_bytes();
    exchange(&mut stream, &[&[0x0c], &digest[..]].concat(), &[0, 0]);
    let mut rest = [0; 8];
    stream.read_exact(&mut rest).unwrap();
    let bad_state = b"\0\0\0\x0d\x83h\x02d\0\x05errora\x11";
    exchange(&mut stream, b"\0\0\0\x01t\0\0\0\x05\x83h\x01a\x03", bad_state);
    exchange(&mut stream, STATUS, IS_NONE);
    // A client that does not request the check is disconnected.
    let mut without = fake.tcp();
    without.write_all(HA).unwrap();
    assert_eq!(without.read(&mut [0]).unwrap(), 0);
}

#[test]
fn stale_socket_is_replaced_but_a_live_one_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ipc");
    let args = ["--unix", path.to_str().unwrap()];
    Fake::start(&args).process.kill();
    assert!(path.exists());

    let _fake = Fake::start(&args);
    UnixStream::connect(&path).unwrap();

    let output = Command::new(program("fake-confd")).args(args).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    let expected = format!("cannot listen on {}", path.display());
    assert!(stderr(&output).contains(&expected), "{output:?}");
}

/// The handshakes are those of Java's conf-api. A trailing newline is part of the secret.
#[test]
fn access_check_v2_accepts_only_the_right_digest() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("secret");
    for (secret, digest) in [
        ("s3cret", "0d7943028d06f722e32233e60f3af808207d3014bc42faf5cd56119f103e201a"),
        ("s3cret\n", "593372fe7b1850c930e563f26a39ed42f9fbe20a36aa9b9242399f83a02ef125"),
    ] {
        std::fs::write(&path, secret).unwrap();
        let args = ["--listen", "127.0.0.1:0", "--access-file", path.to_str().unwrap()];
        let fake = Fake::start(&args);
        for kind in ["d1", "cb"] {
            let mut stream = fake.tcp();
            let mut challenge = vec![11];
            challenge.extend(0..32);
            exchange(&mut stream, &hex(&format!("{kind}004d070701000000")), &challenge);
            let accepted = hex("0000004e070802001409");
            exchange(&mut stream, &hex(&format!("0c{digest}")), &accepted);
        }
        // A wrong digest is denied.
        let mut stream = fake.tcp();
        stream.write_all(&hex("d1004d070701000000")).unwrap();
        stream.read_exact(&mut [0; 33]).unwrap();
        exchange(&mut stream, &[&[0x0c], &[0; 32][..]].concat(), &[1]);
        assert_eq!(stream.read(&mut [0]).unwrap(), 0);
    }
}
