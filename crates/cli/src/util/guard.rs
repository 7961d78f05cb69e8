//! Cleanup that also runs when this process is killed.

use std::process::Stdio;

use tokio::process::Command;

/// Returns a shell in its own process group that runs `cleanup` when its standard input closes, which
/// is when its handle is dropped or this process ends.
pub(crate) fn command(cleanup: &str) -> Command {
    let script = format!("trap '' HUP INT QUIT TERM; read -r line; {cleanup}");
    let mut guard = Command::new("sh");
    guard.args(["-c", &script, "quorate-guard"]).process_group(0);
    guard.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    guard
}
