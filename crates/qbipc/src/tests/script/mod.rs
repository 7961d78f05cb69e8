//! Scripted connections, which stand in for a daemon in the unit tests and the loom model.

mod connection;
mod port;
mod wire;

pub(crate) use self::connection::Connection;
pub(crate) use self::port::{Attempt, Port, connect};
pub(crate) use self::wire::Wire;
