//! What the supervisor knows of its node and of the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use confd_ha::ErrorCode;
use corosync_cpg::Address;

use super::protocol::{Lane, Quorum, Subscription, Topology};
use super::timers::{Timer, Timers};
use crate::daemon::{DaemonState, Mark};
use crate::ledger::{Ledger, Names};
use crate::pacemaker::{ClusterStatus, Score};
use crate::parameters::{Gate, Rules};
use crate::report::{Details, Position, Report, Role};
use crate::store::Stored;

/// Everything that the policy depends on.
#[derive(Debug, Default)]
pub(super) struct View {
    pub(super) me: String,
    pub(super) rules: Rules,
    pub(super) timers: Timers,
    pub(super) marks: BTreeSet<Mark>,
    /// The durable state, including changes that are not on disk yet.
    pub(super) state: Stored,
    /// The newest ledger that this node has stored, and may therefore tell others.
    pub(super) acknowledged: Option<Ledger>,
    pub(super) position: Position,
    pub(super) daemon: DaemonState,
    pub(super) process: Process,
    /// The daemon was the leader, and has ceased to be primary without a demotion.
    pub(super) has_lost_role: bool,
    pub(super) subscription: Subscription,
    pub(super) check: Check,
    pub(super) northbound: Northbound,
    pub(super) transition: Transition,
    pub(super) primary: Primary,
    pub(super) secondary: Secondary,
    pub(super) cluster: Cluster,
    /// A time at which the ledger's epoch had begun, since the Unix epoch.
    pub(super) epoch_seen_at: Duration,
    /// The epoch of a primary whose supervisor has last reported that it takes no writes.
    pub(super) closed_epoch: Option<u64>,
    /// The epoch of a primary that had a supervisor until its node left the ring.
    pub(super) lost_epoch: Option<u64>,
    /// The promotion score that was last set.
    pub(super) score: Option<Score>,
    pub(super) readback: Readback,
    /// The step of opening that fails, and what operators are told.
    pub(super) open_error: Option<(&'static str, String)>,
    /// The error of each lane whose last task failed.
    pub(super) errors: BTreeMap<Lane, String>,
    /// What the last inspection found wrong with the settings.
    pub(super) remark: Option<String>,
}

/// What has become of the daemon's process.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Process {
    #[default]
    Steady,
    /// The supervisor has ended a healthy daemon in order to start it again.
    Restarting,
}

/// The check of the database's identity. One is due whenever the daemon starts or ends.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Check {
    #[default]
    Due,
    Begun,
    Done,
}

/// What is known of the gate.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Northbound {
    #[default]
    MaybeOpen,
    Closed,
}

/// The promotion score in the CIB. Pacemaker forgets it when one of its daemons restarts.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Readback {
    #[default]
    Due,
    Found(Option<Score>),
    Failed,
}

/// The change that Pacemaker is making on this node.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Transition {
    #[default]
    None,
    Promoting,
    /// The promotion has begun this epoch.
    Claimed(u64),
    Demoting,
    /// The resource is being stopped: the node does not follow a primary.
    Leaving,
}

/// State that exists while this node leads.
#[derive(Debug, Default)]
pub(super) struct Primary {
    /// The last ledger that was committed. Its nodes may be promoted until the next one is.
    pub(super) committed: Option<Ledger>,
    /// The tickets of the nodes that may connect.
    pub(super) admitted: BTreeMap<String, u64>,
    /// The nodes that have begun to copy the database, and have not got it yet.
    pub(super) transfers: BTreeMap<String, Transfer>,
}

/// The attempts of one node to copy the database. Commits wait for a copy that stalls.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Transfer {
    Running {
        failures: u32,
    },
    /// The node is not admitted before `until`, on the monotonic clock.
    Failed {
        failures: u32,
        until: Duration,
    },
}

