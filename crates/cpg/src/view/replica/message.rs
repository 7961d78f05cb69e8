//! What replicas send each other: a report in each view, and then messages. Big-endian.

use std::collections::BTreeSet;

use bytes::{Buf, BufMut, Bytes};

use super::Reset;
use crate::NodeId;

/// Names the protocol and its version.
const MAGIC: u32 = u32::from_be_bytes(*b"QRP1");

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

/// A view has all nodes if the `own` votes of its nodes reach what every member has `expected`.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Votes {
    pub(super) own: u32,
    pub(super) expected: u32,
}

/// Values of `expected` that give a verdict, whatever the votes add up to. In this form replicas of
/// ee8ed0c9, which only add, reach the same decision.
impl Votes {
    pub(super) const UNKNOWN: u32 = 0;
    pub(super) const NONE_MISSING: u32 = 1;
    pub(super) const SOME_MISSING: u32 = u32::MAX;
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
        for voters in &self.voters {
            out.put_uint(voters.len() as u64, 4);
            for (node, id) in voters {
                out.put_u32(node.get());
                out.put_u64(*id);
            }
        }
        out.into()
    }

    /// Returns `None` for the state of a member that is not a replica.
    pub(super) fn decode(mut bytes: Bytes) -> Option<Self> {
        bytes.try_get_u32().ok().filter(|magic| *magic == MAGIC)?;
        let mut report = Self {
            id: bytes.try_get_u64().ok()?,
            epoch: bytes.try_get_u64().ok()?,
            applied: bytes.try_get_u64().ok()?,
            digest: bytes.try_get_u64().ok()?,
            votes: Votes { own: bytes.try_get_u32().ok()?, expected: bytes.try_get_u32().ok()? },
            voters: Vec::new(),
        };
        while bytes.has_remaining() {
            let count = bytes.try_get_u32().ok().filter(|count| *count > 0)?;
            let voter =
                |_| Some((NodeId::new(bytes.try_get_u32().ok()?), bytes.try_get_u64().ok()?));
            report.voters.push((0..count).map(voter).collect::<Option<_>>()?);
        }
        Some(report)
    }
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
    /// The sender has the winning state. Replicas of ee8ed0c9 neither send nor read the fields.
    InSync {
        /// What the members have to tell their programs when they serve.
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
                    // This concerns only the replica that it happens to.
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
