//! `capture decode`, on valid and on corrupt recordings.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use quorate_fixtures::captures::{Recording, confd, corosync, programs};
use quorate_tests::process::{json_lines, stderr};
use serde_json::{Value, json};

fn decode(files: &[&Path]) -> Output {
    Command::new(quorate_tests::program("capture")).arg("decode").args(files).output().unwrap()
}

fn recordings(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect()
}

/// Returns the messages of a recording, as they are in its file.
fn recorded(file: &Path) -> Vec<Value> {
    let recording: Value = serde_json::from_str(&fs::read_to_string(file).unwrap()).unwrap();
    let messages = recording.get("messages").or_else(|| recording.get("transcript")).unwrap();
    let of_confd = recording["confd"]["transcript"].as_array().into_iter().flatten();
    messages.as_array().unwrap().iter().chain(of_confd).cloned().collect()
}

#[test]
fn every_recording_decodes_to_one_line_per_message() {
    let directories = recordings(corosync::directory().parent().unwrap());
    assert_eq!(directories.len(), 7, "ConfD, five services and whole programs");
    let files: Vec<_> = directories.iter().flat_map(|directory| recordings(directory)).collect();
    assert!(files.len() > 200, "{} recordings", files.len());
    for file in files {
        let output = decode(&[&file]);
        assert_eq!(output.status.code(), Some(0), "{}", file.display());
        assert_eq!(output.stderr, b"", "{}", file.display());
        let lines = json_lines(&output);
        let mut bytes = 0;
        for line in &lines {
            assert!(line["n"].is_u64() && line["conn"].is_u64(), "{line}");
            assert!(line["dir"] == "c2s" || line["dir"] == "s2c", "{line}");
            assert!(!line["name"].as_str().unwrap().is_empty(), "{line}");
            assert!(line["fields"].is_object(), "{line}");
            bytes += line["bytes"].as_u64().unwrap();
            if line["name"] == "invalid" {
                assert!(line["taken_for"].is_string() && !line["error"].is_null(), "{line}");
            }
        }
        let recorded = recorded(&file);
        let len = |message: &Value| {
            let digits = u64::try_from(message["hex"].as_str().unwrap().len()).unwrap();
            digits / 2 + message["zeros"]["len"].as_u64().unwrap_or_default()
        };
        assert_eq!(bytes, recorded.iter().map(len).sum::<u64>(), "{}", file.display());
    }
}

#[test]
fn message_that_the_client_rejected_is_marked_invalid() {
    let file = confd::directory().join("status_atom_reply.json");
    let output = decode(&[&file]);
    assert_eq!(output.status.code(), Some(0));
    let lines = json_lines(&output);
    let invalid = lines.iter().find(|line| line["name"] == "invalid").unwrap();
    assert_eq!((&invalid["taken_for"], &invalid["dir"]), (&"status_reply".into(), &"s2c".into()));
    let file = confd::directory().join("reject_deep_nesting.json");
    let refused = lines_of(&file).pop().unwrap();
    assert_eq!(refused["name"], "invalid");
    assert_eq!(
        (&refused["error"]["field"], &refused["error"]["offset"]),
        (&"length".into(), &0.into())
    );
}

fn lines_of(file: &Path) -> Vec<Value> {
    json_lines(&decode(&[file]))
}

/// Edits a copy of a recording, and returns the error that `capture decode` prints for it.
fn error_after_edit(file: &Path, edit: impl FnOnce(&mut Value)) -> String {
    let mut recording = serde_json::from_str(&fs::read_to_string(file).unwrap()).unwrap();
    edit(&mut recording);
    decode_error(&recording.to_string())
}

fn decode_error(text: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("corrupt.json");
    fs::write(&file, text).unwrap();
    let output = decode(&[&file]);
    assert_eq!(output.status.code(), Some(1), "{text}");
    let line = stderr(&output);
    assert_eq!(line.lines().count(), 1, "{line}");
    let error = line.strip_prefix(&format!("capture: {}: ", file.display()));
    error.unwrap_or_else(|| panic!("{line}")).trim_end().to_owned()
}

fn flip(message: &mut Value, digit: usize, to: &str) {
    let mut hex = message["hex"].as_str().unwrap().to_owned();
    hex.replace_range(digit..digit + to.len(), to);
    message["hex"] = hex.into();
}

