//! SETEXPECTED: how many votes a complete cluster has.

use super::RequestId;
use crate::qb::layout::layout;

/// SETEXPECTED, request id 1. Answered by [STATUS](super::status) before the change has propagated
/// to all nodes.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `expected_votes` u32 |
/// | 20 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SetExpected {
    /// The votes to expect.
    pub expected_votes: u32,
}

layout!(SetExpected, RequestId::SetExpected, "SETEXPECTED request" {
    expected_votes: "expected_votes" + 4,
});
