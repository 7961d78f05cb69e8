//! Input that is malformed, endless, or saved by another system's editor.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Stdio;
use std::time::Duration;

use tempfile::{NamedTempFile, tempdir};

use crate::command::exporter_process::Exporter;
use crate::command::notify::Fake;
use crate::command::process::{Running, complaint, json_lines, quorate, service};

#[test]
fn a_file_is_checked_before_it_is_loaded() {
    let (fake, dir) = (Fake::start(&service("load-checked")), tempdir().unwrap());
    let path = dir.path().join("file");
    let load = |content: &[u8]| {
        fs::write(&path, content).unwrap();
        fake.output(&format!("cmap load {}", path.display()))
    };
    let loaded = load(b"\xef\xbb\xbfapp.s u8 1\r\n\r\n# gr\xfcn\r\n^app.s u8 1\r\n^^old. # \xfc\r\napp.s str a # b\r\n");
    assert!(loaded.status.success(), "{loaded:?}");
    for (line, status, cause) in [
        ("app.d str", 2, "is missing"),
        ("^^ app.", 2, "empty prefix"),
        ("^^app .x", 2, r#"unexpected ".x" after "app""#),
        ("^app.s app.e", 2, r#"unexpected "app.e""#),
        ("^a", 2, "3 to 255"),
        ("app.f flt 1e50", 2, "not a valid flt"),
        ("app.f dbl 1e-999", 2, "not a valid dbl"),
        (&format!("app.l str {}", "x".repeat(16385)), 2, "16384"),
        ("a\0p\0p\0", 2, "UTF-16"),
        ("# a\rapp.x u8 1", 2, "carriage return"),
        ("app.s u8 1", 1, "of type str"),
        ("app.e u16 1", 1, "of type u8"),
    ] {
        let output = load(format!("app.e u8 1\n{line}").as_bytes());
        assert_eq!(output.status.code(), Some(status), "{output:?}");
        assert!(
            complaint(&output).contains("line 2: ") && complaint(&output).contains(cause),
            "{output:?}"
        );
    }
    assert_eq!(fake.output("cmap set app.s str").status.code(), Some(2));
    assert_eq!(fake.text("cmap list app."), "app.s (str) = a # b\n");
    assert!(complaint(&fake.output("cmap get stats.srp.mcast_retx")).contains("--stats"));
}

#[test]
fn endless_input_stops_at_a_limit() {
    for words in [
        "cpg send g",
        "cpg send g --whole",
        "confd run -",
        "cmap set app.b bin /dev/zero",
        "cmap load -",
        "confd status --token-file /dev/zero",
        "confd status --token-file -",
    ] {
        let zeros = File::open("/dev/zero").unwrap();
        let output = quorate(words).arg("--embedded").stdin(zeros).output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{words}: {output:?}");
    }
}

#[test]
fn tokens_and_commands_for_confd() {
    let run = |input: &str| {
        let mut file = NamedTempFile::new().unwrap();
        file.write_all(input.as_bytes()).unwrap();
        quorate("confd run - --embedded --token-file -")
            .stdin(file.reopen().unwrap())
            .output()
            .unwrap()
    };
    let output = run("secret \r\n\u{feff}be-primary n1\r\n\r\n# next\r\nstatus\r\n");
    assert!(output.status.success() && complaint(&output).contains("whitespace"), "{output:?}");
    assert_eq!(json_lines(&output)[1]["state"], "primary");
    let with_empty = |words| quorate(words).env("CONFD_HA_TOKEN", "").output().unwrap();
    for output in [run(""), run("\r\n"), with_empty("confd status --embedded")] {
        assert!(
            output.status.code() == Some(2) && complaint(&output).contains("empty"),
            "{output:?}"
        );
    }
    assert!(with_empty("confd watch --embedded --count 1").status.success());
}

#[test]
fn a_file_of_commands_is_checked_before_it_is_run() {
    for (line, cause) in [
        (&b"be-primary gr\xfcn"[..], "is not UTF-8"),
        (b"status\rstatus", "carriage return"),
        (b"be-king", "unrecognized subcommand"),
        (&vec![b'x'; 65537], "exceeds the limit"),
    ] {
        let mut file = NamedTempFile::new().unwrap();
        file.write_all(&[b"token\nbe-primary n1\n", line].concat()).unwrap();
        let mut run = quorate("confd run - --embedded --token-file -");
        let output = run.stdin(file.reopen().unwrap()).output().unwrap();
        assert_eq!((output.status.code(), &*output.stdout), (Some(2), &b""[..]), "{output:?}");
        let said = complaint(&output);
        assert!(said.starts_with("quorate: line 3: ") && said.contains(cause), "{said}");
    }
}

#[test]
fn commands_for_a_fake_confd() {
    let dir = tempdir().unwrap();
    let mut fake = quorate("fake confd --phase0 --phase0-ms 1h --sync-delay-ms 1s --unix");
    let mut fake = Running::start(fake.arg(dir.path().join("socket")).stdin(Stdio::piped()));
    fake.line().expect("it says where it listens");
    for (lines, answer) in [
        ("\u{feff}# first\r\n\r\nsync-delay confd 2s # slow\r", "ok"),
        ("write confd a 1\rwrite confd b 2", "error a carriage return is inside the line"),
        ("# a\rcrash confd", "error a carriage return is inside the line"),
        ("status", "ok confd none phase 0 []"),
    ] {
        fake.tell(lines);
        assert_eq!(fake.line().unwrap().split(';').next(), Some(answer));
    }
}

#[test]
fn options_in_milliseconds_accept_units() {
    for (index, time) in ["90000", "90s", "1.5min"].into_iter().enumerate() {
        let service = service(&format!("units-{index}"));
        let mut fake = quorate("fake corosync --device-votes 1 --device-timeout");
        let _fake = Running::serving(fake.args([time, "--service", &service]));
        let mut get = quorate("cmap get --quiet quorum.device.timeout --service");
        assert_eq!(get.arg(&service).output().unwrap().stdout, b"90000\n");
    }
    for (options, status) in
        [("--delay-ms 0.01s --spin-us 1ms", 0), ("--delay-ms 2h", 2), ("--spin-us 2s", 2)]
    {
        let output = quorate(&format!("bench drain 1 --embedded {options}")).output().unwrap();
        assert_eq!(output.status.code(), Some(status), "{output:?}");
    }
}

#[test]
fn groups_are_named_as_they_are_listed() {
    let service = service("group-names");
    let fake = Fake::start(&service);
    let _listeners = [r"crmd\x00", "grün", r"a\b"].map(|name| {
        let mut listener =
            Running::start(quorate("cpg listen").args([name, "--service", &service]));
        listener.line().unwrap();
        listener
    });
    let names = fake.text("cpg groups -n");
    assert!(names.lines().count() == 3 && names.contains("crmd\\x00\n"), "{names}");
    for name in names.lines() {
        assert_eq!(fake.text(&format!("cpg members {name}")).lines().count(), 1);
    }
    assert!(complaint(&fake.output("cpg members crmd")).contains(r"did you mean 'crmd\x00'"));
}

#[test]
fn idle_connections_make_way_for_scrapes() {
    let exporter = Exporter::start("--embedded");
    let idle: Vec<_> = (0..200).map(|_| TcpStream::connect(exporter.address()).unwrap()).collect();
    assert_eq!(exporter.scrape().value("quorate_up", &[]), Some(1.0));
    idle[0].set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    (&idle[0]).read_to_end(&mut Vec::new()).expect("the exporter closes it");
}
