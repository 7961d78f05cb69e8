//! Whether one secondary has the watched primary's database.
//!
//! The primary announces a secondary when its copy starts. The secondary's own daemon reports the
//! end of the copy, but names no primary, and says nothing when it is moved to another. A report
//! therefore counts only for the connection that the primary had with the node at that time.

use std::time::Duration;

use quorate_codec::confd_ha::{HaEvent, NodeId};
use tokio::time::Instant;

use super::Synchronised;
use crate::Event;
use crate::stamp::Stamp;

/// How soon a status has to confirm an early report. Later, the node may have moved.
const STATUS_WINDOW: Duration = Duration::from_secs(1);

/// How much later than a confirmed report the primary's announcement may arrive.
const ARRIVAL_WINDOW: Duration = Duration::from_secs(5);

/// The same for a watch that cannot query the status. It allows for one retransmission.
const UNCONFIRMED_ARRIVAL_WINDOW: Duration = Duration::from_millis(250);

/// A node whose own events the watch receives.
#[derive(Debug)]
pub(super) struct Peer {
    pub(super) id: NodeId,
    connection: Connection,
    report: Report,
    /// Whether a heartbeat is missing.
    silent: bool,
}

/// The node's connection to the primary, according to the primary's events.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Connection {
    /// Events may have been missed.
    Unknown,
    Absent,
    AwaitingReport,
    Reported,
}

/// What the node's last report shows. `at` is when it was read, and `verified` is when the node was
/// last known to be in sync with this primary.
#[derive(Clone, Copy, Debug)]
enum Report {
    Unknown,
    /// The node has lost its role, or its report was about another connection.
    Obsolete,
    /// The report fits no announced connection. Either the announcement is late, or the report is
    /// about another primary.
    Early {
        received: Stamp,
        at: Instant,
        /// The primary has announced the node since.
        is_announced: bool,
    },
    /// A status has listed the node after an early report. The announcement may still follow, but a
    /// relay never sends one.
    Confirmed {
        verified: Stamp,
        at: Instant,
        /// The primary has since reported the end of a connection, which may be an earlier one, or
        /// an outage may have hidden that.
        may_have_departed: bool,
    },
    /// The report is about a connection that needs no further announcement.
    Accepted {
        verified: Stamp,
    },
}

impl Peer {
    pub(super) fn new(id: NodeId) -> Self {
        Self { id, connection: Connection::Unknown, report: Report::Unknown, silent: false }
    }

    pub(super) fn synchronised(&self) -> Synchronised {
        match self.report {
            _ if self.silent => Synchronised::Unknown,
            // The node has reconnected, and the primary's events for that are late.
            Report::Early { .. } if self.connection == Connection::Reported => Synchronised::Yes,
            Report::Unknown | Report::Early { .. } => Synchronised::Unknown,
            Report::Obsolete => Synchronised::No,
            Report::Confirmed { .. } | Report::Accepted { .. } => Synchronised::Yes,
        }
    }

    pub(super) fn needs_status(&self, now: Instant) -> bool {
        matches!(self.report, Report::Early { at, .. } if now <= at + STATUS_WINDOW)
    }

    /// Applies an event of the node's own daemon, or an error of its stream (`None`).
    pub(super) fn apply(&mut self, event: Option<&Event>, now: Instant) {
        self.silent = matches!(event, Some(Event::Missed { .. }));
        match event {
            None | Some(Event::Lost { .. }) => self.report = Report::Unknown,
            Some(Event::Ha { event, .. }) => match event {
                HaEvent::SecondaryInitialized(_) => self.reported(now),
                HaEvent::BeSecondaryResult(Ok(())) => self.reported_again(now),
                HaEvent::NoPrimary { .. }
                | HaEvent::IsNone
                | HaEvent::IsPrimary
                | HaEvent::BeSecondaryResult(Err(_)) => self.report = Report::Obsolete,
                _ => {}
            },
            Some(_) => {}
        }
    }

    fn reported(&mut self, now: Instant) {
        let received = Stamp::now();
        match self.connection {
            Connection::AwaitingReport => self.accept(received),
            _ => self.report = Report::Early { received, at: now, is_announced: false },
        }
    }

