//! Types shared by corosync's services: node ids, ring ids and flags.

use std::fmt;
use std::str::FromStr;

use bitflags::bitflags;

/// Implements `Display` and `FromStr` for a `bitflags` type.
macro_rules! flags_as_text {
    ($Flags:ty) => {
        impl std::fmt::Display for $Flags {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                if self.is_empty() {
                    f.write_str("0x0")
                } else {
                    bitflags::parser::to_writer(self, f)
                }
            }
        }

        impl std::str::FromStr for $Flags {
            type Err = $crate::corosync::InvalidText;

            fn from_str(text: &str) -> Result<Self, $crate::corosync::InvalidText> {
                let invalid = $crate::corosync::InvalidText::new(
                    "names of flags or 0x numbers, with | between them",
                );
                bitflags::parser::from_str(text).map_err(|_| invalid)
            }
        }
    };
}

pub(crate) use flags_as_text;

/// The id of a cluster node.
///
/// Node ids start at 1. 0 is the quorum device ([`NodeId::QDEVICE`]) in the list of a
/// [`QuorumNotification`](crate::votequorum::QuorumNotification) and in SETVOTES.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[cfg_attr(feature = "serde", serde(transparent))]
pub struct NodeId(u32);

impl NodeId {
    /// The quorum device (`VOTEQUORUM_QDEVICE_NODEID`).
    ///
    /// Valid only in notifications and when setting votes. In GETINFO, 0 means the local node;
    /// [`GetInfo::node`](crate::votequorum::getinfo::GetInfo::node) uses `None` for that.
    #[doc(alias = "VOTEQUORUM_QDEVICE_NODEID")]
    pub const QDEVICE: Self = Self(0);

    /// Creates a node id.
    pub const fn new(id: u32) -> Self {
        Self(id)
    }

    /// Returns the number.
    pub const fn get(self) -> u32 {
        self.0
    }
}

impl From<u32> for NodeId {
    fn from(id: u32) -> Self {
        Self(id)
    }
}

impl From<NodeId> for u32 {
    fn from(id: NodeId) -> Self {
        id.0
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for NodeId {
    type Err = InvalidText;

    fn from_str(text: &str) -> Result<Self, InvalidText> {
        parse_digits(text, 10)
            .and_then(|id| u32::try_from(id).ok())
            .map(Self)
            .ok_or(InvalidText::new("a node id, a decimal number of 32 bits"))
    }
}

/// Identifies a membership. It changes whenever a node joins or leaves.
///
/// Partitions of a split cluster can share the sequence number, so both parts have to be compared.
///
/// Written as corosync's tools and logs print it: `NODE.SEQ`, both hexadecimal.
///
/// ```
/// # use quorate_codec::corosync::{NodeId, RingId};
/// let ring = RingId::new(NodeId::new(1), 20);
/// assert_eq!(ring.to_string(), "1.14");
/// assert_eq!("1.14".parse(), Ok(ring));
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[doc(alias = "votequorum_ring_id_t")]
#[doc(alias = "cpg_ring_id")]
#[doc(alias = "quorum_ring_id")]
pub struct RingId {
    /// The node that represents the ring: usually the lowest id in it.
    pub node: NodeId,
    /// The sequence number, which increases by 4 for each new ring.
    pub seq: u64,
}

impl RingId {
    /// Creates a ring id from its representative node and sequence number.
    pub const fn new(node: NodeId, seq: u64) -> Self {
        Self { node, seq }
    }

    /// Returns the number of rings formed between `previous` and this one. Returns 0 if this one
    /// directly follows `previous`, or is not newer.
    ///
    /// corosync numbers a new ring 4 above the highest number that any of its members has seen, so
    /// a larger jump reveals intermediate rings. This lets a paused node detect that the others
    /// continued without it, which corosync does not report.
    ///
    /// It is a hint, not a proof:
    /// - The rings in between may have been those of other nodes: when a partition heals, one side
    ///   sees a jump if the other formed more rings than it did.
    /// - 0 does not prove that nothing was missed: if both sides of a partition formed as many rings,
    ///   neither sees a jump when they merge.
    /// - A ring counts even if it was superseded before being announced.
    /// - A restarting daemon adds 1, which is rounded down. If the numbering restarts because
    ///   corosync's state directory was removed, the result is 0.
    ///
    /// ```
    /// # use quorate_codec::corosync::RingId;
    /// # fn main() -> Result<(), quorate_codec::corosync::InvalidRingId> {
    /// let before: RingId = "1.14".parse()?;
    /// assert_eq!("1.18".parse::<RingId>()?.missed_since(before), 0);
    /// assert_eq!("1.1c".parse::<RingId>()?.missed_since(before), 1);
    /// # Ok(())
    /// # }
    /// ```
    pub const fn missed_since(self, previous: Self) -> u64 {
        (self.seq.saturating_sub(previous.seq) / SEQ_STEP).saturating_sub(1)
    }
}

/// The increment of the sequence number from one ring to the next.
const SEQ_STEP: u64 = 4;

impl fmt::Display for RingId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}.{:x}", self.node.get(), self.seq)
    }
}

