//! What the command refuses, what it says about it, and its exit status.

use serde_json::json;

use crate::command::notify::Fake;
use crate::command::process::{Running, complaint, json_lines, quorate, service};

/// Nothing is invented: the only fake is that of `--embedded`.
#[test]
fn no_corosync_is_an_error() {
    let service = service("missing");
    for words in ["status", "watch", "bench rtt 1"] {
        let output = quorate(words).args(["--service", &service]).output().unwrap();
        assert_eq!(output.status.code(), Some(3), "{output:?}");
        assert!(output.stdout.is_empty(), "{output:?}");
        says_what_to_do(complaint(&output));
        let as_json = quorate(words).args(["--json", "--service", &service]).output().unwrap();
        assert_eq!(as_json.status.code(), Some(3), "{as_json:?}");
        assert!(complaint(&as_json).is_empty(), "{as_json:?}");
        let lines = json_lines(&as_json);
        assert_eq!(lines.len(), 1, "{lines:?}");
        assert_eq!((&lines[0]["ok"], &lines[0]["name"]), (&json!(false), &json!("CS_ERR_LIBRARY")));
        says_what_to_do(lines[0]["error"].as_str().unwrap());
    }
    let output = quorate("votes set-expected 1").args(["--service", &service]).output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    assert!(complaint(&output).contains("corosync is not running"), "{output:?}");
}

/// Not the functions by which programs set them.
#[test]
fn errors_name_the_options_of_the_command() {
    let service = service("options");
    let _fake = Running::serving(quorate("fake corosync").args(["--service", &service]));
    for [option, value] in [["--shm-root", "/nonexistent"], ["--server-uid", "12345"]] {
        for subcommand in ["status", "doctor"] {
            let words = ["--service", &service, option, value];
            let output = quorate(subcommand).args(words).output().unwrap();
            assert!(!output.status.success(), "{output:?}");
            let text = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
            assert!(text.concat().contains(&format!("with {option}")), "{text:?}");
            assert!(!text.concat().contains(&option[2..].replace('-', "_")), "{text:?}");
        }
    }
}

fn says_what_to_do(text: &str) {
    assert!(text.trim_start_matches("quorate: ").starts_with("corosync is not running"), "{text}");
    assert!(text.contains("`quorate doctor`") && text.contains("--embedded"), "{text}");
}

#[test]
fn errors_lead_with_what_happened() {
    let fake = Fake::start(&service("leading"));
    for (words, start, end) in [
        ("status --node 7", "the cluster ", " (GETINFO: CS_ERR_NOT_EXIST)"),
        ("cmap inc a.b", "a.b: there is no such key", " (GET: CS_ERR_NOT_EXIST)"),
        ("qdevice unregister D", "no device ", " (QDEVICE_UNREGISTER: CS_ERR_NOT_EXIST)"),
        ("nodes --server-uid 12345", "cannot connect to corosync: ", " with --server-uid"),
    ] {
        let output = fake.output(&format!("{words} --timeout 1min"));
        let text = complaint(&output).trim_start_matches("quorate: ").trim_end();
        assert!(text.starts_with(start) && text.ends_with(end), "{words}: {text}");
    }
}

/// With `--reconnect` it waits, says for what, and does not call that a success in the end.
#[test]
fn waiting_in_vain_is_an_error() {
    let words = "watch --reconnect --seconds 0.2 --json";
    let output = quorate(words).args(["--service", &service("in-vain")]).output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let lines = json_lines(&output);
    assert_eq!((lines.len(), &lines[0]["name"]), (1, &json!("CS_ERR_TIMEOUT")), "{lines:?}");
}

/// None of these needs a daemon, and those that are accepted by mistake end all the same.
#[test]
fn numbers_that_make_no_sense() {
    for words in [
        "bench rtt 0",
        "bench rtt -1",
        "bench rtt 1 --spin-us 99999999999",
        "bench rtt 1 --max-msg-size 1",
        "bench connect 0",
        "bench pipeline 0",
        "bench pipeline 10 --in-flight 0",
        "bench pipeline 10 --in-flight 256",
        "bench drain 0",
        "bench drain 4294967296",
        "bench drain 1 --delay-ms 99999999999",
        "bench cpg 0",
        "bench cpg 1 --size 16777217",
        "bench cpg 1 --spin-us 1",
        "watch --count 0",
        "watch --seconds nan",
        "watch --seconds -1",
        "watch --seconds inf",
        "watch --seconds=-inf",
        "watch --seconds 1e300",
        "watch --seconds soon",
        "status --node -1",
        "status --timeout soon",
        "status --timeout 0",
        "confd status --timeout 0s",
        "votes set 1 -1",
        "qdevice poll Device yes --ring 1:20",
    ] {
        let output = quorate(words).arg("--embedded").output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{words}: {output:?}");
        assert!(output.stdout.is_empty(), "{words}: {output:?}");
    }
}

/// Before anything is sent: none of these needs a daemon.
#[test]
fn what_a_daemon_does_not_do() {
    for (words, name, text) in [
        ("bench drain 5", "CS_ERR_NOT_SUPPORTED", "--embedded"),
        ("votes set 0 1", "CS_ERR_INVALID_PARAM", "set-qdevice"),
        ("qdevice get-extra-info 1", "CS_ERR_INVALID_PARAM", "--corosync-3"),
        ("qdevice set-extra-info a", "CS_ERR_INVALID_PARAM", "--corosync-3"),
        ("qdevice --corosync-3 set-extra-info --hex abc", "CS_ERR_INVALID_PARAM", "hexadecimal"),
    ] {
        let output = quorate(words).arg("--json").output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{words}: {output:?}");
        let refused = json_lines(&output).remove(0);
        assert_eq!(refused["name"], name, "{refused}");
        assert!(refused["error"].as_str().unwrap().contains(text), "{refused}");
    }
}

/// What clap finds wrong comes as JSON as well, if that is asked for.
#[test]
fn wrong_usage_for_programs() {
    let output = quorate("status --nodes 3 --json").output().unwrap();
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    assert!(complaint(&output).is_empty(), "{output:?}");
    let refused = json_lines(&output).remove(0);
    assert_eq!((&refused["ok"], &refused["name"]), (&json!(false), &json!("CS_ERR_INVALID_PARAM")));
    assert!(refused["error"].as_str().unwrap().contains("--nodes"), "{refused}");
    let help = quorate("status --json --help").output().unwrap();
    assert!(help.status.success() && help.stdout.starts_with(b"Shows "), "{help:?}");
}
