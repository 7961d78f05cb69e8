//! What goes into the supervisor and what comes out.

use std::fmt;
use std::time::Duration;

use confd_ha::HaEvent;
use corosync_cpg::Address;

use crate::daemon::{DaemonState, Mark};
use crate::error::Error;
use crate::ledger::{Ledger, Names};
use crate::outcome::Outcome;
use crate::pacemaker::{ClusterStatus, Score};
use crate::report::{Position, Report};
use crate::store::Stored;

/// Something the supervisor learns.
#[derive(Debug)]
pub(super) enum Event {
    /// The deadline of `poll_timeout` has passed.
    Timeout,
    Subscription(Subscription),
    Heartbeat,
    Ha(HaEvent),
    /// `None` while corosync does not answer.
    Quorum(Option<Quorum>),
    Topology(Topology),
    /// The other members of the supervisors' group; `None` if this one is not a member.
    Members(Option<Vec<Address>>),
    /// A member has left because its node has left the ring. [`Event::Members`] follows.
    NodeDown(Address),
    Report(Address, Box<Report>),
    Request(RequestId, Request),
    /// Nobody waits for the answer any more.
    Cancelled(RequestId),
    /// The task on this lane has ended.
    Finished(Lane, Result<Output, Error>),
}

/// The subscription to the daemon's events.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) enum Subscription {
    #[default]
    Absent,
    Active,
    /// It fails for this reason, although the daemon answers polls.
    Failed(String),
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Quorum {
    pub(super) quorate: bool,
    /// The number of nodes in this partition.
    pub(super) members: usize,
}

/// What corosync's configuration says.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Topology {
    /// Where the other nodes reach this node's HA port.
    pub(super) address: String,
    /// The number of configured nodes.
    pub(super) nodes: usize,
    /// How long corosync takes to drop a node: token plus consensus timeout.
    pub(super) detection: Duration,
}

pub(super) type RequestId = u64;

/// What the agent's actions and operators ask of the supervisor.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Request {
    /// Answered once the daemon has started and settled, or a failover waits for the answer.
    Start,
    /// A recurring monitor. Answered at once, and without a warning.
    Monitor,
    /// A monitor that is not recurring. Answered once a lost promotion score is restored.
    Probe,
    Promote,
    Demote,
    /// The resource is about to stop on this node.
    Leave,
    /// Answered once the node has a role, or cannot get one for now.
    Settle,
    /// The resource has stopped on these nodes, or they were fenced. Answered at once.
    Stopped(Names),
    /// Makes this node's database authoritative.
    Force(String),
    /// Marks the local database as outdated, and allows it to be overwritten.
    Discard,
    Show,
    /// Like `Show`, in JSON.
    Describe,
}

impl Request {
    /// Whether Pacemaker counts a failure with which it is answered.
    pub(super) fn returns_failures(&self) -> bool {
        matches!(self, Self::Start | Self::Monitor | Self::Probe | Self::Promote)
    }

    /// Whether it asks how the node is.
    pub(super) fn is_query(&self) -> bool {
        matches!(self, Self::Monitor | Self::Probe | Self::Show | Self::Describe)
    }
}

/// Something the driver has to do. None of these blocks.
#[derive(Debug)]
pub(super) enum Action {
    /// Starts a task, and cancels the one in flight on its lane.
    Run(Task),
    /// Cancels the task on this lane. No [`Event::Finished`] follows.
    Cancel(Lane),
    /// Sets or clears a mark, before any later action.
    Mark(Mark, bool),
    RecordPosition(Position),
    /// Keeps the cause of a failure for `status`, beyond the stop that follows.
    RecordFailure(String),
    /// Ends the subscription to the daemon's events, and begins another.
    Resubscribe,
    Publish(Box<Report>),
    Reply(RequestId, Outcome),
    Log(String),
}

/// Lanes run concurrently, one task each, so that a slow disk or CIB never delays closing.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Lane {
    Northbound,
    Process,
    /// The daemon has a single HA socket.
    HaSocket,
    Disk,
    Cib,
    Attributes,
    Probe,
    Inspection,
    Warning,
}

