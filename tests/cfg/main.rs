//! The client of the cfg service against real corosyncs, and against `corosync-cfgtool`.
//!
//! They need root, corosync and iproute2. Where one is missing the tests print that and pass; with
//! `QUORATE_LIVE=required` in the environment they fail instead, with `skip` they never run.

mod admin;
#[path = "../common/event_loop.rs"]
mod event_loop;
#[path = "../common/fake.rs"]
mod fake;
mod faults;
#[path = "../common/live.rs"]
mod live;
mod several;
mod shutdown;
mod status;
mod versions;

use std::time::Duration;

/// Longer than anything takes on the slowest machine.
const LONG: Duration = Duration::from_secs(60);

/// Sets how long a node waits for answers when it is asked to shut down: 5 s unless this is called.
fn set_shutdown_timeout(node: &live::Node, timeout: Duration) {
    let ms = timeout.as_millis().to_string();
    node.tool("corosync-cmapctl", &["-s", "cfg.shutdown_timeout", "u32", &ms]);
}