#[test]
fn corrupt_confd_message_is_reported_with_its_offset() {
    let file = confd::directory().join("status_master_3_mixed.json");
    let status = |recording: &mut Value| recording["transcript"][4].take();
    // The frame length exceeds first the content, and then the limit.
    let error = error_after_edit(&file, |recording| {
        let mut message = status(recording);
        flip(&mut message, 6, "ff");
        recording["transcript"][4] = message;
    });
    assert!(error.contains("message 5: frame: content at offset 4: 255 bytes needed"), "{error}");
    let error = error_after_edit(&file, |recording| {
        let mut message = status(recording);
        flip(&mut message, 0, "7f");
        recording["transcript"][4] = message;
    });
    assert!(error.contains("message 5: frame: length at offset 0"), "{error}");
    // The term is truncated, and the frame length matches that.
    let error = error_after_edit(&file, |recording| {
        let mut message = status(recording);
        let hex = message["hex"].as_str().unwrap();
        let half = &hex[8..hex.len() / 2 / 2 * 2];
        message["hex"] = format!("{:08x}{half}", half.len() / 2).into();
        recording["transcript"][4] = message;
    });
    assert!(error.contains("message 5: status: address at offset"), "{error}");
    assert!(error.contains("bytes needed"), "{error}");
}

#[test]
fn corrupt_corosync_message_is_reported_with_its_offset() {
    let file = corosync::directory().join("single-shm.json");
    let messages = recorded(&file);
    let event = messages.iter().position(|message| message["channel"] == "event").unwrap();
    let number = &messages[event]["n"];
    // First a wrong size in the header, then a truncated message.
    let error =
        error_after_edit(&file, |recording| flip(&mut recording["messages"][event], 16, "ff"));
    assert!(
        error.contains(&format!("message {number}: ")) && error.contains("size at offset 8"),
        "{error}"
    );
    let error = error_after_edit(&file, |recording| {
        let message = &mut recording["messages"][event];
        let hex = message["hex"].as_str().unwrap();
        message["hex"] = hex[..40].into();
    });
    assert!(error.contains(&format!("message {number}: ")) && error.contains("offset"), "{error}");
}

#[test]
fn malformed_file_is_rejected_with_the_cause() {
    let error = decode_error("{\"scenario\": ");
    assert!(error.contains("not a capture") && error.contains("line 1"), "{error}");
    let error = decode_error("[1, 2]");
    assert!(error.contains("not a capture"), "{error}");
    let error = decode_error("{}");
    assert!(error.contains("missing field"), "{error}");
    let missing = decode(&[Path::new("/nonexistent/capture.json")]);
    assert_eq!(missing.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&missing.stderr).contains("/nonexistent/capture.json"));

    let confd = confd::directory().join("benone_ok.json");
    let corosync = corosync::directory().join("single-shm.json");
    for (file, list, number) in [(&confd, "transcript", 3), (&corosync, "messages", 2)] {
        for (key, wrong, expected) in [
            ("hex", Value::Null, "missing field `hex`"),
            ("hex", "00zz".into(), "hex: no hexadecimal digits at offset 1"),
            ("hex", "000".into(), "hex: half a byte at offset 1"),
            ("dir", "sideways".into(), "unknown variant `sideways`"),
        ] {
            let error = error_after_edit(file, |recording| {
                let message = recording[list][2].as_object_mut().unwrap();
                match wrong {
                    Value::Null => drop(message.remove(key)),
                    wrong => message[key] = wrong,
                }
            });
            let number = format!("message {number}: ");
            assert!(error.contains(&number) && error.contains(expected), "{error}");
        }
    }
    let error = error_after_edit(&corosync, |recording| {
        recording["messages"][2]["channel"] = "telepathy".into();
    });
    assert!(error.contains("message 2: unknown variant `telepathy`"), "{error}");
    for key in ["transcript", "scenario"] {
        let error = error_after_edit(&confd, |recording| {
            recording.as_object_mut().unwrap().remove(key);
        });
        assert!(error.contains(&format!("missing field `{key}`")), "{error}");
    }
}

#[test]
fn decoding_stops_at_the_first_corrupt_file() {
    let good = confd::directory().join("benone_ok.json");
    let both = decode(&[&good, &corosync::directory().join("single-socket.json")]);
    assert_eq!(both.status.code(), Some(0));
    assert!(json_lines(&both).len() > 50);
    let dir = tempfile::tempdir().unwrap();
    let bad = dir.path().join("bad.json");
    fs::write(&bad, "{}").unwrap();
    let output = decode(&[&good, &bad]);
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(json_lines(&output), lines_of(&good));
}

