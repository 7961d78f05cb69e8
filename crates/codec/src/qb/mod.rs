//! libqb IPC: what a client and a server exchange, whatever the service.
//!
//! - [`auth`]: the handshake on the setup socket.
//! - [`header`]: what every message starts with.
//! - [`service`]: the description of a service. [`session`]: the sans-IO state of its client.
//! - [`errno`] and [`CsError`]: the two kinds of error numbers, and how corosync maps one to the
//!   other.

pub mod auth;
mod cs_error;
pub mod errno;
pub mod header;
pub(crate) mod layout;
pub(crate) mod message;
mod response;
#[doc(hidden)]
pub mod ring;
pub mod service;
pub mod session;
pub(crate) mod tables;
mod unknown;

pub use cs_error::CsError;
pub use message::Message;
pub(crate) use response::read_reply;
pub use response::{ReadReply, Response};
pub use unknown::{UnknownEvent, UnknownRequest};
