use std::collections::{HashMap, HashSet};

use bytes::{Bytes, BytesMut};

use super::{Address, FragmentType, MAX_MEMBERS, PartialDeliver, TotemConfchg};
use crate::corosync::NodeId;

/// The least by which three rings raise the ring's sequence number.
const THREE_RINGS: u64 = 12;

/// Reassembles fragmented messages, whose fragments may be interleaved between senders.
///
/// Memory use is limited by [`Bounds`]. Only received bytes count: a sender's announced length
/// determines neither allocations nor write offsets.
///
/// A sender can abandon a message without notice. When there is no room for another, the message
/// that has been idle longest is therefore evicted. That is an error only if more of its fragments
/// arrive.
///
/// Fragments do not name their message. Call [`left`](Self::left) and [`ring_changed`](Self::ring_changed),
/// or the start of one message can be joined to the end of another.
#[derive(Debug)]
pub struct Assembler {
    bounds: Bounds,
    parts: HashMap<Address, Parts>,
    /// Whose messages were forgotten.
    forgotten: HashSet<Address>,
    /// The bytes that have come of the messages that are under way.
    held: usize,
    /// How many parts have come.
    count: u64,
}

/// The limits of an [`Assembler`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Bounds {
    /// The longest message, in bytes. Defaults to 16 MiB.
    pub message: usize,
    /// The maximum number of incomplete messages. Each member has at most one. Defaults to 384.
    pub assemblies: usize,
    /// The maximum total size of the reassembly buffers, in bytes. Defaults to 256 MiB, or 16
    /// messages of the maximum size.
    pub memory: usize,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { message: 16 << 20, assemblies: 384, memory: 256 << 20 }
    }
}

/// The reason why a fragmented message was dropped.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Dropped {
    /// The message is longer than [`Bounds::message`].
    #[error("a message of {total} bytes is longer than allowed")]
    TooLong {
        /// The length in bytes.
        total: u32,
    },
    /// [`Bounds::assemblies`] or [`Bounds::memory`] was exceeded.
    #[error("too many fragmented messages are in flight")]
    TooMuch,
    /// The fragments do not match the announced length.
    #[error("the fragments of a message are inconsistent")]
    Inconsistent,
}

#[derive(Debug)]
struct Parts {
    total: usize,
    bytes: BytesMut,
    /// The number of the last part.
    last: u64,
}

impl Assembler {
    /// Creates an assembler with the given limits.
    pub fn new(bounds: Bounds) -> Self {
        let (parts, forgotten) = (HashMap::new(), HashSet::new());
        Self { bounds, parts, forgotten, held: 0, count: 0 }
    }

    /// Adds a fragment, and returns the message if it is complete.
    ///
    /// Returns `None` if more fragments are needed, or if the start of the message was not received or
    /// was discarded.
    ///
    /// # Errors
    ///
    /// Fails once for each dropped message. Its remaining fragments are ignored.
    pub fn push(&mut self, part: &PartialDeliver) -> Result<Option<Bytes>, Dropped> {
        let from = part.from;
        self.count += 1;
        let announced = usize::try_from(part.total).unwrap_or(usize::MAX);
        let mut parts = match part.kind {
            FragmentType::First => {
                self.left(from);
                if announced > self.bounds.message {
                    return Err(Dropped::TooLong { total: part.total });
                }
                Parts { total: announced, bytes: BytesMut::new(), last: self.count }
            }
            _ if self.forgotten.remove(&from) => return Err(Dropped::TooMuch),
            FragmentType::Continued | FragmentType::Last => match self.take(from) {
                Some(parts) => parts,
                None => return Ok(None),
            },
            FragmentType::Unknown(_) => {
                return self.take(from).map_or(Ok(None), |_| Err(Dropped::Inconsistent));
            }
        };
        let len = parts.bytes.len() + part.payload.len();
        if announced != parts.total || len > parts.total {
            return Err(Dropped::Inconsistent);
        }
        parts.bytes.extend_from_slice(&part.payload);
        if part.kind == FragmentType::Last {
            let whole = len == parts.total;
            return if whole { Ok(Some(parts.bytes.freeze())) } else { Err(Dropped::Inconsistent) };
        }
        while self.parts.len() >= self.bounds.assemblies
            || self.held.saturating_add(len) > self.bounds.memory
        {
            self.forget_one()?;
        }
        self.held += len;
        parts.last = self.count;
        self.parts.insert(from, parts);
        Ok(None)
    }

    /// Discards the incomplete message of a member that has left.
    pub fn left(&mut self, member: Address) {
        self.take(member);
        self.forgotten.remove(&member);
    }

