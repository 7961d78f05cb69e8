//! The way into the lab, which the scripts in `rig` make.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

use tempfile::NamedTempFile;

/// In the environment: the directory of the lab, for those inside.
const LAB: &str = "QUORATE_LAB";

/// In the environment: the agent that upgrades start from.
const RELEASED_AGENT: &str = "QUORATE_RELEASED_AGENT";

/// In the environment: a file to which the test writes its name once it has passed inside. A test
/// program also succeeds if no test has the name that it is given.
const RECEIPT: &str = "QUORATE_LAB_RECEIPT";

/// Runs `body` in a lab: calls this program again for the test, which then finds itself inside.
pub(crate) fn run_inside(test: &str, needs_released_agent: bool, body: impl FnOnce()) {
    if std::env::var_os(LAB).is_some() {
        body();
        if let Some(receipt) = std::env::var_os(RECEIPT) {
            fs::write(receipt, test).expect("the caller has made this file");
        }
        return;
    }
    static ONE_LAB_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _alone = ONE_LAB_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let programs = std::env::var_os("QUORATE_PROGRAMS").map_or_else(build_programs, PathBuf::from);
    let must_build = needs_released_agent && std::env::var_os(RELEASED_AGENT).is_none();
    let program = std::env::current_exe().expect("this program has a path");
    let receipt = NamedTempFile::new_in(env!("CARGO_TARGET_TMPDIR")).expect("cargo has made it");
    let status = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/pacemaker/rig/enter"))
        .arg(program)
        .args(["--exact", test, "--nocapture"])
        .env("QUORATE_PROGRAMS", programs)
        .env(RECEIPT, receipt.path())
        .envs(must_build.then(|| (RELEASED_AGENT, build_released_agent())))
        .status();
    assert!(status.expect("there is a bash").success(), "{test} failed in the lab; see above");
    let passed = fs::read_to_string(&receipt).expect("it was just made");
    assert_eq!(passed, test, "no test of this name has run in the lab");
}

/// Builds the workspace's binaries, which `--test pacemaker` does not, and returns their directory.
fn build_programs() -> PathBuf {
    let test = std::env::current_exe().expect("this program has a path");
    let directory = test.ancestors().nth(5).expect("it is in PROFILE/build/PACKAGE/HASH/out");
    let profile = directory.file_name().expect("that is in a profile's directory");
    // The options of `.ci/run`, and a test that selects its features, so that its build is reused.
    let status = Command::new(env!("CARGO"))
        .args(["build", "--workspace", "--features", "lab", "--config", ".ci/optimised.toml"])
        .args(["--bins", "--test", "repository", "--profile"])
        .arg(if profile == "debug" { "dev".as_ref() } else { profile })
        .current_dir(quorate_tests::root())
        .status();
    assert!(status.expect("cargo runs this test").success(), "the binaries are built");
    directory.to_owned()
}

fn build_released_agent() -> String {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/pacemaker/rig/released-agent");
    let output = Command::new(script).stderr(Stdio::inherit()).output().expect("there is a bash");
    assert!(output.status.success(), "the released agent is built");
    String::from_utf8_lossy(&output.stdout).trim_end().to_owned()
}

/// The previous release's agent, for a test that has asked for it.
pub(crate) fn released_agent() -> PathBuf {
    std::env::var_os(RELEASED_AGENT).expect("it was built on the way in").into()
}

/// Reads a number from the environment.
pub(crate) fn number(variable: &str, default: u64) -> u64 {
    let parse = |text: String| text.parse().unwrap_or_else(|error| panic!("{variable}: {error}"));
    std::env::var(variable).map_or(default, parse)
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
