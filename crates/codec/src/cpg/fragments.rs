use bytes::{Bytes, BytesMut};

use super::mcast::{Guarantee, PayloadTooLong, check};
use super::partial::encode_head;
use super::{FragmentType, MAX_PAYLOAD, Reply};
use crate::qb::CsError;
use crate::qb::service::Advance;

/// A message that is too long for one [`Mcast`](super::Mcast), split into fragments.
///
/// If the membership changes during sending, the daemon rejects the next fragment, and the message
/// is resent from the start. Receivers discard their partial copy when the first fragment is
/// repeated, so the message is delivered once. A message that is abandoned before its last fragment
/// is never delivered.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Fragments {
    payload: Bytes,
    /// The length of each part but the last.
    part: usize,
    at: usize,
}

impl Fragments {
    /// Splits a message into fragments of [`MAX_PAYLOAD`] bytes.
    ///
    /// # Errors
    ///
    /// Fails if the message is longer than 2 GiB - 1, the limit of C clients.
    pub fn new(payload: Bytes) -> Result<Self, PayloadTooLong> {
        check(payload.len(), usize::try_from(i32::MAX).unwrap_or(usize::MAX))?;
        Ok(Self { payload, part: MAX_PAYLOAD, at: 0 })
    }

    /// Sets the fragment size, from 1 to [`MAX_PAYLOAD`] bytes, for connections with a smaller
    /// message size.
    #[must_use]
    pub fn in_parts_of(self, bytes: usize) -> Self {
        Self { part: bytes.clamp(1, MAX_PAYLOAD), ..self }
    }

    /// Returns the whole message.
    pub fn payload(&self) -> &Bytes {
        &self.payload
    }

    /// Returns the next fragment to send.
    pub fn fragment(&self) -> &[u8] {
        let rest = self.payload.get(self.at..).unwrap_or_default();
        rest.get(..self.part).unwrap_or(rest)
    }

    /// Returns the position of the next fragment. A sole fragment counts as the first, never the
    /// last.
    pub fn kind(&self) -> FragmentType {
        match self.at {
            0 => FragmentType::First,
            _ if self.is_last() => FragmentType::Last,
            _ => FragmentType::Continued,
        }
    }

    fn is_last(&self) -> bool {
        self.at + self.part >= self.payload.len()
    }

    pub(super) fn encode_head(&self, out: &mut BytesMut) {
        let total = u32::try_from(self.payload.len()).unwrap_or(u32::MAX);
        encode_head(Guarantee::Agreed, total, self.fragment().len(), self.kind(), out);
    }

    /// What follows the answer to a part.
    pub(super) fn advance(&mut self, answer: &Result<Reply, CsError>) -> Advance {
        match answer {
            Err(CsError::TryAgain) => Advance::Pause,
            Err(CsError::Interrupt) => {
                self.at = 0;
                Advance::Send
            }
            Err(_) => Advance::Done,
            Ok(_) if self.is_last() => Advance::Done,
            Ok(_) => {
                self.at += self.part;
                Advance::Send
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::ResponseId;
    use super::*;

    const OK: Result<Reply, CsError> = Ok(Reply::Status(ResponseId::PartialMcast));

    #[test]
    fn parts_are_as_long_as_can_be_and_named() {
        let mut parts = Fragments::new(vec![7; 2 * MAX_PAYLOAD + 1000].into()).unwrap();
        let mut seen = Vec::new();
        loop {
            seen.push((parts.kind(), parts.fragment().len()));
            if parts.advance(&OK) == Advance::Done {
                break;
            }
        }
        assert_eq!(
            seen,
            [
                (FragmentType::First, MAX_PAYLOAD),
                (FragmentType::Continued, MAX_PAYLOAD),
                (FragmentType::Last, 1000),
            ]
        );
    }

    #[test]
    fn parts_can_be_shorter() {
        let mut parts = Fragments::new("abcde".into()).unwrap().in_parts_of(2);
        for (kind, part) in [
            (FragmentType::First, "ab"),
            (FragmentType::Continued, "cd"),
            (FragmentType::Last, "e"),
        ] {
            assert_eq!((parts.kind(), parts.fragment()), (kind, part.as_bytes()));
            parts.advance(&OK);
        }
    }

    #[test]
    fn whole_multiples_have_no_empty_part() {
        let mut parts = Fragments::new(vec![7; 2 * MAX_PAYLOAD].into()).unwrap();
        assert_eq!(parts.advance(&OK), Advance::Send);
        assert_eq!((parts.kind(), parts.fragment().len()), (FragmentType::Last, MAX_PAYLOAD));
        assert_eq!(parts.advance(&OK), Advance::Done);
    }

    #[test]
    fn a_new_membership_sends_it_from_the_start() {
        let mut parts = Fragments::new(vec![7; 2 * MAX_PAYLOAD].into()).unwrap();
        assert_eq!(parts.advance(&OK), Advance::Send);
        assert_eq!(parts.advance(&Err(CsError::TryAgain)), Advance::Pause);
        assert_eq!(parts.kind(), FragmentType::Last);
        assert_eq!(parts.advance(&Err(CsError::Interrupt)), Advance::Send);
        assert_eq!(parts.kind(), FragmentType::First);
        assert_eq!(parts.advance(&Err(CsError::NotExist)), Advance::Done);
    }
}