impl Transfer {
    pub(super) fn failures(self) -> u32 {
        let (Self::Running { failures } | Self::Failed { failures, .. }) = self;
        failures
    }
}

impl Primary {
    pub(super) fn is_copying_to(&self, node: &str) -> bool {
        matches!(self.transfers.get(node), Some(Transfer::Running { .. }))
    }

    /// The nodes of which a copy has failed.
    pub(super) fn failing(&self) -> impl Iterator<Item = &String> {
        self.transfers.iter().filter(|(_, it)| it.failures() > 0).map(|(node, _)| node)
    }
}

/// State of following a primary.
#[derive(Debug, Default)]
pub(super) struct Secondary {
    pub(super) link: Link,
    pub(super) join: Option<Join>,
    /// Why the last attempt failed. Kept across retries.
    pub(super) failure: Option<ErrorCode>,
    /// How many orders in a row have not brought the daemon into the primary's status.
    pub(super) missed: u32,
}

/// The daemon's connection to a primary.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) enum Link {
    /// As an earlier supervisor or an operator has left it. The first poll tells.
    #[default]
    Inherited,
    Idle,
    /// The daemon is connecting or copying the database. A second order would restart the copy.
    Ordered {
        join: Join,
        was_outdated: bool,
    },
    /// A copy may be running, and its result will not be reported.
    Unknown,
    /// `epoch` is 0 until the primary is known to be the one that the ledger names.
    Following {
        primary: String,
        epoch: u64,
        handover: bool,
    },
}

/// A request to follow the primary of an epoch.
///
/// Following overwrites the database, so the node first gets proof that the primary is alive: if
/// it is not, this node may have to replace it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Join {
    pub(super) primary: String,
    pub(super) epoch: u64,
    pub(super) ticket: u64,
    pub(super) admitted: bool,
}

/// What corosync, Pacemaker and the other supervisors say.
#[derive(Debug, Default)]
pub(super) struct Cluster {
    pub(super) quorum: Option<Quorum>,
    pub(super) topology: Option<Topology>,
    /// The other supervisors, with their reports once those have arrived.
    pub(super) members: Option<BTreeMap<Address, Option<Report>>>,
    /// The ledger in the CIB. It can be stale: a minority's CIB may win a merge.
    pub(super) cib: Option<Ledger>,
    /// The CIB has a text in its place that is no ledger.
    pub(super) cib_is_malformed: bool,
    /// The CIB was read since the group last changed or a promotion was requested.
    pub(super) cib_is_fresh: bool,
    /// Only read while a node is missing from the group.
    pub(super) status: Option<ClusterStatus>,
    /// Nodes that were stopped or fenced and have not rejoined the group.
    pub(super) stopped: Names,
    pub(super) stalled: Names,
}

impl Cluster {
    pub(super) fn peers(&self) -> impl Iterator<Item = &Report> {
        self.members.iter().flat_map(BTreeMap::values).flatten()
    }

    pub(super) fn peer(&self, node: &str) -> Option<&Report> {
        self.peers().find(|peer| peer.node == node)
    }

    pub(super) fn has_heard_all(&self) -> bool {
        self.topology.is_some()
            && self.members.as_ref().is_some_and(|members| members.values().all(Option::is_some))
    }

    /// Whether a supervisor is in the group, and has never reported to this one.
    pub(super) fn has_silent_member(&self) -> bool {
        self.members.iter().flat_map(BTreeMap::values).any(Option::is_none)
    }

    pub(super) fn is_quorate(&self) -> bool {
        self.quorum.is_some_and(|quorum| quorum.quorate)
    }

    /// The number of configured nodes. While it is unknown, nothing is a majority.
    pub(super) fn size(&self) -> usize {
        self.topology.as_ref().map_or(usize::MAX, |topology| topology.nodes)
    }

    pub(super) fn is_majority(&self, nodes: usize) -> bool {
        nodes > self.size() / 2
    }

