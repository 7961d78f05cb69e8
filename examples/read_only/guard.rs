use std::error::Error;
use std::time::Duration;

use quorate::confd_ha::{Builder, Reconnect};
use quorate::votequorum::MonitorBuilder;

const RETRY: Duration = Duration::from_millis(100);

/// Keeps ConfD read-only unless this node is known to be quorate. Returns only on a permanent error.
pub(crate) async fn run(corosync: MonitorBuilder, confd: Builder) -> Result<(), Box<dyn Error>> {
    // A restart or a change of role can clear the mode, so it is set again after each event.
    let reconnect = Reconnect::new().including_first().longest_pause(RETRY);
    let mut events = confd.clone().reconnect(reconnect).events()?.subscribe().await?;
    // The verdict is unknown, and so not quorate, while corosync is down, hung or without a token.
    let mut quorum = corosync.start().await;
    let mut printed = String::new();
    loop {
        let verdict = quorum.now();
        let read_only = !verdict.is_quorate();
        let result = confd.set_read_only(read_only).await;

        let state = match &result {
            Ok(()) if read_only => format!("read-only: {verdict}"),
            Ok(()) => format!("writable: {verdict}"),
            Err(error) => format!("unknown: {error}"),
        };
        if state != printed {
            println!("{state}");
            printed = state;
        }

        tokio::select! {
            changed = quorum.wait_for(|now| now.is_quorate() != verdict.is_quorate()) => {
                changed?;
            }
            event = events.next() => {
                event.ok_or("ConfD's events have ended")??;
            }
            () = tokio::time::sleep(RETRY), if result.is_err() => {}
        }
    }
}
