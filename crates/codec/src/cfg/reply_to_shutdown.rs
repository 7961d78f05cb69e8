//! REPLYTOSHUTDOWN: a listener's answer to [TESTSHUTDOWN](super::test_shutdown).

use super::{RequestId, ResponseId};
use crate::qb::layout::layout;
use crate::qb::message::plain;

/// REPLYTOSHUTDOWN, request id 4: `response` u32 at offset 16; any value but 0 allows the shutdown.
///
/// Answered with [`Access`](crate::qb::CsError::Access) when no shutdown is pending.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ReplyToShutdown {
    /// Whether to allow the shutdown.
    pub allow: bool,
}

layout!(ReplyToShutdown, RequestId::ReplyToShutdown, "REPLYTOSHUTDOWN request" {
    allow: "response" + 4,
});

plain! {
    /// REPLYTOSHUTDOWN, response id 13: header only.
    ShutdownReplied, ResponseId::ReplyToShutdown, "REPLYTOSHUTDOWN response"
}
