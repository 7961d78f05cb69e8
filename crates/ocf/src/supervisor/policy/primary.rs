//! How the leader keeps the in-sync set.

use std::time::Duration;

use crate::ledger::{Ledger, Names};
use crate::report::{Report, Role};
use crate::supervisor::timers::Timer;
use crate::supervisor::view::{Transfer, View};

/// The in-sync set as it should be; `None` while a new primary waits for nodes to follow.
pub(in crate::supervisor) fn in_sync_set(view: &View, ledger: &Ledger) -> Option<Names> {
    let is_new = view.timers.is_running(Timer::JoinWait);
    // A primary that was never open has taken no write that the others lack.
    if is_new && view.is_yielding() {
        return Some(ledger.in_sync.clone());
    }
    let is_in_sync = |node: &&String| {
        let is_listed = ledger.in_sync.contains(*node);
        match view.cluster.peer(node) {
            // Secondaries restart to close, after the last write.
            _ if view.is_yielding() => is_listed,
            _ if view.cluster.is_stalled(node) => false,
            // Only a report that has seen the node's removal can undo it.
            Some(peer) => {
                peer.role == Role::Secondary(ledger.epoch)
                    && (is_listed || peer.ledger.as_ref() == Some(ledger))
            }
            // The daemon still waits for a node whose supervisor is away.
            None => is_listed && !is_new && !view.cluster.is_stopped(node),
        }
    };
    let nodes = view.daemon.secondaries().filter(is_in_sync).chain([&view.me]);
    let nodes: Names = nodes.cloned().collect();
    let may_follow = |peer: &Report| !peer.says(|it| !it.ready || it.refused);
    let mut missing = ledger.in_sync.difference(&nodes);
    let waits = is_new && missing.any(|node| view.cluster.peer(node).is_some_and(may_follow));
    (!waits).then_some(nodes)
}

/// Whether the ledger is committed and says what is the case.
pub(in crate::supervisor) fn is_up_to_date(view: &View) -> bool {
    view.primary.committed == view.state.ledger
        && view.ledger().is_some_and(|it| in_sync_set(view, it).as_ref() == Some(&it.in_sync))
}

/// The other nodes that could be promoted if this one failed now.
pub(in crate::supervisor) fn successors(view: &View) -> impl Iterator<Item = &String> {
    let ledgers = view.ledger().into_iter().chain(&view.primary.committed);
    ledgers.flat_map(|ledger| &ledger.in_sync).filter(|node| **node != view.me)
}

/// Whether the daemon can acknowledge a write that a successor does not have.
pub(super) fn is_exposed(view: &View) -> bool {
    let cluster = &view.cluster;
    // Half of the nodes can keep quorum, as with `two_node`, while the other half takes over.
    let may_be_split = !view.rules.strict
        && cluster.topology.is_some()
        && cluster.members.is_some()
        && cluster.quorum.is_some_and(|quorum| !cluster.is_majority(quorum.members));
    let is_lost = |node: &String| {
        !view.daemon.has_secondary(node) || (may_be_split && cluster.peer(node).is_none())
    };
    successors(view).any(is_lost) || view.timers.has_expired(Timer::Blocked)
}

pub(super) fn secondaries_in_sync(view: &View) -> usize {
    let listed = view.ledger().into_iter().flat_map(|ledger| &ledger.in_sync);
    listed.filter(|node| view.daemon.has_secondary(node)).count()
}

/// A secondary that commits should stop waiting for. Its removal is committed.
pub(in crate::supervisor) fn secondary_to_disconnect(view: &View) -> Option<&String> {
    view.primary.committed.as_ref().filter(|_| view.cluster.is_quorate() && !view.is_yielding())?;
    let is_dead = |node: &&String| match view.cluster.peer(node) {
        _ if view.cluster.is_stalled(node) => true,
        None => view.cluster.is_stopped(node),
        Some(peer) => peer.says(|it| match it.ticket {
            // Its previous connection is in the way.
            Some(ticket) => view.primary.admitted.get(*node) != Some(&ticket),
            None => peer.role == Role::None && it.closed && !it.copying,
        }),
    };
    view.daemon.secondaries().filter(is_dead).find(|node| !successors(view).any(|it| it == *node))
}

/// The nodes that ask to follow and may do so now, with their tickets.
pub(in crate::supervisor) fn admissions(view: &View) -> Vec<(String, u64)> {
    let may_connect = |peer: &&Report| match view.primary.transfers.get(&peer.node) {
        Some(Transfer::Failed { until, .. }) if *until > view.timers.now() => false,
        _ => !view.daemon.has_secondary(&peer.node),
    };
    let asking = view.cluster.peers().filter(may_connect);
    asking.filter_map(|peer| Some((peer.node.clone(), peer.details.as_ref()?.ticket?))).collect()
}

/// How long a node waits after a failed copy, if so many have failed before.
pub(in crate::supervisor) fn backoff(failures: u32) -> Duration {
    Duration::from_secs((10 * 3_u64.pow(failures.min(3))).min(120))
}

/// Whether the role can be dropped without any node taking a write that is lost.
pub(in crate::supervisor) fn is_handed_over(view: &View) -> bool {
    let is_closed = |node: &String| match view.cluster.peer(node) {
        Some(peer) => !peer.says(|it| !it.closed),
        None => view.cluster.is_stopped(node) || view.cluster.is_unattended(node),
    };
    view.is_leader() && is_up_to_date(view) && view.daemon.secondaries().all(is_closed)
}
