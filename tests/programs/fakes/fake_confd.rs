//! The program `fake-confd`, by its command line, spoken to in bytes.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

const HA: &[u8] = &[0x11, 0, 0x4e, 7, 8, 2, 0, 0x14, 9];
const STATUS: &[u8] = b"\0\0\0\x05\x83h\x01a\x04";
const IS_NONE: &[u8] = b"\0\0\0\x06\x83h\x02a\x01j";

/// The program, which ends with this.
struct Fake {
    child: Child,
    places: Vec<String>,
}

impl Fake {
    fn start(args: &[&str]) -> Self {
        let mut command = Command::new(quorate_tests::program("fake-confd"));
        let mut child = command.args(args).stdout(Stdio::piped()).spawn().unwrap();
        let wanted = args.iter().filter(|arg| matches!(**arg, "--listen" | "--unix")).count();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let place = |line: String| line.strip_prefix("listening on ").unwrap().to_owned();
        let places = lines.take(wanted).map(|line| place(line.unwrap())).collect();
        Self { child, places }
    }

    fn tcp(&self) -> TcpStream {
        TcpStream::connect(&self.places[0]).unwrap()
    }
}

impl Drop for Fake {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

/// Sends, and reads as many bytes as are expected.
fn exchange(stream: &mut (impl Read + Write), sent: &[u8], expected: &[u8]) {
    stream.write_all(sent).unwrap();
    let mut received = vec![0; expected.len()];
    stream.read_exact(&mut received).unwrap();
    assert_eq!(received, expected, "to {sent:?}");
}

fn complaint(args: &[&str]) -> (Option<i32>, String) {
    let output = Command::new(quorate_tests::program("fake-confd")).args(args).output().unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn over_every_transport_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ipc");
    let fake = Fake::start(&["--listen", "[::1]:0", "--unix", path.to_str().unwrap()]);
    assert!(fake.places[0].starts_with("[::1]:") && fake.places[1] == path.to_str().unwrap());
    let accepted = [&[0], &HA[1..]].concat();
    let mut tcp = fake.tcp();
    exchange(&mut tcp, HA, &accepted);
    exchange(&mut tcp, &[b"\0\0\0\x01t", STATUS].concat(), IS_NONE);
    let mut unix = UnixStream::connect(&path).unwrap();
    exchange(&mut unix, HA, &accepted);
    exchange(&mut unix, &[b"\0\0\0\x01t", STATUS].concat(), IS_NONE);
    // A daemon has one HA socket.
    assert_eq!(tcp.read(&mut [0]).unwrap(), 0);
}

#[test]
fn versions() {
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
fn refusals_and_peers() {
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
    // No process listens there; another process does.
    exchange(&mut stream, &follow(b"c", b"m\0\0\0\x01c"), &refused(b"a\x19"));
    exchange(&mut stream, &follow(b"c", ipv4), &refused(b"a\x1d"));
}

#[test]
fn start_phase_0_and_the_access_check() {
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
    // Without the secret it hangs up.
    let mut without = fake.tcp();
    without.write_all(HA).unwrap();
    assert_eq!(without.read(&mut [0]).unwrap(), 0);
}

#[test]
fn a_socket_that_a_dead_fake_left() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ipc");
    let args = ["--unix", path.to_str().unwrap()];
    drop(Fake::start(&args));
    assert!(Path::new(&path).exists(), "it was killed");
    let fake = Fake::start(&args);
    UnixStream::connect(&path).unwrap();
    // One that lives is not replaced.
    let (code, text) = complaint(&args);
    assert_eq!(code, Some(1));
    assert!(text.contains(&format!("cannot listen on {}", path.display())), "{text}");
    drop(fake);
}

#[test]
fn command_lines_that_make_no_sense() {
    for (args, named) in [
        (&[][..], "--listen"),
        (&["--listen", "127.0.0.1:0", "--inject", "be-king=1"], "unknown command be-king"),
        (&["--listen", "127.0.0.1:0", "--inject", "be-none"], "COMMAND=CODE"),
        (&["--listen", "127.0.0.1:0", "--inject", "be-none=x"], "x is not a number"),
        (&["--listen", "127.0.0.1:0", "--peer", "node"], "NAME=ADDR"),
    ] {
        let (code, text) = complaint(args);
        assert_eq!(code, Some(2), "{args:?}");
        assert!(text.contains(named), "{text}");
    }
    let (code, text) = complaint(&["--listen", "nonsense"]);
    assert_eq!(code, Some(1));
    assert!(text.starts_with("fake-confd: cannot listen on nonsense"), "{text}");
    let (code, text) = complaint(&["--listen", "127.0.0.1:0", "--access-file", "/nonexistent"]);
    assert_eq!(code, Some(1));
    assert!(text.starts_with("fake-confd: /nonexistent: "), "{text}");
}

/// Bytes written in hexadecimal.
fn hex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).map(|i| u8::from_str_radix(&text[i..i + 2], 16).unwrap()).collect()
}

/// As conf-api for Java does it. A newline at the end of the file is part of the secret.
#[test]
fn version_2_of_the_access_check() {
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
        // Another digest is denied.
        let mut stream = fake.tcp();
        stream.write_all(&hex("d1004d070701000000")).unwrap();
        stream.read_exact(&mut [0; 33]).unwrap();
        exchange(&mut stream, &[&[0x0c], &[0; 32][..]].concat(), &[1]);
        assert_eq!(stream.read(&mut [0]).unwrap(), 0);
    }
}