/// An operation that takes time and can fail.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Task {
    Open {
        writable: bool,
    },
    Close,
    Suspend,
    Resume,
    /// Starts the daemon up to phase 1, or with `mode=roles` waits for that phase.
    Launch,
    Phase2,
    Stop,
    Kill,
    Poll,
    BePrimary,
    /// Does not wait for the copy: its result is an [`Event::Ha`].
    BeSecondary {
        primary: String,
        address: String,
    },
    BeNone,
    SecondaryDead(String),
    Store(Stored),
    /// Checks the database's identity, and stores that it is outdated if it has changed.
    CheckDatabase {
        before_launch: bool,
    },
    /// Checks it again if the database has got its first data.
    UpdateIdentity,
    ReadCib {
        with_status: bool,
    },
    WriteCib(Ledger),
    ReadScore,
    SetScore(Score),
    /// Sets a score that Pacemaker has lost.
    RestoreScore(Score),
    ReportFailure,
    /// Finds the peers whose replication connections are stalled.
    Probe,
    /// Looks for settings that an operator should fix.
    Inspect {
        as_primary: bool,
    },
    /// An empty text removes the warning.
    SetWarning(String),
}

/// The result of a task that succeeded.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "each is handled at once, and none is stored")]
pub(super) enum Output {
    Done,
    Daemon(DaemonState),
    /// The daemon is suspended, so its state has not changed.
    Suspended,
    Database {
        intact: bool,
        /// The identity records no data.
        blank: bool,
    },
    /// The error is that of a malformed ledger.
    Cib(Result<Option<Ledger>, Error>, Option<ClusterStatus>),
    Remark(Option<String>),
    Score(Option<Score>),
    /// Node names, or addresses where the name is not known.
    Stalled(Names),
}

impl Task {
    pub(super) fn lane(&self) -> Lane {
        self.describe().0
    }

    pub(super) fn name(&self) -> &'static str {
        self.describe().1
    }

    /// What operators are told if it fails.
    pub(super) fn failure(&self, error: &Error) -> String {
        format!("cannot {}: {error}", self.name())
    }

    fn describe(&self) -> (Lane, &'static str) {
        match self {
            Self::Open { .. } => (Lane::Northbound, "open northbound access"),
            Self::Close => (Lane::Northbound, "close northbound access"),
            Self::Suspend => (Lane::Northbound, "suspend the daemon"),
            Self::Resume => (Lane::Northbound, "resume the daemon"),
            Self::Launch => (Lane::Process, "start the daemon"),
            Self::Phase2 => (Lane::Process, "enter start phase 2"),
            Self::Stop => (Lane::Process, "stop the daemon"),
            Self::Kill => (Lane::Process, "kill the daemon"),
            Self::Poll => (Lane::HaSocket, "poll the daemon"),
            Self::BePrimary => (Lane::HaSocket, "become primary"),
            Self::BeSecondary { .. } => (Lane::HaSocket, "follow"),
            Self::BeNone => (Lane::HaSocket, "drop the role"),
            Self::SecondaryDead(_) => (Lane::HaSocket, "disconnect"),
            Self::Store(_) => (Lane::Disk, "store"),
            Self::CheckDatabase { .. } => (Lane::Disk, "check the database"),
            Self::UpdateIdentity => (Lane::Disk, "update the database's identity"),
            Self::ReadCib { .. } => (Lane::Cib, "read the CIB"),
            Self::WriteCib(_) => (Lane::Cib, "write to the CIB"),
            Self::SetScore(_) => (Lane::Attributes, "set the promotion score"),
            Self::ReadScore => (Lane::Attributes, "read the promotion score"),
            Self::RestoreScore(_) => (Lane::Attributes, "restore the promotion score"),
            Self::ReportFailure => (Lane::Attributes, "report the failure"),
            Self::Probe => (Lane::Probe, "probe replication"),
            Self::Inspect { .. } => (Lane::Inspection, "check the settings"),
            Self::SetWarning(_) => (Lane::Warning, "show a warning"),
        }
    }
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        match self {
            Self::BeSecondary { primary, address } => write!(f, " {primary} at {address}"),
            Self::SecondaryDead(node) => write!(f, " {node}"),
            Self::Store(stored) => write!(f, " {}", stored.to_string().replace('\n', " ").trim()),
            Self::WriteCib(ledger) => write!(f, " {ledger}"),
            Self::SetScore(score) | Self::RestoreScore(score) => write!(f, " {score}"),
            _ => Ok(()),
        }
    }
}
