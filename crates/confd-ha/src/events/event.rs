use std::time::Duration;

use quorate_codec::confd_ha::{HaEvent, OtherNotification};

use super::SyncGuard;
use crate::Error;

/// An event yielded by [`Events`](super::Events).
#[derive(Debug)]
#[non_exhaustive]
pub enum Event {
    /// The HA state changed (`HA_INFO`).
    Ha {
        /// The change.
        event: HaEvent,
        /// Set with [`EventsBuilder::sync`](super::EventsBuilder::sync). The daemon's HA subsystem
        /// is blocked until this guard is acknowledged or dropped.
        ack: Option<SyncGuard>,
    },
    /// The daemon is alive.
    Heartbeat,
    /// The daemon and its subsystems are alive.
    HealthCheck,
    /// A heartbeat is overdue: the daemon or the network is unresponsive.
    ///
    /// Repeats until a notification arrives.
    Missed {
        /// The time since the last notification.
        silent_for: Duration,
    },
    /// The connection was lost, and the stream is reconnecting.
    ///
    /// Yielded once per outage, if [reconnection](super::EventsBuilder::reconnect) is enabled.
    Lost {
        /// The cause of the disconnection.
        reason: Error,
    },
    /// The connection was restored.
    ///
    /// Events may have been missed, so query the status. Follows each [`Lost`](Self::Lost), unless
    /// the stream ends first.
    Restored,
    /// The daemon is about to stop and lose its role.
    ///
    /// This arrives before the connections close, which gives a controller time to promote another
    /// node. Requires
    /// [`EventsBuilder::system_going_down`](super::EventsBuilder::system_going_down).
    SystemGoingDown(OtherNotification),
    /// The database was compacted. Requires
    /// [`EventsBuilder::compaction`](super::EventsBuilder::compaction).
    Compaction(OtherNotification),
    /// A notification that this crate does not decode.
    Other(OtherNotification),
}
