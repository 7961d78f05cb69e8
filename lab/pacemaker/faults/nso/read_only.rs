//! `read_only=true`, without a firewall.

use super::{operator, process, sh, tell};
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::trial::Trial;

/// Only the primary is writable, every node is readable, and no daemon restarts.
pub(super) fn round_trip(trial: &Trial<'_>) -> Vec<Hit> {
    let nodes = &trial.cluster.nodes;
    let processes = || nodes.iter().copied().map(process).collect::<Vec<_>>();
    let (before, first, [second, third]) = (processes(), trial.primary(), trial.secondaries());
    for primary in [second, third, first] {
        operator::move_to(trial, primary);
        for &node in nodes {
            assert_eq!(tell(node, "read-only"), (node != primary).to_string(), "{node}");
            wait_until("the node is readable", || node.is_readable());
        }
    }
    assert_eq!(processes(), before);
    trial.service_hits()
}

/// A secondary that loses its primary refuses writes before any supervisor reacts.
pub(super) fn local_writer(trial: &Trial<'_>) -> Vec<Hit> {
    let node = trial.secondary();
    node.signal_supervisor("STOP");
    tell(node, "lose");
    let (refusal, status) = (tell(node, "write key value 2>&1 || true"), tell(node, "status"));
    node.signal_supervisor("CONT");
    assert!(status.starts_with("none phase 2"), "{status}");
    assert!(refusal.contains("NOT_WRITABLE"), "{refusal}");
    vec![Hit::Service(node)]
}

/// The agent does not undo an operator's read-only mode on the primary.
pub(super) fn maintenance(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    sh(primary, "quorate confd --nso --server-uid $(id -u nso) read-only on");
    // Also longer than the monitor's interval.
    trial.cluster.outlast_ticks();
    assert_eq!(tell(primary, "read-only"), "true");
    sh(primary, "quorate confd --nso --server-uid $(id -u nso) read-only off");
    Vec::new()
}
