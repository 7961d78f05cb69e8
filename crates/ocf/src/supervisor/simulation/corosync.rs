//! Membership, quorum and the process group. A ring takes seconds to form, and carries nothing
//! meanwhile.

use std::time::Duration;

use corosync_cpg::Address;

use super::world::{Mask, World, members, name};
use crate::supervisor::protocol::{Event, Quorum, Topology};

#[derive(Clone, Copy, Default)]
pub(super) struct Corosync {
    pub(super) ring: Mask,
    pub(super) quorate: bool,
    /// The nodes that Pacemaker has to fence before it does anything else.
    pub(super) unclean: Mask,
    /// One vote is enough: by `two_node` once both were seen, or by an operator's command.
    pub(super) needs_one_vote: bool,
}

impl Corosync {
    pub(super) fn new(nodes: usize) -> Self {
        Self { unclean: (1 << nodes) - 1, ..Self::default() }
    }
}

impl World {
    /// A link needs both directions.
    fn is_linked(&self, a: usize, b: usize) -> bool {
        let sends = |from: usize, to: usize| {
            let host = &self.hosts[from];
            host.corosync.is_some() && (from == to || host.outside.corosync_cut & (1 << to) == 0)
        };
        sends(a, b) && sends(b, a)
    }

    /// Returns the node's ring, or `None` if the ring is broken.
    pub(super) fn ring(&self, node: usize) -> Option<Mask> {
        let ring = self.hosts[node].corosync?.ring;
        let is_in = |member: usize| {
            let host = &self.hosts[member];
            host.corosync.is_some_and(|corosync| corosync.ring == ring)
                && host.outside.corosync_cut & ring & !(1 << member) == 0
        };
        (ring != 0 && members(ring).all(is_in)).then_some(ring)
    }

    pub(super) fn form_rings(&mut self) {
        let mut rings: Vec<Mask> = Vec::new();
        for node in self.nodes().rev().filter(|node| self.is_linked(*node, *node)) {
            match rings
                .iter_mut()
                .find(|ring| members(**ring).all(|member| self.is_linked(member, node)))
            {
                Some(ring) => *ring |= 1 << node,
                None => rings.push(1 << node),
            }
        }
        rings.retain(|ring| members(*ring).any(|node| self.ring(node) != Some(*ring)));
        let is_broken = |node: usize| {
            self.hosts[node].corosync.is_some_and(|corosync| corosync.ring != 0)
                && self.ring(node).is_none()
        };
        let takes = if self.nodes().any(is_broken) { self.setup.detection } else { 300 };
        if rings.is_empty() || *self.next_rings.get_or_insert(self.now + takes) <= self.now {
            self.next_rings = None;
            rings.into_iter().for_each(|ring| self.install(ring));
        }
        self.gossip();
    }

    fn install(&mut self, ring: Mask) {
        self.note(format_args!("ring {:?}", Vec::from_iter(members(ring))));
        let before = members(ring).map(|node| self.hosts[node].corosync.unwrap());
        let leaving = self.nodes().filter(|node| self.hosts[*node].outside.is_expected_down);
        let expected = leaving.fold(0, |all, node| all | (1 << node));
        let unclean = before
            .clone()
            .fold(0, |all, corosync| all | corosync.unclean | (corosync.ring & !expected))
            & !ring;
        let is_majority = members(ring).count() > self.hosts.len() / 2;
        let needs_one_vote = match is_majority {
            true => self.hosts.len() == 2,
            false => before.clone().any(|corosync| corosync.needs_one_vote),
        };
        let quorate = is_majority || needs_one_vote;
        let escapes = self.rng.bool();
        // The CIB with the most changes wins, even if a minority has made them.
        let cibs = members(ring).map(|node| self.hosts[node].disk.cib.clone());
        let mut cib = cibs.clone().max_by_key(|cib| cib.0).unwrap();
        self.checker.cib_went_back |= cibs.into_iter().any(|other| other.1 > cib.1);
        cib.0 += if quorate { 0 } else { self.rng.u64(0..6) };
        let is_malformed = members(ring).any(|node| {
            let host = &self.hosts[node];
            host.resource.has_malformed_record && host.disk.cib.1 == cib.1
        });
        for node in members(ring) {
            self.hosts[node].resource.has_malformed_record = is_malformed;
            self.hosts[node].corosync = Some(Corosync { ring, quorate, unclean, needs_one_vote });
            self.hosts[node].disk.cib = cib.clone();
            self.hosts[node].outside.is_expected_down &= !quorate;
            // A node that rejoins may or may not escape the fencing that was in flight.
            self.hosts[node]
                .resource
                .fencing
                .take_if(|(victim, _)| ring & (1 << *victim) != 0 && escapes);
        }
    }

    fn address(&self, node: usize) -> Option<Address> {
        let id = u32::try_from(node + 1).unwrap();
        Some(Address { node: id.into(), pid: self.hosts[node].process.as_ref()?.pid })
    }

    /// Sends changes of membership and quorum to the supervisors, and delivers their reports.
    pub(super) fn gossip(&mut self) {
        self.nodes().for_each(|node| self.announce(node));
        for node in self.nodes() {
            let Some((ring, from)) = self.ring(node).zip(self.address(node)) else { continue };
            let Some(report) = self.hosts[node].process.as_mut().unwrap().unsent.take() else {
                continue;
            };
            for other in members(ring & !(1 << node)) {
                self.send(other, Event::Report(from, Box::new(report.clone())));
            }
        }
    }

    fn announce(&mut self, node: usize) {
        let corosync = self.hosts[node].corosync;
        let quorum = corosync.map(|corosync| Quorum {
            quorate: corosync.quorate,
            members: members(corosync.ring).count(),
        });
        let others =
            |ring: Mask| members(ring & !(1 << node)).filter_map(|other| self.address(other));
        let group: Option<Vec<_>> = self.ring(node).map(|ring| others(ring).collect());
        let Some(process) = &mut self.hosts[node].process else { return };
        let before = std::mem::replace(&mut process.quorum, quorum);
        if process.group != group && (group.is_some() || corosync.is_none()) {
            let former = std::mem::replace(&mut process.group, group.clone()).unwrap_or_default();
            if let Some(ring) = self.ring(node) {
                let is_outside = |member: &Address| ring & (1 << (member.node.get() - 1)) == 0;
                for member in former.into_iter().filter(is_outside) {
                    self.send(node, Event::NodeDown(member));
                }
            }
            self.send(node, Event::Members(group));
        }
        if before != quorum {
            self.send(node, Event::Quorum(quorum));
            let (nodes, detection) =
                (self.hosts.len(), Duration::from_millis(self.setup.detection));
            self.send(node, Event::Topology(Topology { address: name(node), nodes, detection }));
        }
    }
}
