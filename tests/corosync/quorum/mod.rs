//! The client of the quorum service against real corosyncs, and against `corosync-quorumtool`.

mod event_loops;
mod faults;
mod sharing;
mod single;
mod three_nodes;
mod versions;

use std::time::Duration;

/// Longer than anything takes on the slowest machine.
const LONG: Duration = Duration::from_secs(60);
