//! Code shared by the quorate crates that belongs to neither corosync nor ConfD.
//!
//! Applications do not need to depend on this crate: no client exposes its types.

#![forbid(unsafe_code)]
#![warn(clippy::indexing_slicing, clippy::unwrap_used, clippy::panic)]

pub mod duration;
pub mod escape;
#[cfg(feature = "text")]
#[doc(hidden)]
pub mod input;
#[cfg(feature = "tcp")]
mod netlink;
#[cfg(feature = "tcp")]
#[doc(hidden)]
pub mod tcp;
#[cfg(feature = "text")]
#[doc(hidden)]
pub mod text;
#[doc(hidden)]
pub mod timer;
#[cfg(feature = "tcp")]
#[doc(hidden)]
pub mod trust;
pub mod watch;
