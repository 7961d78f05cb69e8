use std::io::{self, Write};
use std::time::Duration;

use quorate::confd_ha::Builder;
use quorate::votequorum::{Monitor, MonitorBuilder, Reason, Verdict};
use tokio::time::timeout;

/// The mode is set this often, because a restart, a change of role or another client can change it.
///
/// Each time opens a connection, about 800,000 a day. What that costs a real daemon, or its logs, is
/// not known. A longer period costs less, but leaves a restarted ConfD writable for longer.
const PERIOD: Duration = Duration::from_millis(100);

/// Sets ConfD read-only once this node is no longer known to be quorate. Its limits:
///
/// - **That takes about 8 s after a partition**, and longer with a quorum device or a slow ConfD.
///   The other nodes may be quorate sooner, so this is no substitute for fencing.
/// - A restarted ConfD accepts writes for up to one `PERIOD`.
/// - It owns the mode, and undoes a change that anyone else makes.
/// - `main` sets read-only mode on SIGTERM, SIGINT, SIGHUP or a closed output. Any other end, or a
///   pause, leaves the mode unchanged.
pub(crate) async fn run(corosync: MonitorBuilder, confd: Builder) -> io::Result<()> {
    // A hung corosync delays the monitor's start by seconds, so the loop does not wait for it.
    let mut starting = Box::pin(corosync.start());
    let mut quorum = None;
    let mut printed = String::new();
    loop {
        // The verdict is unknown, and so not quorate, while corosync is down, hung or without a token.
        let verdict = quorum.as_ref().map_or(Verdict::Unknown(Reason::Disconnected), Monitor::now);
        let read_only = !verdict.is_quorate();
        let state = match confd.set_read_only(read_only).await {
            Ok(()) if read_only => format!("read-only: {verdict}"),
            Ok(()) => format!("writable: {verdict}"),
            Err(error) => format!("unknown: {error}"),
        };
        if state != printed {
            writeln!(io::stdout(), "{state}")?;
            printed = state;
        }

        match &mut quorum {
            None => quorum = timeout(PERIOD, &mut starting).await.ok(),
            Some(quorum) => drop(timeout(PERIOD, quorum.changed()).await),
        }
    }
}
