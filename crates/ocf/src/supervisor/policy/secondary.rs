//! How a node follows the leader.

use std::time::Duration;

use confd_ha::ErrorCode;

use crate::daemon::{DaemonState, Mark};
use crate::report::Report;
use crate::supervisor::timers::Timer;
use crate::supervisor::view::{Link, View};

/// The leader that this node should ask to follow.
pub(in crate::supervisor) fn leader_to_join(view: &View) -> Option<&Report> {
    let leader = view.leader().filter(|leader| !leader.says(|it| it.yielding))?;
    let is_free = match (&view.daemon, &view.secondary.link) {
        (DaemonState::NoRole, Link::Idle) => true,
        (DaemonState::Secondary(primary), Link::Following { .. }) => *primary != leader.node,
        _ => false,
    };
    let waits = view.state.diverged || view.is_leaving() || view.timers.is_running(Timer::Rejoin);
    (is_free && view.is_checked() && !waits).then_some(leader)
}

/// Whether the leader does not know of a connection that this daemon believes it has. Without
/// ticks, nothing else ends a half-open connection.
pub(in crate::supervisor) fn is_unlisted(view: &View) -> bool {
    let Some(leader) = view.leader() else { return false };
    leader.says(|it| match &view.secondary.link {
        _ if it.connected.contains(&view.me) => false,
        Link::Ordered { join, .. } => it.admitted.get(&view.me) != Some(&join.ticket),
        Link::Following { primary, .. } => *primary == leader.node,
        Link::Inherited | Link::Idle | Link::Unknown => false,
    })
}

/// Whether the daemon has to join the leader again, because its connection was made in a pause.
///
/// An operator may have begun a copy, during which the status can already say secondary. Without a
/// leader, the database is left as it is: giving it up could let a node with older data be promoted.
pub(in crate::supervisor) fn is_unproven(view: &View) -> bool {
    let Link::Following { primary, .. } = &view.secondary.link else { return false };
    view.has(Mark::Paused)
        && !view.has(Mark::KeptUplink)
        && view.leader().is_some_and(|leader| leader.node == *primary)
}

/// Whether the daemon was ordered to follow, and the leader's daemon does not list it.
pub(in crate::supervisor) fn is_order_pending(view: &View) -> bool {
    matches!(view.secondary.link, Link::Ordered { .. })
        && view.leader().is_some_and(|leader| leader.says(|it| !it.connected.contains(&view.me)))
}

/// How long an order may be pending. The daemon's own error, after three ticks, says more. It
/// doubles, since a daemon may not list a node before its copy has ended.
pub(in crate::supervisor) fn patience(view: &View) -> Duration {
    let (least, tick) = (Timer::Order.period(), view.rules.tick.unwrap_or_default());
    let first = (tick.min(least) * 3 + Duration::from_secs(1)).clamp(least, least * 2);
    first * 2_u32.pow(view.secondary.missed.min(10))
}

/// Whether the daemon's connection has to end before the node can follow the leader.
pub(in crate::supervisor) fn must_disconnect(view: &View) -> bool {
    let Some(ledger) = view.leader().and_then(|_| view.ledger()) else { return false };
    let is_dead = view.timers.has_expired(Timer::Unlisted) || !view.cluster.stalled.is_empty();
    match &view.secondary.link {
        Link::Inherited | Link::Idle => false,
        Link::Unknown => true,
        Link::Ordered { join, .. } => {
            is_dead || join.epoch != ledger.epoch || view.timers.has_expired(Timer::Order)
        }
        Link::Following { epoch, .. } => is_dead || (*epoch != ledger.epoch && is_unlisted(view)),
    }
}

/// Whether the primary no longer waits for a node that is about to stop.
pub(in crate::supervisor) fn has_left(view: &View) -> bool {
    view.leader().is_none_or(|leader| {
        let is_connected = leader.says(|it| it.connected.contains(&view.me));
        !view.is_listed()
            && view.acknowledged == view.state.ledger
            && (view.is_reachable() || !is_connected)
    })
}

/// What an operator has to do about a refusal that no retry will lift.
pub(in crate::supervisor) fn remedy(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::HaBadToken => "give all nodes the same token",
        ErrorCode::HaBadFxs => "give all nodes the same data models",
        ErrorCode::HaBadVsn => "give all nodes the same version of the daemon",
        ErrorCode::HaBadName => "a duplicate HA node id, or the primary's is not its node name",
        ErrorCode::HaWithUpgrade => "finish the upgrade of the data models first",
        ErrorCode::HaBadConfig => "give all nodes the same HA settings",
        _ => return None,
    })
}

/// Whether an order that failed with this code has not touched the database.
pub(in crate::supervisor) fn failed_before_copy(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::BadState | ErrorCode::HaConnect) || remedy(code).is_some()
}