impl FromStr for RingId {
    type Err = InvalidRingId;

    fn from_str(text: &str) -> Result<Self, InvalidRingId> {
        let (node, seq) = text.split_once('.').ok_or(InvalidRingId)?;
        let node = parse_digits(node, 16).ok_or(InvalidRingId)?;
        let node = u32::try_from(node).map_err(|_| InvalidRingId)?;
        let seq = parse_digits(seq, 16).ok_or(InvalidRingId)?;
        Ok(Self { node: NodeId(node), seq })
    }
}

/// Parses digits only. `from_str_radix` alone would accept a leading `+`.
fn parse_digits(text: &str, radix: u32) -> Option<u64> {
    let digits = text.chars().all(|c| c.is_digit(radix));
    digits.then(|| u64::from_str_radix(text, radix).ok()).flatten()
}

/// The error returned when parsing an invalid ring id.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("a ring id is written NODE.SEQ, two hexadecimal numbers, as in 1.14")]
pub struct InvalidRingId;

bitflags! {
    /// Selects the notifications of a subscription (`CS_TRACK_*`).
    ///
    /// Formatted as names separated by ` | `, such as `CURRENT | CHANGES`. Unrecognized bits are
    /// hexadecimal, and no flags are `0x0`.
    #[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
    pub struct TrackFlags: u32 {
        /// The current state, once.
        #[doc(alias = "CS_TRACK_CURRENT")]
        const CURRENT = 1;
        /// The current state, then every change.
        #[doc(alias = "CS_TRACK_CHANGES")]
        const CHANGES = 1 << 1;
        /// Every change, without the current state.
        #[doc(alias = "CS_TRACK_CHANGES_ONLY")]
        const CHANGES_ONLY = 1 << 2;

        const _ = !0;
    }
}

impl TrackFlags {
    /// Returns `true` if notifications continue after the daemon's reply.
    pub const fn follows_changes(self) -> bool {
        self.intersects(Self::CHANGES.union(Self::CHANGES_ONLY))
    }

    /// Returns whether the daemon sends the current state first: a nodelist, then a quorum
    /// notification.
    pub const fn starts_with_current(self) -> bool {
        self.intersects(Self::CURRENT.union(Self::CHANGES))
    }
}

flags_as_text!(TrackFlags);

/// The error returned when text cannot be parsed as the requested type.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("expected {expected}")]
pub struct InvalidText {
    expected: &'static str,
}

impl InvalidText {
    pub(crate) const fn new(expected: &'static str) -> Self {
        Self { expected }
    }

    /// Returns a description of the expected format.
    pub fn expected(&self) -> &'static str {
        self.expected
    }
}

/// The memberships that a service has announced, each as a node list `N`.
///
/// corosync announces the nodes of a membership first, and its quorum later.
#[derive(Clone, Debug)]
pub(crate) struct Memberships<N> {
    /// The latest membership with a decided quorum.
    decided: Option<N>,
    /// A newer membership whose quorum is undecided.
    forming: Option<N>,
    /// The ring of the latest announcement.
    last_ring: Option<RingId>,
    missed: u64,
}

impl<N> Default for Memberships<N> {
    fn default() -> Self {
        Self { decided: None, forming: None, last_ring: None, missed: 0 }
    }
}

