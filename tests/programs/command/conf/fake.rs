//! `fake corosync --config`, and what `doctor` and `reload` say about its file.

use std::fs;
use std::path::PathBuf;
use std::process::Output;
use std::time::Duration;

use quorate_fixtures::corosync::engine::{Cluster, Config, Version};
use serde_json::{Value, json};

use super::{edited, sample};
use crate::command::doctor::Report;
use crate::command::exporter_process::Exporter;
use crate::command::fake_exec::corosync_conf;
use crate::command::process::{Running, complaint, json_lines, quorate, service};

struct Fake {
    process: Running,
    service: String,
    path: PathBuf,
    _directory: tempfile::TempDir,
}

impl Fake {
    fn start(name: &str, text: &str, options: &str) -> Self {
        let (directory, service) = (tempfile::tempdir().unwrap(), service(name));
        let path = directory.path().join("corosync.conf");
        fs::write(&path, text).unwrap();
        let mut command = quorate(&format!("fake corosync {options} --service {service} --config"));
        let mut process = Running::start_with_complaints(command.arg(&path));
        assert!(process.line().unwrap().starts_with("serving "));
        Self { process, service, path, _directory: directory }
    }

    fn run(&self, words: &str) -> Output {
        quorate(words).args(["--timeout", "60", "--service", &self.service]).output().unwrap()
    }

    fn status(&self) -> Value {
        json_lines(&self.run("status --json")).remove(0)
    }

    fn edit(&self, from: &str, to: &str) {
        fs::write(&self.path, edited(&fs::read_to_string(&self.path).unwrap(), from, to)).unwrap();
    }

    fn doctor(&self) -> Report {
        Report::of(&self.run(&format!("doctor --json --config {}", self.path.display())))
    }

    fn finds(&self, words: &[&str]) {
        let report = self.doctor();
        for words in words {
            assert!(report.has_problem("config", words), "{words}: {:?}", self.config_findings());
        }
    }

    fn config_findings(&self) -> Vec<Value> {
        let output = self.run(&format!("doctor --json --config {}", self.path.display()));
        let findings = json_lines(&output)[0]["findings"].as_array().unwrap().clone();
        findings.into_iter().filter(|finding| finding["check"] == "config").collect()
    }

    fn assert_matches(&self) {
        let findings = self.config_findings();
        assert!(findings.iter().all(|finding| finding["verdict"] == "ok"), "{findings:?}");
        assert!(json!(findings).to_string().contains("matches the running"), "{findings:?}");
    }
}

#[test]
fn every_sample_matches_its_own_fake() {
    for name in ["device", "links", "pcs", "proxmox", "two-nodes"] {
        Fake::start(&format!("conf-{name}"), &sample(name), "").assert_matches();
    }
}

#[test]
fn what_the_fake_substitutes_is_named() {
    let text = edited(&sample("two-nodes"), "nodeid: 1", "");
    let mut fake = Fake::start("conf-named", &edited(&text, "10.9.8.2", "b.invalid"), "");
    let named = fake.process.complaint().unwrap();
    for entry in ["1.ring0_addr (not resolved)", "transport (always knet)", "node.0.nodeid ("] {
        assert!(named.contains(entry), "{named}");
    }
    // The id is the address.
    assert_eq!(fake.status()["node_id"], 0x0a09_0801);
    fake.assert_matches();
}

#[test]
fn a_reload_applies_the_file() {
    let mut fake = Fake::start("conf-reload", &sample("proxmox"), "");
    let named = fake.process.complaint().unwrap();
    assert!(named.contains("not simulated: logging.debug,") && named.contains("totem.secauth"));
    let status = fake.status();
    assert_eq!((&status["cluster_name"], &status["node_id"]), (&json!("homelab"), &json!(2)));

    fake.edit("config_version: 7", "config_version: 8\nwindow_size: 60");
    fake.edit("nodelist {", "nodelist {\nnode {\nnodeid: 9\nring0_addr: 10.9.8.9\n}");
    fake.finds(&["config_version (line 37: 8; running: 7)", "node 9 (only in", "needs a reload"]);
    assert!(!fake.doctor().has_problem("config", "restart"));
    assert!(fake.run("reload").status.success());
    assert!(fake.process.complaint().unwrap().contains("node 9 is added"));
    assert!(fake.process.complaint().unwrap().ends_with("not simulated: totem.window_size"));
    fake.assert_matches();
    let status = fake.status();
    assert_eq!((&status["config_version"], &status["expected_votes"]), (&json!(8), &json!(5)));

    for (good, bad, logged) in [
        ("quorum {", "}\nquorum {", "line 31: unexpected closing brace"),
        ("10.9.8.3", "10.9.8.7", "node 4 has another address on link 0"),
    ] {
        fake.edit(good, bad);
        assert_eq!(fake.run("reload").status.code(), Some(1), "{bad}");
        let complaint = fake.process.complaint().unwrap();
        assert!(complaint.contains(logged), "{complaint}");
        fake.finds(&["reload was refused"]);
        fake.edit(bad, good);
    }
    fake.edit("node {\nnodeid: 9\nring0_addr: 10.9.8.9\n}", "");
    assert!(fake.run("reload").status.success());
    fake.assert_matches();
    assert_eq!(fake.status()["expected_votes"], 4);
}