#[test]
fn decoded_fields_match_the_c_clients() {
    for (file, number, name, field, value) in [
        ("cfg/c-client", 5, "GET_NODE_ADDRS", "addresses", json!(["127.0.0.1"])),
        ("cmap/c-client", 2, "SET", "value", json!(-1)),
        ("cmap/c-client", 8, "SET", "value", json!(1_u64 << 60)),
        ("cmap/c-client", 25, "GET", "value", json!("text")),
        ("cmap/c-client", 56, "NOTIFY_CALLBACK", "new", json!({ "type": 9, "value": 1.5 })),
        ("cpg/c-client-cpg-shm", 2, "JOIN", "group", json!("spygroup")),
        ("cpg/c-client-cpg-shm", 7, "DELIVER_CALLBACK", "payload", json!("hello world")),
        ("quorum/c-client", 7, "V1_QUORUM_NOTIFICATION", "members", json!([1])),
    ] {
        let file = corosync::directory().with_file_name(file).with_extension("json");
        let line = &lines_of(&file)[number];
        assert_eq!((&line["name"], &line["fields"][field]), (&json!(name), &value), "{line}");
    }
}

/// A request with id 0 and no body exists in two services.
#[test]
fn an_ambiguous_service_has_to_be_named() {
    let request = recorded(&corosync::directory().with_file_name("cfg/single-shm.json")).remove(0);
    let unnamed = json!({ "messages": [request] }).to_string();
    let error = decode_error(&unnamed);
    assert!(error.ends_with("cfg or quorum; choose one with --service"), "{error}");
    let error = decode_error(&json!({ "service": "cgp", "messages": [request] }).to_string());
    assert!(error.contains("unknown service \"cgp\""), "{error}");

    let file = tempfile::NamedTempFile::new().unwrap();
    for (service, name) in [("cfg", "RINGSTATUSGET"), ("quorum", "GETQUORATE")] {
        fs::write(&file, &unnamed).unwrap();
        let output = decode(&[file.path(), "--service".as_ref(), service.as_ref()]);
        assert_eq!(json_lines(&output)[0]["name"], name);
        fs::write(&file, json!({ "service": service, "messages": [request] }).to_string()).unwrap();
        assert_eq!(lines_of(file.path())[0]["name"], name);
    }
}

#[test]
fn each_connection_has_its_own_service() {
    let handshake = &recorded(&corosync::directory().join("single-shm.json"))[..2];
    let mut messages = Vec::new();
    let mut expected = Vec::new();
    for (connection, service) in [(1, "quorum"), (2, "cfg")] {
        let file = corosync::directory().with_file_name(service).join("single-shm.json");
        messages.extend_from_slice(handshake);
        messages.extend(recorded(&file));
        let line = |line: &Value| json!([connection, line["name"], line["fields"]]);
        expected.extend(lines_of(&file).iter().map(line));
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, json!({ "messages": messages }).to_string()).unwrap();
    let mut lines = lines_of(file.path());
    lines.retain(|line| !line["name"].as_str().unwrap().starts_with("authenticate"));
    let line = |line: &Value| json!([line["conn"], line["name"], line["fields"]]);
    assert_eq!(lines.iter().map(line).collect::<Vec<_>>(), expected);

    let error = corosync::Capture::load(file.path()).unwrap().service().unwrap_err().to_string();
    assert!(error.ends_with("different services, cfg or quorum; split it by service"), "{error}");
}

#[test]
fn every_shipped_capture_has_the_service_of_its_directory() {
    for service in ["votequorum", "cpg", "quorum", "cmap", "cfg"] {
        for capture in corosync::of_service(service).unwrap() {
            assert_eq!(capture.service().unwrap().as_str(), service, "{}", capture.name);
        }
    }
}

#[test]
fn endless_input_stops_at_a_limit() {
    let error = String::from_utf8(decode(&[Path::new("/dev/zero")]).stderr).unwrap();
    assert!(error.starts_with("capture: /dev/zero: larger than 128 MiB"), "{error}");
}

#[test]
fn each_message_has_its_recorded_time_or_null() {
    let times = |messages: Vec<Value>| -> Vec<_> {
        messages.iter().map(|message| message["t"].as_f64()).collect()
    };
    for file in [
        programs().join("incident.json"),
        programs().join("failover.json"),
        corosync::directory().with_file_name("cpg/c-client-cpg-shm.json"),
    ] {
        assert_eq!(times(lines_of(&file)), times(recorded(&file)), "{}", file.display());
    }
}

