//! When clients may reach the daemon.

use super::{primary, secondary};
use crate::daemon::DaemonState;
use crate::parameters::Gate;
use crate::report::Role;
use crate::supervisor::timers::Timer;
use crate::supervisor::view::{Link, View};

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(in crate::supervisor) enum Access {
    Open,
    Closed,
    /// An open node may stay open, but a closed one must not open.
    Unchanged,
}

/// What northbound access should be.
pub(in crate::supervisor) fn access(view: &View) -> Access {
    let access = match &view.daemon {
        DaemonState::Unknown => Access::Unchanged,
        DaemonState::Primary(_) if view.is_yielding() => return Access::Closed,
        DaemonState::Primary(_) if view.is_leader() => of_leader(view),
        DaemonState::Secondary(_) => of_secondary(view),
        // A daemon without a role takes writes, which are lost once it follows a primary.
        _ => Access::Closed,
    };
    if access == Access::Closed && view.rules.stays_open { Access::Unchanged } else { access }
}

fn of_leader(view: &View) -> Access {
    let is_starting = view.timers.is_running(Timer::Startup);
    let has_quorum = view.cluster.quorum.map_or(is_starting, |quorum| quorum.quorate);
    let knows_successors = view.primary.committed.is_some() || is_starting;
    let lacks_copies = view.rules.min_in_sync_closes
        && primary::secondaries_in_sync(view) < view.rules.min_in_sync;
    if !has_quorum || !knows_successors || lacks_copies || primary::is_exposed(view) {
        Access::Closed
    } else if view.cluster.is_quorate() && view.is_checked() && primary::is_up_to_date(view) {
        Access::Open
    } else {
        Access::Unchanged
    }
}

/// A secondary is open for reads, and closes when it can tell that it is about to lose its role.
fn of_secondary(view: &View) -> Access {
    let Link::Following { primary, handover, .. } = &view.secondary.link else {
        let is_ordered = matches!(view.secondary.link, Link::Ordered { .. });
        return if is_ordered { Access::Unchanged } else { Access::Closed };
    };
    if view.rules.strict || *handover || secondary::must_disconnect(view) {
        return Access::Closed;
    }
    let is_ending = view.is_promoting()
        || view.is_leaving()
        || view.cluster.quorum.is_some_and(|quorum| !quorum.quorate)
        || view.cluster.stopped.contains(primary)
        || view.cluster.peer(primary).is_some_and(|peer| peer.role != Role::Primary)
        || !view.ledger().is_some_and(|ledger| ledger.is_led_by(primary));
    match (is_ending, view.rules.gate) {
        (true, Gate::Firewall) => Access::Closed,
        (false, _) if view.leader().is_some() && !secondary::is_unlisted(view) => Access::Open,
        // A restart is too expensive for a precaution.
        _ => Access::Unchanged,
    }
}