impl<N> Memberships<N> {
    pub(crate) fn announce(&mut self, ring: RingId, nodes: N) {
        let missed = self.last_ring.map_or(0, |last| ring.missed_since(last));
        self.missed = self.missed.saturating_add(missed);
        self.last_ring = Some(ring);
        self.forming = Some(nodes);
    }

    /// Marks the forming membership as decided.
    pub(crate) fn decide(&mut self) {
        if self.forming.is_some() {
            self.decided = self.forming.take();
        }
    }

    /// Records a decided membership that was never announced to this client.
    pub(crate) fn set_decided(&mut self, nodes: N) {
        self.decided = Some(nodes);
    }

    pub(crate) fn decided(&self) -> Option<&N> {
        self.decided.as_ref()
    }

    pub(crate) fn forming(&self) -> Option<&N> {
        self.forming.as_ref()
    }

    /// Returns the number of rings formed without this node; see [`RingId::missed_since`].
    pub(crate) fn missed(&self) -> u64 {
        self.missed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ring_id_round_trips_as_text() {
        for (ring, text) in [
            (RingId::new(NodeId::new(1), 20), "1.14"),
            (RingId::new(NodeId::new(11), 0x4a46b), "b.4a46b"),
            (RingId::default(), "0.0"),
            (RingId::new(NodeId::new(u32::MAX), u64::MAX), "ffffffff.ffffffffffffffff"),
        ] {
            assert_eq!(ring.to_string(), text);
            assert_eq!(text.parse(), Ok(ring));
        }
        assert_eq!("B.4A46B".parse(), Ok(RingId::new(NodeId::new(11), 0x4a46b)));
        let malformed =
            ["", "3", "3.", ".22", "3.22.1", "-1.2", "+1.2", "1:2", "0x1.2", "100000000.1", "1. 2"];
        for text in malformed {
            assert_eq!(text.parse::<RingId>(), Err(InvalidRingId), "{text:?}");
        }
    }

    #[test]
    fn missed_since_counts_skipped_rings() {
        let ring = |seq| RingId::new(NodeId::new(1), seq);
        for (before, now, missed) in [
            (13, 13, 0),
            (13, 17, 0),
            (13, 18, 0),
            (13, 21, 1),
            (14, 22, 1),
            (13, 25, 2),
            (17, 13, 0),
            (0, u64::MAX, u64::MAX / 4 - 1),
        ] {
            assert_eq!(ring(now).missed_since(ring(before)), missed, "{before} to {now}");
        }
    }

    #[test]
    fn node_id_round_trips_as_text() {
        for id in [0, 1, 384, u32::MAX] {
            assert_eq!(NodeId::new(id).to_string().parse(), Ok(NodeId::new(id)));
        }
        for text in ["", "+1", "-1", "a", "1 ", "4294967296"] {
            let error = text.parse::<NodeId>().unwrap_err();
            assert_eq!(error.to_string(), "expected a node id, a decimal number of 32 bits");
        }
    }

    #[test]
    fn track_flags_format_and_parse_as_names() {
        assert_eq!(TrackFlags::from_bits_retain(3).to_string(), "CURRENT | CHANGES");
        assert_eq!("CHANGES_ONLY".parse(), Ok(TrackFlags::CHANGES_ONLY));
    }

    #[test]
    fn missed_rings_accumulate() {
        let mut memberships = Memberships::default();
        let mut missed_after = |seq| {
            memberships.announce(RingId::new(1.into(), seq), ());
            memberships.missed()
        };
        assert_eq!([12, 12, 16, 28, 32, 40, 4].map(&mut missed_after), [0, 0, 0, 2, 2, 3, 3]);
    }

    #[test]
    fn decide_applies_to_latest_membership() {
        let mut memberships = Memberships::default();
        memberships.decide();
        assert_eq!((memberships.decided(), memberships.forming()), (None, None));
        for nodes in ["a", "b"] {
            memberships.announce(RingId::default(), nodes);
        }
        memberships.decide();
        memberships.decide();
        assert_eq!((memberships.decided(), memberships.forming()), (Some(&"b"), None));
    }
}
