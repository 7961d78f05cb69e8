//! The goal that a program sets, and the holder's report of the daemon's state.

use std::fmt;

use crate::{Error, ErrorKind, Node};

/// The role that a [`Holder`](super::Holder) keeps its daemon in.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "snake_case"))]
#[non_exhaustive]
pub enum Goal {
    /// Read-only, in the role none.
    #[default]
    Closed,
    /// The primary, which accepts writes.
    Primary,
    /// A secondary of this primary, whose database replaces the daemon's.
    Secondary(Node),
}

/// What is known of the daemon.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "snake_case"))]
#[non_exhaustive]
pub enum State {
    /// The holder cannot tell whether the daemon accepts writes.
    ///
    /// This is the state at first, after a fault, for a moment during each change of role, and once the holder
    /// has ended. If the state lasts, fence the node before you promote another.
    #[default]
    MayTakeWrites,
    /// The daemon is the primary, and has confirmed that read-only mode is off.
    Open,
    /// The daemon is read-only, and is joining its primary. Its database may be incomplete.
    Copying,
    /// The daemon is a secondary, and has reported the end of its copy.
    ///
    /// The database can lack the latest writes: a secondary notices that it is cut off only after three missed
    /// *ticks*, the keep-alive messages between a primary and its secondaries.
    InSync,
    /// The daemon is read-only, in the role none.
    Closed,
    /// The daemon has closed the HA socket, and nothing listens at its address.
    ///
    /// A monitor reports [`NotListening`](crate::UnknownReason::NotListening) on the same evidence, and with the
    /// same limits. A daemon that the holder has never reached is not known to be stopped.
    Stopped,
}

/// A holder's goal and state.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Report {
    /// The goal that the holder pursues.
    pub goal: Goal,
    /// What is known of the daemon now.
    pub state: State,
    /// The secondaries of an [open](State::Open) primary, including those that are still copying. Empty in any
    /// other state.
    pub secondaries: Vec<Node>,
    /// Why the program's last goal has fallen back to [`Goal::Closed`], if it has.
    pub fell_back: Option<Reason>,
    /// The latest fault, until the goal is reached or replaced.
    pub last_error: Option<Reason>,
    /// Counts the goals, so that the task can tell when the goal has been replaced.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(super) revision: u64,
    /// Whether `keep_primary` is set, and the holder has yet to check whether the daemon is the primary.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(super) may_keep_primary: bool,
}

/// Why a [`Holder`](super::Holder) has left its goal, or has not reached it.
///
/// With the feature `serde`, a reason is written as its `kind`, such as `lost_role`, and its `message`.
#[derive(Clone)]
#[non_exhaustive]
pub enum Reason {
    /// A connection to the daemon has ended, as in a restart, or there is none yet.
    Disconnected,
    /// A heartbeat or an answer is overdue.
    Unresponsive,
    /// The daemon reports a role other than the role that the holder gave it.
    LostRole,
    /// The holder was [evicted](ErrorKind::Evicted), and has ended.
    Evicted,
    /// Connecting or a command has failed for another cause.
    Failed(Error),
    /// The holder was closed or detached, or its runtime has shut down.
    Ended,
}

impl Report {
    /// Returns `true` if the state is the one that the goal asks for. A stopped daemon counts as closed.
    ///
    /// This method also returns `true` if the goal has [fallen back](Self::fell_back), and the daemon is closed.
    pub fn is_at_goal(&self) -> bool {
        match self.goal {
            Goal::Closed => matches!(self.state, State::Closed | State::Stopped),
            Goal::Primary => self.state == State::Open,
            Goal::Secondary(_) => self.state == State::InSync,
        }
    }

    /// Returns why the holder has ended, if it has.
    pub(super) fn end(&self) -> Option<Reason> {
        self.last_error.clone().filter(|reason| matches!(reason, Reason::Ended | Reason::Evicted))
    }

    /// Replaces the goal. The state survives only if it describes a daemon without a role.
    pub(super) fn set_goal(&mut self, goal: Goal) {
        let state = match self.state {
            State::Closed | State::Stopped => self.state,
            _ => State::MayTakeWrites,
        };
        let may_keep_primary = self.may_keep_primary && goal == Goal::Primary;
        *self =
            Self { goal, state, may_keep_primary, revision: self.revision + 1, ..Self::default() };
    }

