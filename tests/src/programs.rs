//! The workspace's binaries. Cargo builds a binary only for the tests of its own package.

use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;

/// Returns the path of an up-to-date binary of the workspace.
pub fn program(name: &str) -> String {
    format!("{}/{name}", programs())
}

/// Builds the binaries once per process, in the profile of this test, and returns their directory.
pub fn programs() -> &'static str {
    static DIRECTORY: OnceLock<String> = OnceLock::new();
    DIRECTORY.get_or_init(|| {
        let test = std::env::current_exe().expect("this program has a path");
        let profile = test.ancestors().nth(2).and_then(Path::file_name).expect("it is in deps");
        let output = Command::new(env!("CARGO"))
            // An example selects the features of `cargo test --workspace`, so no library is built again.
            .args(["build", "--workspace", "--bins", "--examples", "--profile"])
            .arg(if profile == "debug" { "dev".as_ref() } else { profile })
            .arg("--message-format=json-render-diagnostics")
            .current_dir(crate::root())
            .output()
            .expect("cargo runs this test");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let directory = String::from_utf8_lossy(&output.stdout).lines().find_map(|line| {
            let message: serde_json::Value = serde_json::from_str(line).ok()?;
            Some(message["executable"].as_str()?.strip_suffix("/quorate")?.to_owned())
        });
        directory.expect("cargo reports where its binaries are")
    })
}
