//! The parts of libqb IPC that are common to all services.
//!
//! - [`auth`] is the handshake on the setup socket.
//! - [`header`] has the message headers.
//! - [`service`] describes a service, and [`session`] is a sans-IO client for one.
//! - [`errno`] maps libqb's error numbers to corosync's [`CsError`].

#[doc(hidden)]
pub mod abi;
pub mod auth;
mod cs_error;
pub mod errno;
pub mod header;
pub(crate) mod layout;
pub(crate) mod message;
#[doc(hidden)]
pub mod names;
#[doc(hidden)]
pub mod ring;
pub mod service;
pub mod session;
pub(crate) mod tables;

pub use cs_error::CsError;
pub(crate) use message::read_reply;
pub use message::{Message, ReadReply, Response, UnknownEvent, UnknownRequest};
