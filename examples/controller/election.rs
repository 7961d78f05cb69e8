//! Decides on a node's next action. No I/O, and no clock.
//!
//! A primary serves in a *term*, which a majority of the nodes has promised to follow and has then
//! stored as in sync. Any two majorities share a node, so the next primary learns of the latest
//! term, and is chosen among the nodes that have its writes.
//!
//! A term begins in three steps:
//!
//! 1. A node asks the others to promise that they will follow it.
//! 2. When a majority has promised, the node becomes primary. It is still read-only.
//! 3. When a majority is in sync, it accepts writes. Secondaries that stayed connected do not copy
//!    the database again.
//!
//! Two secondaries of one term can have different writes, because ConfD goes on committing after it
//! has lost one, and a dead controller begins no term. So only the primary of the latest term, or
//! else an [uninterrupted](Facts::uninterrupted) secondary, may lead the next.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;

use quorate::votequorum::{NodeId, QuorumView, Reason, Verdict};

use super::record::Term;
use super::reports::{Facts, Report, Reports};

pub(crate) enum Action {
    /// Give up the role and any copy, and take no part, for this reason.
    StepDown(String),
    /// Keep the role, for this reason.
    Wait(String),
    /// Begin this term, or promise to follow its primary.
    Promise(Term),
    Promote,
    /// Accept writes, without waiting for these secondaries.
    Serve {
        dead: Vec<u32>,
    },
    /// Start or continue a copy from the primary of this term.
    Copy(Term),
    /// Record that this secondary has stayed in sync into the promised term.
    Confirm,
    Follow(Term),
}

/// Everything that a decision rests on.
pub(crate) struct Situation<'a> {
    pub(crate) id: u32,
    pub(crate) configured: &'a BTreeMap<u32, IpAddr>,
    pub(crate) first: Option<u32>,
    pub(crate) own: &'a Facts,
    pub(crate) verdict: &'a Verdict,
    /// The reports, or why there are none.
    pub(crate) reports: Result<&'a Reports, &'a str>,
    /// This node has begun a term since the members last changed, and since any node dropped out.
    pub(crate) has_begun_term: bool,
}

/// The nodes that take part: their ConfD is under control.
type Nodes<'a> = BTreeMap<u32, &'a Facts>;