    /// Records whether the holder has found a primary to keep. The revision stays the same, because a new revision
    /// would cancel the task's current attempt to reach the goal.
    pub(super) fn decide_keeping(&mut self, is_primary: bool) {
        self.may_keep_primary = false;
        if is_primary {
            self.goal = Goal::Primary;
        }
    }

    pub(super) fn set_state(&mut self, state: State) {
        self.state = state;
        self.secondaries.clear();
    }

    /// Records a state that the daemon's status has confirmed. `nodes` are the nodes that the status lists.
    pub(super) fn confirm(&mut self, state: State, nodes: Vec<Node>) {
        self.set_state(state);
        if state == State::Open {
            self.secondaries = nodes;
        }
        if self.is_at_goal() {
            self.last_error = None;
        }
    }

    /// Records the refusal of a command that the holder will repeat. The goal stays.
    pub(super) fn postpone(&mut self, refusal: Reason) {
        self.set_state(State::MayTakeWrites);
        self.last_error = Some(refusal);
    }

    /// Records a fault. A primary's goal falls back after any fault, and a secondary's when the holder ends.
    pub(super) fn fail(&mut self, state: State, reason: Reason) {
        let falls_back = match self.goal {
            Goal::Closed => false,
            Goal::Primary => true,
            Goal::Secondary(_) => matches!(reason, Reason::Evicted | Reason::Ended),
        };
        if falls_back {
            self.set_goal(Goal::Closed);
            self.fell_back = Some(reason.clone());
        } else if let (Some(Reason::LostRole), Reason::Evicted) = (&self.fell_back, &reason) {
            // The event of the evicting controller's first command can arrive before the HA socket ends. The goal has
            // then fallen back with `LostRole`, although the real cause was the eviction.
            self.fell_back = Some(Reason::Evicted);
        }
        self.set_state(state);
        self.may_keep_primary = false;
        self.last_error = Some(reason);
    }
}

impl From<Error> for Reason {
    fn from(error: Error) -> Self {
        match error.kind() {
            ErrorKind::Closed | ErrorKind::Lost => Self::Disconnected,
            ErrorKind::Timeout => Self::Unresponsive,
            ErrorKind::Evicted => Self::Evicted,
            _ => Self::Failed(error),
        }
    }
}

impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Closed => f.write_str("closed"),
            Self::Primary => f.write_str("primary"),
            Self::Secondary(primary) => write!(f, "secondary of {}", primary.id),
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::MayTakeWrites => "may take writes",
            Self::Open => "open as primary",
            Self::Copying => "copying",
            Self::InSync => "in sync",
            Self::Closed => "closed",
            Self::Stopped => "stopped",
        })
    }
}

/// Formats the state, the secondaries, the goal and the reasons on one line.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.state)?;
        for (index, node) in self.secondaries.iter().enumerate() {
            write!(f, "{} {node}", if index == 0 { " of" } else { "," })?;
        }
        write!(f, "; the goal is {}", self.goal)?;
        if let Some(reason) = &self.fell_back {
            write!(f, ", because {reason}")?;
        }
        let is_news = |error: &&Reason| {
            self.fell_back.as_ref().is_none_or(|first| first.to_string() != error.to_string())
        };
        self.last_error.as_ref().filter(is_news).map_or(Ok(()), |error| write!(f, "; {error}"))
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Disconnected => "the daemon is disconnected",
            Self::Unresponsive => "the daemon does not answer",
            Self::LostRole => "the daemon has lost its role",
            Self::Evicted => {
                "the daemon has closed the HA socket but kept running, as when another controller has taken over"
            },
            Self::Failed(error) => return error.fmt(f),
            Self::Ended => "the holder has ended",
        })
    }
}

/// Prints the same text as `Display`, so that a reason that `main` returns is readable.
impl fmt::Debug for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Reason {}

#[cfg(feature = "serde")]
impl serde::Serialize for Reason {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeStruct;

        let kind = match self {
            Self::Disconnected => "disconnected",
            Self::Unresponsive => "unresponsive",
            Self::LostRole => "lost_role",
            Self::Evicted => "evicted",
            Self::Failed(_) => "failed",
            Self::Ended => "ended",
        };
        let mut fields = serializer.serialize_struct("Reason", 2)?;
        fields.serialize_field("kind", kind)?;
        fields.serialize_field("message", &self.to_string())?;
        fields.end()
    }
}
