//! Whether a view may serve, and from which history. Every member decides alike, from the same reports.
//!
//! A view serves if it has most of the *voters*: the replicas that were brought in sync before, counted
//! by node. So any two serving views share a process, which orders their numbers and carries every
//! confirmed command over. A restarted replica has a new id, and is no voter until a view admits it.
//! That changes the set of voters, so as in Raft's joint consensus both sets are needed until every
//! member of that view is known to have the new one.
//!
//! A view without most voters serves only if it has all nodes, because then nobody is left to wait for.
//! Confirmed commands may be missing, so that is a [`Reset`].

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::message::{Report, Voters};
use super::{Reset, Status};
use crate::view::View;
use crate::{Address, NodeId};

type Reports = BTreeMap<Address, Report>;

/// How a view gets to serve.
#[derive(Debug)]
pub(super) struct Plan {
    /// The member whose history wins.
    pub(super) donor: Address,
    /// Its report, with the epoch and the voters of this view.
    pub(super) target: Report,
    /// The members that need its snapshot.
    pub(super) behind: Vec<Address>,
    /// Why that history may lack confirmed commands.
    pub(super) reset: Option<Reset>,
}

pub(super) fn decide(view: &View, states: BTreeMap<Address, Bytes>) -> Result<Plan, Status> {
    let reports = decode_reports(states)?;
    let (donor, latest) = pick_donor(&reports).ok_or(Status::Joining)?;
    if !view.quorate {
        return Err(Status::NoQuorum);
    }
    let present = voters_of(reports.iter());
    let all_nodes = check_all_nodes(&reports);
    let has_all_nodes = all_nodes.is_ok();
    let reset = match check_voters(&latest.voters, &present) {
        Ok(()) if latest.voters.is_empty() => all_nodes.map(|()| Some(Reset::Initial))?,
        Ok(()) => None,
        Err(_) if has_all_nodes => Some(Reset::Recovered),
        Err(missing) => return Err(Status::NoMajority(missing)),
    };
    let voters = next_voters(&latest.voters, &present, has_all_nodes);
    let target = Report { epoch: view.id.number, voters, ..latest.clone() };
    Ok(Plan { donor, target, behind: members_behind(&reports, latest), reset })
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

/// Returns the member with the latest history.
///
/// Members of the same epoch all have its confirmed commands. Of those, the longest history undoes the
/// fewest others, and a member with fewer sets of voters has seen that the older sets are obsolete.
fn pick_donor(reports: &Reports) -> Option<(Address, &Report)> {
    let rank = |(member, report): &(Address, &Report)| {
        (report.epoch, report.applied, Reverse(report.voters.len()), Reverse(*member))
    };
    reports.iter().map(|(member, report)| (*member, report)).max_by_key(rank)
}

fn voters_of<'a>(reports: impl Iterator<Item = (&'a Address, &'a Report)>) -> Voters {
    reports.map(|(member, report)| (member.node, report.id)).collect()
}

/// Checks that the nodes with a replica have the votes that every member expects.
fn check_all_nodes(reports: &Reports) -> Result<(), Status> {
    let by_node = reports.iter().map(|(member, report)| (member.node, report.votes.own));
    let present = BTreeMap::from_iter(by_node).into_values().fold(0, u32::saturating_add);
    match reports.values().map(|report| report.votes.expected).max().unwrap_or(0) {
        0 => Err(Status::UnknownNodes),
        expected if present < expected => Err(Status::WaitingForNodes { present, expected }),
        _ => Ok(()),
    }
}

/// Checks that `present` is a majority of each set. If not, returns the nodes that a set lacks.
fn check_voters(sets: &[Voters], present: &Voters) -> Result<(), Vec<NodeId>> {
    sets.iter().try_for_each(|voters| check_majority(voters, present))
}

/// Checks that most nodes of `voters` have one in `present`, or half with the lowest among them.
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

/// Returns the members whose history differs. Histories of equal length can, so this compares digests.
fn members_behind(reports: &Reports, latest: &Report) -> Vec<Address> {
    let history = |report: &Report| (report.applied, report.digest);
    let behind = reports.iter().filter(|(_, report)| history(report) != history(latest));
    behind.map(|(member, _)| *member).collect()
}
