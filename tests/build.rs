//! Extracts the controller of version 0.1.2 from git, for `controller/released`.

use std::fmt::Write;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

const RELEASE: &str = "674811b3";
const MODULES: [&str; 5] = ["confd", "controller", "election", "record", "reports"];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    let directory = PathBuf::from(env::var("OUT_DIR")?);
    let mut is_extracted = true;
    let mut code = String::new();
    for module in MODULES {
        let file = format!("examples/controller/{module}.rs");
        let path = directory.join(format!("{module}.rs"));
        if let Some(source) = released(&file) {
            fs::write(&path, source)?;
        } else {
            // Without the history, today's file lets the tests compile, and they are skipped.
            is_extracted = false;
            fs::write(&path, fs::read(format!("../{file}"))?)?;
        }
        writeln!(code, "#[path = \"{}\"] pub(super) mod {module};", path.display())?;
    }
    writeln!(code, "pub(super) const IS_EXTRACTED: bool = {is_extracted};")?;
    Ok(fs::write(directory.join("controller_0_1_2.rs"), code)?)
}

fn released(file: &str) -> Option<Vec<u8>> {
    let output = Command::new("git").args(["show", &format!("{RELEASE}:{file}")]).output().ok()?;
    output.status.success().then_some(output.stdout)
}
