//! What a poll of the daemon finds.

use std::fmt;

use confd_ha::{HaState, Status};

use crate::error::Stranger;
use crate::ledger::Names;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) enum DaemonState {
    /// The daemon has not been polled yet.
    #[default]
    Unknown,
    Gone,
    /// The daemon does not accept connections yet, or not any more.
    Starting,
    /// The poll timed out.
    Silent,
    Refusing(String),
    /// The listener at the IPC endpoint is not trusted, so it is not asked for its role. It may be the daemon.
    Unidentified(Stranger),
    NoRole,
    /// The daemon is primary, and these secondaries are connected.
    Primary(Names),
    /// The daemon is a secondary of this primary.
    Secondary(String),
}

impl DaemonState {
    pub(crate) fn is_running(&self) -> bool {
        matches!(self, Self::NoRole | Self::Primary(_) | Self::Secondary(_))
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(self, Self::Gone | Self::Silent | Self::Unidentified(_))
    }

    pub(crate) fn is_primary(&self) -> bool {
        matches!(self, Self::Primary(_))
    }

    pub(crate) fn secondaries(&self) -> impl Iterator<Item = &String> {
        let nodes = if let Self::Primary(nodes) = self { Some(nodes) } else { None };
        nodes.into_iter().flatten()
    }

    pub(crate) fn has_secondary(&self, node: &str) -> bool {
        matches!(self, Self::Primary(nodes) if nodes.contains(node))
    }
}

impl From<Status> for DaemonState {
    fn from(status: Status) -> Self {
        let mut nodes = status.nodes.iter().map(|node| node.id.to_string());
        match status.state {
            HaState::None => Self::NoRole,
            HaState::Primary => Self::Primary(nodes.collect()),
            HaState::Secondary | HaState::SecondaryRelay => {
                Self::Secondary(nodes.next().unwrap_or_default())
            }
            state => Self::Refusing(format!("the state {state} is unknown")),
        }
    }
}

impl fmt::Display for DaemonState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gone => f.write_str("does not run"),
            Self::Starting => f.write_str("does not accept connections"),
            Self::Unknown | Self::Silent => f.write_str("does not answer"),
            Self::Refusing(why) => write!(f, "does not report its role: {why}"),
            Self::Unidentified(stranger) => stranger.fmt(f),
            Self::NoRole => f.write_str("is neither primary nor secondary"),
            Self::Primary(nodes) if nodes.is_empty() => f.write_str("is primary"),
            Self::Primary(nodes) => {
                write!(f, "is primary of {}", Vec::from_iter(nodes.clone()).join(", "))
            }
            Self::Secondary(primary) => write!(f, "is secondary of {primary}"),
        }
    }
}
