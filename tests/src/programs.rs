//! The workspace's binaries, which cargo has built before it runs `tests/programs`.
//!
//! `tests/binaries.rs` explains how. The packages with binaries each enable a feature of this crate, so
//! a test can tell whether cargo has selected them, and never starts a binary of an earlier build.

use std::sync::LazyLock;

/// Returns the path of an up-to-date binary of the workspace.
pub fn program(name: &str) -> String {
    format!("{}/{name}", programs())
}

/// Returns the directory of the binaries.
pub fn programs() -> &'static str {
    static DIRECTORY: LazyLock<String> = LazyLock::new(|| {
        let test = std::env::current_exe().expect("this program has a path");
        let test = test.to_str().expect("its path is UTF-8");
        let directory = test.rsplit_once("/deps/programs-").map(|(directory, _)| directory);
        let directory = directory.expect("cargo builds the binaries only for the test `programs`");
        let are_selected = cfg!(all(feature = "cli", feature = "fixtures", feature = "ocf"));
        assert!(are_selected, "cargo has not built the binaries; run it with --workspace");
        directory.to_owned()
    });
    &DIRECTORY
}
