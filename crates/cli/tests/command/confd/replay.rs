//! `confd conformance --record`, and the replay of its capture.

use std::path::Path;
use std::process::Command;

use quorate_fixtures::captures::Recording;
use quorate_fixtures::confd::{Cluster, FakeConfd};
use quorate_fixtures::replay::{Place, Playback};
use quorate_tests::process::{json_lines, stderr, stdout};
use quorate_tests::runtime;

use crate::support::{quorate, service};

/// Runs every check that needs no shell command, on the daemons at `1` and `2` in a directory.
fn conformance(directory: &Path) -> Command {
    let addresses = "--ha-address 10.0.0.1 --peer-ha-address 10.0.0.2";
    let mut command =
        quorate(&format!("confd --json conformance --overwrite-databases {addresses}"));
    command.arg("--unix").arg(directory.join("1")).arg("--peer-unix").arg(directory.join("2"));
    command.args(["--timeout", "30"]).env("CONFD_HA_TOKEN", "scratch");
    command
}

#[test]
#[ignore = "slow"]
fn conformance_run_replays_to_the_same_report_20_times() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("run.json");
    let runtime = runtime::multi_thread(1);
    let cluster = Cluster::new();
    let _daemons = [1, 2].map(|number| {
        let fake =
            FakeConfd::builder().cluster(&cluster).ha_address(format!("10.0.0.{number}").as_str());
        runtime.block_on(fake.unix(directory.path().join(number.to_string())).start()).unwrap()
    });
    let live = conformance(directory.path()).arg("--record").arg(&file).output().unwrap();
    assert_eq!(json_lines(&live).pop().unwrap()["passed"], 15, "{live:?}");

    let replay = async |number: u32| {
        let directory = tempfile::tempdir().unwrap();
        let place = |daemon: u32| Some(Place::Unix(directory.path().join(daemon.to_string())));
        let name = service(&format!("replay-{number}"));
        let playback = Playback::start_at(Recording::load(&file).unwrap(), &name, place).unwrap();
        playback.start_verifying();
        let mut command = tokio::process::Command::from(conformance(directory.path()));
        let replayed = command.output().await.unwrap();
        playback.abandoned().await.unwrap();
        assert_eq!(stdout(&replayed), stdout(&live), "{}", stderr(&replayed));
    };
    // They mostly wait, and at once they also keep each other from running on time.
    std::thread::scope(|scope| {
        for number in 0..20 {
            scope.spawn(move || runtime::block_on(replay(number)));
        }
    });
}
