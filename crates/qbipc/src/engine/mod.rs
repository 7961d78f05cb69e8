//! The engine: an async client of any libqb service.
//!
//! A service is a type that implements [`Service`]: its messages, and how its subscriptions begin and
//! end. Everything else is here and in the [session](quorate_codec::qb::session): connecting and
//! connecting again, matching replies, deadlines, back pressure, several readers of one subscription,
//! and leaving nothing behind.
//!
//! [Another libqb service](https://github.com/quorate/quorate/blob/HEAD/docs/guide/libqb-service.md) is
//! a guide to it, and
//! [Architecture](https://github.com/quorate/quorate/blob/HEAD/docs/architecture.md#the-engine) shows
//! its parts.

mod after;
mod builder;
mod call;
mod channels;
mod client;
mod client_methods;
mod connect;
mod driver;
mod error;
mod event_fd;
mod handle;
mod hint;
mod lent;
mod lifecycle;
mod linger;
mod link;
mod pass;
mod phases;
mod pump;
mod reader;
mod shared;
mod spin;
mod start;
mod state;
mod summons;
mod transfer;
mod waiters;
mod wakers;

pub use self::builder::Builder;
pub use self::client::{Client, Transport};
pub use self::error::{Error, ErrorKind};
pub use self::event_fd::EventFd;
pub use self::hint::{Hint, Setting};
pub use self::reader::Reader;

pub use quorate_codec::qb::service::{self, Epoch, Service};
pub use quorate_codec::qb::session::{Begin, Capacity, Item, LossReason};
