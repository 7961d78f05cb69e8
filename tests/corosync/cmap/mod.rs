//! The client of the cmap service against real corosyncs, and against `corosync-cmapctl`.

mod calls;
mod cmapctl;
mod current;
mod dropped_replies;
mod fake;
mod hostile;
mod iteration;
mod lagging;
mod listing;
mod mistakes;
mod nodes;
mod refusals;
mod stats;
mod watching;

use std::time::Duration;

/// Longer than anything takes on the slowest machine.
const LONG: Duration = Duration::from_secs(60);
