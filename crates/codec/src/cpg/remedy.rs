//! What a daemon's answer means for a request, and what can be done about it.

use super::RequestId;
use crate::qb::CsError;

/// A clause of an error's text.
pub(super) fn of(request: &'static str, status: CsError) -> Option<&'static str> {
    use RequestId as R;
    let request = R::KNOWN.iter().copied().find(|id| id.name() == Some(request));
    Some(match (request, status) {
        // Starting a subscription is joining.
        (None | Some(R::Join), CsError::Exist) => {
            "a process of this node is in the group under the same process id; a process that joins \
             a group twice needs a `pid` for each"
        }
        (Some(R::Leave | R::PartialMcast), CsError::NotExist) => {
            "the process is no longer a member of the group"
        }
        (Some(R::IterationNext | R::IterationFinalize), CsError::Library) => {
            "the daemon has no such iteration"
        }
        (_, CsError::TryAgain) => "the membership is changing, or the daemon's queue is full",
        _ => return None,
    })
}
