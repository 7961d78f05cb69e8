//! The engine's locks, clock, tasks and connections. Unit tests replace the connections with a
//! script, and `lab/loom/engine` replaces the whole module with a loom model.

use std::{io, thread};

use tokio::runtime::{Handle, RuntimeFlavor};

pub(crate) use quorate_support::timer::timeout;
pub(crate) use std::sync::{Arc, Mutex, MutexGuard};
pub(crate) use tokio::spawn;
pub(crate) use tokio::time::{Instant, Sleep, sleep};

#[cfg(test)]
pub(crate) use crate::tests::script::{Connection, connect};
pub(crate) use crate::timer::Timer;
#[cfg(not(test))]
pub(crate) use crate::{Connection, connect::connect};

/// Starts a thread that no runtime knows of.
pub(crate) fn spawn_thread(name: &str, run: fn()) -> io::Result<()> {
    thread::Builder::new().name(name.into()).spawn(run).map(drop)
}

/// Whether a runtime has threads that run its tasks; otherwise they run only during its `block_on`.
pub(crate) fn runs_by_itself(runtime: &Handle) -> bool {
    runtime.runtime_flavor() != RuntimeFlavor::CurrentThread
}