    /// Whether the resource is known not to run on another node.
    pub(super) fn is_stopped(&self, node: &str) -> bool {
        self.peer(node).is_none()
            && (self.stopped.contains(node)
                || self.status.as_ref().is_some_and(|status| !status.active.contains(node)))
    }

    /// Whether another node has no supervisor, and Pacemaker will not give it one.
    pub(super) fn is_unattended(&self, node: &str) -> bool {
        self.peer(node).is_none()
            && self.status.as_ref().is_some_and(|status| status.unattended.contains(node))
    }

    /// Whether an unattended node has left a report. It then knows that it may miss ledgers.
    pub(super) fn is_paused(&self, node: &str) -> bool {
        let mut published = self.status.iter().flat_map(|status| &status.published);
        self.is_unattended(node) && published.any(|report| report.node == node)
    }

    pub(super) fn is_stalled(&self, node: &str) -> bool {
        self.stalled.contains(node)
    }
}

impl View {
    pub(super) fn has(&self, mark: Mark) -> bool {
        self.marks.contains(&mark)
    }

    pub(super) fn ledger(&self) -> Option<&Ledger> {
        self.state.ledger.as_ref()
    }

    /// Whether the ledger names this node as the primary, whatever the daemon's role.
    pub(super) fn is_named(&self) -> bool {
        self.ledger().is_some_and(|ledger| ledger.is_led_by(&self.me))
    }

    /// Whether the ledger has this node in its in-sync set.
    pub(super) fn is_listed(&self) -> bool {
        self.ledger().is_some_and(|ledger| ledger.in_sync.contains(&self.me))
    }

    /// Whether the daemon is primary, and rightly so.
    pub(super) fn is_leader(&self) -> bool {
        self.daemon.is_primary() && self.is_named() && !self.state.outdated
    }

    /// Whether the daemon is primary without being the leader, as after a switchover by hand.
    pub(super) fn is_stray(&self) -> bool {
        self.daemon.is_primary() && !self.is_leader()
    }

    /// Whether the daemon is a stray primary that may still become the leader.
    pub(super) fn is_taking_over(&self) -> bool {
        self.is_stray() && !self.timers.has_expired(Timer::Takeover)
    }

    /// The peer that is primary according to both the ledger and its own report.
    pub(super) fn leader(&self) -> Option<&Report> {
        self.named_peer().filter(|peer| peer.leads().is_some())
    }

    /// The peer that the ledger names as the primary, whatever its role.
    pub(super) fn named_peer(&self) -> Option<&Report> {
        self.cluster.peer(self.ledger()?.primary.as_deref()?)
    }

    pub(super) fn other_primary(&self) -> Option<&Report> {
        self.cluster.peers().find(|peer| peer.role == Role::Primary)
    }

    /// The reports of the other supervisors, and those left by stopped and paused nodes.
    pub(super) fn reports(&self) -> impl Iterator<Item = &Report> {
        let published = self.cluster.status.iter().flat_map(|status| &status.published);
        let is_valid = |left: &&Report| {
            left.node != self.me
                && (self.cluster.is_stopped(&left.node) || self.cluster.is_paused(&left.node))
        };
        self.cluster.peers().chain(published.filter(is_valid))
    }

    /// Whether a supervisor that should run is not heard; `None` if unknown.
    pub(super) fn misses_supervisor(&self) -> Option<bool> {
        let cluster = &self.cluster;
        // Counting is the last resort, since a stopped node may have been removed from the cluster.
        let has_no_status = cluster.cib_is_fresh && cluster.status.is_none();
        let stopped = if has_no_status { cluster.stopped.len() } else { 0 };
        if 1 + cluster.peers().count() + stopped >= cluster.size() {
            return Some(false);
        }
        cluster.status.is_some().then(|| self.unheard_nodes().any(|node| !cluster.is_paused(node)))
    }

