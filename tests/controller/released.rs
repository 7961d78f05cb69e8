//! The records of every released controller, and the reports of 0.3.0.
//!
//! The record has not changed since 0.1.2.

use std::fs;

use serde_json::Value;

use super::record::{Record, RecordFile, Term};
use super::reports::{Facts, Report};

const RECORD_0_1_1: &str =
    r#"{"promised":{"number":8,"primary":3},"synced":{"number":7,"primary":2},"copying":true}"#;
const RECORD_0_1_2: &str = r#"{"promised":{"number":8,"primary":3},"synced":{"number":7,"primary":2},"copying":true,"has_data":true}"#;

fn record() -> Record {
    let promised = Term { number: 8, primary: 3 };
    let synced = Term { number: 7, primary: 2 };
    Record { promised, synced, copying: true, has_data: false }
}

/// Asserts that a release can read `written`: it has every field of `released`, and maybe others.
fn assert_extends(written: &Value, released: &Value) {
    match released.as_object() {
        Some(fields) => fields.iter().for_each(|(key, field)| assert_extends(&written[key], field)),
        None => assert_eq!(written, released),
    }
}

#[test]
fn a_record_of_0_1_1_opens_whole_and_keeps_its_fields() {
    let directory = tempfile::tempdir().unwrap();
    let file = RecordFile::in_directory(directory.path());
    fs::write(file.path(), RECORD_0_1_1).unwrap();
    assert_eq!(file.check_database().unwrap(), record());

    file.update(|record| record.has_data = true).unwrap();
    let written = fs::read_to_string(file.path()).unwrap();
    assert_extends(&written.parse().unwrap(), &RECORD_0_1_1.parse().unwrap());
}

#[test]
fn a_released_record_opens_after_an_editor_has_saved_it() {
    let directory = tempfile::tempdir().unwrap();
    let file = RecordFile::in_directory(directory.path());
    fs::write(file.path(), format!("\u{feff}{}\r\n", RECORD_0_1_1.replace(',', ",\r\n  ")))
        .unwrap();
    assert_eq!(file.load().unwrap(), record());
}

#[test]
fn a_record_of_0_1_2_opens_whole_and_is_written_back_unchanged() {
    let directory = tempfile::tempdir().unwrap();
    let file = RecordFile::in_directory(directory.path());
    fs::write(file.path(), RECORD_0_1_2).unwrap();
    assert_eq!(file.load().unwrap(), Record { has_data: true, ..record() });
    file.update(|_| {}).unwrap();
    assert_eq!(fs::read_to_string(file.path()).unwrap(), RECORD_0_1_2);
}

#[test]
fn reports_are_the_same_as_in_the_previous_release() {
    let running = format!(
        r#"{{"Running":{{"record":{RECORD_0_1_2},"is_primary":true,"following":true,"uninterrupted":true,"outlasted":[5],"cannot_join":true,"secondaries":[4]}}}}"#
    );
    let facts = Facts {
        record: Record { has_data: true, ..record() },
        is_primary: true,
        following: true,
        uninterrupted: true,
        outlasted: [5].into(),
        cannot_join: true,
        secondaries: [4].into(),
    };
    for (json, report) in [
        (running.as_str(), Report::Running(facts)),
        (r#""Closed""#, Report::Closed),
        (r#""Unknown""#, Report::Unknown),
        (r#""Hung""#, Report::Hung),
    ] {
        assert_eq!(serde_json::to_string(&report).unwrap(), json);
        assert_eq!(serde_json::from_str::<Report>(json).unwrap(), report);
    }
}
