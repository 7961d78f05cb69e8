//! What it was measured on.

use std::fs;
use std::process::Command;

/// Describes the machine, its load and the versions of everything.
pub(crate) fn describe(rounds: usize, busy_cores: f64) -> String {
    let cpuinfo = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model =
        cpuinfo.lines().find_map(|line| line.strip_prefix("model name")?.split(": ").nth(1));
    let cpus = std::thread::available_parallelism().map_or(0, usize::from);
    let packages = ["corosync", "libqb100"].map(|package| {
        let version = first_line("dpkg-query", &["-W", "-f", "${Version}", package]);
        format!("{package} {version}")
    });
    format!(
        "- Machine: {cpus} cores, {}, Linux {}; cores busy at the start: {busy_cores:.2}\n\
         - Versions: {}; {}; {}\n- Rounds: {rounds}\n",
        model.unwrap_or("unknown"),
        first_line("uname", &["-r"]),
        packages.join(", "),
        first_line("rustc", &["--version"]),
        first_line("gcc", &["--version"]),
    )
}

fn first_line(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output();
    let text = output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
    text.unwrap_or_default().lines().next().unwrap_or("?").trim().to_owned()
}