    /// The other nodes on which Pacemaker runs the resource, and whose supervisors are not heard.
    pub(super) fn unheard_nodes(&self) -> impl Iterator<Item = &String> {
        let cluster = &self.cluster;
        cluster.status.iter().flat_map(|status| &status.active).filter(|node| {
            **node != self.me && cluster.peer(node).is_none() && !cluster.stopped.contains(*node)
        })
    }

    /// Whether clients may be able to write to the daemon.
    pub(super) fn is_reachable(&self) -> bool {
        let listens = !self.rules.managed || self.has(Mark::Opening) || self.has(Mark::Phase2);
        listens && !self.is_blocked()
    }

    /// Whether the node is as closed as its settings allow.
    pub(super) fn is_closed(&self) -> bool {
        !self.is_reachable() || self.rules.gate == Gate::None
    }

    pub(super) fn is_open(&self) -> bool {
        self.has(Mark::Open) && (!self.rules.managed || self.has(Mark::Phase2))
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.transition == Transition::Leaving
    }

    pub(super) fn is_promoting(&self) -> bool {
        matches!(self.transition, Transition::Promoting | Transition::Claimed(_))
    }

    pub(super) fn is_yielding(&self) -> bool {
        self.transition == Transition::Demoting
    }

    pub(super) fn is_restarting(&self) -> bool {
        self.process == Process::Restarting
    }

    pub(super) fn is_checked(&self) -> bool {
        self.check == Check::Done
    }

    pub(super) fn is_blocked(&self) -> bool {
        self.northbound == Northbound::Closed
    }

    pub(super) fn is_subscribed(&self) -> bool {
        self.subscription == Subscription::Active
    }

    /// How far this node has followed the primary.
    pub(super) fn followed(&self) -> Position {
        match (self.role(), self.ledger()) {
            (Role::Secondary(epoch), _) if epoch > 0 => Position::end_of(epoch),
            (Role::Primary, Some(ledger)) => Position::end_of(ledger.epoch),
            _ => self.position,
        }
    }

    pub(super) fn role(&self) -> Role {
        match (&self.daemon, &self.secondary.link) {
            (DaemonState::Primary(_), _) => Role::Primary,
            (DaemonState::Secondary(_), Link::Following { epoch, .. }) if !self.is_leaving() => {
                Role::Secondary(*epoch)
            }
            _ => Role::None,
        }
    }

    /// What the other supervisors are told; `None` until the node knows its own state.
    pub(super) fn report(&self) -> Option<Report> {
        let topology = self.cluster.topology.as_ref()?;
        let Secondary { link, join, failure, .. } = &self.secondary;
        let is_mute = self.is_subscribed() && self.timers.has_expired(Timer::Heartbeat);
        let awaits_handover = matches!(self.role(), Role::Secondary(_))
            && matches!(link, Link::Following { handover: false, .. });
        let details = Details {
            outdated: self.state.outdated,
            learner: self.state.learner,
            current: self.has(Mark::Current),
            paused: self.has(Mark::Paused),
            ready: (self.daemon.is_running() || self.is_restarting()) && !self.is_leaving(),
            refused: failure.is_some() || is_mute,
            closed: (self.is_closed() || self.rules.stays_open) && !awaits_handover,
            followed: self.followed(),
            ticket: join.as_ref().map(|join| join.ticket),
            copying: matches!(link, Link::Ordered { .. }),
            yielding: self.is_yielding() && self.is_closed(),
            connected: self.daemon.secondaries().cloned().collect(),
            admitted: self.primary.admitted.clone(),
            failing: self.primary.failing().cloned().collect(),
            cannot_open: self.has(Mark::CannotOpen),
        };
        (self.daemon != DaemonState::Unknown).then(|| Report {
            node: self.me.clone(),
            address: topology.address.clone(),
            role: self.role(),
            ledger: self.acknowledged.clone(),
            details: self.acknowledged.as_ref().map(|_| details),
        })
    }
}