#[test]
fn doctor_says_what_a_difference_takes() {
    let text = sample("links");
    let fake = Fake::start("conf-takes", &text, "");
    let with_key = format!("secauth: on\nkey: {}", "secret".repeat(30));
    for (from, to, expected) in [
        ("10.9.9.2", "10.9.9.7", ["ring1_addr of node 12 (line 31: 10.9.9.7;", "remove link 1"]),
        (
            "linknumber: 0",
            "mcastport: 5500",
            ["0.mcastport (line 8: 5500; running: 5405)", "all n"],
        ),
        ("nodeid: 11", "nodeid: 13", ["node 11 (missing from the file)", "a reload expels"]),
        ("    secauth: on\n", "", ["totem.secauth (file: not set; running: on)", "a reload"]),
        ("secauth: on", &with_key, ["totem.key (line 6: a secret;", "a reload"]),
        ("nodeid: 12", "nodeid: 11", ["would not start", "line 29: Nodeid 11 appears twice"]),
        (
            "_votequorum",
            "_votequorum\ntwo_node: 1\ndevice {\nmodel: net\n}",
            ["would not start", "quorum.two_node cannot be combined with a quorum device"],
        ),
    ] {
        fs::write(&fake.path, edited(&text, from, to)).unwrap();
        fake.finds(&expected);
    }
    // Defaults that are spelled out are no difference.
    fs::write(&fake.path, edited(&text, "secauth", "transport: knet\nsecauth")).unwrap();
    fake.edit("nodeid: 12", "nodeid: 12\nquorum_votes: 1");
    fake.assert_matches();
    // A reload puts this into cmap, but only a restart applies it.
    fake.edit("_votequorum", "_votequorum\nwait_for_all: 1");
    assert!(fake.run("reload").status.success());
    fake.finds(&["quorum.wait_for_all (line 40: 1; running: 0)", "needs a restart"]);
}

#[test]
fn a_reload_that_knet_cannot_apply_fails() {
    let fake = Fake::start("conf-knet", &sample("pcs"), "--head");
    let exporter = Exporter::start(&format!("--service {}", fake.service));
    let has_failed = || exporter.scrape().value("quorate_config_reload_failed", &[]);
    fake.edit("version: 2", "version: 2\ncrypto_model: gcrypt");
    let output = fake.run("reload");
    assert_eq!(output.status.code(), Some(1));
    assert!(complaint(&output).contains("Failed to set knet crypto"), "{output:?}");
    fake.finds(&["could not be applied: Failed to set knet crypto"]);
    assert_eq!(has_failed(), Some(1.0));
    fake.edit("gcrypt", "openssl");
    assert!(fake.run("reload").status.success());
    assert_eq!(has_failed(), Some(0.0));
}

#[test]
fn corosync_3_0_records_no_outcome_of_a_reload() {
    let fake = Fake::start("conf-old", &sample("pcs"), "--old");
    assert!(fake.run("reload").status.success());
    fake.edit("totem {", "}");
    assert_eq!(json_lines(&fake.run("reload --json"))[0]["name"], "CS_ERR_LIBRARY");
    assert_eq!(fake.run("cmap get config.reload_status").status.code(), Some(1));
}

fn cipher_without_hash() -> String {
    edited(&corosync_conf(2), "version: 2", "version: 2\ncrypto_cipher: aes128\nip_dscp: af41")
}

#[test]
fn development_branch_has_its_own_rules_and_types() {
    let fake = Fake::start("conf-head", &cipher_without_hash(), "--head");
    let class = json_lines(&fake.run("cmap get totem.ip_dscp --json")).remove(0);
    assert_eq!((&class["type"], &class["value"]), (&json!("u8"), &json!(34)));
    fake.edit("af41", "af99");
    assert_eq!(fake.run("reload").status.code(), Some(1));
}

#[test]
fn files_that_the_fake_refuses() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for (text, expected) in [
        (edited(&sample("pcs"), "nodeid: 3", "nodeid: x"), "line 26: nodeid must be an integer"),
        (
            edited(&sample("two-nodes"), "token: 5000", "token: 100"),
            "line 7: a token timeout of 100",
        ),
        (cipher_without_hash(), "totem.crypto_hash must not be none"),
        (edited(&sample("pcs"), "provider", "#"), "the fake needs `provider: corosync_votequorum`"),
        (
            edited(&sample("two-nodes"), "10.9.8.2\n\t\tnodeid: 2", "b"),
            "line 33: the fake needs the node's nodeid",
        ),
    ] {
        fs::write(&file, text).unwrap();
        let mut fake = quorate(&format!("fake corosync --service {}", service("conf-refused")));
        let output = fake.arg("--config").arg(file.path()).output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(complaint(&output).contains(expected), "{output:?}");
    }
    let endless = Config::from_file("/dev/zero").unwrap_err();
    assert_eq!(endless.to_string(), "/dev/zero: exceeds the limit of 1048576 bytes");
}

#[test]
fn the_timeouts_of_the_file_decide_when_a_failure_is_detected() {
    let read = |name: &str| {
        let path = format!("tests/programs/fakes/configurations/{name}.conf");
        Config::from_file(quorate_tests::root().join(path)).unwrap()
    };
    for (config, ms) in [
        (read("two-nodes"), 5000 + 7000),
        (read("pcs"), 3650 + 4380),
        (read("pcs").version(Version::V3_0_3), 1650 + 1980),
        (read("two-nodes").token_timeout(Duration::from_millis(10)), 22),
    ] {
        let nodes: Vec<_> = config.nodes().collect();
        let mut cluster = Cluster::new(config).unwrap();
        cluster.start_all();
        cluster.advance(Duration::ZERO);
        cluster.crash(nodes[1]).unwrap();
        for (at, members) in [(ms - 1, nodes.len()), (ms, nodes.len() - 1)] {
            cluster.advance(Duration::from_millis(at));
            assert_eq!(cluster.membership(nodes[0]).unwrap().1.len(), members, "at {at} ms");
        }
    }
}
