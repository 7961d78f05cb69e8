//! What it was measured on.

use std::fs;
use std::process::Command;

use crate::wake_up::WakeUp;

/// Describes the machine, its load, its wake-ups and the versions of everything.
pub(crate) fn describe(rounds: usize, busy_cores: f64, wake_up: Option<WakeUp>) -> String {
    let cpuinfo = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model =
        cpuinfo.lines().find_map(|line| line.strip_prefix("model name")?.split(": ").nth(1));
    let cpus = std::thread::available_parallelism().map_or(0, usize::from);
    let packages = ["corosync", "libqb100"].map(|package| {
        let version = first_line("dpkg-query", &["-W", "-f", "${Version}", package]);
        format!("{package} {version}")
    });
    let wake_up = match wake_up {
        Some(WakeUp { median, p99 }) => {
            format!("median {} µs, 99th percentile {} µs", median.as_micros(), p99.as_micros())
        }
        None => "unknown, because there is no second core".into(),
    };
    format!(
        "- Machine: {cpus} cores, {}, Linux {}; cores busy at the start: {busy_cores:.2}\n\
         - Waking a thread on an idle core: {wake_up}\n\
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