impl Situation<'_> {
    pub(crate) fn decide(&self) -> Action {
        match self.verdict {
            Verdict::Yes(quorum) if quorum.forming.is_none() => {}
            Verdict::Yes(_) => return Action::Wait("the quorum is undecided".to_owned()),
            // The ring may only be late. The next one shows whether this secondary was left out.
            Verdict::Unknown(why) if *why != Reason::Disconnected && self.own.uninterrupted => {
                return Action::Wait(self.verdict.to_string());
            }
            _ => return Action::StepDown(self.verdict.to_string()),
        }
        // Votes can be forced, and then two partitions are quorate. Only one has most nodes.
        if !self.is_majority(self.configured.keys().filter(|id| self.is_member(**id)).count()) {
            return Action::StepDown("quorate, but without a majority of the nodes".to_owned());
        }

        let reports = match self.reports {
            Ok(reports) => reports,
            Err(reason) => return Action::Wait(reason.to_owned()),
        };
        let peers = self.configured.keys().filter(|id| **id != self.id);
        let others: Nodes<'_> =
            peers.filter_map(|id| Some((*id, reports.get(id)?.facts()?))).collect();
        let mut nodes = others.clone();
        nodes.insert(self.id, self.own);

        match self.choose_primary(&nodes) {
            Err(reason) => Action::Wait(reason),
            Ok(primary) if primary != self.id => self.follow(primary, nodes[&primary]),
            Ok(_) => match self.reason_to_hand_over(&others) {
                Some(reason) if self.choose_primary(&others).is_ok() => {
                    Action::StepDown(format!("waiting for a successor: {reason}"))
                }
                _ => self.lead(&nodes),
            },
        }
    }

    /// Returns a node that has every write of the latest term and may take over, or why none does.
    fn choose_primary(&self, nodes: &Nodes<'_>) -> Result<u32, String> {
        if !self.is_majority(nodes.len()) {
            let ids: Vec<_> = nodes.keys().collect();
            return Err(format!("too few nodes can take part: only {ids:?}"));
        }
        let latest = nodes.values().map(|node| node.record.synced).fold(Term::NONE, Term::max);
        let Term { number, primary: last } = latest;
        if self.may_take_writes(last) {
            return Err(format!("node {last} was primary, and may still take writes"));
        }

        let is_candidate = |(id, node): &(&u32, &&Facts)| {
            let missed_nothing = **id == last || node.uninterrupted;
            let is_complete = node.record.synced == latest && !node.record.copying;
            is_complete && (missed_nothing || latest == Term::NONE)
        };
        let mut candidates = nodes.iter().filter(is_candidate);

        // An empty node may have lost the only evidence here of a later term, so it does not count.
        let witnesses = nodes.values().filter(|node| node.record.synced != Term::NONE).count();
        if !self.is_majority(witnesses) {
            let all_present = nodes.len() == self.configured.len();
            return match self.first {
                Some(first) if all_present && candidates.any(|(id, _)| *id == first) => Ok(first),
                _ => Err("most nodes are absent or have never been in sync; a first start needs \
                          every node, and --first to name the latest database"
                    .to_owned()),
            };
        }

        let best =
            candidates.max_by_key(|(id, node)| (**id == last, node.following, Reverse(**id)));
        best.map(|(id, _)| *id).ok_or_else(|| {
            format!("no node is known to have all writes of term {number}; node {last} had them")
        })
    }

    /// Returns why a secondary would be a better primary than this node, if there is a reason.
    fn reason_to_hand_over(&self, others: &Nodes<'_>) -> Option<&'static str> {
        if !self.own.is_primary {
            // After a restart of ConfD, nothing shows that the database is still the same.
            let was_primary = self.own.record.synced.primary == self.id;
            return was_primary.then_some("this node has lost its role");
        }
        let can_join =
            |(id, node): &(&u32, &&Facts)| !node.cannot_join || self.own.secondaries.contains(id);
        let reachable = 1 + others.iter().filter(can_join).count();
        (!self.is_majority(reachable)).then_some("most nodes cannot join this one")
    }

    fn lead(&self, nodes: &Nodes<'_>) -> Action {
        let own = self.own;
        let term = own.record.promised;
        let highest = nodes.values().map(|node| node.record.promised).fold(term, Term::max);
        let in_sync: Vec<_> = nodes.iter().filter(|(_, node)| node.record.synced == term).collect();

        // A node that drops out keeps its record, so later writes have to be in a later term.
        let has_dropped_out = |(id, node): &(&u32, &&Facts)| {
            **id != self.id && !(node.following && own.secondaries.contains(id))
        };
        let is_current = term == highest && term.primary == self.id && self.has_begun_term;
        if !is_current || in_sync.iter().any(has_dropped_out) {
            return Action::Promise(Term {
                number: highest.number.saturating_add(1),
                primary: self.id,
            });
        }

        if own.record.synced != term || !own.is_primary {
            // Only those that have promised count: another may yet be in sync in an earlier term.
            let mut promised = nodes.clone();
            promised.retain(|_, node| node.record.promised == term);
            return match self.choose_primary(&promised) {
                Ok(primary) if primary == self.id => Action::Promote,
                _ => Action::Wait("waiting for the others to follow this node".to_owned()),
            };
        }
        if !self.is_majority(in_sync.len()) {
            return Action::Wait("primary, waiting until most nodes are in sync".to_owned());
        }
        let is_dead = |id: &u32| !self.is_member(*id) || self.report(*id) == Some(&Report::Hung);
        Action::Serve { dead: own.secondaries.iter().copied().filter(is_dead).collect() }
    }

    fn follow(&self, id: u32, primary: &Facts) -> Action {
        let own = self.own;
        let term = primary.record.promised;
        if term.primary == id && term > own.record.promised {
            return Action::Promise(term);
        }
        if term != own.record.promised || term != primary.record.synced || !primary.is_primary {
            return Action::Wait(format!("waiting for node {id} to become primary"));
        }
        // Both ends have to agree: a secondary can be slow to notice that it was dropped.
        let is_linked = own.following && primary.secondaries.contains(&self.id);
        match (own.record.synced == term, is_linked) {
            (true, true) => Action::Follow(term),
            // If the primary is dead, starting a copy would spoil the database that has to take
            // over. If it is alive, it begins a new term.
            (true, false) => Action::Wait(format!("lost the connection to node {id}")),
            (false, true) => Action::Confirm,
            (false, false) => Action::Copy(term),
        }
    }

    /// Whether another node is in the cluster, but its ConfD is not known to be under control.
    fn may_take_writes(&self, id: u32) -> bool {
        let is_controlled = self.report(id).is_some_and(Report::is_under_control);
        id != self.id && self.is_member(id) && !is_controlled
    }

    fn report(&self, id: u32) -> Option<&Report> {
        self.reports.ok()?.get(&id)
    }

    fn is_member(&self, id: u32) -> bool {
        let has_node = |quorum: &QuorumView| quorum.members.contains(&NodeId::new(id));
        self.verdict.known().is_some_and(has_node)
    }

    fn is_majority(&self, count: usize) -> bool {
        count > self.configured.len() / 2
    }
}
