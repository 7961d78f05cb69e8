//! The rules, as pure functions of the [`View`](super::view::View).
//!
//! They keep one invariant: every node that may be promoted is one that an open primary waits for.

pub(super) mod agreement;
pub(super) mod health;
pub(super) mod northbound;
pub(super) mod primary;
pub(super) mod promotion;
pub(super) mod secondary;
pub(super) mod status;
