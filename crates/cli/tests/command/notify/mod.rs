//! `quorate notify` on fake clusters.

mod exec;
mod exit;
mod safety;
mod systemd;

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_fixtures::live::wait_until;
use quorate_tests::process::Running;
use serde_json::Value;
use tempfile::tempdir;

use crate::support::{quorate, service, start_fake};

/// Returns `quorate notify` without an action.
pub(crate) fn notify(service: &str) -> Command {
    // A loaded machine can stall a fake for longer than its token timeout.
    let mut notify = notify_with_defaults(service);
    notify.args(["--max-silence", "1min", "--max-age", "1min", "--timeout", "1min"]);
    notify
}

fn notify_with_defaults(service: &str) -> Command {
    let mut notify = quorate("notify --json");
    notify.args(["--service", service]);
    notify
}

/// Waits for a state with this quorum and this reason.
pub(crate) fn wait_for(notify: &mut Running, quorate: &str, reason: &str) -> Value {
    notify.wait_for(&format!("{quorate}, {reason}"), |line| {
        line["event"] == "state" && line["quorate"] == quorate && line["reason"] == reason
    })
}

/// Calls `run` with growing timeouts for its hook, until it returns `Some`.
///
/// On a loaded machine, a shell can time out before it has started. `run` returns `None` only for that.
/// It must not retry a wrong result, which would then pass if one of the runs were right.
fn with_enough_time<T>(run: impl FnMut(&str) -> Option<T>) -> T {
    let timeouts = ["300ms", "2s", "8s", "30s"];
    timeouts.into_iter().find_map(run).expect("the hook starts within the longest timeout")
}

/// Returns the lines of a file, or none if it does not exist.
fn lines(file: &Path) -> Vec<String> {
    let text = fs::read_to_string(file).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

/// To keepalived, 0 means healthy, and -254 means a fault for any weight that is not negative.
#[test]
fn file_for_keepalived_follows_the_quorum() {
    let service = service("notify-file");
    let dir = tempdir().unwrap();
    let path = dir.path().join("quorum");
    let wait_for_value = |value: &str| {
        wait_until(value, || fs::read_to_string(&path).is_ok_and(|text| text == value));
    };
    let mut notify = notify(&service);
    let notify = notify.arg("--file").arg(&path);
    let mut running = Running::start(notify);
    // The file must exist even without corosync, since keepalived treats a missing one as healthy.
    running.wait_for("the first state", |line| line["quorate"] == "unknown");
    wait_for_value("-254\n");
    let fake = start_fake(&service);
    wait_for_value("0\n");
    fake.partition(&[vec![1], vec![2, 3]]).unwrap();
    wait_for_value("-254\n");
    fake.merge();
    wait_for_value("0\n");
    drop(fake);
    wait_for_value("-254\n");
    let _fake = start_fake(&service);
    wait_for_value("0\n");
    drop(running);
    assert_eq!(fs::read_to_string(&path).unwrap(), "-254\n");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "a temporary file is left");
}