    /// Discards the incomplete messages from other nodes than `local`, if the change from the ring
    /// `before` to the ring `after` can hide a partition.
    ///
    /// corosync reports a partition when it has synchronized the merged ring. If yet another ring interrupts
    /// that step, it reports only the last ring, and no member leaves. The sender has then been in three
    /// rings: one without the local node, the merged one, and the last one.
    ///
    /// A node that enters the ring can raise the sequence number just as far, and no message is lost
    /// then. Such a change discards nothing, so a partition that ends at that moment stays hidden.
    pub fn ring_changed(&mut self, before: &TotemConfchg, after: &TotemConfchg, local: NodeId) {
        let rise = after.ring_id.seq.saturating_sub(before.ring_id.seq);
        let has_new_node = after.nodes.iter().any(|node| !before.nodes.contains(node));
        if rise >= THREE_RINGS && !has_new_node {
            let remote = self.parts.extract_if(|sender, _| sender.node != local);
            self.held -= remote.map(|(_, parts)| parts.bytes.len()).sum::<usize>();
        }
    }

    /// Returns the number of incomplete messages, and their total size in bytes.
    pub fn under_way(&self) -> (usize, usize) {
        (self.parts.len(), self.held)
    }

    /// Makes room.
    fn forget_one(&mut self) -> Result<(), Dropped> {
        let longest_ago = self.parts.iter().min_by_key(|(_, parts)| parts.last);
        let from = longest_ago.map(|(from, _)| *from).ok_or(Dropped::TooMuch)?;
        if self.forgotten.len() >= MAX_MEMBERS {
            return Err(Dropped::TooMuch);
        }
        self.take(from);
        self.forgotten.insert(from);
        Ok(())
    }

    fn take(&mut self, from: Address) -> Option<Parts> {
        let parts = self.parts.remove(&from)?;
        self.held -= parts.bytes.len();
        Some(parts)
    }
}

impl Default for Assembler {
    fn default() -> Self {
        Self::new(Bounds::default())
    }
}

#[cfg(test)]
mod tests {
    use super::FragmentType::{Continued, First, Last};
    use super::*;
    use crate::corosync::RingId;

    fn part(pid: u32, total: u32, kind: FragmentType, payload: &'static str) -> PartialDeliver {
        let from = Address::new(NodeId::new(1), pid);
        let payload = Bytes::from_static(payload.as_bytes());
        PartialDeliver { group: Bytes::new(), total, from, kind, payload }
    }

    fn small() -> Assembler {
        Assembler::new(Bounds { message: 8, assemblies: 2, memory: 12 })
    }

    #[test]
    fn parts_of_members_are_kept_apart() {
        let mut assembler = small();
        assert_eq!(assembler.push(&part(1, 6, First, "ab")), Ok(None));
        assert_eq!(assembler.push(&part(2, 4, First, "xy")), Ok(None));
        assert_eq!(assembler.push(&part(1, 6, Continued, "cd")), Ok(None));
        assert_eq!(assembler.under_way(), (2, 6));
        assert_eq!(assembler.push(&part(2, 4, Last, "zz")), Ok(Some("xyzz".into())));
        assert_eq!(assembler.push(&part(1, 6, Last, "ef")), Ok(Some("abcdef".into())));
        assert_eq!(assembler.under_way(), (0, 0));
    }

    #[test]
    fn a_message_that_starts_again_replaces_its_beginning() {
        let mut assembler = small();
        assert_eq!(assembler.push(&part(1, 4, First, "ab")), Ok(None));
        assert_eq!(assembler.push(&part(1, 6, First, "cde")), Ok(None));
        assert_eq!(assembler.push(&part(1, 6, Last, "fgh")), Ok(Some("cdefgh".into())));
    }

    #[test]
    fn what_began_before_or_lost_its_sender_is_ignored() {
        let mut assembler = small();
        assert_eq!(assembler.push(&part(1, 4, Continued, "ab")), Ok(None));
        assert_eq!(assembler.push(&part(1, 4, Last, "cd")), Ok(None));
        assert_eq!(assembler.push(&part(1, 4, First, "ab")), Ok(None));
        assembler.left(Address::new(NodeId::new(1), 1));
        assert_eq!(assembler.push(&part(1, 4, Last, "cd")), Ok(None));
        assert_eq!(assembler.under_way(), (0, 0));
    }

