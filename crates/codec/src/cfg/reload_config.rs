//! RELOAD_CONFIG: all nodes read their configuration again.

use super::{RequestId, ResponseId};
use crate::qb::message::plain;

plain! {
    /// RELOAD_CONFIG, request id 7: header only. Answered once it has propagated to all nodes.
    ReloadConfig, RequestId::ReloadConfig, "RELOAD_CONFIG request"
}

plain! {
    /// RELOAD_CONFIG, response id 14: header only.
    ConfigReloaded, ResponseId::ReloadConfig, "RELOAD_CONFIG response"
}
