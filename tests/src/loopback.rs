//! Where daemons listen that go and come back.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU8, Ordering};

/// Any port of an address that nobody else uses: all that start with 127 are this machine.
///
/// So the port is free when the daemon comes back. One of 127.0.0.1 the system may give to another test
/// meanwhile, or to a connection.
pub fn own_address() -> SocketAddr {
    static COUNTER: AtomicU8 = AtomicU8::new(1);
    let [.., second, third] = std::process::id().to_be_bytes();
    ([127, second, third, COUNTER.fetch_add(1, Ordering::Relaxed)], 0).into()
}
