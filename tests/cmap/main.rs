//! The client of the cmap service against real corosyncs, and against `corosync-cmapctl`.
//!
//! They need root, corosync and iproute2. Where one is missing the tests print that and pass; with
//! `QUORATE_LIVE=required` in the environment they fail instead, with `skip` they never run.

mod calls;
mod cmapctl;
mod dropped_replies;
#[path = "../common/event_loop.rs"]
mod event_loop;
mod fake;
#[path = "../common/fake.rs"]
mod fakes;
mod hostile;
mod iteration;
#[path = "../common/live.rs"]
mod live;
mod nodes;
mod refusals;
mod stats;
mod watching;

use std::time::Duration;

/// Longer than anything takes on the slowest machine.
const LONG: Duration = Duration::from_secs(60);
