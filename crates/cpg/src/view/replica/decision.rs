//! Whether a view may serve, and from which history. Every member decides alike, from the same reports.
//!
//! A view serves if it has most of the *voters*: the replicas that were brought in sync before, counted
//! by node. So any two serving views share a process, which orders their numbers and carries every
//! confirmed command over. A restarted replica has a new id, and is no voter until a view admits it.
//! That changes the set of voters, so as in Raft's joint consensus both sets are needed until every
//! member of that view is known to have the new one.
//!
//! A view without most voters serves only if it has all nodes, because then nobody is left to wait for.
//! A view reports a [`Reset`] unless most voters of the winning history are [accounted for](accounted_for).
//!
//! A view can have replicas of 0.3.0, which have to reach the same decision.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::message::{Nodes, Report, Voters, Votes};
use super::{Reset, Status};
use crate::view::View;
use crate::view::protocol::first_number;
use crate::{Address, NodeId};

type Reports = BTreeMap<Address, Report>;
type Member<'a> = (Address, &'a Report);

/// The synchronisation that a view needs before it can serve.
#[derive(Debug)]
pub(super) struct Plan {
    /// The member whose history wins.
    pub(super) donor: Address,
    /// The donor's report, with the epoch and the voters of this view.
    pub(super) target: Report,
    /// The members that need the donor's snapshot.
    pub(super) behind: Vec<Address>,
    /// The node and id of each member.
    pub(super) present: Voters,
    /// The epoch in the donor's report.
    donor_epoch: u64,
    /// The reset that follows from the reports.
    reset: Option<Reset>,
    /// See [`accounted_for`].
    accounted: Voters,
}

impl Plan {
    /// Returns the reset that member `us` announces. `sets` are its voters, with any removed nodes.
    pub(super) fn reset_for(&self, us: Address, sets: &[Voters]) -> Option<Reset> {
        // If the donor has a majority only because nodes were removed, those nodes may have served
        // without it. The other members wait for the donor's announcement, unless they can predict
        // it: see `is_reset_known_to`.
        self.reset.or_else(|| reset_of(sets, &self.accounted).filter(|_| self.donor == us))
    }

    /// Returns whether a member that has the donor's history can tell if the donor will announce a reset.
    pub(super) fn is_reset_known_to(&self, member: &Report) -> bool {
        // Members of one epoch have the same voters, including those on removed nodes.
        let has_donors_voters = member.epoch == self.donor_epoch;
        self.reset.is_some()
            || (has_donors_voters && reset_of(&member.voters, &self.accounted).is_none())
    }
}

pub(super) fn decide(view: &View, states: BTreeMap<Address, Bytes>) -> Result<Plan, Status> {
    // A view without quorum has no version, so its members may share any kind of report.
    if !view.quorate {
        return Err(Status::NoQuorum);
    }
    let reports = &decode_reports(states)?;
    let ranking = rank_histories(reports);
    let (donor, best) = choose_donor(&ranking).ok_or(Status::Joining)?;
    let all_nodes = check_all_nodes(reports);
    let has_all_nodes = all_nodes.is_ok();
    let sponsor = admit((donor, best), &ranking, all_nodes)?;
    let awaited = awaited_nodes(reports, sponsor, has_all_nodes);
    if !awaited.is_empty() {
        return Err(Status::WaitingForRejoin(awaited));
    }

    let present = voters_of(&ranking);
    let voters =
        next_voters(&sponsor.map_or(best, |(_, report)| report).voters, &present, has_all_nodes);
    let accounted = accounted_for(view, best, &present);
    Ok(Plan {
        donor,
        target: Report { epoch: view.id.number, voters, ..best.clone() },
        behind: members_behind(reports, best),
        present,
        donor_epoch: best.epoch,
        reset: reset_of(&best.voters, &accounted),
        accounted,
    })
}

/// Fails if a member is not a replica: it would not apply the commands that it acknowledges.
fn decode_reports(states: BTreeMap<Address, Bytes>) -> Result<Reports, Status> {
    let mut reports = Reports::new();
    let mut foreign = Vec::new();
    for (member, state) in states {
        match Report::decode(state) {
            Some(report) => _ = reports.insert(member, report),
            None => foreign.push(member),
        }
    }
    if foreign.is_empty() { Ok(reports) } else { Err(Status::Incompatible(foreign)) }
}

