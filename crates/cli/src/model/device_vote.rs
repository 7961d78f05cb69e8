//! Whether this node can do without the vote of its quorum device.

use crate::model::state::{Device, Quorate, Quorum};

/// Describes the votes that remain without the device, if they are too few and it may be voting.
pub(crate) fn dependence(quorum: &Quorum) -> Option<String> {
    let may_hold_quorum = match (quorum.quorate, Device::of(quorum.local.flags)) {
        (Quorate::No, _) | (_, Device::Unregistered) => false,
        (Quorate::Yes, device) => device == Device::Voting,
        (Quorate::Undecided(_), _) => true,
    };
    let votes: u64 = quorum.members().map(|member| u64::from(member.votes)).sum();
    let expected = quorum.local.expected_votes;
    let needed = quorum.local.quorum;
    (may_hold_quorum && votes < needed.into()).then(|| {
        format!(
            "this node needs the vote of its quorum device: without it, it would have {votes} of \
             {expected} votes, and need {needed}"
        )
    })
}
