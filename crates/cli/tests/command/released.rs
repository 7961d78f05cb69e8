//! Scripts written against 0.3.0 keep working.
//!
//! `options.txt` has all options of 0.3.0, and `session.txt` and `metrics.txt` are what its binary printed.
//! At a release, take them from the new binary, with any new commands.

use std::collections::BTreeSet;

use quorate_fixtures::live::wait_until;
use quorate_tests::process::{Running, json_lines, stderr};
use serde_json::Value;

use crate::exporter_process::{Exporter, Metrics};
use crate::fake_exec::corosync_conf;
use crate::support::{quorate, service};

/// The keys whose values scripts branch on.
const WORDS: [&str; 11] = [
    ".action",
    ".check",
    ".event",
    ".flags[]",
    ".kind",
    ".needs",
    ".order",
    ".state",
    ".type",
    ".undecided_reason",
    ".verdict",
];

/// The lists of sentences. Which sentences are printed may change, like their wording.
const SENTENCES: [&str; 2] = [".unknown", ".warnings"];

/// Files beside the fake's corosync.conf, and the edit that makes each of them.
const EDITS: [(&str, &str, &str); 10] = [
    ("token.conf", "token: 1000", "token: 2000"),
    ("wait.conf", "quorum {", "quorum {\nwait_for_all: 1"),
    ("udpu.conf", "totem {", "totem {\ntransport: udpu"),
    ("moved.conf", "192.0.2.2", "192.0.2.7"),
    ("renumbered.conf", "nodeid: 3", "nodeid: 13"),
    ("broken.conf", "nodelist {", "nodelist"),
    ("logging.conf", "quorum {", "logging {\ndebug: on\n}\nquorum {"),
    ("unlisted.conf", "totem {", "totem {\nunlisted: 1"),
    ("ignored.conf", "totem {", "totem {\nrrp_mode: none\ntransport: udpu"),
    ("device.conf", "quorum {", "quorum {\ndevice {\nmodel: net\nvotes: 1\ntimeout: 5000\n}"),
];

#[test]
fn released_options_still_parse() {
    // Arguments before `--help` are parsed, but not checked for conflicts.
    let parse = |words| quorate(words).arg("--help").output().unwrap();
    assert_eq!(parse("status --no-such-option").status.code(), Some(2));
    for words in include_str!("released/options.txt").lines() {
        let output = parse(words);
        assert!(output.status.success(), "{words}: {}", stderr(&output));
    }
}

/// Collects the path and type of every value, and the words that scripts branch on.
fn shape(path: &str, value: &Value, facts: &mut BTreeSet<String>) {
    let is_word = WORDS.iter().any(|key| path.ends_with(key));
    facts.insert(path.into());
    match value {
        Value::Null => {}
        Value::Bool(_) => facts.extend([format!("{path}: boolean")]),
        Value::Number(_) => facts.extend([format!("{path}: number")]),
        Value::String(word) if is_word => facts.extend([format!("{path} = {word}")]),
        Value::String(_) => facts.extend([format!("{path}: string")]),
        Value::Array(items) if SENTENCES.contains(&path) && items.iter().all(Value::is_string) => {
            facts.extend([format!("{path}: sentences")]);
        }
        Value::Array(items) => {
            items.iter().for_each(|item| shape(&format!("{path}[]"), item, facts));
        }
        Value::Object(fields) => {
            fields.iter().for_each(|(key, field)| shape(&format!("{path}.{key}"), field, facts));
        }
    }
}

fn shapes(lines: impl IntoIterator<Item = Value>) -> BTreeSet<String> {
    let mut facts = BTreeSet::new();
    for line in lines {
        shape(line["event"].as_str().unwrap_or_default(), &line, &mut facts);
    }
    facts
}

fn fake_corosync(service: &str) -> Running {
    let words = "fake corosync --head --device-votes 1 --device-timeout 600000 --service";
    Running::serving(quorate(words).arg(service))
}

#[test]
fn json_keys_and_exit_statuses_remain() {
    replay(0);
}

#[test]
fn json_keys_and_exit_statuses_about_corosync_conf_remain() {
    replay(1);
}

#[test]
#[ignore = "slow"]
fn json_keys_and_exit_statuses_during_faults_remain() {
    replay(2);
}

/// Runs one part of the session, on new fakes. Blank lines separate the parts.
///
/// SERVICE is a fake corosync with a quorum device, DIR the directory of one with a corosync.conf, and
/// SOCKET a fake ConfD.
fn replay(part: usize) {
    let parts: Vec<_> = include_str!("released/session.txt").split("\n\n").collect();
    assert_eq!(parts.len(), 3, "each part needs a test");
    let session = parts[part];
    let service = service(&format!("released-{part}"));
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("confd");
    let _corosync = fake_corosync(&service);
    let file = directory.path().join("corosync.conf");
    std::fs::write(&file, corosync_conf(3)).unwrap();
    for (name, from, to) in EDITS {
        std::fs::write(directory.path().join(name), corosync_conf(3).replace(from, to)).unwrap();
    }
    let mut configured = quorate("fake corosync --socket-dir");
    let _configured = Running::serving(configured.arg(directory.path()).arg("--config").arg(file));
    let mut confd = Running::start(quorate("fake confd --peer p=127.0.0.1 --unix").arg(&socket));
    confd.line().expect("the fake prints its address");

    let json = |line: &str| serde_json::from_str(line).unwrap();
    let mut streams = Vec::new();
    for step in session["$ ".len()..].split("\n$ ") {
        let mut lines = step.lines();
        let words = lines.next().unwrap();
        let end = lines.next().unwrap();
        let expected = shapes(lines.map(json));
        let words = words
            .replace("DIR", directory.path().to_str().unwrap())
            .replace("SERVICE", &service)
            .replace("SOCKET", socket.to_str().unwrap());
        let mut command = quorate(&words);
        command.arg("--json").env_clear().env("CONFD_HA_TOKEN", "t");
        let Some(status) = end.strip_prefix("exit ") else {
            let mut running = Running::start(&mut command);
            let missing = &expected - &shapes([json(&running.line().unwrap())]);
            streams.push((words, running, missing));
            continue;
        };
        // votequorum answers a change before it takes effect.
        wait_until(&format!("`{words}` behaves as released"), || {
            let output = command.output().unwrap();
            let missing = &expected - &shapes(json_lines(&output));
            println!("{words}: {}, missing {missing:?}", output.status);
            missing.is_empty() && output.status.code() == Some(status.parse().unwrap())
        });
    }
    for (words, mut running, mut missing) in streams {
        while !missing.is_empty() {
            println!("{words}: waiting for {missing:?}");
            missing = &missing - &shapes([json(&running.line().unwrap())]);
        }
    }
}

#[test]
fn released_metrics_keep_their_types_and_labels() {
    let released = Metrics::parse(include_str!("released/metrics.txt"));
    assert_eq!(released.types.len(), 40);
    let service = service("released-metrics");
    let _corosync = fake_corosync(&service);
    let exporter = Exporter::start(&format!("--service {service}"));
    wait_until("every released metric is exported", || {
        let now = exporter.scrape();
        let changed = released.types.iter().find(|(name, kind)| {
            now.types.get(*name) != Some(kind) || now.labels(name) != released.labels(name)
        });
        println!("missing or changed: {changed:?}");
        changed.is_none()
    });
}
