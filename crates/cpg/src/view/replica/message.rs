//! What replicas send each other: a report in each view, and then messages. Big-endian.
//!
//! # Reports
//!
//! A list is a count `u32` and that many entries. A voter is a node `u32` and an id `u64`. The
//! fields of `Report` are sent in this order:
//!
//! | field | encoding |
//! |---|---|
//! | the magic | `QRP2` |
//! | the id, the epoch, the number of commands and their digest | `u64` each |
//! | its node's votes, and the expected votes | `u32` each |
//! | the number of confirmed commands | `u64` |
//! | the serving nodes, and the rejoining nodes | a list of nodes each |
//! | the voters that have stayed | a list of voters |
//! | the sets of voters, oldest first | a list of voters each, not empty |
//!
//! The sets leave out voters on nodes that are neither in the replica's node list nor in the ring.
//!
//! The expected votes are a verdict on the replica's own node list: 1 if no node is missing,
//! `0xffffffff` if one is, `0xfffffffe` if the list may be incomplete, and 0 if it cannot tell.
//! Without a list, they are corosync's expected votes. A replica reports 0 instead of `0xfffffffe`
//! while another member is present whose last report had an epoch and found no node missing.
//!
//! # Messages
//!
//! The first byte of a message is its kind:
//!
//! | kind | rest |
//! |---|---|
//! | 0 `COMMAND` | the command |
//! | 1 `READ` | none |
//! | 2 `PIECE`, 3 `LAST_PIECE` | up to 60 KiB of the donor's snapshot |
//! | 4 `IN_SYNC` | optional: a reset to report `u8`, and then checkpoints `u64` |
//!
//! The reset is 0 for none, 1 for initial and 2 for recovered.
//!
//! A history's digest starts as the replica's id. For each command, the view number and then the
//! sender (its node in the high half, its pid in the low) are each combined with it by XOR,
//! followed by one step of `SplitMix64`.
//!
//! A history's *checkpoints* are its digests just before and just after the first command of each
//! view. The donor sends its last 1024 in `IN_SYNC`, before its snapshot. From them a replica sees
//! whether the snapshot has its confirmed commands.

use std::collections::BTreeSet;

use bytes::{Buf, BufMut, Bytes};

use super::Reset;
use crate::NodeId;

/// The version of the reports. A replica refuses a view that has a lower one.
#[doc(hidden)]
pub const VERSION: u8 = 2;

/// Names the protocol and its version.
const MAGIC: u32 = u32::from_be_bytes(*b"QRP2");

// The first byte of each message.
const COMMAND: u8 = 0;
const READ: u8 = 1;
const PIECE: u8 = 2;
const LAST_PIECE: u8 = 3;
const IN_SYNC: u8 = 4;

// The second byte of IN_SYNC.
const NO_RESET: u8 = 0;
const INITIAL: u8 = 1;
const RECOVERED: u8 = 2;

/// The node and id of each voter.
pub(super) type Voters = BTreeSet<(NodeId, u64)>;

pub(super) type Nodes = BTreeSet<NodeId>;

/// A view has all nodes if the `own` votes of its nodes reach what every member has `expected`.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Votes {
    pub(super) own: u32,
    pub(super) expected: u32,
}

/// Sentinel values of `expected` that decide the check regardless of the sum of the votes.
impl Votes {
    pub(super) const UNKNOWN: u32 = 0;
    pub(super) const NONE_MISSING: u32 = 1;
    /// Unlike `UNKNOWN`, this overrules a member that finds no node missing.
    pub(super) const UNCERTAIN: u32 = u32::MAX - 1;
    pub(super) const SOME_MISSING: u32 = u32::MAX;
}

/// The state that a replica shares in each view.
#[derive(Clone, Debug, Default)]
pub(super) struct Report {
    /// The replica's id, chosen at random on each start.
    pub(super) id: u64,
    /// The number of the last view that brought the replica in sync; 0 if none has.
    pub(super) epoch: u64,
    /// The number of commands applied to the replica's state.
    pub(super) applied: u64,
    /// Identifies those commands and the initial state.
    pub(super) digest: u64,
    pub(super) votes: Votes,
    /// The sets of voters, oldest first. A view needs a majority of each.
    pub(super) voters: Vec<Voters>,
    /// How many of the commands are known to be confirmed.
    pub(super) confirmed: u64,
    /// The nodes of the replica's last serving view. Empty if it has since been disconnected, or
    /// been in a view that could not serve.
    pub(super) serving_nodes: Nodes,
    /// The nodes that have just entered the ring, and have no replica yet.
    pub(super) rejoining: Nodes,
    /// The replicas that this one has been in sync with, since its ring or connection last changed.
    pub(super) stayed: Voters,
}

