//! Whether a view may serve, and from which history. Every member decides alike, from the same reports.
//!
//! A view serves if it has most of the *voters*: the replicas that were brought in sync before, counted
//! by node. So any two serving views share a process, which orders their numbers and carries every
//! confirmed command over. A restarted replica has a new id, and is no voter until a view admits it.
//! That changes the set of voters, so as in Raft's joint consensus both sets are needed until every
//! member of that view is known to have the new one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, BufMut, Bytes};

use super::Status;
use crate::view::View;
use crate::{Address, NodeId};

/// Names the protocol and its version.
const MAGIC: u32 = u32::from_be_bytes(*b"QRP1");

/// The node and id of each voter.
pub(super) type Voters = BTreeSet<(NodeId, u64)>;

/// A safety rule, which the simulations remove to show that they would notice.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Rule {
    /// Only a quorate view serves.
    Quorum,
    /// A view needs most voters, or all nodes.
    Majority,
    /// Replicas on one node count once.
    CountNodes,
    /// A restarted replica is not a voter.
    Restart,
    /// The old voters are needed until all members have the new ones.
    Joint,
    /// A replica that shares its node's vote gives it up when it is disconnected.
    SharedVote,
    /// The history of the latest serving view wins.
    Epoch,
    /// Histories are compared by their digests.
    Digest,
    /// A command is answered when it is confirmed.
    Confirm,
    /// A read goes through the group.
    ReadBarrier,
}

/// The votes of a replica's node, and of all nodes. `expected` is 0 if they are unknown.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[expect(clippy::exhaustive_structs, reason = "not a stable interface")]
pub struct Votes {
    pub own: u32,
    pub expected: u32,
}

/// The state that a replica shares in each view.
#[derive(Clone, Debug, Default)]
pub(super) struct Report {
    /// Random, and new with each start.
    pub(super) id: u64,
    /// The number of the last view that brought it in sync; 0 if none has.
    pub(super) epoch: u64,
    /// How many commands its state has had.
    pub(super) applied: u64,
    /// Identifies those commands and the initial state.
    pub(super) digest: u64,
    pub(super) votes: Votes,
    /// The sets of voters, oldest first. A view needs a majority of each.
    pub(super) voters: Vec<Voters>,
}

/// How a view gets to serve.
#[derive(Debug)]
pub(super) struct Plan {
    /// The member whose history wins.
    pub(super) donor: Address,
    /// Its report, with the epoch and the voters of this view.
    pub(super) target: Report,
    /// The members that need its snapshot.
    pub(super) behind: Vec<Address>,
}

pub(super) fn decide(
    view: &View,
    states: BTreeMap<Address, Bytes>,
    without: Option<Rule>,
) -> Result<Plan, Status> {
    let keeps = |rule| without != Some(rule);
    let decode = |(member, state)| Some((member, Report::decode(state)?));
    let reports: BTreeMap<_, _> = states.into_iter().filter_map(decode).collect();
    let rank = |(member, report): &(&Address, &Report)| {
        let epoch = if keeps(Rule::Epoch) { report.epoch } else { report.epoch.min(1) };
        (epoch, report.applied, Reverse(report.voters.len()), Reverse(**member))
    };
    let winner = reports.iter().max_by_key(rank).filter(|_| reports.len() == view.members.len());
    let Some((&donor, winner)) = winner else {
        let foreign = view.members.iter().filter(|member| !reports.contains_key(member));
        return Err(Status::Incompatible(foreign.copied().collect()));
    };
    if !view.quorate && keeps(Rule::Quorum) {
        return Err(Status::NoQuorum);
    }

    let pid = |member: &Address| if keeps(Rule::CountNodes) { 0 } else { member.pid };
    let votes = reports.iter().map(|(member, it)| ((member.node, pid(member)), it.votes.own));
    let votes = votes.collect::<BTreeMap<_, _>>().into_values().fold(0, u32::saturating_add);
    let expected = reports.values().map(|report| report.votes.expected).max().unwrap_or(0);
    let has_all_nodes = expected > 0 && votes >= expected;

    let present: Voters = reports.iter().map(|(member, report)| (member.node, report.id)).collect();
    let has_node = |node| present.iter().any(|(present, _)| *present == node);
    let counts = |voter: &(NodeId, u64)| {
        if keeps(Rule::Restart) { present.contains(voter) } else { has_node(voter.0) }
    };
    let mut voters = winner.voters.clone();
    if has_all_nodes || !keeps(Rule::Majority) {
        // Nobody else is left to wait for.
        voters.retain(|voters| majority(voters, counts).is_ok());
    } else if voters.is_empty() && expected == 0 {
        return Err(Status::UnknownNodes);
    } else if voters.is_empty() {
        return Err(Status::WaitingForNodes { present: votes, expected });
    }
    voters.iter().try_for_each(|voters| majority(voters, counts)).map_err(Status::NoMajority)?;

    let absent = voters.last().into_iter().flatten().filter(|it| !has_all_nodes && !has_node(it.0));
    let next: Voters = present.iter().chain(absent).copied().collect();
    voters.retain(|voters| *voters != next && keeps(Rule::Joint));
    voters.push(next);
    let history =
        |it: &Report| (it.applied, if keeps(Rule::Digest) { it.digest } else { it.epoch });
    let behind = reports.iter().filter(|(_, report)| history(report) != history(winner));
    let behind = behind.map(|(member, _)| *member).collect();
    Ok(Plan { donor, target: Report { epoch: view.id.number, voters, ..winner.clone() }, behind })
}

/// Checks that most nodes of `voters` have one that `counts`, or half with the lowest among them. If not,
/// returns the others.
fn majority(voters: &Voters, counts: impl Fn(&(NodeId, u64)) -> bool) -> Result<(), Vec<NodeId>> {
    let all: BTreeSet<_> = voters.iter().map(|(node, _)| *node).collect();
    let here: BTreeSet<_> = voters.iter().filter(|it| counts(it)).map(|(node, _)| *node).collect();
    let weight = 2 * here.len() + usize::from(here.first() == all.first());
    if weight > all.len() { Ok(()) } else { Err(all.difference(&here).copied().collect()) }
}

impl Report {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        out.put_u32(MAGIC);
        [self.id, self.epoch, self.applied, self.digest].into_iter().for_each(|it| out.put_u64(it));
        [self.votes.own, self.votes.expected].into_iter().for_each(|it| out.put_u32(it));
        for voters in &self.voters {
            out.put_uint(voters.len() as u64, 4);
            for (node, id) in voters {
                out.put_u32(node.get());
                out.put_u64(*id);
            }
        }
        out.into()
    }

    fn decode(mut bytes: Bytes) -> Option<Self> {
        bytes.try_get_u32().ok().filter(|magic| *magic == MAGIC)?;
        let mut word = || bytes.try_get_u64().ok();
        let (id, epoch, applied, digest) = (word()?, word()?, word()?, word()?);
        let votes = Votes { own: bytes.try_get_u32().ok()?, expected: bytes.try_get_u32().ok()? };
        let mut voters = Vec::new();
        while bytes.has_remaining() {
            let count = bytes.try_get_u32().ok().filter(|count| *count > 0)?;
            let voter =
                |_| Some((NodeId::new(bytes.try_get_u32().ok()?), bytes.try_get_u64().ok()?));
            voters.push((0..count).map(voter).collect::<Option<_>>()?);
        }
        Some(Self { id, epoch, applied, digest, votes, voters })
    }
}