#[test]
fn times_out_of_order_are_refused_and_missing_ones_are_not() {
    for (file, list, number) in [
        (programs().join("incident.json"), "messages", 4),
        (programs().join("failover.json"), "transcript", 5),
        (corosync::directory().join("single-shm.json"), "messages", 4),
    ] {
        let error = error_after_edit(&file, |recording| recording[list][4]["t"] = 99.into());
        assert!(error.contains(&format!("follows message {number} at 99 s")), "{error}");
        let last = recorded(&file).len() - 1;
        let error = error_after_edit(&file, |recording| recording[list][last]["t"] = 0.into());
        assert!(error.contains("at 0 s follows message"), "{error}");

        let mut recording: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        recording[list][last]["t"] = Value::Null;
        let edited = tempfile::NamedTempFile::new().unwrap();
        fs::write(&edited, recording.to_string()).unwrap();
        assert_eq!(lines_of(edited.path())[last]["t"], recording[list][last - 1]["t"]);
    }
}

#[test]
fn a_deleted_message_is_reported() {
    let file = programs().join("incident.json");
    let mut recording: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    recording["messages"].as_array_mut().unwrap().remove(40);
    let edited = tempfile::NamedTempFile::new().unwrap();
    fs::write(&edited, recording.to_string()).unwrap();
    let output = decode(&[edited.path()]);
    assert!(output.status.success());
    assert!(stderr(&output).ends_with(": message 40 is missing\n"), "{output:?}");
}

#[test]
fn a_reader_that_stops_early_is_no_error() {
    let mut command = Command::new(quorate_tests::program("capture"));
    command.arg("decode").arg(programs().join("incident.json"));
    // The output is longer than a pipe holds.
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert_eq!((output.status.code(), stderr(&output)), (Some(0), ""));
}

#[test]
fn a_byte_order_mark_is_skipped() {
    let marked = tempfile::NamedTempFile::new().unwrap();
    for file in
        [confd::directory().join("benone_ok.json"), corosync::directory().join("single-shm.json")]
    {
        fs::write(&marked, format!("\u{feff}{}", fs::read_to_string(&file).unwrap())).unwrap();
        assert_eq!(decode(&[marked.path()]), decode(&[&file]));
    }
}

/// `capture record` and `capture decode` wrote these files: those of 232b1cbe wrote `named.*`, and
/// those of b95c2f1 the others. Never regenerate them.
#[test]
fn captures_of_releases_open_whole() {
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("programs/fakes/released");
    for name in ["votequorum", "named"] {
        let output = decode(&[&released.join(name).with_extension("json")]);
        let expected = fs::read_to_string(released.join(name).with_extension("decoded")).unwrap();
        // The times are newer than these files.
        let without_time = |mut line: Value| {
            assert!(line.as_object_mut().unwrap().shift_remove("t").unwrap().is_f64());
            format!("{line}\n")
        };
        assert_eq!(json_lines(&output).into_iter().map(without_time).collect::<String>(), expected);
    }
    for (name, service) in [("votequorum", "votequorum"), ("cmap", "cmap"), ("named", "cmap")] {
        let file = released.join(name).with_extension("json");
        let capture = corosync::Capture::load(&file).unwrap();
        assert_eq!(capture.service().unwrap().as_str(), service);
        assert_eq!(capture.decode().unwrap().len(), recorded(&file).len());
        let written: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        assert_eq!(serde_json::to_value(&capture).unwrap(), written);
    }
}

/// `capture record --all --confd` of 0.1.1 wrote this file, through a restart of both daemons.
#[test]
fn program_captures_of_releases_open_whole() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("programs/fakes/released/program.json");
    let recording = Recording::load(&file).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let copy = directory.path().join("copy.json");
    recording.save(&copy).unwrap();
    let parse = |file: &Path| serde_json::from_slice::<Value>(&fs::read(file).unwrap()).unwrap();
    assert_eq!(parse(&copy), parse(&file));

    let expected = fs::read_to_string(file.with_extension("decoded")).unwrap();
    let decoded = json_lines(&decode(&[&file]));
    assert_eq!(decoded.len(), expected.lines().count());
    for (line, expected) in decoded.iter().zip(expected.lines()) {
        for (key, value) in serde_json::from_str::<serde_json::Map<_, _>>(expected).unwrap() {
            assert_eq!(line[&key], value, "{key} of {expected}");
        }
    }
}
