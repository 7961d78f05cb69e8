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
//!
//! Replicas of ee8ed0c9 decide from the same reports, and all members have to pick the same donor. So
//! what is newer is in the reports: a [`Census`](super::Census) gives the votes and the voters, and
//! [`Protocol::set_time`](crate::view::protocol::Protocol::set_time) gives epochs that survive restarts.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::message::{Report, Voters, Votes};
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
    admission: Admission,
    /// The members, as voters.
    present: Voters,
}

/// Why a view may serve.
#[derive(Debug)]
enum Admission {
    /// It has most of the voters that this member reports.
    Majority(Address),
    /// It has all nodes, but the history may lack confirmed commands.
    AllNodes(Reset),
}

impl Plan {
    /// Returns the reset that member `us` announces. `sets` are its voters, with any removed nodes.
    pub(super) fn reset_for(&self, us: Address, sets: &[Voters]) -> Option<Reset> {
        match self.admission {
            Admission::AllNodes(reset) => Some(reset),
            // If it is a majority only since nodes were removed, they may have gone on without it.
            Admission::Majority(sponsor) if sponsor == us => {
                check_voters(sets, &self.present).err().map(|_| Reset::Recovered)
            }
            Admission::Majority(_) => None,
        }
    }
}

pub(super) fn decide(view: &View, states: BTreeMap<Address, Bytes>) -> Result<Plan, Status> {
    let reports = decode_reports(states)?;
    if !view.quorate {
        return Err(Status::NoQuorum);
    }
    let ranking = rank_histories(&reports);
    let &(donor, latest) = ranking.first().ok_or(Status::Joining)?;
    let present = voters_of(&ranking);
    let all_nodes = check_all_nodes(&reports);
    let has_all_nodes = all_nodes.is_ok();
    let (admission, sets) = match check_voters(&latest.voters, &present) {
        // Nobody here has served, so an absent node may have the only copy of the state.
        Ok(()) if latest.voters.is_empty() => {
            all_nodes?;
            (Admission::AllNodes(Reset::Initial), &latest.voters)
        }
        Ok(()) => (Admission::Majority(donor), &latest.voters),
        Err(_) if has_all_nodes => (Admission::AllNodes(Reset::Recovered), &latest.voters),
        Err(missing) => {
            let (sponsor, report) = find_sponsor(&ranking).ok_or(Status::NoMajority(missing))?;
            (Admission::Majority(sponsor), &report.voters)
        }
    };
    let voters = next_voters(sets, &present, has_all_nodes);
    let target = Report { epoch: view.id.number, voters, ..latest.clone() };
    Ok(Plan { donor, target, behind: members_behind(&reports, latest), admission, present })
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
/// Members of the same epoch all have its confirmed commands. Of those, the longest history undoes the
/// fewest others, and a member with fewer sets of voters has seen that the older sets are obsolete.
fn rank_histories(reports: &Reports) -> Vec<(Address, &Report)> {
    let mut ranking = Vec::from_iter(reports.iter().map(|(member, report)| (*member, report)));
    ranking.sort_by_key(|(member, report)| {
        (Reverse(report.epoch), Reverse(report.applied), report.voters.len(), *member)
    });
    ranking
}

/// Returns a member whose history would serve if the members of later epochs were absent.
///
/// Their arrival must not stop it. They come from a side that an operator has forced, or from a view
/// that ended before it served; otherwise one of its voters would have their epoch. Their history still
/// wins. A replica of ee8ed0c9 refuses such a view, which then stalls.
fn find_sponsor<'a>(ranking: &[(Address, &'a Report)]) -> Option<(Address, &'a Report)> {
    ranking.iter().copied().find(|(_, report)| {
        let later = ranking.partition_point(|(_, other)| other.epoch > report.epoch);
        !report.voters.is_empty()
            && check_voters(&report.voters, &voters_of(&ranking[later..])).is_ok()
    })
}

fn voters_of(members: &[(Address, &Report)]) -> Voters {
    members.iter().map(|(member, report)| (member.node, report.id)).collect()
}

/// Checks that the nodes with a replica have the votes that every member expects.
fn check_all_nodes(reports: &Reports) -> Result<(), Status> {
    let by_node = reports.iter().map(|(member, report)| (member.node, report.votes.own));
    let present = BTreeMap::from_iter(by_node).into_values().fold(0, u32::saturating_add);
    match reports.values().map(|report| report.votes.expected).max().unwrap_or_default() {
        Votes::UNKNOWN => Err(Status::UnknownNodes),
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
