//! The client of the cfg service against real corosyncs, and against `corosync-cfgtool`.

mod admin;
mod faults;
mod several;
mod shutdown;
mod status;
mod versions;

use std::time::Duration;

/// Longer than anything takes on the slowest machine.
const LONG: Duration = Duration::from_secs(60);

/// Sets how long a node waits for answers when it is asked to shut down: 5 s unless this is called.
fn set_shutdown_timeout(node: &quorate_tests::live::Node, timeout: Duration) {
    let ms = timeout.as_millis().to_string();
    node.tool("corosync-cmapctl", &["-s", "cfg.shutdown_timeout", "u32", &ms]);
}
