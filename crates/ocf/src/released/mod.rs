//! What released agents have printed and written in a cluster of three nodes.
//!
//! `state`, `cdb` and `attribute` are those of `n3` after a stop. In `232b1cbe`, `run` is that of the
//! open primary `n1`.
//!
//! In `ee8ed0c9`, the database has the format `on-demand-v1`, and `unused` is the state of a primary
//! that began with an empty one. `run` and `beside` are those of a secondary that has
//! crashed and cannot open. Its `endpoint` and `protocol` are from a probe of a fake NSO.
//!
//! `030d3ec5` ran with `mode=roles`. Its `state`, `cdb`, `attribute` and `beside` are
//! those of the primary `n1`, which has crashed beside banned secondaries; `crm_mon.xml` has its
//! warning. `run` is that of a paused secondary. `empty` is what `check` has made of the state
//! `unused` beside an empty database directory.
//!
//! In `674811b3`, `state` and `attribute` are those of the paused primary `n1`, which is still open.
//! `reports` has those of a secondary and of the primary after a pause. Its other files have not changed.
//!
//! In `13b850b4`, the primary `n1` was paused, and its daemon restarted. `crm_mon.xml` is from the
//! pause: `n2` is paused too, and `n3` is stopped with a damaged ledger. `reports` are those of `n1` and
//! `n2` after the pause, when neither can be promoted. `state` and `attribute` are those of `n1` after
//! a stop, and `secondary` is the state of `n2`.
//!
//! `1a910f1a` ran on one node. `run` has only its new files: NSO has listened at the default socket with
//! uid 1, and then on TCP, beside a stranger with uid 65534.
//!
//! In `1e0ff8ab`, `run` and `beside` are those of a paused primary. It has strict durability and a port
//! that is not listed, and was probed after `max_files` had been set.
//!
//! `35588e6d` is 0.3.0, with what scripts read: the help, the meta-data, and the status of a primary.
//! `state` and `beside` have only its new files. They are those of an NSO with uid 4569, strict
//! durability, and a port that is not listed.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use confd_ha::{Endpoint, ProtocolVersion};
use quorate_fixtures::confd::{FakeConfd, Greeting};
use quorate_tests::host::has_netlink;
use quorate_tests::live::skip_unless;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpSocket;

use crate::daemon::{Daemon, Mark, Marks, Note, Unlisted, processes};
use crate::database::{Database, Moment};
use crate::environment::Environment;
use crate::error::Error;
use crate::firewall::Protocol;
use crate::flavour::Flavour;
use crate::log::Log;
use crate::parameters::{Change, Parameters};
use crate::process::Process;
use crate::report::{Report, Role};
use crate::store::Store;

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/released");

const RELEASES: [&str; 5] = ["232b1cbe", "ee8ed0c9", "030d3ec5", "674811b3", "13b850b4"];

pub(crate) fn released(release: &str, path: &str) -> String {
    fs::read_to_string(Path::new(FILES).join(release).join(path)).unwrap()
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

/// Copies each directory to its new name.
fn copy(release: &str, directories: &[(&str, &str)]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    for (from, to) in directories {
        copy_tree(&Path::new(FILES).join(release).join(from), &root.path().join(to));
    }
    root
}

fn copy_tree(from: &Path, to: &Path) {
    if from.is_dir() {
        fs::create_dir(to).unwrap();
        for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
            copy_tree(&entry.path(), &to.join(entry.file_name()));
        }
    } else {
        fs::copy(from, to).unwrap();
    }
}

/// The state and the database of a copy.
fn open(root: &TempDir) -> (Store, Database) {
    let database = Database { configured: vec![root.path().join("cdb")], ..Database::default() };
    (Store::at(root.path().join("state")), database)
}

/// An NSO whose run directory is in `root`. NSO's defaults differ from what the files say.
fn nso(root: &TempDir, address: Option<String>) -> Daemon {
    let address = address.as_deref().unwrap_or("");
    let set = [("ncs_dir", root.path().to_str().unwrap()), ("addr", address), ("ipc_users", "any")];
    let parameters = Parameters::of_test(Flavour::Nso, &set);
    Daemon::new(parameters, &Environment::of_command("app", root.path()), &Log::discarding())
}

