//! Fake daemons on the loopback interface.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU8, Ordering};

use confd_ha::{Builder, Client};

use crate::host::lacks_netlink;

/// Any port of an address that nobody else uses: all that start with 127 are this machine.
///
/// So the port is free when the daemon comes back. One of 127.0.0.1 the system may give to another test
/// meanwhile, or to a connection.
pub fn own_address() -> SocketAddr {
    static COUNTER: AtomicU8 = AtomicU8::new(1);
    let [.., second, third] = std::process::id().to_be_bytes();
    ([127, second, third, COUNTER.fetch_add(1, Ordering::Relaxed)], 0).into()
}

/// Returns a builder for the test's own ConfD at a TCP address. It checks the listener if the host can.
pub fn confd_at(address: impl AsRef<str>) -> Builder {
    Client::builder().tcp(address).trust_any_listener(lacks_netlink())
}

/// Returns the options with which a program does the same.
pub fn listener_options() -> Option<&'static str> {
    lacks_netlink().then_some("--trust-any-listener")
}
