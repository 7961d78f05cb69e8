//! The supervisor's timers.
//!
//! A timer may delay a step, repeat it, or give it up. None decides that a database is fit for
//! promotion: only a report, a copy or an operator does.

use std::time::Duration;

/// A reading of both clocks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Now {
    /// Time since an arbitrary origin. Timers use this clock.
    pub(super) monotonic: Duration,
    /// Time since the Unix epoch, for what other nodes compare with their own.
    pub(super) wall: Duration,
}

/// Each variant says what holds while the timer runs.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Timer {
    /// A new supervisor leaves an open node open while it connects to corosync.
    Startup,
    /// The task of this name has failed and is not retried.
    Backoff(&'static str),
    /// The daemon has sent an event or a heartbeat recently.
    Heartbeat,
    /// Events may have waited in their sockets, so their time is unknown.
    Backlog,
    /// A daemon that is not running is not polled again.
    Poll,
    /// A query waits for the daemon's answer.
    Monitor,
    /// So does a recurring monitor, although the daemon's last state is known.
    Answer,
    /// The CIB is not read again.
    ReadCib,
    /// Partitions may be merging, which can replace the CIB.
    Merging,
    /// The firewall rules are not applied again.
    Reapply,
    /// The replication connections are not probed again.
    Probe,
    /// A new primary waits for the in-sync nodes to follow it.
    JoinWait,
    /// A promotion is not refused for a reason that may pass.
    Promotion,
    /// A primary that the ledger does not name, and that has heard all nodes, may still take the
    /// ledger over.
    Takeover,
    /// A primary that is demoted waits for its secondaries to close.
    Handover,
    /// A secondary that is stopped waits for its removal from the in-sync set.
    Removal,
    /// A `stop` that has begun is expected to end this process.
    Stop,
    /// A demoted daemon is not started, since a `stop` often follows.
    Relaunch,
    /// A failed attempt to follow the primary is not repeated.
    Rejoin,
    /// The primary may not have reported this node's connection yet.
    Unlisted,
    /// Commits may wait for a silent secondary. The kernel would release them eventually.
    Blocked,
    /// Missing redundancy is not reported yet.
    Redundancy,
    /// A promotion score that is likely to recover is not lowered yet.
    Score,
    /// The promotion score is not read back.
    ReadScore,
    /// Pacemaker may still take a score that it has lost.
    ScoreLost,
    /// Pacemaker is recovering from a failure that an action has returned, or soon will.
    Recovery,
    /// Pacemaker may be about to promote one of the nodes that can be.
    Vacancy,
    /// That a single further loss would block writes is not reported yet.
    Spare,
    /// A failure to open may pass.
    Opening,
    /// Other nodes are promoted in preference to this one, which could not open.
    HoldDown,
    /// The daemon may be about to carry out the order to follow.
    Order,
    /// No node whose copy has failed is due to be admitted again.
    Admission,
    /// The heartbeats of a daemon that answers polls may resume.
    Mute,
    /// A database that had no data is not looked at again.
    Identity,
    /// The settings are not checked again.
    Inspection,
    /// A change of the warning may pass, and is not shown yet.
    Warning,
    /// The warning that is shown is not set again.
    Reminder,
}

impl Timer {
    pub(super) fn period(self) -> Duration {
        Duration::from_secs(match self {
            Self::Backoff(_) | Self::Poll | Self::Probe | Self::Relaunch => 1,
            Self::Backlog | Self::Rejoin | Self::Score | Self::Admission => 1,
            Self::Answer | Self::Identity => 1,
            Self::Reapply | Self::Removal | Self::Mute | Self::Warning => 2,
            Self::Startup => 3,
            Self::ScoreLost => 4,
            Self::Heartbeat | Self::Monitor | Self::JoinWait | Self::Promotion => 5,
            Self::Takeover | Self::Handover | Self::Unlisted => 5,
            Self::Redundancy | Self::Vacancy | Self::Spare | Self::Opening => 8,
            Self::Stop | Self::ReadScore | Self::Recovery | Self::Order => 10,
            Self::Inspection | Self::Reminder => 10,
            Self::Merging => 20,
            Self::ReadCib => 30,
            Self::Blocked => 60,
            Self::HoldDown => 600,
        })
    }
}

/// The deadlines of all timers. A timer is stopped, running or expired.
#[derive(Debug, Default)]
pub(super) struct Timers {
    now: Duration,
    deadlines: Vec<(Timer, Duration)>,
}

impl Timers {
    /// Returns how much time has passed.
    pub(super) fn advance(&mut self, now: Duration) -> Duration {
        now.saturating_sub(std::mem::replace(&mut self.now, now))
    }

    pub(super) fn now(&self) -> Duration {
        self.now
    }

    pub(super) fn start(&mut self, timer: Timer) {
        self.start_for(timer, timer.period());
    }

    pub(super) fn start_for(&mut self, timer: Timer, period: Duration) {
        self.stop(timer);
        self.deadlines.push((timer, self.now.saturating_add(period)));
    }

    pub(super) fn stop(&mut self, timer: Timer) {
        self.deadlines.retain(|(other, _)| *other != timer);
    }

    /// Makes `timer` expire once `condition` has held for its whole period.
    pub(super) fn track(&mut self, timer: Timer, condition: bool) {
        self.track_for(timer, condition, timer.period());
    }

    pub(super) fn track_for(&mut self, timer: Timer, condition: bool, period: Duration) {
        match (condition, self.deadline(timer)) {
            (true, None) => self.start_for(timer, period),
            (false, Some(_)) => self.stop(timer),
            _ => {}
        }
    }

    /// Makes a running timer expire within `period`.
    pub(super) fn shorten(&mut self, timer: Timer, period: Duration) {
        if self.deadline(timer).is_some_and(|deadline| deadline > self.now + period) {
            self.start_for(timer, period);
        }
    }

    pub(super) fn is_running(&self, timer: Timer) -> bool {
        self.deadline(timer).is_some_and(|deadline| deadline > self.now)
    }

    pub(super) fn has_expired(&self, timer: Timer) -> bool {
        self.deadline(timer).is_some_and(|deadline| deadline <= self.now)
    }

    /// The next deadline. It is always in the future, so waiting for it cannot spin.
    pub(super) fn next(&self) -> Option<Duration> {
        self.deadlines.iter().map(|(_, deadline)| *deadline).filter(|at| *at > self.now).min()
    }

    fn deadline(&self, timer: Timer) -> Option<Duration> {
        self.deadlines.iter().find(|(other, _)| *other == timer).map(|(_, deadline)| *deadline)
    }
}