    /// The result of a join follows the report, and also answers a join that changed nothing.
    fn reported_again(&mut self, now: Instant) {
        if self.synchronised() == Synchronised::Yes || self.needs_status(now) {
            return;
        }
        match self.connection {
            Connection::Reported => self.accept(Stamp::now()),
            _ => self.reported(now),
        }
    }

    /// The primary has announced the node.
    pub(super) fn arrived(&mut self, now: Instant, can_query: bool) {
        self.departed();
        self.connection = Connection::AwaitingReport;
        match self.report {
            Report::Early { at, .. } | Report::Confirmed { at, .. }
                if now - at > ARRIVAL_WINDOW =>
            {
                self.report = Report::Obsolete;
            }
            Report::Confirmed { verified, .. } => self.accept(verified),
            Report::Early { received, at, .. } => {
                if !can_query && now - at <= UNCONFIRMED_ARRIVAL_WINDOW {
                    self.accept(received);
                } else {
                    self.report = Report::Early { received, at, is_announced: true };
                }
            }
            _ => {}
        }
    }

    /// The primary's connection to the node has ended.
    pub(super) fn departed(&mut self) {
        self.connection = Connection::Absent;
        self.suspect_departure();
        match self.report {
            Report::Early { is_announced: true, .. } => self.report = Report::Unknown,
            Report::Accepted { .. } => self.report = Report::Obsolete,
            _ => {}
        }
    }

    /// The connection that a status has confirmed may have ended.
    pub(super) fn suspect_departure(&mut self) {
        if let Report::Confirmed { may_have_departed, .. } = &mut self.report {
            *may_have_departed = true;
        }
    }

    /// Checks an early report against a status, which was requested at `asked`.
    pub(super) fn confirm(&mut self, asked: Stamp, is_listed: bool, now: Instant) {
        match self.report {
            Report::Early { received: time, .. } | Report::Confirmed { verified: time, .. }
                if asked < time => {}
            _ if !is_listed => self.reject_early_report(),
            Report::Early { received, at, is_announced } if self.needs_status(now) => {
                if is_announced {
                    self.accept(received);
                } else {
                    let may_have_departed = self.connection == Connection::Unknown;
                    self.report = Report::Confirmed { verified: received, at, may_have_departed };
                }
            }
            _ => {}
        }
    }

    /// The early report, if there is one, was about another primary.
    pub(super) fn reject_early_report(&mut self) {
        if matches!(self.report, Report::Early { .. } | Report::Confirmed { .. }) {
            self.report = Report::Obsolete;
            // Otherwise the result of that join would count for this connection.
            if self.connection == Connection::Reported {
                self.connection = Connection::Absent;
            }
        }
    }

    /// Applies a list of the primary's secondaries that is at least as new as its events.
    pub(super) fn set_listed(&mut self, is_listed: bool, now: Instant) {
        match (self.connection, self.report) {
            _ if !is_listed => self.departed(),
            (
                Connection::Unknown,
                Report::Accepted { verified }
                | Report::Confirmed { verified, may_have_departed: false, .. },
            ) => self.accept(verified),
            (Connection::Unknown, _) => self.arrived(now, true),
            _ => {}
        }
    }

    /// Events of the primary may have been missed.
    pub(super) fn missed_events(&mut self) {
        self.connection = Connection::Unknown;
    }

    /// Whether the node counts as in sync on evidence from before `time`.
    pub(super) fn was_verified_before(&self, time: Stamp) -> bool {
        match self.report {
            Report::Confirmed { verified, .. } | Report::Accepted { verified } => verified < time,
            _ => false,
        }
    }

    /// Checks that evidence against a status, which was requested at `asked`.
    pub(super) fn verify(&mut self, asked: Stamp, is_listed: bool) {
        match &mut self.report {
            Report::Confirmed { verified, .. } | Report::Accepted { verified } if is_listed => {
                *verified = asked;
            }
            _ => self.report = Report::Obsolete,
        }
    }

    fn accept(&mut self, verified: Stamp) {
        self.connection = Connection::Reported;
        self.report = Report::Accepted { verified };
    }
}
