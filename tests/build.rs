//! Extracts the released controllers from git, for `controller/released`.

use std::error::Error;
use std::fmt::Write;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

/// Each release's commit, and the modules of its controller.
const RELEASES: [(&str, &[&str]); 2] = [
    ("030d3ec5", &["controller", "reports"]),
    ("674811b3", &["confd", "controller", "election", "record", "reports"]),
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(has_history)");
    let has_history = RELEASES.iter().all(|(commit, _)| show(commit, "Cargo.toml").is_some());
    if has_history {
        println!("cargo::rustc-cfg=has_history");
    }
    let directory = PathBuf::from(env::var("OUT_DIR")?);
    for (commit, modules) in RELEASES {
        let mut code = String::new();
        for module in modules {
            let file = format!("examples/controller/{module}.rs");
            let source = match has_history {
                true => show(commit, &file).ok_or("a released module is missing")?,
                // Today's file lets the tests compile, and they are skipped.
                false => fs::read(format!("../{file}"))?,
            };
            let path = directory.join(format!("{commit}-{module}.rs"));
            fs::write(&path, source)?;
            writeln!(code, "#[path = \"{}\"] pub(super) mod {module};", path.display())?;
        }
        fs::write(directory.join(format!("{commit}.rs")), code)?;
    }
    Ok(())
}

fn show(commit: &str, file: &str) -> Option<Vec<u8>> {
    let output = Command::new("git").args(["show", &format!("{commit}:{file}")]).output().ok()?;
    output.status.success().then_some(output.stdout)
}
