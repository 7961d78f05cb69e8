//! The deprecated names of the clients and the codec still do what they did.

#![expect(deprecated, reason = "they are under test")]

mod codec;
mod confd;
mod corosync;
