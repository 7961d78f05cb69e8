//! TRYSHUTDOWN: shuts down the local corosync, after consulting its listeners.

use super::{RequestId, ResponseId};
use crate::qb::layout::{integer, layout};
use crate::qb::message::plain;
use crate::wire_enum::wire_enum;

wire_enum! {
    /// The kind of a shutdown, which determines whether listeners can veto it.
    #[doc(alias = "corosync_cfg_shutdown_flags_t")]
    pub enum ShutdownKind(u32) {
        /// Shuts down only if every listener agrees in time.
        Request = 0 => "COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST",
        /// Shuts down once every listener has replied or the timeout expires, regardless of the
        /// replies.
        Regardless = 1 => "COROSYNC_CFG_SHUTDOWN_FLAG_REGARDLESS",
        /// Shuts down immediately.
        Immediate = 2 => "COROSYNC_CFG_SHUTDOWN_FLAG_IMMEDIATE",
    }
}

/// TRYSHUTDOWN, request id 3: `flags` u32 at offset 16.
///
/// Answered when the listeners have answered, after `cfg.shutdown_timeout` at the latest: 5 s.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TryShutdown {
    /// The kind of shutdown.
    pub kind: ShutdownKind,
}

integer!(ShutdownKind as u32, Self::code, Self::from);

layout!(TryShutdown, RequestId::TryShutdown, "TRYSHUTDOWN request" { kind: "flags" + 4 });

plain! {
    /// TRYSHUTDOWN, response id 9: header only.
    ShutdownTried, ResponseId::TryShutdown, "TRYSHUTDOWN response"
}
