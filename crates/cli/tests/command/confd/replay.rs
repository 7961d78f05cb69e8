//! `confd conformance --record`, and the replay of its capture.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_fixtures::captures::Recording;
use quorate_fixtures::confd::{Cluster, FakeConfd};
use quorate_fixtures::replay::{Place, Playback};
use quorate_tests::process::{json_lines, stderr, stdout};
use quorate_tests::{root, runtime};
use serde_json::Value;

use crate::support::{quorate, service};

/// Runs every check that needs no shell command, on the daemons at `1` and `2` in a directory.
fn conformance(directory: &Path, options: &str) -> Command {
    let mut command = quorate(&format!("confd --json conformance --overwrite-databases {options}"));
    command.arg("--unix").arg(directory.join("1")).arg("--peer-unix").arg(directory.join("2"));
    command.args(["--timeout", "30"]).env("CONFD_HA_TOKEN", "scratch");
    command
}

/// Runs the checks against a recording, and asserts that they make its requests and print `report`.
async fn assert_replays(file: &Path, name: &str, options: &str, report: &str) {
    let directory = tempfile::tempdir().unwrap();
    let place = |daemon: u32| Some(Place::Unix(directory.path().join(daemon.to_string())));
    let playback =
        Playback::start_at(Recording::load(file).unwrap(), &service(name), place).unwrap();
    playback.start_verifying();
    let mut command = tokio::process::Command::from(conformance(directory.path(), options));
    let replayed = command.output().await.unwrap();
    playback.abandoned().await.unwrap();
    assert_eq!(stdout(&replayed), report, "{}", stderr(&replayed));
}

#[test]
#[ignore = "slow"]
fn conformance_run_replays_to_the_same_report_20_times() {
    let addresses = "--ha-address 10.0.0.1 --peer-ha-address 10.0.0.2";
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("run.json");
    let runtime = runtime::multi_thread(1);
    let cluster = Cluster::new();
    let _daemons = [1, 2].map(|number| {
        let fake =
            FakeConfd::builder().cluster(&cluster).ha_address(format!("10.0.0.{number}").as_str());
        runtime.block_on(fake.unix(directory.path().join(number.to_string())).start()).unwrap()
    });
    let live =
        conformance(directory.path(), addresses).arg("--record").arg(&file).output().unwrap();
    assert_eq!(json_lines(&live).pop().unwrap()["passed"], 20, "{live:?}");

    let replay = async |number: u32| {
        assert_replays(&file, &format!("replay-{number}"), addresses, stdout(&live)).await;
    };
    // They mostly wait, and at once they also keep each other from running on time.
    std::thread::scope(|scope| {
        for number in 0..20 {
            scope.spawn(move || runtime::block_on(replay(number)));
        }
    });
}

#[test]
#[ignore = "slow"]
fn released_recording_decodes_and_replays_with_the_checks_of_its_report() {
    let released = root().join("crates/cli/tests/command/released");
    // The second has only the checks that the first lacks.
    for (commit, count) in [("105efbb9", 24), ("69676503", 9)] {
        let file = released.join(format!("conformance-{commit}.json"));
        let decoded = Recording::load(&file).unwrap().decode().unwrap();
        assert!(decoded.iter().any(|decoded| decoded.message().name == "be-secondary"));

        let report = fs::read_to_string(file.with_extension("txt")).unwrap();
        let lines = report.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let checks: Vec<_> =
            lines.filter_map(|line| line["check"].as_str().map(String::from)).collect();
        assert_eq!(checks.len(), count);
        let addresses = "--ha-address 127.0.0.1 --peer-ha-address 127.0.0.1";
        let options = format!("{addresses} --only {}", checks.join(","));
        let report = report.replace(
            r#"The primary reports a secondary soon enough for a watch to list it as ready","result":"skipped","detail":"needs --write"#,
            r#"Nothing. A recording of 0.1.15 or earlier has a reset of the daemons under this name","result":"skipped","detail":"this check was removed"#,
        );
        runtime::block_on(assert_replays(&file, &format!("replay-{commit}"), &options, &report));
    }
}