#[test]
fn the_state_opens_whole() {
    for release in RELEASES {
        let root = copy(release, &[("state", "state")]);
        let (store, _) = open(&root);
        let stored = store.load().unwrap();
        assert_eq!(stored.to_string(), released(release, "state/ledger"));
        assert_eq!(json!(store.position()), parse(&released(release, "state/position")));
        let published = Report::parse(released(release, "attribute").trim()).unwrap();
        assert_eq!(stored.report(&published.node, store.position()), published);
    }
}

#[test]
fn a_stored_doubt_names_the_newer_node() {
    let root = copy("030d3ec5", &[("state", "state")]);
    assert_eq!(open(&root).0.load().unwrap().behind.as_deref(), Some("n2"));
}

#[test]
fn nodes_that_cannot_be_compared_name_each_other() {
    for (state, other) in [("state", "n2"), ("secondary", "n1")] {
        let root = copy("13b850b4", &[(state, "state")]);
        assert_eq!(open(&root).0.load().unwrap().behind.as_deref(), Some(other));
    }
}

#[test]
fn the_position_of_a_paused_primary_stays_unknown() {
    let root = copy("13b850b4", &[("state", "state")]);
    assert!(open(&root).0.position().is_unknown());
    let text = released("13b850b4", "reports");
    let reports = text.lines().map(|line| Report::parse(line).unwrap());
    let unknown = reports.filter(|report| report.followed().is_unknown());
    assert!(unknown.map(|report| report.node).eq(["n1"]));
}

#[test]
fn the_identity_of_a_service_tells_its_database_from_others() {
    for (file, text, is_intact) in [
        ("database", "more data", true),
        ("database", "", false),
        ("quorate-identity", "1 1\n", false),
    ] {
        let root = copy("030d3ec5", &[("state", "state"), ("cdb", "cdb")]);
        fs::write(root.path().join("cdb").join(file), text).unwrap();
        let (store, database) = open(&root);
        assert_eq!(store.check(&database, Moment::Running).unwrap(), is_intact, "{file}: {text}");
    }
}

#[test]
fn files_that_appear_in_a_directory_marked_as_empty_are_a_new_database() {
    for is_marked in [true, false] {
        let root = copy("030d3ec5", &[("empty", "state"), ("cdb", "cdb")]);
        fs::remove_file(root.path().join("cdb/quorate-identity")).unwrap();
        if !is_marked {
            fs::remove_file(root.path().join("state/empty")).unwrap();
        }
        let (store, database) = open(&root);
        assert_eq!(store.check(&database, Moment::Running).unwrap(), !is_marked);
    }
}

#[tokio::test]
async fn the_run_directory_of_a_paused_service_opens_whole() {
    let files = [("run", "quorate-app"), ("beside/failure", "quorate-app:failure")];
    let root = copy("030d3ec5", &files);
    let daemon = nso(&root, None);
    assert_eq!(daemon.marks.all(), [Mark::Active, Mark::Current, Mark::Paused].into());
    assert_eq!(daemon.marks.noted(Note::Failure), Some(released("030d3ec5", "beside/failure")));
    assert_eq!(
        processes::launched(&daemon).await.unwrap(),
        None,
        "the mark `current` is for no known process"
    );
    daemon.remember_settings().unwrap();
    for name in ["endpoints", "ha-port", "access-file"] {
        let written = fs::read_to_string(root.path().join("quorate-app").join(name)).unwrap();
        assert_eq!(written, released("030d3ec5", &format!("run/{name}")));
    }
}

