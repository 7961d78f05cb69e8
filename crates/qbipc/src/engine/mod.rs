//! An async client for a libqb service.
//!
//! Implement [`Service`] to describe the service's messages and subscriptions. [`Client`] adds
//! connecting and reconnecting, pipelining, deadlines, cancellation, backpressure and shared
//! subscriptions.
//!
//! `docs/library/libqb-service.md` in the repository has a complete example.

mod builder;
mod call;
mod client;
mod client_methods;
mod connect;
mod driver;
mod error;
mod event_fd;
mod hint;
mod io;
mod lifecycle;
mod linger;
mod reader;
mod shared;
mod spin;
mod state;
mod wake;

use std::time::Duration;

pub use self::builder::Builder;
pub use self::client::{Client, Transport};
pub use self::error::{Error, ErrorKind};
pub use self::event_fd::EventFd;
pub use self::hint::{Hint, Setting};
pub use self::reader::Reader;

pub use quorate_codec::qb::service::{self, Epoch, Service};
pub use quorate_codec::qb::session::{Begin, Capacity, Item, LossReason};

/// The first delay before polling for what a server does not announce: a late reply, or the end of
/// flow control. It doubles up to [`MAX_POLL_INTERVAL`].
pub(crate) const MIN_POLL_INTERVAL: Duration = Duration::from_millis(1);

pub(crate) const MAX_POLL_INTERVAL: Duration = Duration::from_millis(64);
