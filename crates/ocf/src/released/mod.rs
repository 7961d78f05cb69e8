//! What the agent of commit 232b1cbe has printed and written in a cluster of three nodes.
//!
//! `state` and `cdb` are those of `n3` after a stop, and `run` is that of the open primary `n1`.

use std::fs;
use std::path::Path;
use std::time::Duration;

use quorate_fixtures::confd::FakeConfd;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::daemon::{Daemon, Mark};
use crate::database::{Database, Moment};
use crate::environment::Environment;
use crate::flavour::Flavour;
use crate::parameters::{Parameters, WrongValues};
use crate::process::Process;
use crate::report::{Report, Role};
use crate::store::Store;

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/released/232b1cbe");

fn released(path: &str) -> String {
    fs::read_to_string(Path::new(FILES).join(path)).unwrap()
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

/// Copies each directory to its new name.
fn copy(directories: &[(&str, &str)]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    for (from, to) in directories {
        fs::create_dir(root.path().join(to)).unwrap();
        for file in fs::read_dir(Path::new(FILES).join(from)).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), root.path().join(to).join(file.file_name())).unwrap();
        }
    }
    root
}

#[test]
fn the_state_opens_whole() {
    let root = copy(&[("state", "state")]);
    let store = Store::at(root.path().join("state"));
    let stored = store.load().unwrap();
    assert_eq!(stored.to_string(), released("state/ledger"));
    assert_eq!(json!(store.position()), parse(&released("state/position")));
    let report = stored.report("n3", store.position()).unwrap();
    assert_eq!(Report::parse(released("attribute").trim()), Some(report));
}

#[test]
fn the_identity_still_tells_the_database_from_others() {
    for (file, text, is_intact) in [
        ("O.xml", "", true),
        ("database", "another size", false),
        ("quorate-identity", "1 1\n", false),
    ] {
        let root = copy(&[("state", "state"), ("cdb", "cdb")]);
        let directory = root.path().join("cdb");
        fs::write(directory.join(file), text).unwrap();
        let database = Database { configured: vec![directory], ..Database::default() };
        let store = Store::at(root.path().join("state"));
        assert_eq!(store.check(&database, Moment::BeforeLaunch).unwrap(), is_intact, "{file}");
    }
}

#[tokio::test]
async fn the_run_directory_opens_whole() {
    let root = copy(&[("run", "quorate-app")]);
    let daemon = |address: Option<String>| {
        let variable = |name: &str| match name {
            "OCF_RESOURCE_INSTANCE" => Some("app".to_owned()),
            "HA_RSCTMP" | "OCF_RESKEY_ncs_dir" => root.path().to_str().map(str::to_owned),
            "OCF_RESKEY_addr" => address.clone(),
            _ => None,
        };
        // NSO's defaults differ from what the files say.
        let parameters = Parameters::read(Flavour::Nso, variable, WrongValues::Refused).unwrap();
        Daemon::new(parameters, &Environment::read(variable).unwrap())
    };
    let (marks, directory) = (daemon(None).marks, root.path().join("quorate-app"));
    use Mark::{Active, Current, Open, Opening, Paused, Phase2, RawToken, Suspended};
    assert_eq!(marks.all(), [Active, Opening, Phase2, Open, Current].into());
    assert_eq!(marks.start_limit(), Duration::from_secs(30));
    for (name, mark) in [("suspended", Suspended), ("raw-token", RawToken), ("paused", Paused)] {
        fs::write(directory.join(name), "").unwrap();
        assert!(marks.has(mark), "{name}");
    }

    daemon(None).remember_settings().unwrap();
    for name in ["endpoints", "ha-port", "access-file"] {
        let written = fs::read_to_string(directory.join(name)).unwrap();
        assert_eq!(written, released(&format!("run/{name}")));
    }
    let process: Process = serde_json::from_str(&released("run/process")).unwrap();
    assert_eq!(json!(process), parse(&released("run/process")));

    // No parameter names a token.
    let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await.unwrap();
    assert!(daemon(fake.tcp_addr().map(|it| it.to_string())).status().await.is_ok());
}

#[test]
fn the_reports_of_a_switchover_open_whole() {
    let text = released("reports");
    let reports: Vec<_> = text.lines().map(|line| Report::parse(line).unwrap()).collect();
    // The order of JSON's keys depends on a feature of `serde_json`.
    let parts =
        |line: &str| line.split_once(" {").map(|(a, b)| (a.to_owned(), parse(&format!("{{{b}"))));
    assert!(reports.iter().map(|it| parts(&it.to_string())).eq(text.lines().map(parts)));
    assert!(reports.iter().any(|it| it.leads().is_some() && it.says(|it| it.yielding)));
    assert!(reports.iter().any(|it| it.role == Role::None && it.says(|it| it.ticket.is_some())));
}

#[tokio::test]
async fn the_commands_remain() {
    let usages = |help: &str| -> Vec<String> {
        let lines = help.lines().filter_map(|line| line.strip_prefix("  "));
        let usages = lines.filter_map(|line| line.split("  ").next());
        usages.filter(|usage| !usage.is_empty()).map(str::to_owned).collect()
    };
    let (before, now) = (usages(&released("help")), usages(crate::operator::HELP));
    assert_eq!(before.len(), 8);
    for usage in before {
        assert!(now.iter().any(|it| it.starts_with(&usage)), "{usage}");
    }
    // Without its arguments, a command that exists prints the usage and does nothing.
    for command in ["force-primary", "bless", "discard", "pause", "check", "close"] {
        assert!(crate::operator::run(&[command.to_owned()]).await.is_some(), "{command}");
    }
}