#[test]
fn the_identity_still_tells_the_database_from_others() {
    for (release, data_file) in [("232b1cbe", "database"), ("ee8ed0c9", "A/data")] {
        for (file, text, is_intact) in [
            ("O.xml", "", true),
            (data_file, "another size", false),
            (data_file, "", false),
            ("quorate-identity", "1 1\n", false),
        ] {
            let root = copy(release, &[("state", "state"), ("cdb", "cdb")]);
            fs::write(root.path().join("cdb").join(file), text).unwrap();
            let (store, database) = open(&root);
            let found = store.check(&database, Moment::BeforeLaunch).unwrap();
            assert_eq!(found, is_intact, "{release}: {file}");
        }
    }
}

/// A database with data, whose identity says that its directory is unused.
fn recorded_as_unused() -> TempDir {
    let root = copy("ee8ed0c9", &[("unused", "state"), ("cdb", "cdb")]);
    fs::remove_file(root.path().join("cdb/quorate-identity")).unwrap();
    root
}

#[test]
fn a_database_that_was_recorded_as_unused_gets_an_identity() {
    for moment in [Moment::Running, Moment::BeforeLaunch] {
        let root = recorded_as_unused();
        let (store, database) = open(&root);
        assert!(store.check(&database, moment).unwrap());
        fs::remove_dir_all(root.path().join("cdb")).unwrap();
        assert!(!store.check(&database, Moment::BeforeLaunch).unwrap());
    }
}

#[test]
fn a_database_that_was_recorded_as_unused_and_lost_before_the_upgrade_is_outdated() {
    // A real daemon may put initial data into a new database.
    for (removed, recreated) in [("cdb", ""), ("cdb", "initial"), ("cdb/A", ""), ("cdb/A/data", "")]
    {
        for is_managed in [true, false] {
            let root = recorded_as_unused();
            let (store, database) = open(&root);
            // The identity names the directory, which `inspect` relies on.
            let path = root.path().join("state/database");
            let directory = root.path().join("cdb").display().to_string();
            let identity = fs::read_to_string(&path).unwrap().replace("/var/lib/confd", &directory);
            fs::write(path, identity).unwrap();

            let path = root.path().join(removed);
            fs::remove_dir_all(&path).or_else(|_| fs::remove_file(&path)).unwrap();
            if is_managed {
                store.check(&database, Moment::BeforeLaunch).unwrap();
            } else {
                store.inspect().unwrap();
            }
            fs::create_dir_all(root.path().join("cdb/A")).unwrap();
            fs::write(root.path().join("cdb/A/data"), recreated).unwrap();
            store.check(&database, Moment::Running).unwrap();
            assert!(store.load().unwrap().outdated, "{removed}, managed: {is_managed}");
        }
    }
}

#[test]
fn notes_and_marks_beside_the_run_directory_open_whole() {
    let root = copy(
        "ee8ed0c9",
        &[
            ("run", "quorate-app"),
            ("beside/failure", "quorate-app:failure"),
            ("beside/cannot-open", "quorate-app:cannot-open"),
        ],
    );
    let marks = Marks::new(&root.path().join("quorate-app"));
    use Mark::{Active, CannotOpen, Current, Opening, Phase2};
    assert_eq!(marks.all(), [Active, Opening, Phase2, Current, CannotOpen].into());
    assert_eq!(marks.noted(Note::Failure), Some(released("ee8ed0c9", "beside/failure")));
    assert_eq!(marks.noted(Note::Warning), Some(released("ee8ed0c9", "run/warning")));
}

#[tokio::test]
async fn the_last_endpoint_and_protocol_are_read_and_written_alike() {
    let protocol = released("ee8ed0c9", "run/protocol");
    let version = ProtocolVersion(protocol.parse().unwrap());
    let fake = FakeConfd::builder().tcp("127.0.0.1:0").protocol(version);
    let fake = fake.greeting(Greeting::SameVersion).start().await.unwrap();
    let other = FakeConfd::builder().tcp("127.0.0.1:0").start().await.unwrap();
    let recorded = |daemon: &FakeConfd| {
        let address = daemon.tcp_addr().unwrap().to_string();
        released("ee8ed0c9", "run/endpoint").replace("127.0.0.1:4569", &address)
    };
    let root = copy("ee8ed0c9", &[("run", "quorate-app")]);
    let directory = root.path().join("quorate-app");
    let endpoints = format!("[{},{}]", recorded(&other), recorded(&fake));
    fs::write(directory.join("endpoints"), endpoints).unwrap();
    fs::write(directory.join("endpoint"), recorded(&fake)).unwrap();

    assert!(nso(&root, None).status().await.is_ok());
    assert_eq!(other.connections(), 0, "the last endpoint is tried first");
    fs::remove_file(directory.join("protocol")).unwrap();
    assert!(nso(&root, None).status().await.is_ok());
    assert_eq!(fs::read_to_string(directory.join("protocol")).unwrap(), protocol);
}