    #[test]
    fn only_three_rings_without_a_new_node_discard_a_remote_message() {
        let ring = |seq, nodes: &[u32]| {
            let nodes = Vec::from_iter(nodes.iter().copied().map(NodeId::new));
            TotemConfchg::new(RingId::new(NodeId::new(1), seq), nodes)
        };
        for (after, local, is_kept) in [
            (ring(104, &[1, 2, 3]), 2, true),
            (ring(111, &[1, 2, 3]), 2, true),
            (ring(112, &[1, 2, 3]), 2, false),
            (ring(112, &[1, 2]), 2, false),
            (ring(112, &[1, 2, 3]), 1, true),
            (ring(900, &[1, 2, 3, 4]), 2, true),
        ] {
            let mut assembler = small();
            assert_eq!(assembler.push(&part(1, 4, First, "ab")), Ok(None));
            assembler.ring_changed(&ring(100, &[1, 2, 3]), &after, NodeId::new(local));
            let message = assembler.push(&part(1, 4, Last, "cd")).unwrap();
            assert_eq!(message.is_some(), is_kept, "{after:?} on node {local}");
            assert_eq!(assembler.under_way(), (0, 0));
        }
    }

    #[test]
    fn bounds_hold_and_are_told_once() {
        let mut assembler = small();
        let too_long = Err(Dropped::TooLong { total: 9 });
        assert_eq!(assembler.push(&part(1, 9, First, "ab")), too_long);
        assert_eq!(assembler.push(&part(1, 9, Last, "cdefghi")), Ok(None));
        assert_eq!(assembler.push(&part(1, 8, First, "")), Ok(None));
        assert_eq!(assembler.push(&part(2, 8, First, "abcdef")), Ok(None));
        assert_eq!(assembler.push(&part(1, 8, Continued, "abcdef")), Ok(None));
        assert_eq!(assembler.under_way(), (2, 12));
        // No room for a third: the second has waited for longer.
        assert_eq!(assembler.push(&part(3, 0, First, "")), Ok(None));
        assert_eq!(assembler.under_way(), (2, 6));
        assert_eq!(assembler.push(&part(2, 8, Continued, "a")), Err(Dropped::TooMuch));
        assert_eq!(assembler.push(&part(2, 8, Last, "bcd")), Ok(None));
        // No room for all that has come: the same goes for that.
        assert_eq!(assembler.push(&part(3, 8, First, "abcdefg")), Ok(None));
        assert_eq!(assembler.under_way(), (1, 7));
        assert_eq!(assembler.push(&part(1, 8, Last, "gh")), Err(Dropped::TooMuch));
        let mut none = Assembler::new(Bounds { message: 8, assemblies: 0, memory: 12 });
        assert_eq!(none.push(&part(1, 4, First, "a")), Err(Dropped::TooMuch));
    }

    #[test]
    fn many_members_can_send_the_longest_messages_at_once() {
        const PART: usize = 1 << 20;
        let mut assembler = Assembler::default();
        let payload = Bytes::from(vec![7; PART]);
        let total = u32::try_from(Bounds::default().message).unwrap();
        for number in 1..=16 {
            let kind = if number == 1 { First } else { Continued };
            let kind = if number == 16 { Last } else { kind };
            for pid in 0..16 {
                let part =
                    PartialDeliver { payload: payload.clone(), ..part(pid, total, kind, "") };
                assert_eq!(assembler.push(&part).unwrap().is_some(), number == 16);
            }
        }
    }

    #[test]
    fn messages_that_were_given_up_are_in_nobodys_way() {
        let mut assembler = small();
        for pid in 0..300 {
            assert_eq!(assembler.push(&part(pid, 8, First, "abcd")), Ok(None), "{pid}");
            if pid % 3 == 0 {
                assembler.left(Address::new(NodeId::new(1), pid));
            }
            if pid > 2 && pid % 2 == 0 {
                // It sends another.
                assert_eq!(assembler.push(&part(pid - 2, 1, First, "a")), Ok(None));
                assert_eq!(assembler.push(&part(pid - 2, 1, Last, "")), Ok(Some("a".into())));
            }
        }
    }

    #[test]
    fn lengths_that_lie_drop_the_message() {
        let lies = [
            (part(1, 4, First, "abcde"), None),
            (part(1, 4, First, "ab"), Some(part(1, 4, Last, "c"))),
            (part(1, 4, First, "ab"), Some(part(1, 4, Continued, "cde"))),
            (part(1, 4, First, "ab"), Some(part(1, 5, Last, "cde"))),
            (part(1, 4, First, "ab"), Some(part(1, 4, FragmentType::Unknown(9), "cd"))),
        ];
        for (first, second) in lies {
            let mut assembler = small();
            let outcome = assembler.push(&first);
            let outcome = second.map_or(outcome, |second| assembler.push(&second));
            assert_eq!(outcome, Err(Dropped::Inconsistent));
            assert_eq!(assembler.under_way(), (0, 0));
        }
    }
}
