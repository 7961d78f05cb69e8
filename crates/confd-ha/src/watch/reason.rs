//! Why a watch does not know the role.

use std::fmt;

/// Why the state of a [`Watch`](super::Watch) or a [`Monitor`](super::Monitor) is unknown.
///
/// With every reason but [`NotListening`](Self::NotListening), the daemon may accept writes.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum UnknownReason {
    /// The role may be changing, as during a join, and the watch waits for the daemon to report it.
    ///
    /// This is no fault. A [`Watch`](super::Watch) has to be polled until the role is known.
    Reading,
    /// A heartbeat, the answer to a command or a handshake is overdue.
    ///
    /// The daemon may hang, or the network may have failed. The watch recovers when they do.
    Unresponsive,
    /// A connection has ended, and its cause is being determined or the client is reconnecting.
    Disconnected,
    /// The daemon has closed the HA socket, and [nothing listened](crate::Error::is_not_listening) at
    /// the last attempt to [reconnect](crate::Builder::reconnect).
    ///
    /// It may have started again since, for up to the
    /// [longest pause](crate::Reconnect::longest_pause) between attempts. A proxy that ends, or a firewall
    /// that resets connections, looks like a daemon that has stopped.
    NotListening,
    /// The client is [evicted](crate::ErrorKind::Evicted).
    ///
    /// If you are still in charge, call [`Client::reconnect`](crate::Client::reconnect).
    Evicted,
    /// The client or the event stream is closed for another cause, and does not reconnect by itself.
    ///
    /// Nothing observes the daemon any more, so it is not known whether it runs.
    Closed,
    /// The watch has no [client](super::Watch::ask), and no event has shown the role none.
    NoClient,
}

impl fmt::Display for UnknownReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reading => "the role is being read",
            Self::Unresponsive => "the daemon does not answer",
            Self::Disconnected => "a connection to the daemon has ended",
            Self::NotListening => "no daemon listened at the last attempt to connect",
            Self::Evicted => "the daemon has closed the HA socket but kept running",
            Self::Closed => "the client or its event stream is closed",
            Self::NoClient => "the watch has no client to query the status with",
        })
    }
}