impl Report {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        out.put_u32(MAGIC);
        out.put_u64(self.id);
        out.put_u64(self.epoch);
        out.put_u64(self.applied);
        out.put_u64(self.digest);
        out.put_u32(self.votes.own);
        out.put_u32(self.votes.expected);
        out.put_u64(self.confirmed);
        put_nodes(&self.serving_nodes, &mut out);
        put_nodes(&self.rejoining, &mut out);
        put_voters(&self.stayed, &mut out);
        self.voters.iter().for_each(|voters| put_voters(voters, &mut out));
        out.into()
    }

    /// Returns `None` for the state of a member that is not a replica.
    pub(super) fn decode(mut bytes: Bytes) -> Option<Self> {
        if bytes.try_get_u32().ok()? != MAGIC {
            return None;
        }
        let mut report = Self {
            id: bytes.try_get_u64().ok()?,
            epoch: bytes.try_get_u64().ok()?,
            applied: bytes.try_get_u64().ok()?,
            digest: bytes.try_get_u64().ok()?,
            votes: Votes { own: bytes.try_get_u32().ok()?, expected: bytes.try_get_u32().ok()? },
            confirmed: bytes.try_get_u64().ok()?,
            serving_nodes: get_nodes(&mut bytes)?,
            rejoining: get_nodes(&mut bytes)?,
            stayed: get_voters(&mut bytes)?,
            voters: Vec::new(),
        };
        while bytes.has_remaining() {
            report.voters.push(get_voters(&mut bytes).filter(|voters| !voters.is_empty())?);
        }
        Some(report)
    }
}

fn put_nodes(nodes: &Nodes, out: &mut Vec<u8>) {
    out.put_uint(nodes.len() as u64, 4);
    nodes.iter().for_each(|node| out.put_u32(node.get()));
}

fn get_nodes(bytes: &mut Bytes) -> Option<Nodes> {
    let count = bytes.try_get_u32().ok()?;
    (0..count).map(|_| bytes.try_get_u32().ok().map(NodeId::new)).collect()
}

fn put_voters(voters: &Voters, out: &mut Vec<u8>) {
    out.put_uint(voters.len() as u64, 4);
    for (node, id) in voters {
        out.put_u32(node.get());
        out.put_u64(*id);
    }
}

fn get_voters(bytes: &mut Bytes) -> Option<Voters> {
    let count = bytes.try_get_u32().ok()?;
    let voter = |_| Some((NodeId::new(bytes.try_get_u32().ok()?), bytes.try_get_u64().ok()?));
    (0..count).map(voter).collect()
}

/// A message within a view.
#[derive(Debug)]
pub(super) enum Payload<'a> {
    Command(&'a [u8]),
    /// Marks the position of a read among the commands.
    Read,
    /// A part of the donor's snapshot.
    Piece {
        bytes: &'a [u8],
        is_last: bool,
    },
    /// The sender has the winning state. Empty fields are not sent.
    InSync {
        /// The reset that the members report to their programs when they begin to serve.
        reset: Option<Reset>,
        /// From a donor, the checkpoints of its snapshot.
        checkpoints: Vec<u64>,
    },
}

impl<'a> Payload<'a> {
    /// Returns how many checkpoints fit into a message of `len` bytes.
    pub(super) fn checkpoints_within(len: usize) -> usize {
        len.saturating_sub(2) / size_of::<u64>()
    }

    pub(super) fn encode(&self) -> Bytes {
        match self {
            Self::Command(command) => [&[COMMAND], *command].concat().into(),
            Self::Read => Bytes::from_static(&[READ]),
            Self::Piece { bytes, is_last } => {
                [&[if *is_last { LAST_PIECE } else { PIECE }], *bytes].concat().into()
            }
            Self::InSync { reset: None, checkpoints } if checkpoints.is_empty() => {
                Bytes::from_static(&[IN_SYNC])
            }
            Self::InSync { reset, checkpoints } => {
                let reset = match reset {
                    Some(Reset::Initial) => INITIAL,
                    Some(Reset::Recovered) => RECOVERED,
                    // `Replaced` is local to one replica, so it is never announced.
                    Some(Reset::Replaced) | None => NO_RESET,
                };
                let mut out = vec![IN_SYNC, reset];
                checkpoints.iter().for_each(|checkpoint| out.put_u64(*checkpoint));
                out.into()
            }
        }
    }

    pub(super) fn decode(mut bytes: &'a [u8]) -> Option<Self> {
        Some(match bytes.try_get_u8().ok()? {
            COMMAND => Self::Command(bytes),
            READ => Self::Read,
            PIECE => Self::Piece { bytes, is_last: false },
            LAST_PIECE => Self::Piece { bytes, is_last: true },
            IN_SYNC => Self::InSync {
                reset: match bytes.try_get_u8().unwrap_or(NO_RESET) {
                    NO_RESET => None,
                    INITIAL => Some(Reset::Initial),
                    _ => Some(Reset::Recovered),
                },
                checkpoints: std::iter::from_fn(|| bytes.try_get_u64().ok()).collect(),
            },
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_has_the_documented_layout_and_truncation_is_rejected() {
        let node = NodeId::new;
        let report = Report {
            id: 1,
            epoch: 2,
            applied: 3,
            digest: 4,
            votes: Votes { own: 5, expected: 6 },
            confirmed: 7,
            serving_nodes: [node(8), node(9)].into(),
            rejoining: Nodes::new(),
            stayed: [(node(10), 11)].into(),
            voters: vec![[(node(12), 13)].into()],
        };
        let words: [u32; 24] =
            [0, 1, 0, 2, 0, 3, 0, 4, 5, 6, 0, 7, 2, 8, 9, 0, 1, 10, 0, 11, 1, 12, 0, 13];
        let bytes = report.encode();
        assert_eq!(bytes, [&b"QRP2"[..], words.map(u32::to_be_bytes).as_flattened()].concat());
        assert_eq!(Report::decode(bytes.clone()).unwrap().encode(), bytes);
        let without_voters = bytes.len() - 16;
        for len in (0..bytes.len()).filter(|len| *len != without_voters) {
            assert!(Report::decode(bytes.slice(..len)).is_none(), "{len}");
        }
    }
}