#[tokio::test]
async fn the_run_directory_opens_whole() {
    let released = |path: &str| released("232b1cbe", path);
    let root = copy("232b1cbe", &[("run", "quorate-app")]);
    let daemon = |address| nso(&root, address);
    let (marks, directory) = (daemon(None).marks, root.path().join("quorate-app"));
    use Mark::{Active, Current, Open, Opening, Paused, Phase2, Suspended};
    // A mark that only agents up to 0.1.15 know.
    fs::write(directory.join("raw-token"), "").unwrap();
    assert_eq!(marks.all(), [Active, Opening, Phase2, Open, Current].into());
    assert_eq!(marks.start_limit(), Duration::from_secs(30));
    for (name, mark) in [("suspended", Suspended), ("paused", Paused)] {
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
fn the_marks_of_changed_parameters_open_whole() {
    use Mark::{Active, Compared, Current, NeedsRestart, Open, Opening, Paused, Phase2, Strict};
    let marks = Marks::new(&Path::new(FILES).join("1e0ff8ab/run"));
    let all = [Active, Strict, Opening, Phase2, Open, Current, Paused, Compared, NeedsRestart];
    assert_eq!(marks.all(), all.into());
}

#[test]
fn the_parameters_in_effect_and_those_of_a_probe_are_read_and_written_alike() {
    let in_effect = [
        ("bootstrap", "n1"),
        ("min_in_sync", "1"),
        ("min_in_sync_action", "report"),
        ("mode", "managed"),
        ("northbound_ports", "830"),
        ("token_file", "/etc/confd.token"),
    ];
    let probed = [&in_effect[..], &[("max_files", "1000")]].concat();
    let [in_effect, probed] =
        [&in_effect[..], &probed].map(|set| Parameters::of_test(Flavour::Confd, set).given);
    let directory = Path::new(FILES).join("1e0ff8ab/run");
    assert_eq!(in_effect.change(&directory), None);
    assert_eq!(probed.change(&directory), Some(Change::Restart(vec!["max_files"])));
    assert!(probed.is_probed("max_files", &directory));
    assert!(!in_effect.is_probed("max_files", &directory));

    let root = tempfile::tempdir().unwrap();
    in_effect.save(root.path()).unwrap();
    probed.save_probe(root.path()).unwrap();
    for name in ["parameters", "probed-parameters"] {
        let written = fs::read_to_string(root.path().join(name)).unwrap();
        assert_eq!(parse(&written), parse(&released("1e0ff8ab", &format!("run/{name}"))));
    }
}

#[test]
fn the_ports_that_are_not_listed_open_whole() {
    for (release, sample, place) in [
        ("1e0ff8ab", "beside/unlisted-ports", "quorate-app:unlisted-ports"),
        ("35588e6d", "state/unlisted-ports", "unlisted-ports"),
    ] {
        let root = copy(release, &[(sample, place)]);
        let store = Store::at(root.path().to_owned());
        let ports = Unlisted::new(&root.path().join("quorate-app"), store).remembered();
        assert!(ports.has(Protocol::Tcp, 2022));
        assert_eq!(json!(ports), parse(&released(release, sample)));
    }
}

#[test]
fn the_owner_of_the_database_opens_whole() {
    let store = Store::at(Path::new(FILES).join("35588e6d/state"));
    assert_eq!([4569, 0, 456].map(|uid| store.shows_owner(uid)), [true, false, false]);
}

/// An NSO that `start_command` starts as uid 1, and that may listen at the default socket or at `port`.
fn guessing_nso(root: &TempDir, port: SocketAddr) -> Daemon {
    let mut parameters = nso(root, None).parameters;
    parameters.start = Some(vec!["launch".to_owned()]);
    parameters.installation.users = vec!["1".to_owned()];
    parameters.installation.endpoints = vec![Endpoint::localhost(port.port())];
    Daemon::new(parameters, &Environment::of_command("app", root.path()), &Log::discarding())
}

#[tokio::test]
async fn the_users_and_strangers_of_the_default_socket_keep_their_meaning() {
    let root = copy("1a910f1a", &[("run", "quorate-app")]);
    let closed = TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let orders = guessing_nso(&root, closed.local_addr().unwrap()).orders;
    assert_eq!(orders.users.known(), [0, 1].into());
    let guess = orders.guess.unwrap();
    assert!(guess.rule_out(65534).await.is_ok(), "it was seen beside the TCP port");
    fs::remove_file(root.path().join("quorate-app/stranger-65534-beside-tcp")).unwrap();
    let error = guess.rule_out(65534).await.unwrap_err();
    assert!(matches!(error, Error::Stranger(_)) && error.to_string().contains("uid 65534 "));
}

#[tokio::test]
async fn the_users_and_strangers_of_the_default_socket_are_written_alike() {
    skip_unless!(has_netlink());
    let contents = |directory: &Path| -> BTreeMap<OsString, String> {
        let files = fs::read_dir(directory).unwrap().map(Result::unwrap);
        files.map(|file| (file.file_name(), fs::read_to_string(file.path()).unwrap())).collect()
    };
    let root = tempfile::tempdir().unwrap();
    let daemon = FakeConfd::builder().tcp("127.0.0.1:0").start().await.unwrap();
    let orders = guessing_nso(&root, daemon.tcp_addr().unwrap()).orders;
    assert!(orders.users.admit(1).await);
    orders.guess.unwrap().rule_out(65534).await.unwrap();
    let released = contents(&Path::new(FILES).join("1a910f1a/run"));
    assert_eq!(contents(&root.path().join("quorate-app")), released);
}

#[test]
fn the_reports_open_whole() {
    let text = RELEASES.map(|release| released(release, "reports")).concat();
    let reports: Vec<_> = text.lines().map(|line| Report::parse(line).unwrap()).collect();
    // The order of JSON's keys depends on a feature of `serde_json`.
    let parts =
        |line: &str| line.split_once(" {").map(|(a, b)| (a.to_owned(), parse(&format!("{{{b}"))));
    assert!(reports.iter().map(|it| parts(&it.to_string())).eq(text.lines().map(parts)));
    assert!(reports.iter().any(|it| it.leads().is_some() && it.says(|it| it.yielding)));
    assert!(reports.iter().any(|it| it.role == Role::None && it.says(|it| it.ticket.is_some())));
    assert!(reports.iter().any(|report| report.says(|details| details.cannot_open)));
    let paused = reports.iter().filter(|report| report.says(|details| details.paused));
    assert!(paused.map(|report| report.role).eq([Role::Secondary(1), Role::Primary, Role::None]));
}

#[tokio::test]
async fn the_commands_remain() {
    let usages = |help: &str| -> Vec<String> {
        let lines = help.lines().filter_map(|line| line.strip_prefix("  "));
        let usages = lines.filter_map(|line| line.split("  ").next());
        usages.filter(|usage| !usage.is_empty()).map(str::to_owned).collect()
    };
    let before = usages(&released("35588e6d", "help"));
    let now = usages(crate::operator::HELP);
    assert_eq!(before.len(), 9);
    for usage in before {
        assert!(now.iter().any(|it| it.starts_with(&usage)), "{usage}");
    }
    // Without its arguments, a command that exists prints the usage and does nothing.
    for command in ["force-primary", "bless", "discard", "pause", "check", "close", "installation"]
    {
        assert!(crate::operator::run(&[command.to_owned()]).await.is_some(), "{command}");
    }
}
