//! The way into the lab, which the scripts in `lab` make.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

/// In the environment: the directory of the lab, for those inside.
const LAB: &str = "QUORATE_LAB";

/// Runs `body` in a lab: calls this program again for the test, which then finds itself inside.
pub(crate) fn run_inside(test: &str, body: impl FnOnce()) {
    if std::env::var_os(LAB).is_some() {
        return body();
    }
    static ONE_LAB_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _alone = ONE_LAB_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let programs = build_programs();
    let program = std::env::current_exe().expect("this program has a path");
    let status = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/pacemaker/lab/enter"))
        .arg(program)
        .args(["--exact", test, "--nocapture"])
        .env("QUORATE_PROGRAMS", programs)
        .status();
    assert!(status.expect("there is a bash").success(), "{test} failed in the lab; see above");
}

/// Builds the agent and the double of ConfD, and returns where they are. Cargo builds no programs of
/// other packages for a test.
fn build_programs() -> PathBuf {
    let output = Command::new(env!("CARGO"))
        // With an example the features are those of `cargo test --workspace`, so no library is built again.
        .args(["build", "--workspace", "--example", "cmap"])
        .args(["--bin", "quorate-confd-ocf", "--bin", "fake-confd"])
        .arg("--message-format=json-render-diagnostics")
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .stderr(Stdio::inherit())
        .output()
        .expect("cargo runs this test");
    assert!(output.status.success(), "the agent and the double of ConfD are built");
    let messages = String::from_utf8_lossy(&output.stdout);
    let built = messages.lines().find_map(|line| {
        let message: serde_json::Value = serde_json::from_str(line).ok()?;
        let program = message["executable"].as_str()?;
        program.strip_suffix("/quorate-confd-ocf").map(PathBuf::from)
    });
    built.expect("cargo says where its programs are")
}

/// The directory of the lab.
pub(crate) fn dir() -> PathBuf {
    std::env::var_os(LAB).expect("this runs in the lab").into()
}

/// Something in the lab that is so while this exists.
pub(crate) struct Switch(PathBuf);

impl Switch {
    pub(crate) fn on(name: &str) -> Self {
        let path = dir().join(name);
        fs::write(&path, "").expect("the lab is writable");
        Self(path)
    }
}

impl Drop for Switch {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

/// Runs a program of the lab.
pub(crate) fn run(program: &str, arguments: &[&str]) {
    let status = Command::new(program).args(arguments).status();
    let status = status.expect("the programs of the lab are in PATH");
    assert!(status.success(), "{program} {}: {status}", arguments.join(" "));
}
