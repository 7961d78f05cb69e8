//! Which nodes may have a replica that is about to rejoin. No I/O and no clock.
//!
//! A replica whose daemon has restarted rejoins with a backoff, so its node enters the ring before
//! the replica joins the group. Only a timeout distinguishes that node from one that runs no
//! replica.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::census::has_replica;
use super::message::Nodes;
use crate::view::View;
use crate::{NodeId, RingId};

/// How long a running replica may take to join after its daemon has: twice the longest default backoff.
const REJOIN_TIME: Duration = Duration::from_secs(10);

/// What a replica has seen of the ring since it connected to its daemon.
#[derive(Debug, Default)]
pub(super) struct Rejoining {
    ring: Option<RingId>,
    /// The rejoin deadline of each node in `ring` that has no replica.
    deadlines: BTreeMap<NodeId, Instant>,
}

impl Rejoining {
    /// Records a view in a ring of `nodes`, and returns the nodes whose deadline has not passed.
    ///
    /// Only a new ring starts a node's grace period, which is not renewed while the node stays
    /// without a replica. So a replica that keeps crashing cannot prolong the wait.
    pub(super) fn update(&mut self, view: &View, nodes: &[NodeId], now: Instant) -> Nodes {
        let is_new_ring = self.ring.replace(view.id.ring) != Some(view.id.ring);
        let deadline = if is_new_ring { now + REJOIN_TIME } else { now };
        let absent = nodes.iter().filter(|node| !has_replica(&view.members, **node));
        self.deadlines =
            absent.map(|node| (*node, *self.deadlines.get(node).unwrap_or(&deadline))).collect();
        let pending = self.deadlines.iter().filter(|(_, deadline)| now < **deadline);
        pending.map(|(node, _)| *node).collect()
    }
}
