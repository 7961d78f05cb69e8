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
    synchronised: Synchronised,
    early_report: Option<EarlyReport>,
    /// When the node was last known to be in sync with this primary.
    verified: Option<Stamp>,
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

/// A report that fits no announced connection. Either the announcement is late, or the report is
/// about another primary.
#[derive(Debug)]
struct EarlyReport {
    received: Stamp,
    at: Instant,
    /// A status has listed the node since.
    is_confirmed: bool,
    /// The primary has announced the node since.
    is_announced: bool,
}

impl Peer {
    pub(super) fn new(id: NodeId) -> Self {
        Self {
            id,
            connection: Connection::Unknown,
            synchronised: Synchronised::Unknown,
            early_report: None,
            verified: None,
            silent: false,
        }
    }

    pub(super) fn synchronised(&self) -> Synchronised {
        match &self.early_report {
            _ if self.silent => Synchronised::Unknown,
            // A relay never announces its secondaries.
            Some(report) if report.is_confirmed => Synchronised::Yes,
            _ => self.synchronised,
        }
    }

    pub(super) fn needs_status(&self, now: Instant) -> bool {
        let report = self.early_report.as_ref();
        report.is_some_and(|report| !report.is_confirmed && now <= report.at + STATUS_WINDOW)
    }

    /// Applies an event of the node's own daemon, or an error of its stream (`None`).
    pub(super) fn apply(&mut self, event: Option<&Event>, now: Instant) {
        self.silent = matches!(event, Some(Event::Missed { .. }));
        match event {
            None | Some(Event::Lost { .. }) => self.reset(Synchronised::Unknown),
            Some(Event::Ha { event, .. }) => match event {
                HaEvent::SecondaryInitialized(_) => self.report(now),
                HaEvent::BeSecondaryResult(Ok(())) => self.repeat_report(now),
                HaEvent::NoPrimary { .. }
                | HaEvent::IsNone
                | HaEvent::IsPrimary
                | HaEvent::BeSecondaryResult(Err(_)) => self.reset(Synchronised::No),
                _ => {}
            },
            Some(_) => {}
        }
    }

    fn report(&mut self, now: Instant) {
        let received = Stamp::now();
        self.synchronised = match self.connection {
            Connection::AwaitingReport => return self.accept(received),
            // The node has reconnected, and the primary's events for that are late.
            Connection::Reported => Synchronised::Yes,
            Connection::Absent | Connection::Unknown => Synchronised::Unknown,
        };
        self.verified = None;
        self.early_report =
            Some(EarlyReport { received, at: now, is_confirmed: false, is_announced: false });
    }

    /// The result of a join follows the report, and also answers a join that changed nothing.
    fn repeat_report(&mut self, now: Instant) {
        if self.synchronised() == Synchronised::Yes || self.needs_status(now) {
            return;
        }
        match self.connection {
            Connection::Reported => self.accept(Stamp::now()),
            _ => self.report(now),
        }
    }

    /// The primary has announced the node.
    pub(super) fn arrived(&mut self, now: Instant, can_query: bool) {
        self.departed();
        self.connection = Connection::AwaitingReport;
        let Some(report) = &mut self.early_report else { return };
        let received = report.received;
        let delay = now - report.at;
        if delay > ARRIVAL_WINDOW {
            self.reset(Synchronised::No);
        } else if report.is_confirmed || (!can_query && delay <= UNCONFIRMED_ARRIVAL_WINDOW) {
            self.accept(received);
        } else {
            report.is_announced = true;
            self.synchronised = Synchronised::Unknown;
        }
    }

    /// The primary's connection to the node has ended.
    pub(super) fn departed(&mut self) {
        self.connection = Connection::Absent;
        self.early_report.take_if(|report| report.is_announced);
        if self.synchronised == Synchronised::Yes {
            self.synchronised = Synchronised::No;
        }
    }

    /// Checks an early report against a status, which was requested at `asked`.
    pub(super) fn confirm(&mut self, asked: Stamp, is_listed: bool, now: Instant) {
        let is_awaited = self.needs_status(now);
        let Some(report) = &mut self.early_report else { return };
        let received = report.received;
        if asked < received {
            return;
        }
        if !is_listed {
            self.reject_early_report();
        } else if is_awaited && report.is_announced {
            self.accept(received);
        } else if is_awaited {
            report.is_confirmed = true;
        }
    }

    /// The early report, if there is one, was about another primary.
    pub(super) fn reject_early_report(&mut self) {
        if self.early_report.take().is_some() && self.connection != Connection::Reported {
            self.synchronised = Synchronised::No;
        }
    }

    /// Applies a list of the primary's secondaries that is at least as new as its events.
    pub(super) fn set_listed(&mut self, is_listed: bool, now: Instant) {
        match self.connection {
            _ if !is_listed => self.departed(),
            Connection::Unknown if self.synchronised == Synchronised::Yes => {
                self.connection = Connection::Reported;
            }
            Connection::Unknown => self.arrived(now, true),
            _ => {}
        }
    }

    /// Events of the primary may have been missed.
    pub(super) fn missed_events(&mut self) {
        self.connection = Connection::Unknown;
        if self.synchronised == Synchronised::Yes && self.verified.is_none() {
            self.synchronised = Synchronised::Unknown;
        }
    }

    /// Whether the node counts as in sync on evidence from before `time`.
    pub(super) fn was_verified_before(&self, time: Stamp) -> bool {
        self.synchronised == Synchronised::Yes
            && self.verified.is_some_and(|verified| verified < time)
    }

    /// Checks that evidence against a status, which was requested at `asked`.
    pub(super) fn verify(&mut self, asked: Stamp, is_listed: bool) {
        if is_listed {
            self.verified = Some(asked);
        } else {
            self.reset(Synchronised::No);
        }
    }

    fn accept(&mut self, report: Stamp) {
        self.reset(Synchronised::Yes);
        self.connection = Connection::Reported;
        self.verified = Some(report);
    }

    fn reset(&mut self, synchronised: Synchronised) {
        self.synchronised = synchronised;
        self.early_report = None;
        self.verified = None;
    }
}