/// Orders the members by their histories, the latest first.
///
/// All members of an epoch have its confirmed commands. Among them, the longest history comes
/// first, because it undoes the fewest unconfirmed commands. Ties go to the member with fewer sets
/// of voters, which has seen that the older sets are obsolete.
fn rank_histories(reports: &Reports) -> Vec<Member<'_>> {
    let mut ranking = Vec::from_iter(reports.iter().map(|(member, report)| (*member, report)));
    ranking.sort_by_key(|(member, report)| {
        (Reverse(report.epoch), Reverse(report.applied), report.voters.len(), *member)
    });
    ranking
}

/// Returns the member whose history wins.
///
/// Epochs order the views of one history. But after an operator has forced a side, or has added a node
/// that ran elsewhere, several histories meet, and their epochs are only ring numbers. So a history with
/// commands comes first, and then the one that the most nodes were still serving.
fn choose_donor<'a>(ranking: &[Member<'a>]) -> Option<Member<'a>> {
    let has_commands = ranking.iter().any(|(_, report)| report.confirmed > 0);
    let mut rivals = ranking.to_vec();
    rivals.retain(|(_, report)| report.applied > 0 || !has_commands);
    let latest = rivals.first()?.1.epoch;
    // An older epoch that still has its majority is a separate history: a later view of the same
    // history would have moved most of its voters to the later epoch.
    let is_candidate = |report: &Report| report.epoch == latest || has_majority(report, ranking);
    let candidates = rivals.iter().copied().filter(|(_, report)| is_candidate(report));
    candidates.min_by_key(|(_, report)| Reverse(count_serving_nodes(report, &rivals)))
}

/// Returns how many nodes were still serving the history of `report`.
fn count_serving_nodes(report: &Report, rivals: &[Member<'_>]) -> usize {
    // The report is stale if one of its serving nodes has a later epoch. That happens if the
    // reporting node was paused, and has not noticed that the others continued without it.
    let has_gone_on = |(member, rival): &Member<'_>| {
        rival.epoch > report.epoch && report.serving_nodes.contains(&member.node)
    };
    if rivals.iter().any(has_gone_on) { 0 } else { report.serving_nodes.len() }
}

/// Checks that the view may serve. Returns the *sponsor*, a member that has most of its voters here, or
/// `None` if the view serves only because it has all nodes.
///
/// The sponsor is not the donor if the donor has joined a majority of another history. Its arrival must not
/// stop that majority.
fn admit<'a>(
    donor: Member<'a>,
    ranking: &[Member<'a>],
    all_nodes: Result<(), Status>,
) -> Result<Option<Member<'a>>, Status> {
    if has_majority(donor.1, ranking) {
        return Ok(Some(donor));
    }
    let Err(lacks_nodes) = all_nodes else { return Ok(None) };
    // Nobody here has served, so an absent node may have the only copy of the state.
    if donor.1.voters.is_empty() {
        return Err(lacks_nodes);
    }
    let sponsor = ranking.iter().copied().find(|(_, report)| has_majority(report, ranking));
    sponsor.map(Some).ok_or_else(|| match check_voters(&donor.1.voters, &voters_of(ranking)) {
        // While a list is uncertain, a new replica on those nodes would not end the wait.
        Err(absent) if !matches!(lacks_nodes, Status::UncertainNodeList(_)) => {
            Status::NoMajority(absent)
        }
        _ => lacks_nodes,
    })
}

