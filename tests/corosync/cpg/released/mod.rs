//! Builds the programs of this directory against a released commit.

use std::process::Command;
use std::sync::Mutex;

const DIR: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/released-cpg");

/// The commit of the previous release, 0.3.0.
pub(crate) const PREVIOUS_RELEASE: &str = "35588e6d";

/// Builds a program of this directory against a released commit, and returns its path. This is slow.
pub(crate) fn build(commit: &str, program: &str) -> String {
    static BUILDING: Mutex<()> = Mutex::new(());
    let _building = BUILDING.lock().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/corosync/cpg/released/build");
    assert!(Command::new(script).args([DIR, commit, program]).status().unwrap().success());
    format!("{DIR}/target/debug/{program}-{commit}")
}
