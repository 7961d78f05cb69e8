use std::fmt;
use std::sync::Arc;

use crate::QuorumView;

/// A [`Monitor`](crate::Monitor)'s answer to whether this partition is quorate.
///
/// The view's [`info`](QuorumView::info) is always `None`; [`Client::local_info`](crate::Client::local_info)
/// returns the votes.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[expect(clippy::exhaustive_enums, reason = "a question has these three answers")]
pub enum Verdict {
    /// The partition is quorate, and the evidence for that is recent.
    Yes(Arc<QuorumView>),
    /// The partition is not quorate.
    No(Arc<QuorumView>),
    /// There is no recent evidence either way. Treat this as `No`.
    Unknown(Reason),
}

/// The reason why a [`Verdict`] is unknown.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Reason {
    /// There is no connection to corosync. [`Monitor::last_error`](crate::Monitor::last_error) has the
    /// cause.
    Disconnected,
    /// corosync has not replied recently: it is stopped or overloaded, or this process was paused.
    Silent,
    /// corosync answers, but has not received the token recently, so its membership is out of date.
    NoToken,
    /// The membership has changed, and corosync has not decided on its quorum.
    Undecided,
    /// The token's age cannot be read, as on corosync 2.
    /// [`Monitor::last_error`](crate::Monitor::last_error) has the cause.
    TokenUnreadable,
}

impl Verdict {
    /// Returns `true` if the verdict is [`Yes`](Self::Yes).
    pub fn is_quorate(&self) -> bool {
        matches!(self, Self::Yes(_))
    }

    /// Returns the membership, unless the verdict is unknown.
    pub fn known(&self) -> Option<&QuorumView> {
        match self {
            Self::Yes(view) | Self::No(view) => Some(view),
            Self::Unknown(_) => None,
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Yes(_) => f.write_str("quorate"),
            Self::No(_) => f.write_str("not quorate"),
            Self::Unknown(reason) => write!(f, "unknown: {reason}"),
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Disconnected => "not connected to corosync",
            Self::Silent => "corosync does not answer",
            Self::NoToken => "corosync does not receive the token",
            Self::Undecided => "the quorum is undecided",
            Self::TokenUnreadable => "the age of the token cannot be read",
        })
    }
}