/// Returns whether the history of `report` would serve if the members of later epochs were absent.
fn has_majority(report: &Report, ranking: &[Member<'_>]) -> bool {
    let Some(newest) = report.voters.last() else { return false };
    let later = ranking.partition_point(|(_, other)| other.epoch > report.epoch);
    let present = voters_of(&ranking[later..]);
    // A node that has run alone is the only voter of its history, so it always has a majority. A
    // history without commands therefore also needs voters on most nodes of this view.
    let here = BTreeSet::from_iter(newest.intersection(&present).map(|(node, _)| *node));
    let nodes = BTreeSet::from_iter(ranking.iter().map(|(member, _)| member.node));
    let is_outsider = report.applied == 0 && 2 * here.len() <= nodes.len();
    !is_outsider && check_voters(&report.voters, &present).is_ok()
}

/// Returns the nodes whose replicas may be about to rejoin, with later commands.
///
/// The wait for a node ends as soon as any member's deadline for it has passed. A member that has
/// just started has not seen the node enter the ring, so its own deadline is too late.
fn awaited_nodes(
    reports: &Reports,
    sponsor: Option<Member<'_>>,
    has_all_nodes: bool,
) -> Vec<NodeId> {
    if sponsor.is_some_and(|(_, report)| !report.serving_nodes.is_empty()) {
        return Vec::new();
    }
    let voters = reports.values().flat_map(|report| report.voters.iter().flatten());
    let voting_nodes = Nodes::from_iter(voters.map(|(node, _)| *node));
    // A view with both a majority and all nodes waits only for voters. If a node without votes ran
    // a replica, the majority would have it among its voters.
    let may_run_replica =
        |node: &NodeId| sponsor.is_none() || !has_all_nodes || voting_nodes.contains(node);
    let has_time = |node: &NodeId| reports.values().all(|report| report.rejoining.contains(node));
    let rejoining = BTreeSet::from_iter(reports.values().flat_map(|report| &report.rejoining));
    rejoining.into_iter().copied().filter(|node| has_time(node) && may_run_replica(node)).collect()
}

/// Returns the replicas that cannot have continued the history of `donor` without it.
///
/// A member that had done so would have a later epoch. It would be the donor, or it reports
/// [`Reset::Replaced`] if that costs it a confirmed command.
///
/// Absent replicas count if their nodes have stayed in the donor's ring since the donor was last in
/// sync with them. Every view includes all replicas of its ring, so no replica on those nodes has
/// served without the donor, whether the absent ones left cleanly or were killed. This holds only
/// until the ring changes: a restarted replica can then serve in another partition.
fn accounted_for(view: &View, donor: &Report, present: &Voters) -> Voters {
    let is_same_ring = donor.epoch >= first_number(view.id.ring);
    if is_same_ring { present | &donor.stayed } else { present.clone() }
}

/// Returns the reset of a history with these voters, unless most of them are `accounted` for.
///
/// If most voters are accounted for, the rest are a minority, which confirms nothing while it waits
/// for all nodes. An operator or corosync can force that partition to serve. It then reports a
/// reset itself, but the majority cannot distinguish this from an ordinary failure.
fn reset_of(sets: &[Voters], accounted: &Voters) -> Option<Reset> {
    if sets.is_empty() {
        return Some(Reset::Initial);
    }
    check_voters(sets, accounted).err().map(|_| Reset::Recovered)
}

fn voters_of(members: &[Member<'_>]) -> Voters {
    members.iter().map(|(member, report)| (member.node, report.id)).collect()
}

/// Checks that the nodes with a replica have the votes that every member expects.
fn check_all_nodes(reports: &Reports) -> Result<(), Status> {
    let by_node = reports.iter().map(|(member, report)| (member.node, report.votes.own));
    let present = BTreeMap::from_iter(by_node).into_values().fold(0, u32::saturating_add);
    match reports.values().map(|report| report.votes.expected).max().unwrap_or_default() {
        Votes::UNKNOWN => Err(Status::UnknownNodes),
        Votes::UNCERTAIN => {
            let uncertain =
                reports.iter().filter(|(_, report)| report.votes.expected == Votes::UNCERTAIN);
            let nodes = Nodes::from_iter(uncertain.map(|(member, _)| member.node));
            Err(Status::UncertainNodeList(Vec::from_iter(nodes)))
        }
        expected if present < expected => {
            Err(Status::WaitingForNodes { present, expected, missing: Vec::new() })
        }
        _ => Ok(()),
    }
}

/// Checks that `present` is a majority of each set. If not, returns the nodes that a set lacks.
fn check_voters(sets: &[Voters], present: &Voters) -> Result<(), Vec<NodeId>> {
    sets.iter().try_for_each(|voters| check_majority(voters, present))
}

/// Checks that most nodes of `voters` have a voter in `present`. Exactly half is enough if it
/// includes the lowest node id.
///
/// Nodes are counted, because the replicas on one node fail together.
fn check_majority(voters: &Voters, present: &Voters) -> Result<(), Vec<NodeId>> {
    let all: BTreeSet<_> = voters.iter().map(|(node, _)| *node).collect();
    let here: BTreeSet<_> = voters.intersection(present).map(|(node, _)| *node).collect();
    let weight = 2 * here.len() + usize::from(here.first() == all.first());
    if weight > all.len() { Ok(()) } else { Err(all.difference(&here).copied().collect()) }
}

/// Returns the sets of voters that a member has once it is in sync, oldest first.
fn next_voters(sets: &[Voters], present: &Voters, has_all_nodes: bool) -> Vec<Voters> {
    let mut next = present.clone();
    // A voter on an absent node may return. With all nodes here, any other node is gone for good.
    if !has_all_nodes {
        let is_absent = |(node, _): &&(NodeId, u64)| present.iter().all(|(here, _)| here != node);
        next.extend(sets.last().into_iter().flatten().filter(is_absent));
    }
    // A member that misses the end of this view still goes by the old sets.
    let is_needed = |voters: &&Voters| **voters != next && check_majority(voters, present).is_ok();
    let mut sets: Vec<_> = sets.iter().filter(is_needed).cloned().collect();
    sets.push(next);
    sets
}

/// Returns the members whose history differs from that of `best`. Compares digests too, because
/// histories of equal length can differ.
fn members_behind(reports: &Reports, best: &Report) -> Vec<Address> {
    let history = |report: &Report| (report.applied, report.digest);
    let behind = reports.iter().filter(|(_, report)| history(report) != history(best));
    behind.map(|(member, _)| *member).collect()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::view::ViewId;

    /// The donor may fail before it announces.
    #[test]
    fn a_second_copy_waits_for_the_donor_only_if_it_cannot_tell_of_a_reset() {
        let address = |node| Address::new(NodeId::new(node), 7);
        let voters = |last| vec![Voters::from_iter((1..=last).map(|n| (NodeId::new(n), n.into())))];
        let votes = Votes { own: 1, expected: 2 };
        let report = |id, epoch, last| Report {
            id,
            epoch,
            votes,
            voters: voters(last),
            ..Report::default()
        };
        let plan = |last| {
            let states = [1, 2].map(|node| (address(node), report(node.into(), 9, last).encode()));
            let view = View::new(ViewId::default(), [1, 2].map(address), true);
            decide(&view, states.into()).unwrap()
        };
        assert!(plan(2).is_reset_known_to(&report(2, 9, 2)));
        assert!(plan(5).is_reset_known_to(&report(2, 8, 5)), "the reports show the reset");
        assert!(!plan(2).is_reset_known_to(&report(2, 9, 5)), "most voters were removed");
        assert!(!plan(2).is_reset_known_to(&report(2, 8, 2)), "the donor has later voters");
    }

    /// Node 4 has run alone, and nodes 2 and 3 have rebooted. Only node 1 may have the cluster's state.
    #[test]
    fn a_node_that_ran_alone_without_commands_is_no_majority_of_a_cluster() {
        let address = |node| Address::new(NodeId::new(node), 7);
        let votes = Votes { own: 1, expected: Votes::SOME_MISSING };
        let report = |node| Report { id: u64::from(node), votes, ..Report::default() };
        let mut states = BTreeMap::from([2, 3].map(|node| (address(node), report(node).encode())));
        let voters = vec![Voters::from([(NodeId::new(4), 4)])];
        states.insert(address(4), Report { epoch: 9, voters, ..report(4) }.encode());
        let view = View::new(ViewId::default(), [2, 3, 4].map(address), true);
        assert_matches!(decide(&view, states), Err(Status::WaitingForNodes { .. }));
    }
}
